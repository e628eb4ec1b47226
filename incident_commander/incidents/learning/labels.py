"""Records people's cause labels in the ledger, and reads the current labels."""

from collections.abc import Sequence
from operator import attrgetter

from incident_commander.core.base import IncidentId, JsonObject, get_utc_now
from incident_commander.core.diagnosis.labels import CauseLabel, StatedFault
from incident_commander.core.event import INSTALLATION, Event, EventKind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.texts.model_texts import UNNAMED
from incident_commander.core.utilities.time_slices import iterate_in_time_slices

from ..postmortem.revising import update_postmortem
from .examples import StoredRows, load_candidate_causes, store_training_example

MAX_LABELS = 200
"""The number of recent labels that the weights are fitted to. It limits the fitting time and the stored examples."""
LABEL_EVENTS: tuple[EventKind, ...] = ("cause.labelled", "label.withdrawn", "weights.reset")
_INCIDENTS_AT_ONCE = 200


async def read_label(unit: Unit, incident: str) -> CauseLabel | None:
    """Return an incident's current label, or None if it has none or the label was withdrawn."""
    for event in reversed(await read_statements(unit, [IncidentId(incident)], ("cause.labelled", "label.withdrawn"))):
        if event.payload["incident"] == incident:
            return CauseLabel.model_validate(event.payload) if event.kind == "cause.labelled" else None
    return None


async def read_statements(unit: Unit, incidents: Sequence[IncidentId], kinds: Sequence[EventKind]) -> list[Event]:
    """Return the events of these kinds that may be about these incidents, oldest first.

    These include the events on the installation's timeline, which can be about any incident.
    """
    timelines = list({INSTALLATION, *incidents})
    events: list[Event] = []
    async for start in iterate_in_time_slices(range(0, len(timelines), _INCIDENTS_AT_ONCE)):
        events += await unit.ledger.of_incidents(timelines[start : start + _INCIDENTS_AT_ONCE], kinds)
    return sorted(events, key=attrgetter("sequence"))


async def read_training_labels(unit: Unit, limit: int | None = None) -> list[CauseLabel]:
    """Return the usable labels since the last reset, newest first. With a limit, older labels are not read."""
    labels: list[CauseLabel] = []
    seen: set[str] = set()
    async for event in unit.ledger.iterate_newest_first(LABEL_EVENTS):
        if event.kind == "weights.reset" or len(labels) == limit:
            break
        incident = str(event.payload["incident"])
        if event.kind == "cause.labelled" and incident not in seen:
            label = CauseLabel.model_validate(event.payload)
            if not label.unusable:
                labels.append(label)
        seen.add(incident)
    return labels


async def label_cause(
    unit: Unit,
    record: IncidentRecord,
    faults: Sequence[StatedFault],
    by: str,
    reason: str,
    *,
    confirms: bool = False,
    model_investigation: int | None = None,
) -> CauseLabel:
    """Record the faults that a person gave for an incident. If there are none, nothing was wrong.

    The kind `unknown` leaves the kind open, unless the person confirms a diagnosed cause of that kind.
    """
    cause = next(iter(faults), None)
    is_diagnosed = confirms and record.diagnosis is not None and record.diagnosis.cause is not None
    label = CauseLabel(
        incident=record.incident.id,
        title=record.incident.title,
        service=cause.service if cause else None,
        kinds=(cause.fault,) if cause and (is_diagnosed or cause.fault != "unknown") else (),
        confirms=confirms,
        by=by,
        reason=reason,
        at=get_utc_now(),
        link_to=cause.link_to if cause else None,
        other_faults=tuple(faults[1:]),
        model_investigation=model_investigation,
    )
    (recorded,) = await record_labels(
        unit, [(label, await load_candidate_causes(unit, record.incident.id, record.diagnosis))]
    )
    return recorded


async def record_labels(unit: Unit, given: Sequence[tuple[CauseLabel, StoredRows | None]]) -> list[CauseLabel]:
    """Record cause labels, each with the candidate causes of its diagnosis, and return the recorded labels."""
    recorded = []
    for label, rows in given:
        recorded.append(checked := check_cause_label(label, rows))
        await store_training_example(unit, checked.incident, None if checked.unusable else rows)
        await _append(unit, checked.incident, "cause.labelled", checked.by, checked.model_dump(mode="json"))
    for old in (await read_training_labels(unit, MAX_LABELS + len(given)))[MAX_LABELS:]:
        await store_training_example(unit, old.incident, None)
    return recorded


async def withdraw_label(unit: Unit, incident: str, by: str, reason: str) -> CauseLabel | None:
    """Withdraw the label of an incident and return it, or return None if the incident has no label."""
    if label := await read_label(unit, incident):
        await store_training_example(unit, incident, None)
        await _append(unit, incident, "label.withdrawn", by, {"incident": incident, "by": by, "reason": reason})
    return label


def check_cause_label(label: CauseLabel, stored: StoredRows | None) -> CauseLabel:
    """Check a cause label against the stored candidate causes, and return an updated label.

    The service name is corrected to the spelling in the diagnosis. If the label cannot be used for learning, its
    `unusable` field gives the reason.
    """
    if why := _why_not_a_candidate(label):
        return _unusable(label, why)
    if stored is None or not stored.rows:
        return _unusable(label, "the scores of its diagnosis were not stored")
    if label.service is None:
        return label
    services = sorted({row.service for row in stored.rows if row.service}, key=lambda name: name != label.service)
    if same := next((name for name in services if name.casefold() == label.service.casefold()), None):
        return label.updated({"service": same})
    return _unusable(label, f"its diagnosis had no evidence about {label.service}")


def _why_not_a_candidate(label: CauseLabel) -> str:
    """Say why the label is not one fault in one known component, or return an empty string if it is.

    The fit takes one candidate cause as right and all others as wrong. It would therefore learn to distrust the
    evidence of a second fault, or of the other end of a link.
    """
    if label.other_faults:
        return "it had more than one fault"
    if label.link_to:
        return "its fault was in a link between two components"
    return "the component at fault has no telemetry" if label.service == UNNAMED else ""


def _unusable(label: CauseLabel, why: str) -> CauseLabel:
    return label.updated({"unusable": f"The weights learn nothing from this incident, because {why}."})


async def _append(unit: Unit, incident: str, kind: EventKind, by: str, payload: JsonObject) -> None:
    """Add an event to the incident's timeline. For archived and backtest incidents, use the installation's timeline."""
    found = await unit.incidents.find(IncidentId(incident))
    await record_manual_change(unit, found.id if found else INSTALLATION, kind, by, payload)
    if found:
        await update_postmortem(unit, found.id)
