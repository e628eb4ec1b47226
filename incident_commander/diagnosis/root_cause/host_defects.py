"""Says what to do on a host about a cause, if the host's probe shows what is wrong there."""

from collections.abc import Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind, Hypothesis
from incident_commander.core.telemetry import convert_epoch_to_utc

from ..meaning.observation_kinds import EXHAUSTED, get_observation_kind
from ..observations import Observation
from ..observations.observation import Advice
from .context import CauseContext
from .links import is_only_a_lead

_MIN_ADVISING_STRENGTH = 0.5
"""The strength that an observation needs for its advice to be given. A weaker one is too old or too doubtful."""


def find_advising_observation(hypothesis: Hypothesis, context: CauseContext) -> Observation | None:
    """Return the observation on a host that says what to do about the observation that the title rests on.

    A change that explains it comes first. For example, a service that its configuration has stopped would not survive
    a restart.
    """
    state = context.walk.states.get(hypothesis.service)
    if state is None or hypothesis.defect is not None or is_only_a_lead(hypothesis.service, context.reading):
        return None
    advising = [other for other in state.observations if gives_advice(other) and _explains(other, state.main)]
    advising = advising or list(_find_curable_exhaustion(hypothesis.service, state.main, context))
    return max(advising, key=lambda other: (other.link is not None, other.strength), default=None)


def _find_curable_exhaustion(service: ServiceName, main: Observation, context: CauseContext) -> Iterator[Observation]:
    """Yield what a probe can cure on a service's machines, if they lack the same resource as the service does."""
    if main.kind not in EXHAUSTED:
        return
    machines = context.reading.components.machines_of(service)
    for other in context.reading.observations:
        is_same_shortage = other.about in machines and other.kind == main.kind
        if is_same_shortage and gives_advice(other) and other.advice and other.advice.cures:
            yield other


def _explains(observation: Observation, main: Observation) -> bool:
    """Return whether an observation shows the same problem as the main one, or what has brought it about."""
    if observation.kind == main.kind or main.is_effect:
        return True
    if observation.link is not None:
        return main.kind in observation.link.effects
    return not set(get_observation_kind(main.kind).faults).isdisjoint(get_observation_kind(observation.kind).faults)


def add_host_defect(hypothesis: Hypothesis, context: CauseContext) -> Hypothesis:
    """Return a hypothesis with the defect on a host that it rests on, if there is one."""
    observation = find_advising_observation(hypothesis, context)
    if observation is None or observation.advice is None:
        return hypothesis
    defect = build_host_defect(observation, observation.advice, hypothesis.service, hypothesis.fault)
    return hypothesis.updated({"defect": defect, "change": defect.change or hypothesis.change})


def gives_advice(observation: Observation) -> bool:
    """Return whether an observation says what to do on a host, and is clear enough to be followed."""
    return observation.advice is not None and observation.strength >= _MIN_ADVISING_STRENGTH and not observation.is_hint


def build_host_defect(observation: Observation, advice: Advice, service: ServiceName, fault: FaultKind) -> Defect:
    """Return the defect that an observation on a host shows."""
    return Defect(
        service=service,
        fault=fault,
        check=observation.kind,
        host=advice.host,
        object=advice.subject,
        what=observation.sentence,
        fix=advice.fix,
        command=advice.command,
        since=convert_epoch_to_utc(observation.since),
        affected=(service, *observation.victims),
        cures=advice.cures,
        change=advice.change,
    )
