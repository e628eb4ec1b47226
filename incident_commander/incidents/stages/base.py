"""Holds the dependencies of the stages, and the work that several of them share."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from incident_commander.alerts.naming.aws_resources import rename_incident_services
from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.ballot import Certificate, QuorumRule
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, Plan
from incident_commander.core.llm.requests import NO_AI_ANSWERS, AiAnswers
from incident_commander.core.ports import Environment, MemoryPort, Notifier
from incident_commander.core.reason_codes import ReasonCode
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.times import find_late_recovery
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.policy.gate import Gate
from incident_commander.oncall.routes.routing import Routing

from ..collecting.earlier_outages import list_earlier_outages, mark_verified_fixes, remove_outages
from ..collecting.observe import collect_telemetry, find_wave_start, has_telemetry
from ..collecting.other_outages import remove_other_outages
from ..ending import determine_final_status
from ..fixing.check_data import explain_unseen_recovery
from ..fixing.outdated_approvals import explain_outdated_approval
from ..fixing.setbacks import report_fix_setback
from ..fixing.trust import TrustStore
from ..learning.service import Learning
from ..model.advisor import AiAdvisor, add_model_draft
from ..model.follow_up import is_awaiting_request
from ..model.models_in_use import ModelsInUse
from ..people.hints import apply_hints
from ..readings import Read, SharedReading, skip_remote_reading
from ..risks.checks import build_risk_case
from ..same_cause import SameCause
from ..stage_context import Next, StageContext
from ..updates import Moment, draft_update
from ..voting.ballots import Voters
from ..voting.faults import InjectedFaults
from ..voting.quarantine import Quarantine
from ..workers import Workers
from .first_readings import FirstReadings


@dataclass(frozen=True, slots=True)
class BaseStages:
    """The dependencies of the stages, and the work that several stages share.

    Attributes:
        expire: Marks alerts as expired if they were not sent again in time.
        approval_wait: How long a person has to answer an approval request, in wall-clock time.
        models: The services of the connected language model.
        same_cause: Merges incidents that have the same cause. If None, incidents are not merged.
        assess: Records what a real incident cost. If None, costs are not recorded.
        learning: Provides the weights for diagnosing real incidents. If None, the default weights are used.
        read_elsewhere: Has another worker read and diagnose an incident, if the incident holds a slot of that worker.
        summarise: Requests the summary of a case for the Investigate tab, without waiting for it.
        is_sender_authenticated: Returns whether an alert can be believed without asking the monitoring system.
        routing: Finds the account of somebody who has approved a fix in Slack.
    """

    database: Database
    analysts: Workers
    catalogue: Catalogue
    voters: Voters
    faults: InjectedFaults
    quarantine: Quarantine
    rule: QuorumRule
    gate: Gate
    trust: TrustStore
    memory: MemoryPort
    notifier: Notifier
    expire: Callable[[], Awaitable[None]]
    approval_wait: timedelta
    models: ModelsInUse = field(default_factory=ModelsInUse)
    same_cause: SameCause | None = None
    assess: Callable[[IncidentRecord], Awaitable[None]] | None = None
    learning: Learning | None = None
    read_elsewhere: Read = skip_remote_reading
    summarise: Callable[[Case, Diagnosis | None], None] = lambda case, diagnosis: None
    is_sender_authenticated: Callable[[Alert], bool] = lambda _: False
    first_readings: FirstReadings = field(default_factory=FirstReadings)
    routing: Routing = field(default_factory=lambda: Routing(()))

    @property
    def advisor(self) -> AiAdvisor | None:
        """Queries the AWS AI services. If it is None, they are not used."""
        return self.models.advisor

    async def case_at(
        self, record: IncidentRecord, environment: Environment, now: datetime, reading: SharedReading | None = None
    ) -> Case:
        """Return the case, which is the data that the agents see about an incident, as of `now`.

        If a `reading` is given, the case has its time and its telemetry instead.
        """
        incident = record.incident
        environment = environment.narrow_to(incident)
        if incident.risk is not None:
            return await build_risk_case(incident, incident.risk, environment, now)
        async with self.database.read() as unit:
            alerts = await unit.alerts.of_incident(incident.id)
        if reading is None:
            observations, impact = await collect_telemetry(environment, find_wave_start(incident, alerts), now, alerts)
        else:
            now, observations, impact = reading.at, reading.observations, reading.impact
        if outages := list_earlier_outages(record):
            observations = await asyncio.to_thread(remove_outages, observations, outages)
        observations = mark_verified_fixes(observations, record)
        incident, alerts = rename_incident_services(incident, alerts, observations.topology)
        notices = environment.policy.notices(now)
        case = Case(incident, alerts, observations, impact, now, notices, recalled=record.newest_investigation.recalled)
        # A reading was taken from a case, so the other outages have already been removed from it.
        if reading is None and incident.traits.followed_up:
            case = await remove_other_outages(self.database, self.analysts, record, case)
        if self.learning is not None and incident.traits.learns:
            case = replace(case, weights=tuple((w.rule, w.local) for w in (await self.learning.fit_weights()).weights))
        made = record.latest("diagnosis.made")
        firing = [alert.starts_at for alert in alerts if alert.status == "firing"]
        # A later alert or an action may mean that the problem is a different one now.
        is_same = (
            made is not None and max(firing, default=now) <= made.occurred_at and not record.latest("action.received")
        )
        earlier = record.diagnosis if is_same and incident.traits.followed_up else None
        return apply_hints(replace(case, plugins=environment.plugins, earlier=earlier), record.hints)

    async def _case(self, context: StageContext) -> Case:
        """Return the case as of the start of the stage, so that a repeated stage sees the same data.

        If another worker or an earlier stage has just read the telemetry for this investigation, that reading is used.
        """
        if context.incident.risk is None:
            context.reading = await self.read_elsewhere(context.incident.id, context.began_at, "investigation")
        reading = context.reading or await self.first_readings.find(context)
        case = await self.case_at(context.record, context.environment, context.began_at, reading)
        if reading is None:
            self.first_readings.keep(context, case)
        context.gaps = case.observations.gaps
        return case

    async def _explain_outdated(self, context: StageContext, approval: ApprovalAnswer | None, plan: Plan) -> str:
        return await explain_outdated_approval(
            self.database, self.routing, context.record, approval, plan, context.environment
        )

    async def _skips_vote(self, context: StageContext) -> bool:
        """Return whether the incident has no telemetry, so that the agents could only abstain.

        The vote is still held if a fault has been injected into one of the agents, because the purpose is then to test
        the vote itself.
        """
        if context.environment.traits.always_votes or has_telemetry(context.environment):
            return False
        return not await self.faults.list_active()

    async def _without_vote(self, context: StageContext, reason: str, code: ReasonCode = "") -> Next:
        return "stop" if await self._is_over(context) else await escalate_incident(context, reason, code)

    async def _is_over(self, context: StageContext) -> bool:
        """End the incident if all its alerts have stopped firing. Return whether there is nothing to investigate."""
        await self.expire()
        if context.incident.held_open or context.record.has_waiting_report(context.began_at) or await context.firing():
            return False
        if reason := await explain_unseen_recovery(context):
            await report_fix_setback(context, "cleared_unseen", reason, holds_open=True)
            return True
        status, reason = determine_final_status(context.record)
        if cleared_at := find_late_recovery(context.record):
            reason = f"{reason} The last alert cleared at {cleared_at:%d %b %H:%M} UTC, but that was reported late."
        await context.set_status(status, reason, when_clear=True, cleared_at=cleared_at)
        return True

    async def _ask_ai(self, context: StageContext, put: Callable[[AiAdvisor], Awaitable[AiAnswers]]) -> AiAnswers:
        """Ask the AI services once per stage. If the stage is run again, the stored answers are returned.

        Returns:
            The answers of this stage; if the stage is run again, all answers of the investigation so far.
        """
        is_ordered = context.record.waiting_order(context.began_at) is not None
        if self.advisor is None or not self.advisor.hears(context.incident) or is_ordered:
            return NO_AI_ANSWERS
        if is_awaiting_request(context.record):
            return NO_AI_ANSWERS
        name = context.stage
        if context.has_noted("counsel.given", name):
            return context.findings.ai_answers
        answers = await put(self.advisor)
        await context.note("counsel.given", "response", answers, name=name)
        await context.flush()
        return answers

    async def _publish(self, context: StageContext, moment: Moment) -> None:
        """Send an update about an incident whose environment has no people on call.

        The update is sent only once, even if the stage is repeated. If people are on call, the `paging` package
        pages them instead, based on the ledger.
        """
        if context.environment.traits.staffed or context.has_noted("update.published", moment):
            return
        update = draft_update(moment, context.record.incident, context.record.events)
        if moment in ("fixed", "escalated", "closed"):
            update = add_model_draft(
                update, await self._ask_ai(context, lambda advisor: advisor.on_words(context.incident, update))
            )
        if not context.quiet:
            update = await self.notifier.send(update)
        await context.note("update.published", "communication", update, name=moment)
        if update.delivered_to or update.failures:
            await context.flush()


def get_decided_plan(context: StageContext) -> tuple[Plan, Certificate | Order]:
    """Return the plan to run, and the certificate or order for it."""
    order = context.record.order
    return (order.plan, order) if order else get_certified_plan(context)


def get_certified_plan(context: StageContext) -> tuple[Plan, Certificate]:
    """Return the plan that was certified in the newest round, together with its certificate."""
    outcome, plan = context.record.tally, context.record.chosen
    if outcome is None or outcome.certificate is None or plan is None:
        raise LookupError(f"incident {context.incident.id!r} has no certified plan")
    return plan, outcome.certificate


async def escalate_incident(context: StageContext, reason: str, code: ReasonCode = "") -> Next:
    """Escalate the incident to a person."""
    await context.set_status("escalated", reason, code)
    return "stop"
