"""Derives the stage, such as production or staging, from an environment's name, so that changes can be matched with
alerts.
"""

import re
from collections.abc import Iterable, Mapping, Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.telemetry import PRODUCTION, Change

from .identity import find_stage_in_name, identify_from_labels, load_identity_rules

__all__ = ["PREVIEW", "PRODUCTION", "filter_changes_by_stage", "infer_environment_stage", "list_environment_names"]

PREVIEW = "preview"
"""The stage of a temporary environment that is created for a branch."""

_OF_A_BRANCH = re.compile(r"(?:^|[-_/ ])(?:p?review|pr[-_]?\d+)(?:$|[-_/ ])")
_NOT_YET_PRODUCTION = re.compile(r"(?<![a-z])(?:pre|non)[-_ ]?prod(?:uction)?")


def infer_environment_stage(environment: str) -> str:
    """Return the stage of an environment such as `prod-eu` or `review/fix-7`, or an empty string if it is unknown."""
    name = _NOT_YET_PRODUCTION.sub("preprod", environment.strip().lower())
    if _OF_A_BRANCH.search(name):
        return PREVIEW
    words = load_identity_rules().environment.words
    return (
        next((stage for stage, spellings in words.items() if name in spellings), None) or find_stage_in_name(name) or ""
    )


def filter_changes_by_stage(alerts: Sequence[Alert], changes: Iterable[Change]) -> tuple[Change, ...]:
    """Return the changes that were made in the same stages as the alerts, or that have no stage.

    If there are no alerts, return all changes.
    """
    stages = {
        infer_environment_stage(identify_from_labels(alert.labels).scope.get("environment", "")) for alert in alerts
    }
    known = (stages - {""}) or {PRODUCTION}
    return tuple(change for change in changes if not alerts or any(map(change.is_in, known)))


def list_environment_names(environment: str, namespace: str, scope: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of an alert's environment, which are matched against a route's `environments`.

    If the alert is from production, names that suggest another stage are omitted, such as the namespace
    `staging-uploads`.
    """
    names = [name for name in dict.fromkeys((environment, namespace, *scope.values())) if name]
    if find_stage_in_name(scope.get("environment", "")) == PRODUCTION:
        names = [name for name in names if find_stage_in_name(name) in (None, PRODUCTION)]
    return tuple(names)
