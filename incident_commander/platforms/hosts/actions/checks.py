"""Defines the checks of an action on hosts, whose target often has no metrics of its own."""

from collections.abc import Iterator
from itertools import islice

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.plan import Action, Check, HostGoal, HostStep
from incident_commander.core.telemetry import MetricSeries, Observations
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.catalogue import ActionSpec
from incident_commander.fixes.verification.guards import MAX_GUARDS, build_error_guards, list_guarded_edges
from incident_commander.fixes.verification.recovery_checks import build_symptom_checks
from incident_commander.fixes.verification.samples import (
    UP_OR_DOWN_METRICS,
    extend_period_for_samples,
)
from incident_commander.fixes.verification.timing import HOLD_SECONDS

from .units import list_host_units

MAX_START_SECONDS = 180.0
"""The time for a service to run and to answer probes. The action has already waited for its start command."""
_MIN_RUNNING = 0.5
"""The threshold for a series that is 1 while a service runs, and 0 otherwise."""


def build_host_action_checks(
    action: Action, spec: ActionSpec, telemetry: Observations, relieves: tuple[ServiceName, ...], *, is_down: bool
) -> tuple[Check, ...]:
    """Return the checks that the symptom ends, that the service keeps running, and that other services do not suffer.

    The result is empty if nothing could show that the action worked.

    Args:
        is_down: Whether the service is down on one of the hosts, so that its state alone can verify the action.
    """
    services = tuple(dict.fromkeys((action.target, *relieves)))
    of_symptom = [_with_short_deadline(each, telemetry) for each in build_symptom_checks(services, spec, telemetry)]
    if not of_symptom and not is_down:
        return ()
    keeps_running = Check(
        service=action.target,
        metric="running on its hosts",
        direction="above",
        threshold=_MIN_RUNNING,
        deadline_seconds=MAX_START_SECONDS,
        hold_seconds=HOLD_SECONDS,
        units=tuple((step.host, step.unit) for step in action.hosts),
    )
    # Another service that is already down may have a fault of its own, which must not undo this fix.
    expected = [unit.step for unit in list_host_units(telemetry) if unit.is_running]
    of_others = (
        keeps_running.updated({"service": other.service, "units": ((other.host, other.unit),)})
        for other in action.other_services
        if other.is_restarted and HostStep(host=other.host, unit=other.unit) in expected
    )
    return *of_symptom, keeps_running, *of_others, *islice(_guards(services, telemetry), MAX_GUARDS)


def build_host_goal_checks(
    action: Action, context: FixContext, goal: HostGoal, condition: str, units: tuple[tuple[str, str], ...]
) -> tuple[Check, ...]:
    """Return the same checks for an action on processes or disks, whose own goal replaces that of a running service."""
    spec = context.catalogue[action.name]
    checks = build_host_action_checks(action, spec, context.telemetry, context.relieved, is_down=True)
    own = {"goal": goal, "metric": condition, "units": units}
    return tuple(check.updated(own) if check.units else check for check in checks)


def _with_short_deadline(check: Check, telemetry: Observations) -> Check:
    """Shorten the deadline for a signal that is either up or down, because it has no backlog to work off."""
    series = _up_or_down_series(check, telemetry)
    if series is None:
        return check
    return check.updated(
        {"deadline_seconds": extend_period_for_samples(series, MAX_START_SECONDS) + series.reach + HOLD_SECONDS}
    )


def _up_or_down_series(check: Check, telemetry: Observations) -> MetricSeries | None:
    """Return the series that a check reads, or None unless it only says whether something is up."""
    if check.alert:
        series = next(each.series for each in telemetry.alerts if each.key == check.alert)
        return series if series is not None and np.isin(series.values, (0, 1)).all() else None
    if check.metric not in UP_OR_DOWN_METRICS:
        return None
    own = (each for each in telemetry.metrics if (each.service, each.metric) == (check.service, check.metric))
    return next(own, None)


def _guards(services: tuple[ServiceName, ...], telemetry: Observations) -> Iterator[Check]:
    """Yield safety checks for the errors of the services other than the target, whose own metrics may have a gap.

    Latency is not guarded, because requests that failed at once take longer when they succeed again.
    """
    target, *relieved = services
    for service in dict.fromkeys((*list_guarded_edges(target, telemetry), *relieved)):
        if service != target:
            yield from build_error_guards(service, telemetry)
