"""What the stacks can use in each commercial region, from regions.toml."""

from pathlib import Path

from ..domain.base import Value
from ..domain.files.toml import load_toml

GLOBAL_REGION = "us-east-1"
"""Where a stage's budget is created if its own region cannot. A budget covers all regions, wherever it is made."""


class Regions(Value):
    """The contents of regions.toml, which describes the keys."""

    default: frozenset[str]
    opt_in: frozenset[str]
    with_budgets: frozenset[str]

    @property
    def commercial(self) -> list[str]:
        """All regions that a stage may run in."""
        return sorted(self.default | self.opt_in)


REGIONS = load_toml(Path(__file__).with_suffix(".toml"), Regions)
