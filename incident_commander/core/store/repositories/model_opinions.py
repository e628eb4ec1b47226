"""Reads what a language model concluded about incidents, without loading all their events."""

from collections.abc import Sequence

from incident_commander.core.base import IncidentId
from incident_commander.core.event import Event, EventKind
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.marks import has_kind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.model_texts import replace_model_texts

from .. import Unit

_KINDS: tuple[EventKind, ...] = ("model.finished", "incident.status_changed", "cause.labelled", "label.withdrawn")
_VOTE_KINDS: tuple[EventKind, ...] = ("plans.proposed", "plan.edited", "quorum.reached", "quorum.failed")
"""The events that show the agents' fix. They are large, so they are read only if they can matter."""
_COURSE_KINDS: tuple[EventKind, ...] = ("model.started", "diagnosis.made", "action.received", "rollback.received")
"""The events that show whether the situation has changed since a model declined a fix."""


async def load_model_opinions(unit: Unit, incidents: Sequence[Incident]) -> dict[IncidentId, ModelOpinion]:
    """Return the model's opinion about each of up to a few hundred incidents, omitting those without an opinion."""
    finished = await unit.ledger.newest_of_each([each.id for each in incidents], "model.finished") if incidents else ()
    if not (ids := {each.incident_id for each in finished}):
        return {}
    events = (*await unit.ledger.of_incidents(ids, _KINDS), *await unit.ledger.newest_of_each(ids, "diagnosis.made"))
    opinions = _build_opinions([each for each in incidents if each.id in ids], events)
    if disputed := [each for each in incidents if each.id in opinions and opinions[each.id].disagrees]:
        votes = await unit.ledger.of_incidents({each.id for each in disputed}, _VOTE_KINDS)
        undisputed = {key: opinion for key, opinion in opinions.items() if not opinion.disagrees}
        opinions = undisputed | _build_opinions(disputed, (*events, *votes))
    if declining := {event.incident_id for event in events if _declines_fixes(event)}:
        course = await unit.ledger.of_incidents(declining, (*_KINDS, *_VOTE_KINDS, *_COURSE_KINDS))
        opinions |= _build_opinions([incident for incident in incidents if incident.id in declining], course)
    return opinions


def _declines_fixes(event: Event) -> bool:
    return event.kind == "model.finished" and has_kind(str(event.payload.get("ended")), "fixes_declined")


def _build_opinions(incidents: Sequence[Incident], events: Sequence[Event]) -> dict[IncidentId, ModelOpinion]:
    records = (
        IncidentRecord(each, tuple(event for event in events if event.incident_id == each.id)) for each in incidents
    )
    return {record.incident.id: opinion for record in records if (opinion := record.model_opinion)}


async def load_readable_opinions(
    unit: Unit, incidents: Sequence[Incident], *, may_read_model: bool, is_signed_in: bool = False
) -> dict[IncidentId, ModelOpinion]:
    """Return the result of `load_model_opinions` for one reader, with the model's own text only if they may read it."""
    opinions = await load_model_opinions(unit, incidents)

    def may_read(opinion: ModelOpinion) -> bool:
        return may_read_model and (is_signed_in or not opinion.conclusion.may_quote_diffs)

    return {key: each if may_read(each) else replace_model_texts(each) for key, each in opinions.items()}


async def load_recent_opinions(unit: Unit, most: int) -> list[tuple[Incident, ModelOpinion]]:
    """Return the opinions about open, real incidents, among the `most` investigations that finished last."""
    ids = {each.incident_id for each in await unit.ledger.recent("model.finished", most)}
    incidents = [each for each, _ in await unit.paging.states(ids) if each.ended_at is None] if ids else []
    opinions = await load_model_opinions(unit, incidents)
    return [(each, opinions[each.id]) for each in incidents if each.id in opinions]
