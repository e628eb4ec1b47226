"""Recognises a release that fails to start, based on the platform's report that only new instances are failing."""

from collections.abc import Iterable
from dataclasses import replace

from incident_commander.core.telemetry import Change

from ..clues import Lead

_SLACK_SECONDS = 60.0
"""A problem may appear to begin this long before its rollout, because metrics are sampled."""
_MAX_START_SECONDS = 360.0
"""The time that new instances may take to start and fail. A later problem may have another cause."""


def has_failed_at_start(change: Change, onset: float) -> bool:
    """Return whether a rollout is failing and the problem began when the rollout started.

    A release that ran well at first may be failing for another reason.
    """
    delay = onset - change.at.timestamp()
    return bool(change.failure) and -_SLACK_SECONDS <= delay <= _MAX_START_SECONDS


def apply_failed_rollouts(leads: Iterable[Lead], changes: Iterable[Change]) -> tuple[Lead, ...]:
    """Return a copy of the leads (suspected causes) that takes failed rollouts into account.

    If a service has been down since a failed rollout, the fault of its lead is changed to `bad_deploy`.
    """
    failed_rollouts = {change.service: change for change in changes if change.failure}
    return tuple(_with_rollout(lead, failed_rollouts.get(lead.service)) for lead in leads)


def _with_rollout(lead: Lead, rollout: Change | None) -> Lead:
    is_unexplained_outage = lead.fault == "service_down" and not lead.defect
    if is_unexplained_outage and rollout is not None and has_failed_at_start(rollout, lead.onset):
        return replace(lead, fault="bad_deploy")
    return lead
