"""Checks each claim that a service is down or has crashed against what is known of the present.

Metrics, logs, systemd and host probes all make such claims. An outage that is over stays a cause only if it fits the
symptoms, and is otherwise an event. The rules of `reconciliation.py` then correct the claims about running services.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Observations

from ..meaning.observation_kinds import BLOCKED, CONNECTING, OUTAGES, STOPPED
from .components import Components
from .liveness import describe_sign_of_life, has_other_instances, is_lost_by_exporter, is_passing_probes
from .observation import MIN_SIGNIFICANT_STRENGTH, Observation, ObservationIndex
from .period import TOLERANCE_SECONDS, IncidentPeriod
from .series.baseline import MAX_SECONDS_BEFORE_ALERT, MIN_ENDED_RUN_SECONDS
from .systemd_units import is_from_systemd

MIN_CRASH_LOOP_LINES = 3
"""Fewer lines about a crash may all describe the same one."""
MAX_SECONDS_TO_RECOVER = 20.0
"""Failures that go on for longer after a service is back have another reason. Health checks need about this long."""
MIN_BLOCKING_STRENGTH = 0.6
"""The strength at which a lock or a hang in a dependency is clear enough to explain why its callers do not answer."""

_SIGNS_OF_WAITING = frozenset(("timed_out", "pool_full", "busy", "slow", "overran", "not_accepting"))


@dataclass(frozen=True, slots=True)
class _Present:
    observations: ObservationIndex
    telemetry: Observations
    period: IncidentPeriod
    components: Components

    def is_alive(self, service: ServiceName, since: float) -> bool:
        return bool(describe_sign_of_life(service, self.telemetry, since))


def check_outages(
    observations: Sequence[Observation], telemetry: Observations, period: IncidentPeriod, components: Components
) -> list[Observation]:
    """Return the observations, in which each claim of an outage agrees with the present state of its service."""
    present = _Present(ObservationIndex(observations), telemetry, period, components)
    checked = list(filter(None, (_check_claim(observation, present) for observation in observations)))
    # A refused connection is second-hand evidence, so it follows what was concluded about the service itself.
    present = replace(present, observations=ObservationIndex(checked))
    return [_check_refusal(_check_relapse(observation, present), present) for observation in checked]


def describe_disproof_of_outage(
    service: ServiceName, since: float, observations: Sequence[Observation], telemetry: Observations
) -> str:
    """Return a sentence that shows that a service did not go down at some time, or "" if it may have.

    Args:
        observations: The observations after their check. The claims that are left among them are not disproved.
    """
    about_it = [observation for observation in observations if observation.about == service]
    claims = [observation for observation in about_it if observation.kind in OUTAGES and not observation.is_vague]
    if is_passing_probes(service, telemetry, since):
        claims = [claim for claim in claims if claim.kind != "crashed"]  # Only a worker can have crashed.
    if any(claim.kind != "refused" or not claim.is_ongoing for claim in claims):
        return ""
    if any(observation.kind == "timed_out" and is_lost_by_exporter(observation) for observation in about_it):
        return f"{service} is waiting for a blocked dependency, so it cannot answer monitoring checks either."
    return describe_sign_of_life(service, telemetry, since)


def has_recovered(service: ServiceName, observations: Sequence[Observation]) -> bool:
    """Return whether a service had an outage, and every sign of an outage has ended."""
    claims = [claim for claim in observations if claim.about == service and claim.kind in OUTAGES]
    return bool(claims) and not any(claim.is_ongoing for claim in claims)


def _check_claim(claim: Observation, present: _Present) -> Observation | None:
    if claim.kind == "crashed":
        return _check_crash(claim, present)
    if claim.kind == "no_consumers" and claim.is_ongoing and present.is_alive(claim.about, claim.since):
        return replace(claim, still_runs=True)
    if claim.kind != "down":
        return claim
    if not claim.is_ongoing:
        return _check_ended_stop(claim, present)
    if has_other_instances(claim.about, present.telemetry):
        return replace(claim, still_runs=True)
    return replace(claim, kind="timed_out") if _is_only_waiting(claim, present) else claim


def _check_crash(crash: Observation, present: _Present) -> Observation:
    """A crash is over once the service runs again, unless it keeps crashing. One before the problem is only a hint."""
    if crash.until is None:
        return crash
    is_loop = crash.line_count >= MIN_CRASH_LOOP_LINES and present.period.may_go_on(crash.until)
    if is_loop or (crash.is_ongoing and not present.is_alive(crash.about, crash.until)):
        return crash
    was_over_before = crash.until < present.period.onset - TOLERANCE_SECONDS
    return replace(crash, is_ongoing=False, is_vague=crash.is_vague or was_over_before)


def _check_ended_stop(stop: Observation, present: _Present) -> Observation | None:
    """A stop that has ended was an outage if it fits the symptoms. Otherwise, it was a restart."""
    if stop.signal != "host" or stop.until is None:
        return stop  # The readers of series report only the stops that were long enough.
    first_alert = present.period.first_alert
    was_long = stop.until - stop.since >= MIN_ENDED_RUN_SECONDS and stop.until >= first_alert - MAX_SECONDS_BEFORE_ALERT
    spans_alert = stop.since + MAX_SECONDS_BEFORE_ALERT <= first_alert <= stop.until
    if was_long or spans_alert or _did_failures_end_with(stop, stop.until, present):
        return stop
    # A restart after the alert is a response to it.
    return replace(stop, kind="changed") if stop.since <= first_alert else None


def _did_failures_end_with(stop: Observation, back_at: float, present: _Present) -> bool:
    """Return whether requests failed from the onset until a service was back, and nothing has failed since."""
    period = present.period
    if not stop.since - TOLERANCE_SECONDS <= period.onset <= back_at + TOLERANCE_SECONDS:
        return False
    significant = (other for other in present.observations.all if other.strength >= MIN_SIGNIFICANT_STRENGTH)
    failures = [
        other for other in significant if other.until is not None and other.kind in (*CONNECTING, "failing", "error")
    ]
    return bool(failures) and all(_has_ended_by(failure, back_at, period) for failure in failures)


def _has_ended_by(failure: Observation, back_at: float, period: IncidentPeriod) -> bool:
    if failure.until is None:
        return False
    if failure.series is not None:
        return not failure.is_ongoing and failure.until <= back_at + failure.series.reach + TOLERANCE_SECONDS
    return failure.until <= min(back_at + MAX_SECONDS_TO_RECOVER, period.now - MAX_SECONDS_TO_RECOVER)


def _is_only_waiting(stop: Observation, present: _Present) -> bool:
    """Return whether a service fails to answer its monitoring only because a dependency blocks all of its workers."""
    service, kinds = stop.about, present.observations.kinds_about(stop.about)
    is_seen_stopped = any(
        other.kind == "down" and other.is_ongoing and (other.signal == "host" or is_from_systemd(other))
        for other in present.observations.about(service)
    )
    if is_seen_stopped or not is_lost_by_exporter(stop) or "refused" in kinds or not kinds & _SIGNS_OF_WAITING:
        return False
    components = present.components
    may_call_any_store = not components.are_calls_known(service) and not components.is_store(service)
    for other in present.observations.all:
        is_blocked = other.kind in BLOCKED and other.strength >= MIN_BLOCKING_STRENGTH and other.about != service
        is_dependency = other.about in components.graph.dependencies(service)
        if is_blocked and (is_dependency or (may_call_any_store and components.is_store(other.about))):
            return True
    return False


def _check_relapse(stop: Observation, present: _Present) -> Observation:
    """An outage is not over if a host shows that the service is down again, and no other instance of it runs."""
    if stop.kind != "down" or stop.is_ongoing:
        return stop
    for other in present.observations.about(stop.about):
        if other.kind == "down" and other.signal == "host" and other.is_ongoing and not other.still_runs:
            return replace(stop, is_ongoing=True, until=None, advice=other.advice)
    return stop


def _check_refusal(refusal: Observation, present: _Present) -> Observation:
    if refusal.kind != "refused":
        return refusal
    stops = [other for other in present.observations.about(refusal.about) if other.kind in STOPPED]
    if stops and not any(stop.is_ongoing for stop in stops):
        return replace(refusal, is_ongoing=False)
    if any(stop.still_runs for stop in stops):
        return replace(refusal, still_runs=True)
    if stops or refusal.until is None or present.period.now - refusal.until <= TOLERANCE_SECONDS:
        return refusal
    return replace(refusal, is_ongoing=False) if present.is_alive(refusal.about, refusal.until) else refusal
