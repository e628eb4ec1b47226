"""Rules that use the observations about a service, and its place on the walk from the alerts."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.marks import mark_text
from incident_commander.core.telemetry import LAST_WORDS
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.diagnosis.clues import SLIGHT, STRONG, SUPPORTING, Clue, Lead
from incident_commander.diagnosis.defects.detected import PROBABLE
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind
from incident_commander.diagnosis.observations import Observation
from incident_commander.diagnosis.observations.outages import describe_disproof_of_outage
from incident_commander.diagnosis.words import quote_log_message

from ..context import Candidate, CauseContext
from ..incident_reading import MAX_ALERT_DELAY_SECONDS, IncidentReading
from ..registry import rule, shared_lead_rule
from ..requirements import has_evidence_for
from ..resources import WAITING

_MEASURED_SYMPTOMS = frozenset(("slow", "failing", "unexpected_content", "busy", "demand"))
"""The kinds of observation that only repeat what an alert about latency or errors says."""
_SYMPTOMS = _MEASURED_SYMPTOMS | {"idle", "held", "error", "new_message"}
"""The kinds of observation that show that a component has a problem, but not which."""

_MIN_LEAD_STRENGTH = 0.25
"""The strength at which an observation is worth following up. Weaker ones are late, brief or routine."""
_MIN_STATED_FAULT_WEIGHT = 0.4
"""The weight at which a kind of observation says what is wrong. The kinds below it are plain symptoms."""
_EFFECT_DISCOUNT = 0.6
"""The factor for an observation that may be an effect, as evidence for a kind of fault."""
_DEFECT_DISCOUNT = 0.3
"""The factor for observations if a defect probably explains the alerts. An object's state is more exact than they."""
_CONCERN_SHARE = 0.8
"""How much of its strength a stated fault counts as a concern, even while customers notice nothing."""
_DETAIL_STRENGTH = 0.025
"""The strength of a further observation. It is tiny, because it only has to be cited for the reader."""
_MAX_DETAILS = 2
_CONVINCING_STRENGTH = 0.7
"""The strength at which an observation about a dependency counts in full against its callers."""
_MIN_LARGE_RESOURCE_STRENGTH = 0.5
"""The strength at which a rise in the use of a resource is large. A clear rise without a known limit reaches it."""
_MAX_ONSET_DIFFERENCE_SECONDS = 120.0
"""How close to the onset a rise must begin to be at the right time. Rates are averaged over about this long."""
_MAX_LAST_WORDS_LENGTH = 320
_MAX_STATUS_LENGTH = 160


@shared_lead_rule
def stated_fault(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest, for each component, the kind of fault that its strongest observation states."""
    strongest = {each.about: each for each in reversed(reading.observations) if each.kind != "demand"}
    for observation in strongest.values():
        fault = _fault_stated_by(observation, reading)
        if fault is None:
            continue
        strength = min(1.0, observation.strength) * (_EFFECT_DISCOUNT if observation.is_effect else 1.0)
        if _has_probable_defect(reading):
            strength *= _DEFECT_DISCOUNT
        clues = (_clue_of(observation, strength), *_status_pages(observation, reading))
        yield Lead(observation.about, fault, observation.since, clues, _CONCERN_SHARE * strength)


@rule
def fails_by_itself(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Support a cause as far as no dependency explains the component's observations, even if they are not clear."""
    service = candidate.service
    strength = context.walk.strengths.get(service, 0.0)
    if strength < SLIGHT or context.defect_lead(candidate):
        return
    main, *others = context.walk.states[service].observations
    new_share = compute_uncounted_share(service, context)
    if all(map(_is_symptom, (main, *others))):
        new_share *= 1.0 - context.explained[candidate].share
    if any(lead.rule == "stated_fault" for lead in context.leads.all_for(service, candidate.fault)):
        # The lead has quoted the observation already.
        what = mark_text("restatement", f"No known fault in a dependency explains the problem in {service}.")
        yield Clue(main.signal, what, strength * new_share, main.since, main.is_hint)
    else:
        yield _clue_of(main, strength * new_share)
    yield from (
        _clue_of(each, _DETAIL_STRENGTH * new_share) for each in others[:_MAX_DETAILS] if each.strength > SLIGHT
    )


@rule
def waits_for_dependency(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause in a component whose problem an observation about a dependency explains."""
    share, dependency = context.walk.waits_for(candidate.service)
    if dependency is None or context.defect_lead(candidate) or context.release_of(candidate):
        return
    # The rule `explained_by_dependency` has counted a part of this.
    remaining_share = max(0.0, share - context.explained[candidate].share)
    strongest = max(each.strength for each in context.walk.states[dependency].observations)
    strength = (
        remaining_share * min(1.0, strongest / _CONVINCING_STRENGTH) * compute_uncounted_share(dependency, context)
    )
    yield Clue("topology", f"The problem in {candidate.service} may be an effect of the one in {dependency}.", strength)


@rule
def clearer_fault(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a cause without a clear fault, if the walk from the alerts ends at another component."""
    if (ends := context.walk.ends) and not _has_clear_fault(candidate, context):
        yield Clue("topology", f"A clearer fault explains the {context.reading.alert_noun}: {ends[0].main.claim}.")


@rule
def more_specific_lead(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Doubt a service that only shows symptoms, if no fault is clear but another component has a change of its own."""
    service = candidate.service
    if context.walk.ends or _has_clear_fault(candidate, context):
        return
    changes = _own_changes(context)
    has_own_evidence = service in changes or candidate.lead_strength or service in context.requests.suspects()
    if changes and not has_own_evidence:
        strongest = next(iter(changes.values()))
        yield Clue("topology", f"There is a more specific lead: {strongest}.")


@rule
def still_answers(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Rule out that a service is down if its probe succeeds, it answers requests or its host shows it running."""
    service, reading = candidate.service, context.reading
    if candidate.fault != "service_down" or context.defect_lead(candidate):
        return
    if disproof := describe_disproof_of_outage(service, candidate.onset, reading.observations, reading.telemetry):
        yield Clue("metrics", disproof)


@rule
def last_words(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    """Cite the last output of a process of the service that ended shortly before the alert."""
    telemetry = context.reading.telemetry
    for record in reversed(telemetry.logs):
        process = dict(record.attributes).get(LAST_WORDS) if record.service == candidate.service else None
        if process is None:
            continue
        if (telemetry.onset_hint - record.at).total_seconds() <= MAX_ALERT_DELAY_SECONDS:
            quotation = quote_log_message(record.message, _MAX_LAST_WORDS_LENGTH, source=candidate.service)
            yield Clue("logs", f"The last output of {process} was {quotation}.", at=record.at.timestamp())
        return


def _fault_stated_by(observation: Observation, reading: IncidentReading) -> FaultKind | None:
    """Return the kind of fault that an observation states, or None if it states none.

    The result is `unknown` if it gives a reason that fits no kind of fault, such as a read-only database. The title of
    the diagnosis then states the reason. Elsewhere, `unknown` also stands for a service that only has symptoms.
    """
    kind = get_observation_kind(observation.kind)
    if observation.is_vague or observation.strength < _MIN_LEAD_STRENGTH or kind.weight < _MIN_STATED_FAULT_WEIGHT:
        return None
    for fault in kind.faults:
        if has_evidence_for(fault, observation.about, reading):
            return fault
    # An effect without a kind of fault is only a symptom. So is an outage that no caller notices.
    return None if observation.is_effect or observation.kind == "down" else "unknown"


def _has_clear_fault(candidate: Candidate, context: CauseContext) -> bool:
    service = candidate.service
    change = context.blamed_change(service)
    return context.walk.ends_at(service) or bool(context.defect_lead(candidate) or (change and change.is_linked))


def _own_changes(context: CauseContext) -> dict[ServiceName, str]:
    """Return the components in which more than latency and errors changed when the problem began, and what changed."""
    changes: dict[ServiceName, str] = {}
    for observation in context.reading.observations:
        if observation.kind not in _MEASURED_SYMPTOMS and observation.strength >= _MIN_LEAD_STRENGTH:
            changes.setdefault(observation.about, observation.claim)
    for candidate in context.observed:
        is_timely = abs(candidate.onset - context.reading.period.onset) <= _MAX_ONSET_DIFFERENCE_SECONDS
        is_large = candidate.resource_strength >= _MIN_LARGE_RESOURCE_STRENGTH and candidate.resource not in WAITING
        if is_large and is_timely and not context.routine_on(candidate):
            changes.setdefault(candidate.service, format_fault_phrase(candidate.fault, candidate.service))
    return changes


def compute_uncounted_share(service: ServiceName, context: CauseContext) -> float:
    """Return how much a service's observations add to what more exact methods show, in [0, 1].

    The state of a cluster or an AWS account can prove a defect, and the search for the origin of latency and errors
    reads the same metrics as the observations of symptoms do.
    """
    if _has_probable_defect(context.reading):
        return _DEFECT_DISCOUNT
    observations = context.walk.states[service].observations
    is_covered = service in context.origin or service in context.reading.traced
    if not is_covered or not all(map(_is_symptom, observations)):
        return 1.0
    has_other_source = any(
        each.source != service or (each.signal == "logs" and each.kind not in ("error", "new_message"))
        for each in observations
    )
    return SUPPORTING if has_other_source and service not in context.origin else 0.0


def _is_symptom(observation: Observation) -> bool:
    """Return whether an observation shows only that there is a problem, as a timeout that names no dependency does."""
    return observation.kind in _SYMPTOMS or (observation.is_effect and not observation.is_placed)


def _has_probable_defect(reading: IncidentReading) -> bool:
    return any(each.explains_alert is not False and each.certainty >= PROBABLE for each in reading.defects)


def _status_pages(observation: Observation, reading: IncidentReading) -> Iterator[Clue]:
    """Cite the status page of a provider that an observation names."""
    if observation.kind not in ("provider", "rate_limited"):
        return
    for outage in reading.telemetry.providers:
        names = (outage.provider, *(endpoint.split("/")[0] for endpoint in outage.endpoints))
        if any(name.lower() in observation.what.lower() for name in names):
            what = (
                f"The status page of {outage.provider} has reported a problem since {outage.started_at:%H:%M} UTC: "
                f"{quote_log_message(outage.summary, _MAX_STATUS_LENGTH)}."
            )
            yield Clue("changes", what, STRONG, outage.started_at.timestamp())


def _clue_of(observation: Observation, strength: float) -> Clue:
    return Clue(observation.signal, observation.sentence, strength, observation.since, observation.is_hint)
