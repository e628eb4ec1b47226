"""Verifies a fix: registers its checks before the action, then watches the checks and the alerts."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial

from incident_commander.core.alert import Alert
from incident_commander.core.event import AgentRun
from incident_commander.core.fixes.plan import Check, CheckOutcome, Plan, Receipt
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.ports import read_or
from incident_commander.core.telemetry import Gap, MetricSeries, Window
from incident_commander.core.texts.wording import check_subject, format_clause_as_sentence
from incident_commander.fixes import verification

from ..collecting.alert_signals import reread_alert_signal
from ..collecting.observe import LOOKBACK
from ..risks.checks import judge_risk
from ..stage_context import StageContext
from .new_alerts import NewAlertWatch, note_registered_checks

POLL = timedelta(seconds=15)
"""How often metrics and clusters are read, on the incident's clock. This matches the usual scrape interval."""
CLOCK_TOLERANCE = timedelta(minutes=5)
"""How far the system clock may be set back during verification.

If it is set back further, the checks count as unverified, so that a possibly harmful action is rolled back.
"""
ALERTS_CLEAR_WITHIN = timedelta(minutes=15)
"""How long alerts may keep firing after all checks have passed.

Alerts clear with a delay, because alert rules evaluate past data and senders batch their notifications.
"""


async def register_checks(context: StageContext, plan: Plan) -> str:
    """Record the plan's checks with their current values. They are recorded only once, even if the stage is repeated.

    Returns:
        The reason why the plan must not run (it cannot be verified, or is not needed), or an empty string if it may
            run.
    """
    if context.findings.registered_for(plan.digest):
        return ""
    now = await context.environment.clock.now()
    series, clusters, gap = await _read(
        context, plan.checks, Window(start=context.incident.began_at - LOOKBACK, end=now)
    )
    registered = verification.record_check_baselines(plan.checks, series, now, clusters)
    if all(each.check.guard for each in registered):
        return "No check could show whether the action works."
    unseen = next((each.check for each in registered if each.before is None and not each.check.risk), None)
    if unseen is not None:
        missing = f"{check_subject(unseen)} has no recent data, so the result could not be checked."
        return f"{missing} {format_clause_as_sentence(gap)}".rstrip()
    is_risk = context.incident.risk is not None
    if not is_risk and await asyncio.to_thread(verification.has_already_recovered, plan.checks, series, now, clusters):
        promised = next(each.check for each in registered if not each.check.guard)
        return f"{check_subject(promised)} has already recovered."
    await note_registered_checks(context, plan, registered)
    return ""


def explain_failed_checks(outcomes: Sequence[CheckOutcome]) -> str:
    """Return why an action is rolled back, for the timeline, or an empty string if all its checks passed."""
    unmet = [outcome for outcome in outcomes if not outcome.met]
    worse = [outcome for outcome in unmet if outcome.check.guard and outcome.seen]
    if worse:
        return f"A safety check failed. {worse[0].reason}"
    failed = [outcome for outcome in unmet if outcome.seen]
    if failed:
        return f"The fix did not work. {failed[0].reason}"
    return f"The fix could not be verified. {unmet[0].reason}" if unmet else ""


async def watch_checks(context: StageContext, receipt: Receipt, new_alerts: NewAlertWatch) -> tuple[CheckOutcome, ...]:
    """Evaluate the registered checks and record each result immediately. Stop at the first failure.

    The confidence of the verification run is the share of checks whose metric could be read.
    """
    checks = [entry.check for entry in context.findings.registered]
    started_at, computing_seconds = datetime.now(UTC), 0.0
    decided = {checks.index(outcome.check): outcome for outcome in context.findings.check_outcomes}
    while True:
        look = await _judge_now(context, receipt, first_outcome=decided.get(0))
        computing_seconds += look.computing_seconds
        await _note_new_outcomes(context, look.outcomes, decided)
        outcomes = tuple(decided.values())
        if not all(outcome.met for outcome in outcomes):
            break
        await context.flush()  # The last results are shown at once too, because the alerts may take long to clear.
        if len(outcomes) == len(checks):
            break
        if harm := await new_alerts.find_harm(look.at):
            return (*outcomes, harm)
        # A forecast may need an hour of data, and its source may charge for each query.
        pause = max(POLL, (look.at - receipt.completed_at) / 10) if checks[0].risk else POLL
        await context.environment.clock.advance_to(look.at + pause)
    await _note_run(context, outcomes, look.series, started_at, computing_seconds)
    return outcomes


async def _note_new_outcomes(
    context: StageContext, outcomes: Sequence[CheckOutcome | None], decided: dict[int, CheckOutcome]
) -> None:
    for index, outcome in enumerate(outcomes):
        if outcome is not None and index not in decided:
            decided[index] = outcome
            await context.note("check.judged", "verification", outcome, name=str(index))


@dataclass(frozen=True, slots=True)
class _Look:
    """One evaluation of all checks. The outcome of a check that is not decided yet is None."""

    at: datetime
    series: Sequence[MetricSeries]
    outcomes: Sequence[CheckOutcome | None]
    computing_seconds: float


async def _judge_now(context: StageContext, receipt: Receipt, first_outcome: CheckOutcome | None) -> _Look:
    registered = context.findings.registered
    checks = [entry.check for entry in registered]
    now = await context.environment.clock.now()
    if now >= receipt.completed_at - CLOCK_TOLERANCE:
        window = Window(start=context.incident.began_at - LOOKBACK, end=now)
        series, clusters, gap = await _read(context, checks, window)
    else:
        series, clusters, gap = (), (), "the clock was set back"
        now = receipt.completed_at + timedelta(days=1)  # past every deadline
    of_risk = None
    if checks[0].risk:
        of_risk = first_outcome or await judge_risk(context, checks[0], receipt, now)
    start = time.perf_counter()
    judge = partial(verification.judge_checks, registered, series, receipt.completed_at, now, gap, clusters, of_risk)
    outcomes = await asyncio.to_thread(judge) if clusters else judge()  # a large cluster takes seconds
    return _Look(now, series, outcomes, time.perf_counter() - start)


async def _note_run(
    context: StageContext,
    outcomes: Sequence[CheckOutcome],
    series: Sequence[MetricSeries],
    started_at: datetime,
    computing_seconds: float,
) -> None:
    seen = [outcome.seen for outcome in outcomes]
    run = AgentRun(
        agent="verification",
        stage=context.stage,
        started_at=started_at,
        duration_ms=round(computing_seconds * 1000, 3),
        inputs={
            "metric series": len(series),
            "metric points": sum(len(metric.values) for metric in series),
            "checks": len(context.findings.registered),
        },
        confidence=sum(seen) / len(seen) if seen else None,
    )
    await context.note("agent.ran", "verification", run)


async def wait_for_alerts_to_clear(
    context: StageContext, expire: Callable[[], Awaitable[None]], new_alerts: NewAlertWatch
) -> bool:
    """Wait for all the incident's alerts to clear, and for the verdict on any alert that the fix may have caused.

    Return False if any is still firing after `ALERTS_CLEAR_WITHIN`, or as soon as `new_alerts` has found harm.
    """
    clock = context.environment.clock
    latest = await clock.now() + ALERTS_CLEAR_WITHIN
    while True:
        await expire()
        now = await clock.now()
        if await new_alerts.find_harm(now):
            return False
        is_clear = not await context.firing()
        is_in_time = latest - ALERTS_CLEAR_WITHIN - CLOCK_TOLERANCE <= now < latest
        if (is_clear and not new_alerts.has_suspect) or not is_in_time:
            return is_clear
        await clock.advance_to(now + POLL)


def explain_still_open(alerts: Sequence[Alert]) -> str:
    """Explain why an incident stays open although the checks of its fix have passed."""
    if {each.is_declared for each in alerts if each.status == "firing"} == {True}:
        return "The checks passed. A person declared this incident, so it stays open until somebody resolves it."
    return "The checks passed, but alerts are still firing."


async def _read(
    context: StageContext, checks: Sequence[Check], window: Window
) -> tuple[tuple[MetricSeries, ...], tuple[ClusterState, ...], str]:
    """Return the series and clusters for the checks, and the reason if a source returned incomplete data."""
    found: tuple[MetricSeries, ...] = ()
    clusters: tuple[ClusterState, ...] = ()
    gaps: list[Gap] = []
    if not all(check.workload or check.units for check in checks):
        found = await read_or(gaps, partial(context.environment.metrics.metrics, window), ())
    for port in context.environment.clusters if any(check.workload for check in checks) else ():
        clusters += await read_or(gaps, port.cluster, ())
    found += await _host_states(context, checks, gaps)
    for key in (check.alert for check in checks if check.alert):
        alerts = await context.list_watched_alerts()
        read = await reread_alert_signal(context.environment.rules, alerts, key, window, found)
        # If the server no longer lists the rule, the signal comes from the alert's link, which must verify nothing.
        found = (*found, *(each.series for each in read if each.is_trusted and each.series is not None))
        gaps += read.gaps
    context.gaps = tuple(dict.fromkeys((*context.gaps, *gaps)))
    return found, clusters, "; ".join(f"{gap.reason}; {gap.remedy}" for gap in gaps)


async def _host_states(context: StageContext, checks: Sequence[Check], gaps: list[Gap]) -> tuple[MetricSeries, ...]:
    port = context.environment.host_services
    if port is None:
        return ()
    read = [await read_or(gaps, partial(port.running, check), None) for check in checks if check.units]
    return tuple(series for series in read if series is not None)
