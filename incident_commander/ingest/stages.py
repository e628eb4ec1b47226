"""Reads the stage (production, staging, ...) from the name of an environment, to match changes with alerts."""

import re
from collections.abc import Iterable, Sequence

from ..domain.alert import Alert
from ..domain.telemetry import PRODUCTION, Change
from .identity import identify, identity_reading, stage_in

__all__ = ["PREVIEW", "PRODUCTION", "changes_for", "stage_named"]

PREVIEW = "preview"
"""The stage of the short-lived environment of a branch."""

_OF_A_BRANCH = re.compile(r"(?:^|[-_/ ])(?:p?review|pr[-_]?\d+)(?:$|[-_/ ])")
_NOT_YET_PRODUCTION = re.compile(r"(?<![a-z])(?:pre|non)[-_ ]?prod(?:uction)?")


def stage_named(environment: str) -> str:
    """The stage of an environment such as `prod-eu` or `review/fix-7`; empty if its name does not tell."""
    name = _NOT_YET_PRODUCTION.sub("preprod", environment.strip().lower())
    if _OF_A_BRANCH.search(name):
        return PREVIEW
    words = identity_reading().environment.words
    return next((stage for stage, spellings in words.items() if name in spellings), None) or stage_in(name) or ""


def changes_for(alerts: Sequence[Alert], changes: Iterable[Change]) -> tuple[Change, ...]:
    """The changes in the stages of these alerts, and those without a stage. Without alerts, all changes."""
    stages = {stage_named(identify(alert.labels).scope.get("environment", "")) for alert in alerts}
    known = (stages - {""}) or {PRODUCTION}
    return tuple(change for change in changes if not alerts or any(map(change.is_in, known)))
