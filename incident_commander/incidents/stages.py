"""The ten stages of the response to an incident. Each reads the incident's record and telemetry and appends events."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Literal

from incident_commander.alerts.grouping.upkeep import store_suspect_keys
from incident_commander.alerts.naming.aws_resources import rename_incident_services
from incident_commander.core.alert import Alert
from incident_commander.core.base import Digest
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.diagnosis.memory import NOTHING_RECALLED, Recalled
from incident_commander.core.fixes.approval_options import find_matching_proposal
from incident_commander.core.fixes.ballot import Certificate, QuorumRule, Round, Tally
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, ApprovalRequest, Authorisation, Plan
from incident_commander.core.incident import TEST_SOURCE, IncidentStatus
from incident_commander.core.llm.requests import NO_AI_ANSWERS, AiAnswers
from incident_commander.core.ports import Environment, MemoryPort, Notifier
from incident_commander.core.reason_codes import ReasonCode
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import ONLY_A_TEST
from incident_commander.core.texts.proposal_texts import find_dry_run_notice
from incident_commander.core.texts.titles import NO_CAUSE_FOUND, format_hypothesis_title
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.agents import detection, diagnosis, prediction, resolution
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.defect_fixes import needs_same_fix
from incident_commander.fixes.agents.supported import select_supported_plans
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.consensus.deliberation import BALLOT_LIFE, decide_step_after_round, open_poll
from incident_commander.fixes.consensus.tally import tally_ballots
from incident_commander.fixes.policy.authority import explain_missing_approval
from incident_commander.fixes.policy.former_targets import retarget_plan_to_listing
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.rehearsal import rehearse_plan
from incident_commander.oncall.silences import is_silenced

from .agent_runs import note_votes, run_and_record_agent
from .collecting.observe import NO_TELEMETRY, collect_telemetry, find_wave_start, has_telemetry
from .collecting.snapshots import extend_snapshot, renew_snapshot, take_snapshot
from .ending import RESPONSE_FAILED, determine_final_status
from .fixing.actions import roll_back_action, run_plan_action
from .fixing.approvals import apply_plan_edits, bind_answer_to_plan, find_earlier_approval
from .fixing.authorisation import (
    explain_denial_or_expiry,
    explain_policy_refusal,
    explain_unfixable_defect,
    find_plan_refusal,
)
from .fixing.new_alerts import NewAlertWatch
from .fixing.other_fixes import explain_wait_for_other_fix
from .fixing.trust import TrustStore
from .fixing.verification import (
    explain_failed_checks,
    explain_still_open,
    register_checks,
    wait_for_alerts_to_clear,
    watch_checks,
)
from .last_check import note_check, note_investigation, read_incident_conditions
from .learning.examples import store_candidate_causes
from .learning.memory import recall_similar_incidents, summarise_for_memory
from .learning.service import Learning
from .model.advisor import AiAdvisor, add_model_draft
from .model.blocked_fixes import add_missing_settings, explain_blocked_cure, explain_dry_run
from .model.models_in_use import ModelsInUse
from .people.hints import apply_hints
from .people.orders import explain_order_refusal
from .postmortem import write_postmortem
from .readings import Read, SharedReading, obtain_agent_answer, skip_remote_reading
from .risks.checks import build_risk_case
from .same_cause import SameCause
from .stage_context import Next, StageContext
from .updates import Moment, draft_update
from .voting.ballots import VoteQuestion, Voters
from .voting.faults import InjectedFaults
from .voting.quarantine import Quarantine
from .workers import Workers

MAX_VOTING_ROUNDS = 8
"""The number of rounds of voting after which the incident is escalated to a person."""


@dataclass(frozen=True, slots=True)
class Stages:
    """The stage functions and their dependencies. The lifecycle calls them in order.

    Attributes:
        expire: Marks alerts as expired if they were not sent again in time.
        approval_wait: How long a person has to answer an approval request, in wall-clock time.
        models: The services of the connected language model.
        same_cause: Merges incidents that have the same cause. If None, incidents are not merged.
        assess: Records what a real incident cost. If None, costs are not recorded.
        configuration: A digest of the policy and of the resources that actions can change. A change to it triggers new
            investigations.
        learning: Provides the weights for diagnosing real incidents. If None, the default weights are used.
        read_elsewhere: Has another worker read and diagnose an incident, if the incident holds a slot of that worker.
        summarise: Requests the summary of a case for the Investigate tab, without waiting for it.
        is_sender_authenticated: Returns whether an alert can be believed without asking the monitoring system.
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
    configuration: str = ""
    learning: Learning | None = None
    read_elsewhere: Read = skip_remote_reading
    summarise: Callable[[Case, Diagnosis | None], None] = lambda case, diagnosis: None
    is_sender_authenticated: Callable[[Alert], bool] = lambda _: False

    @property
    def advisor(self) -> AiAdvisor | None:
        """Queries the AWS AI services. If it is None, they are not used."""
        return self.models.advisor

    async def detect(self, context: StageContext) -> Next:
        """Find the abnormal metrics, when they became abnormal, and whether they still are.

        If the incident has ended before a repeated investigation starts, the response stops here.
        """
        if context.round > 1 and (context.incident.ended_at is not None or await self._is_over(context)):
            return "stop"
        await self._publish(context, "opened")
        if await context.is_test() or (self.advisor is None and await self._skips_vote(context)):
            return "go_on"
        case = await self._case(context)
        done = await run_and_record_agent(
            context, "detection", case, obtain_agent_answer(self.analysts, detection.examine, case, context.reading)
        )
        if done is not None:
            await context.note(
                "anomalies.detected",
                "detection",
                {"anomalies": list(done.anomalies), "evidence": list(done.evidence)},
            )
        seen = done.evidence if done else ()
        await self._ask_ai(context, lambda advisor: advisor.on_severity(case, seen))
        return "go_on"

    async def diagnose(self, context: StageContext) -> Next:
        """Rank the possible root causes, with evidence for and against each, and give a verdict."""
        if await context.is_test():
            context.set_verdict("inconclusive")
            await context.note(
                "diagnosis.made",
                "diagnosis",
                Diagnosis(verdict="inconclusive", title=NO_CAUSE_FOUND, next_question=ONLY_A_TEST),
            )
            return await self._without_vote(context, ONLY_A_TEST)
        case = await self._case(context)
        case = replace(case, recalled=await self._recalled(context, case))
        found = context.findings.diagnosis  # set already if the stage was interrupted later
        if found is None:
            found = await self._diagnosis(context, case) or Diagnosis(
                verdict="inconclusive", title=NO_CAUSE_FOUND, gaps=context.gaps
            )
            diagnosed, seen = found, context.findings.detection_evidence
            await self._ask_ai(context, lambda advisor: advisor.on_causes(case, diagnosed, seen))
        await take_snapshot(self.database, context.findings, found, case.observations)
        self.summarise(case, found)
        context.set_verdict(found.verdict)
        await context.note("diagnosis.made", "diagnosis", found)
        if not context.environment.traits.followed_up:
            await self._wait_for_model(context, case, found)
            return "go_on"
        async with self.database.write() as unit:
            conditions = await read_incident_conditions(
                unit, context.incident, context.environment, self.configuration, case.now
            )
            await note_investigation(unit, context.incident.id, case.now, conditions)
            await store_suspect_keys(unit, context.incident.id, case.alerts, found)
        if self.same_cause is not None and found.cause is not None:
            await context.flush()
            if await self.same_cause.merge(context.incident, found):
                return "stop"
        if context.record.waiting_order(case.now):
            return "go_on"
        # AI services can still find a runbook or a similar incident, so with them only the vote is left out.
        if self.advisor is None and await self._skips_vote(context):
            return await self._without_vote(context, NO_TELEMETRY, "no_telemetry")
        return "go_on"

    async def predict(self, context: StageContext) -> Next:
        """Send the "diagnosed" update, then predict what will break next if nobody acts, when, and at what cost."""
        await self._publish(context, "diagnosed")
        case = await self._case(context)
        done = await run_and_record_agent(context, "prediction", case, self.analysts.examine(prediction.examine, case))
        await context.note(
            "predictions.made",
            "prediction",
            {"predictions": list(done.predictions) if done else [], "impact": case.impact},
        )
        found, seen = context.findings.diagnosis, context.findings.detection_evidence
        await self._ask_ai(context, lambda advisor: advisor.on_kind(case, found, seen))
        return "go_on"

    async def propose(self, context: StageContext) -> Next:
        """Propose plans, each with its rollback and the checks that would verify it."""
        case = await self._case(context)
        found = context.findings.diagnosis or Diagnosis(verdict="inconclusive")
        done = await run_and_record_agent(
            context, "resolution", case, self.analysts.examine(resolution.propose_plans, case, found, self.catalogue)
        )
        proposed = done.plans if done else (resolution.build_escalation_plan(),)
        seen, environment = case.observations, context.environment
        listed = tuple(retarget_plan_to_listing(each, case.incident, seen.topology, environment) for each in proposed)
        plans = select_supported_plans(listed, seen, environment)
        await context.note("plans.proposed", "resolution", {"plans": list(plans)})
        evidence = context.findings.detection_evidence
        await self._ask_ai(context, lambda advisor: advisor.on_remedies(case, found, evidence))
        return "go_on"

    async def deliberate(self, context: StageContext) -> Next:
        """Have the agents vote independently on the plans and count the signed ballots, unless a person has decided."""
        if order := context.record.waiting_order(context.began_at):
            await context.note("order.accepted", "response", order.updated({"round": context.round}))
            await context.set_status("open", f"{order.by} ordered an action.")
            return "go_on"
        if await self._skips_vote(context):
            return await self._without_vote(context, NO_TELEMETRY, "no_telemetry")
        if (reason := explain_unfixable_defect(context.findings)) and not await self.faults.list_active():
            return await self._without_vote(context, await self._explain_blocked_cure(context) or reason)
        case = await self._case(context)
        opened = context.record.rounds[context.round - 1]
        plans = context.record.candidates(opened)
        poll = open_poll(context.incident.id, context.round, plans, case.now)
        question = VoteQuestion(
            case,
            plans,
            poll,
            shared=context.findings.cited_evidence if opened.why == "disagreement" else None,
            seen=context.record.all_ballots,
            faults=await self.faults.of(context.environment),
        )
        cast = await self.voters.cast(question)
        await note_votes(context, case, cast.votes)
        cited = {each.reference(): each for vote in cast.votes for each in vote.cited}
        await context.note("evidence.cited", "response", {"evidence": list(cited.values())})
        for submission in cast.submissions:
            await context.note("ballot.cast", submission.sender, submission.ballot)
        quarantined = await self.quarantine.find_uncounted(context.record)
        outcome = tally_ballots(poll, cast.submissions, self.rule, self.voters.public_keys(), case.now, quarantined)
        for rejection in outcome.rejected:
            await context.note("ballot.rejected", "consensus", rejection)
        await self.quarantine.note(context, outcome)
        certificate = outcome.certificate
        await context.note("quorum.reached" if certificate else "quorum.failed", "consensus", outcome)
        if certificate is not None:
            context.keep(certificate, next(plan for plan in plans if plan.digest == certificate.plan_digest))
            return "go_on"
        if await self._is_over(context):
            return "stop"
        return await self._undecided(context, outcome, opened)

    async def _explain_blocked_cure(self, context: StageContext) -> str:
        defect = context.findings.diagnosis.defect if context.findings.diagnosis else None
        if defect is None or not defect.host:
            return ""
        case = await self._case(context)
        return await explain_blocked_cure(
            defect, case, context.environment, self.catalogue, self.database, self.analysts
        )

    async def _undecided(self, context: StageContext, outcome: Tally, opened: Round) -> Next:
        if decide_step_after_round(outcome, opened) == "again":
            return await _open_round(context, "disagreement", outcome.reason, opened.candidates)
        return await _escalate(context, outcome.reason)

    async def authorise(self, context: StageContext) -> Next:
        """Decide whether the certified plan may run: it must be an action, still be needed and be allowed by policy."""
        plan, proof = _get_decided_plan(context)
        if await self._is_over(context):
            return "stop"
        if isinstance(proof, Order):
            decided = await self.gate.decide(
                context.incident, plan, context.environment, ordered=True, proposed=proof.proposal is not None
            )
            await context.note("authorisation.decided", "policy", {"plan": plan.digest, "authorisation": decided})
            return await _escalate(context, why) if (why := explain_order_refusal(decided, proof)) else "go_on"
        if refused := self._refusal(context, plan):
            return await _escalate(context, refused)
        if held_back := await self._held_back(context):
            return await _escalate(context, *held_back)
        now = await context.environment.clock.now()
        decided = await self.gate.decide(context.incident, plan, context.environment)
        decided = await add_missing_settings(decided, plan, context.environment)
        await context.note("authorisation.decided", "policy", {"plan": plan.digest, "authorisation": decided})
        refused = explain_policy_refusal(decided, plan)
        if refused:
            return await _escalate(context, refused)
        is_outdated = await _has_become_live(context, plan)
        approval = None if is_outdated else find_earlier_approval(context.record, plan, now)
        needs_approval = bool(explain_missing_approval(decided, approval, plan, now))
        if reason := await self._explain_wait(context, plan, needs_approval=needs_approval):
            return await _escalate(context, reason, "other_fix")
        return await self._request_approval(context, plan, decided, now) if needs_approval else "go_on"

    async def _explain_wait(self, context: StageContext, plan: Plan, *, needs_approval: bool) -> str:
        """Return why a plan must wait for another incident's fix. One that a person was asked about never waits."""
        if not context.incident.traits.followed_up or context.findings.request is not None:
            return ""
        await context.flush()  # so that an incident that is at the same point sees this decision
        async with self.database.read() as unit:
            return await explain_wait_for_other_fix(
                unit, context.record, plan, context.began_at, needs_approval=needs_approval, is_voted=True
            )

    async def _request_approval(self, context: StageContext, plan: Plan, decided: Authorisation, now: datetime) -> Next:
        is_opt_in = any(self.catalogue[action.name].opt_in for action in plan.actions)
        if is_opt_in and (refused := await rehearse_plan(plan, context.environment.executor, context.incident.id)):
            return await _escalate(context, f"No approval was requested. {refused}")
        approver = context.environment.approver
        expires_at = (now if approver else datetime.now(UTC)) + self.approval_wait
        joins = find_matching_proposal(context.record, plan)
        reason = text.join_sentences(decided.reason, await explain_dry_run(plan, context.environment))
        request = ApprovalRequest(plan=plan.digest, expires_at=expires_at, reason=reason, joins=joins)
        await context.note("approval.requested", "policy", request)
        await context.set_status("awaiting_approval", decided.reason)
        if approver is None:
            return "ask"
        await context.flush()
        answer = await approver.answer(context.incident, plan, now)
        await context.environment.clock.advance_to(answer.answered_at)
        return await self.answered(context, answer.updated({"despite": decided.disagreement}))

    async def answered(self, context: StageContext, answer: ApprovalAnswer) -> Next:
        """Record a person's answer and act on it. Vote again if the arguments changed or the votes expired."""
        (plan, certificate), now = _get_certified_plan(context), await context.environment.clock.now()
        answer = bind_answer_to_plan(answer, plan, now, self.catalogue)
        await context.note("approval.answered", answer.by, answer)
        if answer.answer != "approved":
            if answer.answer == "expired" and await self._is_over(context):
                return "stop"
            if order := context.record.waiting_order(now):
                await context.set_status("open", f"{order.by} ordered an action.")
                return "stop"
            return await _escalate(context, explain_denial_or_expiry(answer))
        await context.set_status("open", f"Approved by {answer.by}.")
        wanted = apply_plan_edits(plan, answer, self.catalogue)
        if wanted != plan:
            await context.note(
                "plan.edited",
                answer.by,
                {"plan": wanted, "edited": plan.digest, "by": answer.by, "reason": answer.reason},
            )
            nothing = next(each.digest for each in context.record.plans if each.action is None)
            reason = f"{answer.by} changed the arguments of the action: {text.describe_plan(plan)}."
            return await _open_round(context, "edited", reason, (wanted.digest, nothing))
        if await _has_become_live(context, plan):
            return await _open_round(context, "stale", "Only a dry run was approved, but the fix would now run.", None)
        age = now - certificate.issued_at
        if age >= BALLOT_LIFE:
            reason = (
                f"The approval came {text.format_duration(age.total_seconds())} after the vote, "
                "so the vote has expired."
            )
            return await _open_round(context, "stale", reason, None)
        return "go_on"

    async def execute(self, context: StageContext) -> Next:
        """Register the checks, then run the action once, through the gate."""
        plan, certificate = _get_decided_plan(context)
        if plan.action is None or context.environment.executor is None:
            return await _escalate(context, "The action cannot run, because no cluster or AWS account is connected.")
        key = f"{context.incident.id}/{certificate.round}/{plan.digest[:16]}"
        unprovable = await register_checks(context, plan)
        if unprovable:
            return await _escalate(context, f"No action was taken. {unprovable}")
        if context.incident.status == "awaiting_approval":
            await context.set_status("open", "The agents are running their own fix, so the model's is withdrawn.")
        await context.note(
            "action.requested", "response", {"plan": plan.digest, "action": plan.action, "idempotency_key": key}
        )
        await self._publish(context, "acting")
        await context.flush()
        approval = find_earlier_approval(context.record, plan, await context.environment.clock.now(), key)
        acted = await run_plan_action(context, self.gate, plan, certificate, key, approval)
        if acted.done:
            return "go_on"
        if acted.disputed and context.environment.traits.followed_up:  # the next investigation asks for approval
            await context.note("investigation.requested", "response", {"reason": "The action now needs approval."})
            return "stop"
        return await _escalate(context, acted.said)

    async def verify(self, context: StageContext) -> Next:
        """Watch the registered checks. If one fails, roll back; if all pass, wait for the alerts to clear."""
        receipt = context.findings.receipt
        if receipt is None:
            raise LookupError(f"incident {context.incident.id!r} has no receipt to verify")
        (plan, certificate), key = _get_decided_plan(context), receipt.idempotency_key
        new_alerts = NewAlertWatch(context, plan, receipt, self.is_sender_authenticated)
        unproven = explain_failed_checks(await watch_checks(context, receipt, new_alerts))
        is_clear = False
        if not unproven and context.incident.risk is None:
            is_clear = await wait_for_alerts_to_clear(context, self.expire, new_alerts)
            unproven = explain_failed_checks([new_alerts.harm]) if new_alerts.harm else ""
        if unproven:
            # Before the rollback, which may take long: no other action of this class may run meanwhile.
            lost = ""
            if not isinstance(certificate, Order) and context.incident.risk is None:
                lost = await self.trust.record_failure(
                    context.incident, plan, (f"The action failed in {context.incident.id}. {unproven}")
                )
            undone = await roll_back_action(context, self.gate, plan, certificate, key, unproven)
            told = " ".join(part for part in (unproven, undone, lost) if part)
            await context.set_status("escalated", told)
        elif context.incident.risk is not None:
            await context.set_status("resolved", "The fix worked. The risk is gone, and no safety check failed.")
        elif is_clear:
            reason = "The fix worked. Its checks passed, and all alerts have cleared."
            await context.set_status("resolved", reason, when_clear=True)
        else:
            await context.set_status("escalated", explain_still_open(await context.alerts()))
        return "go_on"

    async def communicate(self, context: StageContext) -> Next:
        """Send the closing update.

        If the incident is still open, stop, because there is nothing to learn from it yet.
        """
        moments: dict[IncidentStatus, Moment] = {"resolved": "fixed", "closed": "closed"}
        await self._publish(context, moments.get(context.incident.status, "escalated"))
        if context.incident.ended_at is not None or context.findings.receipt is not None:
            await extend_snapshot(self.database, context)
        return "stop" if context.incident.ended_at is None else "go_on"

    async def give_up(self, context: StageContext, reason: str) -> Next:
        """Escalate the incident to a person because the response itself failed."""
        if context.incident.status in ("open", "awaiting_approval"):
            await context.set_status("escalated", f"{RESPONSE_FAILED} {reason}"[:500], "response_failed")
            await context.flush()
        return await self.communicate(context)

    async def learn(self, context: StageContext) -> Next:
        """Score the predictions, compare the cost, write the postmortem and store the outcome in memory."""
        await self.trust.record_success(context.record)
        hindsight = context.environment.hindsight
        scores = await hindsight.score(context.incident, context.record.predictions)
        await context.note("predictions.scored", "prediction", scores)
        comparison = await hindsight.compare(context.incident, context.record.predictions)
        if comparison is not None:
            await context.note("impact.compared", "practice company", comparison)
        if self.assess is not None:
            await self.assess(context.record)
        await context.flush()
        markdown = write_postmortem(context.incident, context.record.events)
        await context.note("postmortem.written", "communication", {"markdown": markdown})
        if context.incident.sources == (TEST_SOURCE,):
            return "go_on"
        remembered = summarise_for_memory(context.record, await context.alerts())
        await self.memory.remember(remembered)
        if self.advisor is not None and self.advisor.remembers:
            await self._ask_ai(context, lambda advisor: advisor.on_end(context.incident, remembered.outcome))
        return "go_on"

    async def other_cause(self, record: IncidentRecord, environment: Environment) -> str:
        """Describe how the cause, or the file to restore, has changed. Return an empty string if neither has.

        This also refreshes the plots, which would otherwise not change while an approval is pending.
        """
        case = await self.case_at(record, environment, await environment.clock.now())
        cause = (await self.analysts.examine(diagnosis.examine, case)).value.diagnosis.cause
        await renew_snapshot(self.database, record, case, environment)
        self.summarise(case, record.diagnosis)
        actions = record.chosen.actions if record.chosen else ()
        reasons = (get_action_kind(action).explain_outdated(action, case.observations) for action in actions)
        outdated = next(filter(None, reasons), "")
        change = outdated or _change_of_cause(record.diagnosis.cause if record.diagnosis else None, cause)
        if not change:  # otherwise the check stays due, and starts the next investigation
            await note_check(self.database, record.incident.id, case.now)
        return change

    async def _wait_for_model(self, context: StageContext, case: Case, found: Diagnosis) -> None:
        """Run the language model's investigation, and wait for it before the stage continues.

        This is for incidents that are investigated only once, which would otherwise end before the model had finished.
        """
        models = self.models.investigations
        if models is None or not models.covers(context.incident):
            return
        if (found.verdict != "confirmed" or models.even_if_confirmed) and not context.record.latest("model.finished"):
            await context.flush()
            await models.run(context.record, case, found, context.environment)

    def _refusal(self, context: StageContext, plan: Plan) -> str:
        return find_plan_refusal(plan, context.findings.diagnosis, context.record)

    async def _skips_vote(self, context: StageContext) -> bool:
        """Return whether the incident has no telemetry, so that the agents could only abstain.

        The vote is still held if a fault has been injected into one of the agents, because the purpose is then to test
        the vote itself.
        """
        if context.environment.traits.always_votes or has_telemetry(context.environment):
            return False
        return not await self.faults.list_active()

    async def _without_vote(self, context: StageContext, reason: str, code: ReasonCode = "") -> Next:
        return "stop" if await self._is_over(context) else await _escalate(context, reason, code)

    async def _held_back(self, context: StageContext) -> tuple[str, ReasonCode] | None:
        """Describe the silence or order that prevents the agents from acting. Return None if there is none."""
        if order := context.record.waiting_order(context.began_at):
            return f"{order.by} ordered a different action.", ""
        async with self.database.read() as unit:
            silenced = await is_silenced(unit, context.incident.id, context.began_at)
        return ("The alerts are silenced, so the agents take no action.", "silenced") if silenced else None

    async def _is_over(self, context: StageContext) -> bool:
        """End the incident if all its alerts have stopped firing. Return whether it ended."""
        await self.expire()
        if context.incident.held_open or await context.firing():
            return False
        status, reason = determine_final_status(context.record)
        await context.set_status(status, reason, when_clear=True)
        return True

    async def _ask_ai(self, context: StageContext, put: Callable[[AiAdvisor], Awaitable[AiAnswers]]) -> AiAnswers:
        """Ask the AI services once per stage. If the stage is run again, the stored answers are returned.

        Returns:
            The answers of this stage; if the stage is run again, all answers of the investigation so far.
        """
        is_ordered = context.record.waiting_order(context.began_at) is not None
        if self.advisor is None or not self.advisor.hears(context.incident) or is_ordered:
            return NO_AI_ANSWERS
        name = context.stage
        if context.has_noted("counsel.given", name):
            return context.findings.ai_answers
        answers = await put(self.advisor)
        await context.note("counsel.given", "response", answers, name=name)
        await context.flush()
        return answers

    async def _case(self, context: StageContext) -> Case:
        """Return the case as of the start of the stage, so that a repeated stage sees the same data.

        If another worker has just read the telemetry for this investigation, that reading is used instead.
        """
        if context.incident.risk is None:
            context.reading = await self.read_elsewhere(context.incident.id, context.began_at, "investigation")
        case = await self.case_at(context.record, context.environment, context.began_at, context.reading)
        context.gaps = case.observations.gaps
        return case

    async def case_at(
        self, record: IncidentRecord, environment: Environment, now: datetime, reading: SharedReading | None = None
    ) -> Case:
        """Return the case, which is the data that the agents see about an incident, as of `now`.

        If another worker's `reading` is given, the case has its time and its telemetry instead.
        """
        incident = record.incident
        if incident.risk is not None:
            return await build_risk_case(incident, incident.risk, environment, now)
        async with self.database.read() as unit:
            alerts = await unit.alerts.of_incident(incident.id)
        if reading is None:
            observations, impact = await collect_telemetry(environment, find_wave_start(incident, alerts), now, alerts)
        else:
            now, observations, impact = reading.at, reading.observations, reading.impact
        incident, alerts = rename_incident_services(incident, alerts, observations.topology)
        notices = environment.policy.notices(now)
        case = Case(incident, alerts, observations, impact, now, notices, recalled=record.newest_investigation.recalled)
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

    async def _diagnosis(self, context: StageContext, case: Case) -> Diagnosis | None:
        done = await run_and_record_agent(
            context, "diagnosis", case, obtain_agent_answer(self.analysts, diagnosis.examine, case, context.reading)
        )
        if done is not None and context.environment.traits.learns:
            async with self.database.write() as unit:
                await store_candidate_causes(unit, context.incident.id, done.diagnosis, done.rows)
        return done.diagnosis if done else None

    async def _recalled(self, context: StageContext, case: Case) -> Recalled:
        """Return the similar incidents from memory. They are read once, and later stages reuse the result."""
        recalled = context.findings.recalled
        if recalled == NOTHING_RECALLED:
            recalled = await recall_similar_incidents(self.memory, context.record, case.alerts)
            if recalled != NOTHING_RECALLED:
                await context.note("memory.recalled", "memory", recalled)
        return recalled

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


async def _open_round(
    context: StageContext,
    why: Literal["disagreement", "edited", "stale"],
    reason: str,
    candidates: tuple[Digest, ...] | None,
) -> Next:
    """Open another round of voting, or escalate to a person after MAX_VOTING_ROUNDS rounds."""
    rounds = context.round - context.record.investigations[-1] + 1
    if rounds >= MAX_VOTING_ROUNDS:
        return await _escalate(context, f"The agents reached no decision in {rounds} rounds of voting. {reason}")
    opened = Round(round=context.round + 1, why=why, candidates=candidates, reason=reason)
    await context.note("round.opened", "response", opened)
    return "again"


async def _has_become_live(context: StageContext, plan: Plan) -> bool:
    """Return whether the last approval request promised a dry run, although the plan would now really run."""
    return bool(find_dry_run_notice(context.record.request)) and not await explain_dry_run(plan, context.environment)


def _change_of_cause(then: Hypothesis | None, now: Hypothesis | None) -> str:
    if now is None or then is None:
        return ""
    if (now.service, now.fault) != (then.service, then.fault):
        return f"The suspected cause has changed: {format_hypothesis_title(now)}."
    if now.defect is not None and not needs_same_fix(now.defect, then.defect):
        return f"The defect has changed: {now.defect.what}"
    return ""


def _get_decided_plan(context: StageContext) -> tuple[Plan, Certificate | Order]:
    """Return the plan to run, and the certificate or order for it."""
    order = context.record.order
    return (order.plan, order) if order else _get_certified_plan(context)


def _get_certified_plan(context: StageContext) -> tuple[Plan, Certificate]:
    """Return the plan that was certified in the newest round, together with its certificate."""
    outcome, plan = context.record.tally, context.record.chosen
    if outcome is None or outcome.certificate is None or plan is None:
        raise LookupError(f"incident {context.incident.id!r} has no certified plan")
    return plan, outcome.certificate


async def _escalate(context: StageContext, reason: str, code: ReasonCode = "") -> Next:
    """Escalate the incident to a person."""
    await context.set_status("escalated", reason, code)
    return "stop"
