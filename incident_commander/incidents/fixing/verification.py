"""Verifies a fix: registers its checks before the action, then watches the checks and the alerts."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial

from incident_commander.core.alert import Alert
from incident_commander.core.event import AgentRun
from incident_commander.core.fixes.plan import Check, CheckOutcome, Plan, Receipt
from incident_commander.core.fixes.verdict import FixVerdict, is_decisive, is_harm
from incident_commander.core.kubernetes import ClusterState
from incident_commander.core.marks import mark_text
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, StoryStep
from incident_commander.core.telemetry import Gap, MetricSeries
from incident_commander.core.texts.wording import check_subject, format_clause_as_sentence
from incident_commander.fixes import verification
from incident_commander.fixes.journal import OutsideChange
from incident_commander.fixes.verification.guards import was_already_failing
from incident_commander.fixes.verification.rollouts import allow_for_slow_rollout
from incident_commander.fixes.verification.verdicts import decide_verdict, has_vanished

from ..risks.checks import judge_risk
from ..stage_context import StageContext
from .check_data import read_check_data, read_clusters
from .new_alerts import NewAlertWatch, list_exposed_services, note_registered_checks
from .reverts import build_reverted_verdict, find_outside_change

POLL = timedelta(seconds=15)
"""How often metrics and clusters are read, on the incident's clock. This matches the usual scrape interval."""
CLOCK_TOLERANCE = timedelta(minutes=5)
"""How far the system clock may be set back during verification. Beyond that, the result is unknown."""
MIN_INTERRUPTION = timedelta(minutes=1)
"""A watch that begins longer than this after the action was interrupted."""
SETTLING_TIME = timedelta(minutes=2)
"""How much longer than its `hold_seconds` a check must be unmet after an interruption, or after it has passed.

The service and the monitoring may have restarted together with this server, and one spike is not a relapse.
"""
ALERTS_CLEAR_WITHIN = timedelta(minutes=15)
"""How long alerts may keep firing after all checks have passed.

Alerts clear with a delay, because alert rules evaluate past data and senders batch their notifications.
"""
_INTERRUPTED = FixVerdict(
    result="unknown",
    reason="The fix could not be verified, because another fix was ordered before its result was clear.",
)
_WITHOUT_DATA = "checks without data"
"""The input of the agent's run that counts the undecided checks whose data could not be read."""


async def register_checks(context: StageContext, plan: Plan) -> str:
    """Record the plan's checks with their current values. They are recorded only once, even if the stage is repeated.

    Returns:
        The reason why the plan must not run (it cannot be verified, or is not needed), or an empty string if it may
            run.
    """
    if context.findings.registered_for(plan.digest):
        return ""
    now = await context.environment.clock.now()
    series, clusters, gap = await read_check_data(context, plan.checks, now)
    registered = verification.record_check_baselines(plan.checks, series, now, clusters)
    if all(each.check.guard for each in registered):
        return "No check could show whether the action works."
    unread = (entry.check for entry in registered if entry.before is None and not entry.check.risk)
    unseen = next((check for check in unread if is_decisive(check, plan.checks)), None)
    # A service that an undo has taken down may have no data, and a person must be able to bring it back.
    is_repeated_by_person = context.record.order is not None and context.record.registered_for(plan.digest)
    if unseen is not None and not is_repeated_by_person:
        missing = f"{check_subject(unseen)} has no recent data, so the result could not be checked."
        return f"{missing} {format_clause_as_sentence(gap)}".rstrip()
    is_risk = context.incident.risk is not None
    if not is_risk and await asyncio.to_thread(verification.has_already_recovered, plan.checks, series, now, clusters):
        promised = next(each.check for each in registered if not each.check.guard)
        return mark_text("fix_outdated", f"{check_subject(promised)} has already recovered.")
    await note_registered_checks(context, plan, registered)
    return ""


def has_passed_checks(record: IncidentRecord) -> bool:
    """Return whether the newest fix is still being verified, although all checks that decide about it are met."""
    fix = record.newest_fix
    met = {outcome.check for outcome in fix.check_outcomes if outcome.met}
    is_watched = record.incident.stage == "verify" and fix.latest("rollback.requested") is None
    return is_watched and all(check in met for check in record.checks if is_decisive(check, record.checks))


def find_start_of_missing_data(record: IncidentRecord) -> datetime | None:
    """Return since when some checks of the newest fix cannot read their data, or None if all of them can."""
    run = next((ran for ran in reversed(record.newest_fix.of_kind("agent.ran")) if ran.actor == "verification"), None)
    return run.occurred_at if run and AgentRun.model_validate(run.payload).inputs.get(_WITHOUT_DATA) else None


def add_missing_check_data(story: Story, record: IncidentRecord) -> Story:
    """Return the story with a warning if the checks cannot read their data. The record must have all its events."""
    if story.fix.state != "recovering" or not (since := find_start_of_missing_data(record)):
        return story
    fix = story.fix.updated({"reason": f"Some checks have been unable to read their data since {since:%H:%M} UTC."})
    step = StoryStep(kind="act", text="Check your monitoring. The fix cannot be verified without its data.")
    return story.updated({"fix": fix, "next_step": step if story.next_step.kind == "wait" else story.next_step})


class FixWatch:
    """Watches an applied fix until there is a verdict, and records each outcome of a check immediately.

    A watch that is started again judges the present state. Of what it had recorded, it keeps only the harm of a new
    alert and the state of a risk, because those are not read again.
    """

    def __init__(self, context: StageContext, plan: Plan, receipt: Receipt, new_alerts: NewAlertWatch) -> None:
        self._context = context
        self._plan = plan
        self._receipt = receipt
        self._new_alerts = new_alerts
        self._registered = context.findings.registered
        self._checks = [entry.check for entry in self._registered]
        recorded = {outcome.check: outcome for outcome in context.findings.check_outcomes}
        self._outcomes = {check: recorded[check] for check in recorded if check.risk or (check.guard and check.alert)}
        self._unrelated: set[Check] = set()
        self._last_good_at: dict[Check, datetime] = {}
        self._passed_at: datetime | None = None
        self._change: OutsideChange | None = None
        self._series: Sequence[MetricSeries] = ()
        self._computing_seconds = 0.0

    async def wait_for_verdict(self, expire: Callable[[], Awaitable[None]]) -> FixVerdict:
        """Return the verdict. That of a fix that has passed waits up to `ALERTS_CLEAR_WITHIN` for its alerts."""
        clock, started_at = self._context.environment.clock, datetime.now(UTC)
        now = await clock.now()
        if now - self._receipt.completed_at > MIN_INTERRUPTION:
            self._last_good_at = dict.fromkeys(self._checks, now)
        while (verdict := await self._look(now, expire)) is None:
            # A forecast may need an hour of data, and its source may charge for each query.
            pause = max(POLL, (now - self._receipt.completed_at) / 10) if self._checks[0].risk else POLL
            await clock.advance_to(now + pause)
            now = await clock.now()
        await self._note_run(started_at)
        return verdict

    async def _look(self, now: datetime, expire: Callable[[], Awaitable[None]]) -> FixVerdict | None:
        if now < self._receipt.completed_at - CLOCK_TOLERANCE:
            return FixVerdict(result="unknown", reason="The fix could not be verified, because the clock was set back.")
        await expire()
        is_in_doubt = await self._judge_checks(now)
        if harm := await self._new_alerts.find_harm(now):
            self._outcomes[harm.check] = harm
        alerts = await self._list_alerts_to_end()
        verdict = decide_verdict(self._checks, self._outcomes, alerts, self._unrelated)
        earlier_change, self._change = self._change, await find_outside_change(self._context, self._plan, self._receipt)
        if self._change and self._is_overwritten(self._change, verdict):
            # It must be seen twice, because AWS may answer with the old value for a few seconds after a change.
            if earlier_change is None:
                return None
            return await build_reverted_verdict(self._context, self._plan, self._receipt, self._change, verdict)
        if verdict is None or verdict.result != "passed" or self._context.incident.risk is not None:
            return verdict
        self._passed_at = self._passed_at or now
        if now - self._passed_at >= ALERTS_CLEAR_WITHIN:
            return verdict
        is_in_doubt = is_in_doubt or self._new_alerts.has_suspect
        return await self._confirm_pass(verdict, alerts, self._passed_at, now, is_in_doubt=is_in_doubt)

    async def _confirm_pass(
        self, passed: FixVerdict, alerts: Sequence[Alert], passed_at: datetime, now: datetime, *, is_in_doubt: bool
    ) -> FixVerdict | None:
        """Return None while a fix that has passed waits for its alerts, or for a doubt to be settled.

        Nothing else can happen in the incident meanwhile, so an order or a new problem ends the wait.
        """
        context, firing = self._context, [alert for alert in alerts if alert.status == "firing"]
        if not firing and not is_in_doubt:
            return passed
        if not context.incident.traits.followed_up:
            return None
        await context.flush()  # This also loads what people have done meanwhile.
        if context.record.waiting_order(now):
            return _INTERRUPTED if is_in_doubt else passed
        # An alert about the old problem can begin late, but it then clears soon.
        starts = (alert.starts_at for alert in firing if alert.starts_at > self._receipt.completed_at)
        has_new_alert = any(now - max(start, passed_at) >= SETTLING_TIME for start in starts)
        request = context.record.latest("investigation.requested")
        is_requested = request is not None and request.actor != "response" and request.recorded_at >= passed_at
        return passed if (has_new_alert or is_requested) and not is_in_doubt else None

    async def _list_alerts_to_end(self) -> list[Alert]:
        """Return the incident's alerts, without those that had ended before the fix began."""
        alerts, began = await self._context.list_watched_alerts(), self._receipt.received_at
        return [alert for alert in alerts if alert.status == "firing" or (alert.ends_at or began) >= began]

    def _is_overwritten(self, change: OutsideChange, verdict: FixVerdict | None) -> bool:
        """Return whether a change ends the verification. After one by an autoscaler, say, the fix can still pass."""
        has_missed = verdict is not None and verdict.result != "passed"
        return change.is_revert or (has_missed and not any(map(has_vanished, self._outcomes.values())))

    async def _judge_checks(self, now: datetime) -> bool:
        """Update the outcomes. Return whether a check that has passed would not pass now."""
        context, first = self._context, self._checks[0]
        self._series, clusters, gap = await read_check_data(context, self._checks, now)
        of_risk = None
        if first.risk:
            of_risk = self._outcomes.get(first) or await judge_risk(context, first, self._receipt, now)
        start = time.perf_counter()
        facts = self._series, self._receipt.completed_at, now, gap, clusters, of_risk, self._receipt.received_at
        judge = partial(verification.judge_checks, self._registered, *facts)
        outcomes = await asyncio.to_thread(judge) if clusters else judge()  # a large cluster takes seconds
        self._computing_seconds += time.perf_counter() - start
        outcomes = await self._allow_for_rollouts(outcomes, clusters)
        recorded = {(outcome.check, outcome.met, outcome.seen) for outcome in context.findings.check_outcomes}
        for index, outcome in enumerate(outcomes):
            if outcome is None or not self._counts(outcome):
                continue
            self._outcomes[outcome.check] = outcome
            if is_harm(outcome) and await self._is_unrelated(outcome.check, outcome.before):
                self._unrelated.add(outcome.check)
            if outcome.met:
                self._last_good_at[outcome.check] = now
            if (outcome.check, outcome.met, outcome.seen) not in recorded:
                await context.note("check.judged", "verification", outcome, name=f"{index}/{now.timestamp():.0f}")
                await context.flush()
        await self._note_missing_data(outcomes, gap, now, has_clusters=bool(clusters))
        return any(map(self._may_be_relapsing, self._checks, outcomes, strict=True))

    async def _allow_for_rollouts(
        self, outcomes: Sequence[CheckOutcome | None], clusters: Sequence[ClusterState]
    ) -> tuple[CheckOutcome | None, ...]:
        """Return the outcomes, in which a missed deadline proves nothing if the fix's rollout needs more time."""
        missed = [outcome for outcome in outcomes if outcome and self._has_missed_deadline(outcome)]
        if missed and not clusters:
            gaps: list[Gap] = []
            clusters = await read_clusters(self._context, gaps)
            self._context.note_gaps(gaps)
        targets, began_at = [action.target for action in self._plan.actions], self._receipt.received_at
        allowed = {outcome.check: allow_for_slow_rollout(outcome, targets, clusters, began_at) for outcome in missed}
        return tuple(allowed.get(outcome.check, outcome) if outcome else None for outcome in outcomes)

    def _has_missed_deadline(self, outcome: CheckOutcome) -> bool:
        """Return whether a recovery has not come in time. Harm, a relapse and a vanished service are worse."""
        check, earlier = outcome.check, self._outcomes.get(outcome.check)
        if not outcome.seen or outcome.met or has_vanished(outcome) or (earlier and earlier.met):
            return False
        return is_decisive(check, self._checks) and not (check.guard or check.risk or check.units)

    async def _is_unrelated(self, guard: Check, before: float | None) -> bool:
        """Return whether a failed guard's service was failing before the fix, and has no known link to the fix.

        A healthy service is never unrelated, because harm to it may show a link that nobody knew about.
        """
        metrics = {series.metric: series for series in self._series if series.service == guard.service}
        if guard.alert or guard.units or guard.metric not in metrics or before is None:
            return False
        diagnosis = self._context.record.diagnosis
        linked = {
            *await list_exposed_services(self._context, self._plan, with_dependencies=True),
            *(other.service for action in self._plan.actions for other in action.other_services),
            *self._context.incident.services,
            *(diagnosis.affected if diagnosis else ()),
        }
        was_failing = was_already_failing(metrics[guard.metric], before, self._receipt.received_at.timestamp())
        return was_failing and guard.service not in linked

    async def _note_missing_data(
        self, outcomes: Sequence[CheckOutcome | None], gap: str, now: datetime, *, has_clusters: bool
    ) -> None:
        """Record when data stops and when it returns, because a check has no outcome until its deadline."""
        read = {(metric.service, metric.metric) for metric in self._series}
        without_data = sum(
            not has_clusters if check.workload else (check.service, check.metric) not in read
            for check, outcome in zip(self._checks, outcomes, strict=True)
            if gap and is_decisive(check, self._checks) and not check.risk and not (outcome and outcome.seen)
        )
        if bool(without_data) != bool(find_start_of_missing_data(self._context.record)):
            await self._note_run(datetime.now(UTC), without_data, name=f"data/{now.timestamp():.0f}")
            await self._context.flush()

    def _may_be_relapsing(self, check: Check, present: CheckOutcome | None) -> bool:
        has_passed = check in self._outcomes and self._outcomes[check].met
        can_relapse = is_decisive(check, self._checks) and not (check.guard or check.workload)
        return has_passed and can_relapse and (present is None or (present.seen and not present.met))

    def _counts(self, outcome: CheckOutcome) -> bool:
        """Return whether an outcome replaces what is known about its check.

        A metric or a host that has passed can still fail, if the problem comes back and lasts. A guard cannot, and
        neither can a workload, whose pods change for many reasons.
        """
        check, earlier = outcome.check, self._outcomes.get(outcome.check)
        if earlier and earlier.seen and (check.guard or not outcome.seen or (check.workload and earlier.met)):
            return False
        if outcome.met or check not in self._last_good_at:
            return True
        return outcome.judged_at - self._last_good_at[check] >= SETTLING_TIME + timedelta(seconds=check.hold_seconds)

    async def _note_run(self, started_at: datetime, without_data: int = 0, name: str | None = None) -> None:
        """Record the agent's run. Its confidence is the share of checks whose data could be read."""
        seen = [outcome.seen for outcome in self._outcomes.values()]
        run = AgentRun(
            agent="verification",
            stage=self._context.stage,
            started_at=started_at,
            duration_ms=round(self._computing_seconds * 1000, 3),
            inputs={
                "metric series": len(self._series),
                "metric points": sum(len(metric.values) for metric in self._series),
                "checks": len(self._context.findings.registered),
                **({_WITHOUT_DATA: without_data} if without_data else {}),
            },
            confidence=sum(seen) / len(seen) if seen else None,
        )
        await self._context.note("agent.ran", "verification", run, name=name)
