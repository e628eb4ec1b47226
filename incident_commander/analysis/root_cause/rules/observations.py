"""Rules that use the facts about a service, and its place on the walk from the alerts."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ....domain.findings import FaultKind
from ....domain.telemetry import LAST_WORDS
from ...clues import SLIGHT, STRONG, SUPPORTING, Clue, Lead
from ...defects.finding import PROBABLE
from ...observations import Observation, observation_kind
from ...words import quoted
from ..candidates import Candidate
from ..reading import LONGEST_WAIT_SECONDS, IncidentReading
from ..registry import shared_lead_rule
from ..weighing import CauseContext, rule

_MEASURED = ("slow", "failing", "busy", "demand")
_SYMPTOMS = (*_MEASURED, "idle", "held", "error")
_LEAD, _OF_LEAD = 0.25, 1.6
_BESIDE_DEFECT, _DETAIL = 0.3, 0.025
_OF_EFFECT = 0.6
"""The weight of a fact that may be an effect, as evidence for a kind of fault."""


@shared_lead_rule
def stated_fault(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest, for each component, the kind of fault that its clearest fact states."""
    for fact in {each.about: each for each in reversed(reading.observations) if each.kind != "demand"}.values():
        if fact.strength >= 0.25 and observation_kind(fact.kind).weight >= 0.4 and not fact.is_vague:
            allowed = [
                kind for kind in observation_kind(fact.kind).faults if reading.has_evidence_for(fact.about, kind)
            ]
            fault: FaultKind = allowed[0] if allowed else "unknown"
            if fault != "unknown" or not (fact.is_effect or fact.kind == "down"):
                strength = min(1.0, fact.strength) * (_OF_EFFECT if fact.is_effect else 1.0)
                strength *= _BESIDE_DEFECT if _has_defect(reading) else 1.0
                yield Lead(
                    fact.about,
                    fault,
                    fact.since,
                    (_clue(fact, strength), *_status_pages(fact, reading)),
                    0.8 * strength,
                )


@rule
def fails_by_itself(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    state = context.walk.states.get(candidate.service)
    if state and state.strength >= SLIGHT and not context.defect_of(candidate):
        first = state.observations[0]
        # The fact is quoted here unless the lead for this kind of fault quotes it.
        is_quoted = any(lead.rule == "stated_fault" for lead in context.leads.to(candidate.service, candidate.fault))
        what = (
            f"No fault that was seen in a dependency explains this: {first.claim}."
            if is_quoted
            else _clue(first, 1.0).what
        )
        news = _news(candidate.service, context)
        yield Clue(first.signal, what, state.strength * news, first.since)
        yield from (_clue(each, _DETAIL * news) for each in state.observations[1:3] if each.strength > SLIGHT)


@rule
def waits_for_dependency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    share, by = context.walk.waits_for(candidate.service)
    if by and not context.defect_of(candidate) and not context.release_of(candidate):
        # The rule about abnormal metrics in dependencies has counted part of this.
        share = max(0.0, share - context.explained[candidate][0]) * min(1.0, context.walk.states[by].clearest / 0.7)
        yield Clue(
            "topology",
            f"The problem in {candidate.service} may be an effect of the one in {by}.",
            share * _news(by, context),
        )


@rule
def clearer_fault(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    is_open = context.reading.components.is_discovered and not context.is_end(candidate.service)
    if not is_open or context.defect_of(candidate) or context.blamed(candidate.service):
        return
    ends = [each.observations[0] for each in context.walk.states.values() if each.is_end and each.is_linked]
    # Latency and errors only repeat the alert, so anything else that was observed is a better lead.
    leads = [each for each in context.reading.observations if each.kind not in _MEASURED and each.strength >= _LEAD]
    if ends:
        yield Clue("topology", f"A clearer fault explains the alert: {ends[0].claim}.")
    elif leads and not candidate.lead_strength and all(each.about != candidate.service for each in leads):
        yield Clue("topology", f"There is a more specific lead: {leads[0].claim}.", _OF_LEAD)


@rule
def last_words(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    seen = context.reading.telemetry
    own = (record for record in reversed(seen.logs) if record.service == candidate.service)
    for record, who in [(each, value) for each in own for name, value in each.attributes if name == LAST_WORDS][:1]:
        if (seen.onset_hint - record.at).total_seconds() <= LONGEST_WAIT_SECONDS:
            yield Clue("logs", f"The last output of {who} was {quoted(record.message, 320)}.", at=record.at.timestamp())


def _news(service: ServiceName, context: CauseContext) -> float:
    """Return how much a service's facts add to what more exact methods show, in [0, 1].

    A cluster's state can prove a defect. The search for the origin of latency and errors needs a complete graph, and
    the same measurements at each hop.
    """
    if _has_defect(context.reading):
        return _BESIDE_DEFECT
    facts = context.walk.states[service].observations
    # A timeout that names no dependency says no more than a symptom does.
    telling = (each for each in facts if each.kind not in _SYMPTOMS and (each.is_placed or not each.is_effect))
    if context.reading.components.is_discovered or any(telling):
        return 1.0
    is_seen_by_callers = any(
        each.source != service or (each.signal == "logs" and each.kind != "error") for each in facts
    )
    return SUPPORTING if is_seen_by_callers and service not in context.origin else 0.0


def _has_defect(reading: IncidentReading) -> bool:
    return any(cause.explains_alert is not False and cause.finding.certainty >= PROBABLE for cause in reading.defects)


def _status_pages(fact: Observation, reading: IncidentReading) -> Iterator[Clue]:
    """Cite the status page of a provider that a fact names."""
    for each in reading.telemetry.providers if fact.kind in ("provider", "rate_limited") else ():
        names = (each.provider, *(endpoint.split("/")[0] for endpoint in each.endpoints))
        if any(name.lower() in fact.what.lower() for name in names):
            what = f"The status page of {each.provider} has reported a problem since {each.started_at:%H:%M} UTC"
            yield Clue("changes", f"{what}: {quoted(each.summary, 160)}.", STRONG, each.started_at.timestamp())


def _clue(fact: Observation, strength: float) -> Clue:
    what = fact.what[0].upper() + fact.what[1:] if fact.what.startswith("the ") else fact.what
    return Clue(fact.signal, f"{what}.", strength, fact.since)
