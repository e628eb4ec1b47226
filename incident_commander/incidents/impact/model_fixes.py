"""Reads whether the fixes that models proposed have held."""

import logging
from collections.abc import Collection
from typing import Literal

from incident_commander.core.base import IncidentId
from incident_commander.core.event import EventKind
from incident_commander.core.fixes.approval_options import OPTION_EVENTS
from incident_commander.core.llm.proposals import list_proposal_outcomes
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.utilities.grouping import group_by

FixResult = Literal["held", "reopened", "failed"]
"""The result of an approved fix.

`held` and `reopened` both mean that the fix passed its checks, and differ in whether the incident was reopened later.
`failed` means that it was refused, failed its checks or was rolled back.
"""

_OUTCOME_EVENTS: tuple[EventKind, ...] = (
    *OPTION_EVENTS, "model.finished", "plans.proposed", "plan.edited", "action.requested", "action.received",
    "action.refused", "action.unknown", "check.judged", "rollback.requested", "rollback.received", "stage.finished",
)  # fmt: skip
"""The kinds of event that the outcome of a proposal depends on."""
_ENDED = ("resolved", "closed")
_log = logging.getLogger(__name__)


async def read_model_fix_results(
    unit: Unit, incidents: Collection[IncidentId]
) -> dict[IncidentId, dict[int, FixResult]]:
    """Return the results of the models' fixes in up to a few hundred real incidents, with two queries.

    Each result is keyed by the number of the investigation that proposed the fix. A fix without a result is left out.
    """
    events = group_by(await unit.ledger.of_incidents(incidents, _OUTCOME_EVENTS), lambda event: event.incident_id)
    results = {}
    for incident, _ in await unit.paging.states(incidents):
        try:
            results[incident.id] = _results(IncidentRecord(incident, tuple(events.get(incident.id, ()))))
        except (ValueError, KeyError) as error:  # one damaged event must not stop /metrics for good
            _log.error(f"incident=<{incident.id}> | its fixes are left out; run `ledger verify`: {error!r}")
    return results


def _results(record: IncidentRecord) -> dict[int, FixResult]:
    results: dict[int, FixResult] = {}
    for outcome in list_proposal_outcomes(record):
        if outcome.state == "held":
            results[outcome.number] = "reopened" if _is_reopened_after(record, outcome.number) else "held"
        elif outcome.state in ("failed", "rolled_back"):
            results[outcome.number] = "failed"
    return results


def _is_reopened_after(record: IncidentRecord, investigation: int) -> bool:
    """Return whether an alert or a person reopened the incident after the model's investigation with this number."""
    finished = next(each for each in record.of_kind("model.finished") if each.payload["number"] == investigation)
    changes = (each.payload for each in record.of_kind("incident.status_changed") if each.sequence > finished.sequence)
    return any(change["from"] in _ENDED and change["to"] not in _ENDED for change in changes)
