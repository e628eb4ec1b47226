"""Derives the stage, such as production or staging, from an environment's name, so that changes can be matched with
alerts.
"""

import re
from collections.abc import Iterable, Mapping, Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.telemetry import PRODUCTION, Change

from .identity import identify, identity_reading, stage_in

__all__ = ["PREVIEW", "PRODUCTION", "changes_for", "places_of", "stage_named"]

PREVIEW = "preview"
"""The stage of a temporary environment that is created for a branch."""

_OF_A_BRANCH = re.compile(r"(?:^|[-_/ ])(?:p?review|pr[-_]?\d+)(?:$|[-_/ ])")
_NOT_YET_PRODUCTION = re.compile(r"(?<![a-z])(?:pre|non)[-_ ]?prod(?:uction)?")


def stage_named(environment: str) -> str:
    """Return the stage of an environment such as `prod-eu` or `review/fix-7`, or an empty string if it is unknown."""
    name = _NOT_YET_PRODUCTION.sub("preprod", environment.strip().lower())
    if _OF_A_BRANCH.search(name):
        return PREVIEW
    words = identity_reading().environment.words
    return next((stage for stage, spellings in words.items() if name in spellings), None) or stage_in(name) or ""


def changes_for(alerts: Sequence[Alert], changes: Iterable[Change]) -> tuple[Change, ...]:
    """Return the changes that were made in the same stages as the alerts, or that have no stage.

    If there are no alerts, return all changes.
    """
    stages = {stage_named(identify(alert.labels).scope.get("environment", "")) for alert in alerts}
    known = (stages - {""}) or {PRODUCTION}
    return tuple(change for change in changes if not alerts or any(map(change.is_in, known)))


def places_of(environment: str, namespace: str, scope: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of an alert's environment, which are matched against a route's `environments`.

    If the alert is from production, names that suggest another stage are omitted, such as the namespace
    `staging-uploads`.
    """
    names = [name for name in dict.fromkeys((environment, namespace, *scope.values())) if name]
    if stage_in(scope.get("environment", "")) == PRODUCTION:
        names = [name for name in names if stage_in(name) in (None, PRODUCTION)]
    return tuple(names)
