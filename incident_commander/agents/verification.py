"""The verification agent, which defines a plan's checks before the plan runs and evaluates them afterwards.

It does not vote.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from itertools import islice
from typing import Literal

import numpy as np

from ..actions.catalogue import ActionSpec
from ..actions.catalogue import MetricKind as CatalogueKind
from ..analysis.anomalies.deviations import Deviation, clean, deviations_seen
from ..analysis.meaning.metric_kinds import MetricKind, meaning_of
from ..analysis.root_cause.lead_rules.stopped_services import stop_of
from ..analysis.words import amount
from ..domain.base import ServiceName
from ..domain.cluster import ClusterState
from ..domain.findings import Defect
from ..domain.plan import Check, CheckOutcome, Registered
from ..domain.telemetry import MetricSeries, Observations, from_epoch
from ..domain.texts.wording import check_subject, duration, metric_unit
from .alert_check import alert_check
from .workload_checks import WorkloadWatch, holds, register, workload_guard, workload_promise
from .workloads import running

NAME = "verification"

HOLD_SECONDS = 60.0
"""How long a metric must stay healthy for a check to pass, or unhealthy for a safety check to fail."""
RECOVERY_SECONDS = 480.0
"""The time allowed for a metric to recover, in addition to the action's usual duration.

This gives queues time to drain and caches time to fill.
"""
GUARD_SECONDS = 180.0
"""The minimum time that safety checks run after an action. They continue for as long as the fix is unverified."""
_SHOWN_BY: dict[CatalogueKind, tuple[MetricKind, ...]] = {
    "latency": ("latency", "io", "cache"),
    "traffic": ("identity", "denials"),
}
"""Maps an expected effect to the kinds of metric that verify it, if these differ from the effect's own kind.

For example, traffic metrics cannot verify that requests are blocked, because blocked requests still count as traffic.
"""
_BROKEN_SECONDS = 120.0
_PROMISES = 2
_GUARDS = 2
_ENOUGH = 8
_STALE_SECONDS = 300.0
"""A metric whose newest sample is older than this has no current value."""
_SAMPLES = 3
"""The minimum number of samples before a deadline. Deadlines are extended for metrics that are sampled rarely."""


def checks_for(
    target: ServiceName,
    spec: ActionSpec,
    deviations: Sequence[Deviation],
    observations: Observations,
    relieves: tuple[ServiceName, ...] = (),
    defect: Defect | None = None,
) -> tuple[Check, ...]:
    """Define an action's checks. They verify that the target recovers and that customer impact does not increase.

    Args:
        deviations: The abnormal metrics. Each threshold is set between the baseline and the current value.
        relieves: Other services that the action should help. Their metrics can also verify it.
        defect: The Kubernetes defect that the action should fix.

    Returns:
        Up to two checks of metrics that must improve, and up to two safety checks (guards). If the alert's rule is
            trusted, there is also a check of the alert's metric. The guards watch the edge services, or the target if
            no edge service has metrics. For a Kubernetes workload, the pods are checked too. If no metric is suitable
            for a safety check, the pods are also used for that. The result is empty if the action's success or side
            effects could not be measured. Such an action must not be proposed.
    """
    checks, guards = _promises((target, *relieves), spec, deviations, observations), _guards(target, observations)
    if workload := running(observations.clusters, target) if spec.patches else None:
        # Healthy pods prove no fix, and a pod that fails for another reason must not fail a fix that metrics prove.
        if defect or workload.is_complete == bool(checks):
            checks.append(workload_promise(target, workload, defect, spec, RECOVERY_SECONDS))
        guards = guards or (workload_guard(target, workload, GUARD_SECONDS, HOLD_SECONDS),)
    return (*checks, *guards) if checks and guards else ()


def checks_for_cure(
    target: ServiceName, spec: ActionSpec, observations: Observations, relieves: tuple[ServiceName, ...]
) -> tuple[Check, ...]:
    """Define the checks for the cure of an AWS defect, whose target may have no metrics of its own.

    The cure removes the cause, so any symptom in the services that it `relieves` can verify it, including traffic that
    has stopped. An action that always needs approval may run without a safety check if no service has a suitable
    metric. The result is empty if the cure cannot be verified. The cure is then only recommended.
    """
    services, now = tuple(dict.fromkeys((target, *relieves))), observations.window.end
    deviations = [each for each in deviations_seen(observations) if value_now(each.series, now) is not None]
    symptoms = (
        _promise(each, spec)
        for each in deviations
        if each.series.service in services and each.ongoing and not _counts_work(each)
        and (each.harmful or (each.meaning.kind, each.excursion.direction) == ("traffic", "down"))
    )  # fmt: skip
    checks = _promises(services, spec, deviations, observations) or list(islice(symptoms, 1))
    nearby = (guard for service in services for guard in _guards_of(service, observations))
    guards = _guards(target, observations) or tuple(islice(nearby, _GUARDS))
    return (*checks, *guards) if checks and (guards or spec.approval_only or not spec.reversible) else ()


def guards_for_risk(target: ServiceName, observations: Observations) -> tuple[Check, ...]:
    """Define the safety checks for the fix of a risk, whose target may have no request metrics."""
    if guards := _guards(target, observations):
        return guards
    if workload := running(observations.clusters, target):
        return (workload_guard(target, workload, GUARD_SECONDS, HOLD_SECONDS),)
    counts = (each for each in observations.metrics if (each.service, each.metric) == (target, "instances"))
    return tuple(_guard(each, "above", now) for each in counts if (now := value_now(each, observations.window.end)))


def _promises(
    services: tuple[ServiceName, ...], spec: ActionSpec, deviations: Sequence[Deviation], observations: Observations
) -> list[Check]:
    """Return the checks of the metrics that an action must improve. The first of the services is its target."""
    kinds = {shown for kind, direction in spec.effects if direction == "down" for shown in _SHOWN_BY.get(kind, (kind,))}
    moved = [
        deviation
        for deviation in deviations
        if deviation.series.service in services and deviation.harmful and deviation.ongoing
        and _kind_of(deviation) in kinds and not _counts_work(deviation)
    ]  # fmt: skip
    # One check of the target's symptoms and one of its used-up resource. Queue metrics come last since they drain
    # slowly.
    moved.sort(key=lambda d: (d.meaning.resource == "queue", -d.score, d.series.metric))
    promised: list[Deviation] = []
    for deviation in moved:
        if all(deviation.meaning.kind != other.meaning.kind for other in promised):
            promised.append(deviation)
    checks = [_promise(deviation, spec) for deviation in promised[:_PROMISES]]
    if ("availability", "up") in spec.effects:
        checks = [*_running_again(services[0], spec, observations), *checks][:_PROMISES]
    if first := alert_check(services, spec, observations, RECOVERY_SECONDS, HOLD_SECONDS):
        checks = [first, *checks]
    return checks


def _kind_of(deviation: Deviation) -> MetricKind:
    """Return the kind of the deviation's metric, treating a success rate as an error metric."""
    meaning = deviation.meaning
    return "errors" if meaning.kind == "availability" and meaning.share else meaning.kind


def _counts_work(deviation: Deviation) -> bool:
    """Return whether the metric counts a pool's connections in use. This count rises when the service recovers."""
    return deviation.meaning.resource == "pool" and deviation.capacity is None


def value_now(series: MetricSeries | None, now: datetime) -> float | None:
    """Return the median of the newest samples, or None if there are no recent samples."""
    if series is None:
        return None
    times, values = clean(series.timestamps, series.values)
    seen = times <= now.timestamp()
    times, values = times[seen], values[seen]
    if times.size == 0 or now.timestamp() - times[-1] > max(_STALE_SECONDS, _SAMPLES * _step(series)):
        return None
    return float(np.median(values[times >= times[-1] - _BROKEN_SECONDS]))


def at_action(
    checks: Sequence[Check], series: Sequence[MetricSeries], now: datetime, clusters: Sequence[ClusterState] = ()
) -> tuple[Registered, ...]:
    """Register the checks with the values measured immediately before the action.

    Each safety check's threshold is recalculated, so that the action is not blamed if the problem has grown since the
    plan was made. The other checks stay as the agents approved them.
    """
    by_name = {(each.service, each.metric): each for each in series}
    registered = []
    for check in checks:
        if check.workload:
            registered.append(register(check, clusters))
            continue
        found = by_name.get((check.service, check.metric))
        before = value_now(found, now)
        if check.guard and found is not None and before is not None:
            check = check.model_copy(update={"threshold": _limit(found, before)})
        registered.append(Registered(check=check, before=before))
    return tuple(registered)


def kept_already(
    checks: Sequence[Check], series: Sequence[MetricSeries], now: datetime, clusters: Sequence[ClusterState] = ()
) -> bool:
    """Return whether everything that the action should improve has already recovered."""
    by_name = {(each.service, each.metric): each for each in series}

    def kept(check: Check) -> bool:
        if check.workload:
            return holds(check, clusters, now)
        until = now.timestamp()
        samples = _samples(by_name.get((check.service, check.metric)), until - check.hold_seconds, until)
        met = [
            value <= check.threshold if check.direction == "below" else value >= check.threshold for _, value in samples
        ]
        return len(met) >= _SAMPLES and all(met)

    promises = [check for check in checks if not check.guard]
    return bool(promises) and all(kept(check) for check in promises)


def judge_checks(
    registered: Sequence[Registered],
    series: Sequence[MetricSeries],
    action_completed_at: datetime,
    now: datetime,
    blind: str = "",
    clusters: Sequence[ClusterState] = (),
    of_risk: CheckOutcome | None = None,
) -> tuple[CheckOutcome | None, ...]:
    """Evaluate each check against the samples since the action completed. The result is None for an undecided check.

    A check passes as soon as its condition has held continuously for `hold_seconds`, and fails if its deadline passes
    first. A safety check (guard) fails as soon as it has been violated for `hold_seconds`. It passes once its deadline
    has passed and all other checks are decided.

    A check fails if its metric has no samples. The only exception is the alert's own metric, because the alert stops
    firing when that metric disappears. Safety checks still need samples in that case.

    Args:
        blind: The reason why metrics or clusters cannot be read, or an empty string if they can.
        clusters: The current state of the clusters, which decides the checks of workloads.
        of_risk: The outcome of the check that a risk is gone, once it is decided.
    """
    by_name = {(each.service, each.metric): each for each in series}
    watches = [
        WorkloadWatch(each, clusters, action_completed_at, now, blind)
        if each.check.workload
        else _Watch(each, by_name.get((each.check.service, each.check.metric)), action_completed_at, now, blind)
        for each in registered
    ]
    promises = [of_risk if watch.check.risk else watch.promise() for watch in watches if not watch.check.guard]
    waiting = any(outcome is None for outcome in promises)
    proven = iter(promises)
    return tuple(watch.guard(waiting) if watch.check.guard else next(proven) for watch in watches)


def _promise(deviation: Deviation, spec: ActionSpec) -> Check:
    excursion = deviation.excursion
    usual, distance = excursion.baseline, excursion.latest - excursion.baseline
    if deviation.meaning.kind == "saturation" and deviation.capacity is not None:
        threshold = usual + 0.6 * distance
    else:
        # Twice the usual value, but between 15 % and 50 % of the way from the usual to the current value.
        threshold = min(max(2.0 * usual, usual + 0.15 * distance), usual + 0.5 * distance)
    return Check(
        service=deviation.series.service,
        metric=deviation.series.metric,
        direction="below" if excursion.direction == "up" else "above",
        threshold=float(f"{threshold:.4g}"),
        deadline_seconds=spec.takes_seconds + max(RECOVERY_SECONDS, _SAMPLES * _step(deviation.series)),
        hold_seconds=HOLD_SECONDS,
        unit="ratio" if deviation.series.unit == "ratio" != metric_unit(deviation.series.metric) else "",
    )


def _running_again(target: ServiceName, spec: ActionSpec, observations: Observations) -> Iterator[Check]:
    """If a service is down, yield checks that pass once at least half of its usual instances are running again."""
    for series in observations.metrics:
        stop = stop_of(series, observations.window.end.timestamp()) if series.service == target else None
        if stop is not None:
            yield Check(
                service=target,
                metric=series.metric,
                direction="above",
                threshold=0.5 * stop.usual,
                deadline_seconds=spec.takes_seconds + max(RECOVERY_SECONDS, _SAMPLES * _step(series)),
                hold_seconds=HOLD_SECONDS,
            )


def _guards(target: ServiceName, observations: Observations) -> tuple[Check, ...]:
    """Return the safety checks for an action, which normally watch the edge services.

    If the edge services have no suitable metrics, the checks watch the action's target. If the target also has no
    suitable metrics, the checks watch the services that the edge services call.
    """
    edges = [service.name for service in observations.topology.services if service.kind == "edge"]
    guards = [guard for edge in sorted(edges) for guard in _guards_of(edge, observations)]
    guards = guards or _guards_of(target, observations) or _replicas_kept(target, observations)
    behind = sorted({callee for edge in edges for callee in observations.topology.callees(edge)})
    return tuple((guards or [guard for service in behind for guard in _guards_of(service, observations)])[:_GUARDS])


def _replicas_kept(service: ServiceName, observations: Observations) -> list[Check]:
    """Return a safety check for a workload without request metrics: half of its ready replicas must stay ready."""
    own = {series.metric: series for series in observations.metrics if series.service == service}
    ready = value_now(own.get("instances"), observations.window.end)
    # Without the second metric, instances may be targets that are scraped, which says nothing about their health.
    if ready is None or "unavailable_replicas" not in own:
        return []
    return [_guard(own["instances"], "above", ready)]


def _guards_of(service: ServiceName, observations: Observations) -> list[Check]:
    """Return safety checks for a service's error ratios, or for its latency if it has no error ratio."""
    own = [series for series in observations.metrics if series.service == service]
    failures = [each for each in own if _is_share_of_errors(each)]
    slow = [each for each in own if meaning_of(each.metric, each.unit).kind == "latency"]
    guards = []
    for series in failures or sorted(slow, key=lambda each: each.metric):
        now = value_now(series, observations.window.end)
        if now is not None:
            guards.append(_guard(series, "below", now))
    return guards


def _guard(series: MetricSeries, direction: Literal["above", "below"], now: float) -> Check:
    return Check(
        service=series.service,
        metric=series.metric,
        direction=direction,
        threshold=_limit(series, now),
        deadline_seconds=max(GUARD_SECONDS, _SAMPLES * _step(series)),
        hold_seconds=HOLD_SECONDS,
        guard=True,
    )


def _is_share_of_errors(series: MetricSeries) -> bool:
    meaning = meaning_of(series.metric, series.unit)
    return meaning.kind == "errors" and meaning.share


def _limit(series: MetricSeries, before: float) -> float:
    """Return the threshold of a safety check.

    Errors may rise by half or by two percentage points, latency may double, and the number of instances may halve.
    """
    if series.metric == "instances":
        return before / 2
    if not _is_share_of_errors(series):
        return float(f"{2.0 * before:.4g}")
    _, values = clean(series.timestamps, series.values)
    whole = meaning_of(series.metric, series.unit).capacity(series.unit, float(values.max())) or 1.0
    return float(f"{min(max(1.5 * before, before + 0.02 * whole), whole):.4g}")


class _Watch:
    """One registered check and its metric's samples since the action completed."""

    def __init__(
        self, registered: Registered, series: MetricSeries | None, completed_at: datetime, now: datetime, blind: str
    ) -> None:
        self.check = check = registered.check
        self._before = registered.before
        self._unit = series.unit if series is not None else ""
        self._deadline = completed_at + timedelta(seconds=check.deadline_seconds)
        self._now = now
        self._blind = f": {blind}" if blind else ""
        self._gap = max(_BROKEN_SECONDS, _SAMPLES * _step(series))
        until = now if check.guard else min(now, self._deadline)
        # A rate covers the time before the action for as long as it looks back; that is not caused by the action.
        since = completed_at.timestamp() + (series.reach if check.guard and series is not None else 0.0)
        self._samples = _samples(series, since, until.timestamp())
        self._last_seen = None
        if check.alert and series is not None and series.timestamps.size and not blind:
            self._last_seen = max(float(series.timestamps[-1]), completed_at.timestamp())
        self._metric = check_subject(check)
        self._limit = f"{check.direction} {amount(check.threshold, self._unit)}"

    def promise(self) -> CheckOutcome | None:
        """Evaluate a check of a metric that must improve."""
        held = f"{self._limit} for {duration(self.check.hold_seconds)}"
        if _held(self._samples, self.check, self.check.direction, self._gap):
            return self._outcome(True, f"{self._metric} stayed {held}.")
        if self._last_seen is not None and self._now.timestamp() - self._last_seen > self._gap:
            return self._outcome(True, f"{self._metric} has disappeared, so its rule no longer fires.")
        if self._now < self._deadline:
            return None
        if unseen := self._unseen(self._deadline):
            return self._outcome(False, unseen, seen=False)
        last = amount(self._samples[-1][1], self._unit)
        missed = f"{self._metric} did not stay {held} by {self._deadline:%H:%M:%S} UTC. Its last value was {last}."
        return self._outcome(False, missed)

    def guard(self, waiting: bool) -> CheckOutcome | None:
        """Evaluate a metric that must not get worse. Keep watching it while another check is `waiting`."""
        other: Literal["above", "below"] = "above" if self.check.direction == "below" else "below"
        if _held(self._samples, self.check, other, self._gap):
            before = "" if self._before is None else f" Before the action it was {amount(self._before, self._unit)}."
            return self._outcome(False, f"{self._metric} got worse and did not stay {self._limit}.{before}")
        if waiting or self._now < self._deadline:
            return None
        if unseen := self._unseen(self._now):
            return self._outcome(False, unseen, seen=False)
        return self._outcome(True, f"{self._metric} stayed {self._limit} throughout.")

    def _unseen(self, end: datetime) -> str:
        """Explain why the metric has no data up to `end`, or return an empty string if it has data."""
        if not self._samples:
            return f"{self._metric} has no data since the action{self._blind}."
        last = self._samples[-1][0]
        if end.timestamp() - last <= self._gap:
            return ""
        return f"{self._metric} has no data since {from_epoch(last):%H:%M:%S} UTC{self._blind}."

    def _outcome(self, met: bool, reason: str, *, seen: bool = True) -> CheckOutcome:
        return CheckOutcome(
            check=self.check,
            met=met,
            observed=self._samples[-1][1] if self._samples else None,
            judged_at=self._now,
            reason=reason,
            before=self._before,
            seen=seen,
        )


def _samples(series: MetricSeries | None, after: float, until: float) -> list[tuple[float, float]]:
    if series is None:
        return []
    times, values = clean(series.timestamps, series.values)
    inside = (times > after) & (times <= until)
    return list(zip(times[inside].tolist(), values[inside].tolist(), strict=True))


def _held(samples: list[tuple[float, float]], check: Check, direction: str, gap: float) -> bool:
    """Return whether the condition held for `hold_seconds`, with at most `gap` seconds between samples."""
    since: float | None = None
    previous: float | None = None
    for at, value in samples:
        holds = value <= check.threshold if direction == "below" else value >= check.threshold
        if check.guard and value == check.threshold:
            # A value exactly at the limit is no violation: errors of 100 % cannot rise.
            holds = direction == check.direction
        if not holds or (previous is not None and at - previous > gap):
            since = None
        if holds and since is None:
            since = at
        if since is not None and at - since >= check.hold_seconds:
            return True
        previous = at
    return False


def _step(series: MetricSeries | None) -> float:
    """Return the median interval between samples in seconds, or 0 if there are too few samples."""
    if series is None or series.timestamps.size < _ENOUGH:
        return 0.0
    return float(np.median(np.diff(series.timestamps)))
