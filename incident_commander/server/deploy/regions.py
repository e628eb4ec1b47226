"""Reads regions.toml, which lists the AWS features that are available in each commercial region."""

from pathlib import Path

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

GLOBAL_REGION = "us-east-1"
"""The region for a stage's budget if the stage's region does not support budgets. A budget covers all regions."""


class Regions(Value):
    """The contents of regions.toml. The comments in that file describe the keys."""

    default: frozenset[str]
    opt_in: frozenset[str]
    with_budgets: frozenset[str]

    @property
    def commercial(self) -> list[str]:
        """The regions in which a stage can be deployed."""
        return sorted(self.default | self.opt_in)


REGIONS = load_toml(Path(__file__).with_suffix(".toml"), Regions)
