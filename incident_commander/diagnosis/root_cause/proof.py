"""Checks what a cause is proven by.

The same requirements apply to every source: metrics, logs, traces, changes, clusters, AWS accounts, hosts and
plugins.

A likely cause needs an observation of a fault in the blamed component, a separate observation that links the component
to an alert, and nothing that rules it out. A confirmed cause also needs a second, independent source for its reason.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import Signal

from ..clues import SLIGHT
from ..defects.detected import CERTAIN, PROVEN
from ..meaning.observation_kinds import get_observation_kind
from ..observations import Observation
from .context import Candidate, CauseContext
from .evidence import RuleClue, SuspectedCause
from .links import is_only_a_lead
from .plugin_rules import PREFIX
from .registry import LEAD_RULES
from .requirements import may_callers_notice_outage
from .resources import WAITING

_OBSERVED_SIGNALS: frozenset[Signal] = frozenset(("metrics", "logs", "traces", "changes", "cluster", "account", "host"))
"""The signals whose clues are observations. An alert or the topology only says where to look."""
_REASON_RULES = frozenset(("exhausted_resource", "near_its_limit", "suspicious_change", "effect_of_change"))
"""The candidate rules whose clues say why a service fails. So do all lead rules. The others only say where."""
_REFUTING_RULES = frozenset(("still_answers", "usual_at_this_time"))
"""The rules whose clues rule a cause out, however much other evidence there is for it."""
WAITING_FAULTS: frozenset[FaultKind] = frozenset(
    ("unknown", "connection_pool_exhaustion", "queue_backlog", "slow_queries", "cache_failure", "service_down")
)
"""The kinds of fault whose signs a slow or failing dependency produces too."""
_MACHINE_FAULTS: frozenset[FaultKind] = frozenset(
    ("overload", "memory_leak", "out_of_memory", "disk_full", "clock_skew")
)
"""The kinds of fault that an alert about a machine's resources reports."""
_MAX_EXPLAINED_SHARE = 0.5
"""If a dependency's problem explains more than this share of a service's, the latter is probably an effect."""
_MAX_SYMPTOM_DELAY_SECONDS = 180.0
"""How soon a symptom must follow a fault for the timing to link them. It spreads, and rates are averaged."""
_MAX_SYMPTOM_LEAD_SECONDS = 30.0
"""How much earlier than its fault a symptom may appear, because the two are sampled at different times."""


@dataclass(frozen=True, slots=True)
class Proof:
    """Which of the requirements a cause meets.

    Attributes:
        is_observed: Whether an observation shows a fault in the component, which nothing unobserved could explain.
        is_link_proven: Whether a separate observation links the component to an alert.
        is_refuted: Whether an observation rules the cause out.
        has_second_source: Whether two independent sources give the same reason.
    """

    is_observed: bool = False
    is_link_proven: bool = False
    is_refuted: bool = False
    has_second_source: bool = False

    @property
    def is_sufficient(self) -> bool:
        """Whether the cause may be called likely. If not, it is only a lead."""
        return self.is_observed and self.is_link_proven and not self.is_refuted


def check_suspect_proof(suspect: SuspectedCause, context: CauseContext) -> Proof:
    """Return the requirements that a suspect meets."""
    return Proof(
        is_observed=bool(_proving_clues(suspect, context)) and _shows_fault(suspect, context),
        is_link_proven=_is_link_proven(suspect, context),
        is_refuted=any(each.rule in _REFUTING_RULES for each in suspect.clues),
        has_second_source=_has_second_source(suspect, context),
    )


# An observation about the blamed component


def _proving_clues(suspect: SuspectedCause, context: CauseContext) -> list[RuleClue]:
    """Return the observations that support a suspect. An alert's name and a bare status code are only hints."""
    observed = (each for each in suspect.clues if each.clue.signal in _OBSERVED_SIGNALS and not each.clue.is_hint)
    return [each for each in observed if context.supports(each.rule, each.clue)]


def _shows_fault(suspect: SuspectedCause, context: CauseContext) -> bool:
    """Return whether the observations show a fault that begins in the component, rather than an effect or noise."""
    candidate = suspect.candidate
    if lead := context.defect_lead(candidate):
        return not lead.is_guess
    if release := context.release_of(candidate):
        return not release.is_doubtful
    change = context.blamed_change(suspect.service)
    if (change and change.is_linked) or suspect.service in context.requests.suspects():
        return True
    if suspect.fault == "service_down" and not may_callers_notice_outage(suspect.service, context.reading):
        return False  # only its monitoring has lost contact with it
    if suspect.fault == "slow_queries" and _have_callers_only_sped_up(suspect.service, context):
        return False  # queries that are cancelled early are not slow
    if context.walk.ends_at(suspect.service) and not _is_only_higher_usage(suspect, context):
        return True
    return not _may_be_effect(candidate, context) and _has_own_signs(suspect, context)


def _have_callers_only_sped_up(service: ServiceName, context: CauseContext) -> bool:
    """Return whether the latency of a component or of one of its callers has fallen, and none has risen."""
    services = {service, *context.reading.graph.dependents(service)}
    deviations = (deviation for deviation in context.reading.deviations if deviation.series.service in services)
    latencies = [deviation for deviation in deviations if deviation.meaning.kind == "latency"]
    return bool(latencies) and not any(latency.harmful for latency in latencies)


def _is_only_higher_usage(suspect: SuspectedCause, context: CauseContext) -> bool:
    """Return whether a service merely uses more of a resource. Without a known limit, that may be harmless."""
    candidate = suspect.candidate
    if candidate.deviation is None or not candidate.resource_strength or candidate.lead_strength:
        return False
    is_at_pod_limit = any(rule == "near_its_limit" and context.supports(rule, clue) for rule, clue in suspect.clues)
    return candidate.deviation.capacity is None and not is_at_pod_limit


def _may_be_effect(candidate: Candidate, context: CauseContext) -> bool:
    """Return whether a problem may come from a dependency that has a problem too, or that nobody knows of."""
    service, components = candidate.service, context.reading.components
    if candidate.fault == "slow_instance":
        # An unknown dependency would slow down all instances, but one that is known to fail may be used by only one.
        explained_share, _ = context.walk.waits_for(service)
        return explained_share > _MAX_EXPLAINED_SHARE
    return candidate.fault in WAITING_FAULTS and not (
        components.are_calls_known(service) or components.is_store(service)
    )


def _has_own_signs(suspect: SuspectedCause, context: CauseContext) -> bool:
    """Return whether a lead rule, a used-up resource or the absence of any other explanation shows the fault."""
    candidate = suspect.candidate
    # If a stated fault were enough, the walk would have ended at it.
    leads = [lead for lead in context.leads.all_for(candidate.service, candidate.fault) if lead.rule != "stated_fault"]
    if any(clue.signal != "alerts" for lead in leads for clue in lead.clues):
        return True
    is_only_stated = candidate.lead_strength > 0 and not leads and not candidate.resource_strength
    if is_only_stated and candidate.fault != "unknown":
        return False
    uses_up_resource = candidate.resource_strength > 0 and candidate.resource not in WAITING
    if uses_up_resource and not _is_only_higher_usage(suspect, context):
        return True
    return _is_deepest_symptom(candidate.service, context)


def _is_deepest_symptom(service: ServiceName, context: CauseContext) -> bool:
    """Return whether a service's requests suffer, and the requests to all of its dependencies are measured."""
    reading = context.reading
    if service not in context.origin and service not in reading.symptomatic:
        return False
    dependencies = reading.graph.callees.get(service, frozenset())
    return reading.components.are_calls_known(service) and dependencies <= {*context.origin, *reading.measured}


# A separate observation that links it to an alert


def _is_link_proven(suspect: SuspectedCause, context: CauseContext) -> bool:
    """Return whether the component has an alert, or something that is affected by it was seen to depend on it."""
    service, reading = suspect.service, context.reading
    if not reading.alerts or service in reading.alerted:
        return True
    if suspect.link == "none" or is_only_a_lead(service, reading):
        return False
    if suspect.fault == "service_down" and _only_shares_machine(service, context):
        return False
    if lead := context.defect_lead(suspect.candidate):
        return not lead.is_guess
    if service in context.requests.suspects():
        return True  # traces follow the affected requests themselves
    if service in context.walk.linked_by_timing:
        return service not in context.walk.unmissed
    rests_on_assumption = service in context.walk.linked - context.walk.linked_by_observation
    if suspect.link == "known" and not rests_on_assumption:
        return True
    # Neither an assumed path nor timing proves a link by itself.
    return _has_assumed_path(service, context) and _symptom_follows_fault(service, context)


def _only_shares_machine(service: ServiceName, context: CauseContext) -> bool:
    """Return whether all alerts are about the resources of a service's machine. A stopped service uses none."""
    reading = context.reading
    is_there = not reading.alerted_machines.isdisjoint(reading.components.machines_of(service))
    return is_there and all(alert.fault in _MACHINE_FAULTS for alert in reading.alerts)


def _has_assumed_path(service: ServiceName, context: CauseContext) -> bool:
    """Return whether assumed calls lead to a component, or it may be the backend of an affected proxy."""
    walk, components = context.walk, context.reading.components
    backends = {backend for name in walk.linked for backend in components.may_forward_to(name)}
    return service in walk.linked.union(backends, *map(walk.dependencies.known, backends))


def _symptom_follows_fault(service: ServiceName, context: CauseContext) -> bool:
    """Return whether an alerting service's own measurement changed right after a clear fault began in a component."""
    walk, reading = context.walk, context.reading
    if not walk.ends_at(service):
        return False
    symptom_onsets = filter(None, (reading.first_affected_at, *(alert.onset for alert in reading.alerts)))
    delays = (onset - walk.states[service].main.since for onset in symptom_onsets)
    return any(-_MAX_SYMPTOM_LEAD_SECONDS <= delay <= _MAX_SYMPTOM_DELAY_SECONDS for delay in delays)


# A second source for the reason


def _has_second_source(suspect: SuspectedCause, context: CauseContext) -> bool:
    """Return whether the reason is shown by two kinds of telemetry, or by the telemetry of two components."""
    defect = next((each for each in context.reading.defects if each.stored is suspect.defect), None)
    if defect and defect.certainty >= PROVEN:
        return True  # the platform reports the failure, and its objects show why
    if defect and defect.change and defect.certainty < CERTAIN:
        return False  # errors that merely follow a change do not confirm that it caused them
    observed = {(each.signal, each.source) for each in _observations_of_reason(suspect, context)}
    # Another rule's clue from the same kind of telemetry may rest on the very same series or lines.
    other_signals = set(_signals_of_reason(suspect, context)) - {signal for signal, _ in observed}
    return len(observed) + len(other_signals) > 1


def _signals_of_reason(suspect: SuspectedCause, context: CauseContext) -> Iterator[Signal]:
    for rule, clue in _proving_clues(suspect, context):
        is_lead_rule = rule in LEAD_RULES or rule.startswith(PREFIX)
        if rule in _REASON_RULES or (is_lead_rule and rule != "stated_fault"):
            yield clue.signal


def _observations_of_reason(suspect: SuspectedCause, context: CauseContext) -> list[Observation]:
    state = context.walk.states.get(suspect.service)
    if state is None:
        return []

    def gives_reason(observation: Observation) -> bool:
        if suspect.fault == "unknown":
            return observation.kind == state.main.kind
        return suspect.fault in get_observation_kind(observation.kind).faults

    return [each for each in state.observations if gives_reason(each) and each.strength > SLIGHT and not each.is_hint]
