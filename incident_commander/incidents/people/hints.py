"""Records the hints that people give for a diagnosis, and applies them to a case."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import get_args

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import Evidence, FaultKind
from incident_commander.core.diagnosis.memory import Cause, Witness
from incident_commander.core.fixes.manual import Hint
from incident_commander.core.provenance import Provenance
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import record_manual_change, require_open_real_incident
from incident_commander.fixes.agents.case import Case

from .requests import HintAsked

_WEIGHTS = {"look_at": 2.0, "rule_out": -8.0}
"""The weight of each kind of hint, as a natural logarithm (nats).

A hint can change the ranking of the causes that telemetry suggests, but cannot confirm a cause.
"""


async def record_hint(database: Database, incident_id: IncidentId, by: str, asked: HintAsked) -> None:
    """Add or withdraw a hint for the diagnosis, and investigate again."""
    given = Hint(kind=asked.kind, subject=asked.subject, by=by)
    async with database.write() as unit:
        await require_open_real_incident(unit, incident_id)
        await record_manual_change(
            unit, incident_id, "hint.withdrawn" if asked.withdraw else "hint.given", by, given.model_dump()
        )
        await record_manual_change(
            unit, incident_id, "investigation.requested", by, {"reason": "the hints have changed"}
        )


def apply_hints(case: Case, hints: Sequence[Hint]) -> Case:
    """Return the case with the hints applied: ignored changes are removed, and other hints are added as testimony."""
    if not hints:
        return case
    ignored = {each.subject for each in hints if each.kind == "ignore_change"}
    changes = tuple(change for change in case.observations.changes if change.reference not in ignored)
    testimony = tuple(witness for each in hints if each.kind in _WEIGHTS for witness in _testimony(each, case))
    return replace(case, observations=replace(case.observations, changes=changes), hints=testimony)


def _testimony(given: Hint, case: Case) -> Iterator[Witness]:
    service = ServiceName(given.subject)
    evidence = Evidence(
        signal="hint",
        what=f"{given.by} says: {given.text}",
        when=case.now,
        service=service,
        weight=_WEIGHTS[given.kind],
        provenance=Provenance(kind="live", source="an operator"),
    )
    return (Witness(cause=Cause(service=service, fault=fault), evidence=evidence) for fault in get_args(FaultKind))
