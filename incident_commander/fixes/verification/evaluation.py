"""Registers a plan's checks when its action starts, and evaluates them afterwards."""

import math
from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.fixes.plan import Check, CheckOutcome, Registered
from incident_commander.core.fixes.verdict import is_decisive
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.telemetry import MetricSeries

from .guards import compute_guard_threshold
from .metric_watch import MetricWatch, satisfies_check
from .samples import MIN_SAMPLES, compute_current_value, select_samples_between
from .workload_checks import WorkloadWatch, has_workload_recovered, register_workload_check


def record_check_baselines(
    checks: Sequence[Check], series: Sequence[MetricSeries], now: datetime, clusters: Sequence[ClusterState] = ()
) -> tuple[Registered, ...]:
    """Register the checks with the values measured immediately before the action.

    Each safety check's threshold is recalculated, so that the action is not blamed if the problem has grown since the
    plan was made. The other checks stay as the agents approved them.
    """
    by_name = {(each.service, each.metric): each for each in series}
    return tuple(
        register_workload_check(check, clusters)
        if check.workload
        else _register_metric_check(check, by_name.get((check.service, check.metric)), now)
        for check in checks
    )


def has_already_recovered(
    checks: Sequence[Check], series: Sequence[MetricSeries], now: datetime, clusters: Sequence[ClusterState] = ()
) -> bool:
    """Return whether everything that the action should improve has already recovered."""
    by_name = {(each.service, each.metric): each for each in series}

    def has_recovered(check: Check) -> bool:
        if check.workload:
            return has_workload_recovered(check, clusters, now)
        return _metric_has_recovered(check, by_name.get((check.service, check.metric)), now)

    recovery_checks = [check for check in checks if not check.guard and is_decisive(check, checks)]
    return bool(recovery_checks) and all(has_recovered(check) for check in recovery_checks)


def judge_checks(
    registered: Sequence[Registered],
    series: Sequence[MetricSeries],
    action_completed_at: datetime,
    now: datetime,
    read_error: str = "",
    clusters: Sequence[ClusterState] = (),
    of_risk: CheckOutcome | None = None,
    action_began_at: datetime | None = None,
) -> tuple[CheckOutcome | None, ...]:
    """Evaluate each check against the samples since the action completed. The result is None for an undecided check.

    A check passes as soon as its condition has held continuously for `hold_seconds`, and fails if its deadline passes
    first. A safety check (guard) fails as soon as it has been violated for `hold_seconds`. It passes once its deadline
    has passed, all decisive checks are decided, it has had data for `hold_seconds`, and its newest sample is healthy.

    The present state counts, however late `now` is. Without current samples, the outcome is not `seen`, unless the
    source shows that the service has vanished. That is a failure without an `observed` value.

    Args:
        read_error: The reason why metrics or clusters cannot be read, or an empty string if they can.
        clusters: The current state of the clusters, which decides the checks of workloads.
        of_risk: The outcome of the check that a risk is gone, once it is decided.
        action_began_at: If given, a safety check allows for samples from before this time that have arrived late.
    """
    by_name = {(each.service, each.metric): each for each in series}

    def watch_of(entry: Registered) -> MetricWatch | WorkloadWatch:
        if entry.check.workload:
            return WorkloadWatch(entry, clusters, completed_at=action_completed_at, now=now, read_error=read_error)
        metric = by_name.get((entry.check.service, entry.check.metric))
        if action_began_at is not None and metric is not None and not entry.check.alert:
            entry = _allow_for_latest_sample(entry, metric, action_began_at)
        return MetricWatch(
            entry, metric, completed_at=action_completed_at, now=now, read_error=read_error, others=series
        )

    watches = [watch_of(entry) for entry in registered]
    recoveries = {
        watch: of_risk if watch.check.risk else watch.judge_recovery() for watch in watches if not watch.check.guard
    }
    passed = (outcome.check for outcome in recoveries.values() if outcome and outcome.met)
    recovered_services = {check.service for check in passed if not check.units}
    for watch in recoveries:
        if isinstance(watch, MetricWatch) and watch.check.service in recovered_services:
            recoveries[watch] = watch.judge_after_other_recovery() or recoveries[watch]
    checks = [watch.check for watch in watches]
    is_recovery_pending = any(is_decisive(watch.check, checks) and not recoveries[watch] for watch in recoveries)
    outcomes = (
        watch.judge_guard(is_recovery_pending=is_recovery_pending) if watch.check.guard else recoveries[watch]
        for watch in watches
    )
    return tuple(
        outcome and outcome.updated({"check": entry.check}) for entry, outcome in zip(registered, outcomes, strict=True)
    )


def _register_metric_check(check: Check, series: MetricSeries | None, now: datetime) -> Registered:
    before = compute_current_value(series, now)
    if not check.guard or series is None or before is None:
        return Registered(check=check, before=before)
    check = check.updated({"threshold": compute_guard_threshold(series, before)})
    return _allow_for_latest_sample(Registered(check=check, before=before), series, now)


def _allow_for_latest_sample(entry: Registered, series: MetricSeries, began_at: datetime) -> Registered:
    """Loosen a safety check that the last sample before the action already violates.

    If the problem has only just begun, the baseline is still the healthy value, and a helpful fix would fail.
    """
    samples = select_samples_between(series, -math.inf, began_at.timestamp()) if entry.check.guard else []
    if not samples or satisfies_check(entry.check, latest := samples[-1].value):
        return entry
    return Registered(check=entry.check.updated({"threshold": compute_guard_threshold(series, latest)}), before=latest)


def _metric_has_recovered(check: Check, series: MetricSeries | None, now: datetime) -> bool:
    samples = select_samples_between(series, now.timestamp() - check.hold_seconds, now.timestamp())
    return len(samples) >= MIN_SAMPLES and all(satisfies_check(check, sample.value) for sample in samples)
