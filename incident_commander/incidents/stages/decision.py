"""Decides which fix runs: by the agents' vote or a person's order, then by the policy and an approver."""

from datetime import UTC, datetime, timedelta
from typing import Literal

from incident_commander.core.base import Digest
from incident_commander.core.fixes.approval_options import find_matching_proposal
from incident_commander.core.fixes.ballot import Round, Tally
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, ApprovalRequest, Authorisation, Plan
from incident_commander.core.story.approval import find_unused_approval
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.proposal_texts import warn_of_notices
from incident_commander.fixes.consensus.deliberation import BALLOT_LIFE, decide_step_after_round, open_poll
from incident_commander.fixes.consensus.tally import tally_ballots
from incident_commander.fixes.policy.authority import explain_missing_approval
from incident_commander.fixes.rehearsal import rehearse_plan
from incident_commander.oncall.silences import is_silenced

from ..agent_runs import note_votes
from ..collecting.observe import NO_TELEMETRY, has_telemetry
from ..fixing.approvals import apply_plan_edits, bind_answer_to_plan, find_earlier_approval
from ..fixing.authorisation import (
    WAITING_FOR_METRICS,
    explain_denial_or_expiry,
    explain_lapsed_order,
    explain_policy_refusal,
    explain_unfixable_defect,
    find_plan_refusal,
    is_waiting_for_metrics,
)
from ..fixing.other_fixes import explain_wait_for_other_fix
from ..fixing.outdated_approvals import VOIDED
from ..fixing.setbacks import report_fix_setback
from ..model.blocked_fixes import add_missing_settings, explain_blocked_cure, explain_dry_run, require_executor
from ..people.orders import explain_order_refusal
from ..stage_context import Next, StageContext
from ..voting.ballots import VoteQuestion
from .base import BaseStages, escalate_incident, get_certified_plan, get_decided_plan

MAX_VOTING_ROUNDS = 8
"""The number of rounds of voting after which the incident is escalated to a person."""
MAX_VOTE_AGE_AT_APPROVAL = BALLOT_LIFE - timedelta(minutes=3)
"""The age at which a vote is repeated. The rest of its life is for reading the checks and starting each step."""


class DecisionStages(BaseStages):
    """The stages `deliberate` and `authorise`."""

    async def deliberate(self, context: StageContext) -> Next:
        """Have the agents vote independently on the plans and count the signed ballots, unless a person has decided."""
        if order := context.record.waiting_order(context.began_at):
            await context.note("order.accepted", "response", order.updated({"round": context.round}))
            await context.set_status("open", order.announcement)
            return "go_on"
        if await self._skips_vote(context):
            return await self._without_vote(context, NO_TELEMETRY, "no_telemetry")
        if context.findings.latest("plans.proposed") is None:  # the analysis was skipped for an order
            return await self._without_vote(context, explain_lapsed_order(context.record))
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
        return await _escalate_without_fix(context, None, outcome.reason)

    async def authorise(self, context: StageContext) -> Next:
        """Decide whether the certified plan may run: it must be an action, still be needed and be allowed by policy."""
        plan, proof = get_decided_plan(context)
        if plan.is_by_hand:  # It has already run, so there is nothing to allow.
            return "go_on"
        if await self._is_over(context):
            return "stop"
        if isinstance(proof, Order):
            return await self._authorise_order(context, proof)
        if await _gives_way_to_order(context, context.began_at):
            return "stop"
        if refused := self._refusal(context, plan):
            return await _escalate_without_fix(context, plan, refused)
        if await self._is_silenced(context):
            return await escalate_incident(
                context, "The alerts are silenced, so the agents take no action.", "silenced"
            )
        now = await context.environment.clock.now()
        decided = await self.gate.decide(context.incident, plan, context.environment)
        decided = require_executor(decided, plan, context.environment)
        decided = await add_missing_settings(decided, plan, context.environment)
        if refused := explain_policy_refusal(decided, plan):
            await _note_decision(context, plan, decided)
            return await escalate_incident(context, refused)
        approval = find_earlier_approval(context.record, plan, now)
        if await self._explain_outdated(context, approval, plan):
            approval = None
        needs_approval = bool(explain_missing_approval(decided, approval, plan, now))
        await _note_decision(context, plan, decided, None if needs_approval else approval)
        if reason := await self._explain_wait(context, plan, needs_approval=needs_approval):
            return await escalate_incident(context, reason, "other_fix")
        return await self._rehearse(context, plan, decided, now, needs_approval=needs_approval)

    async def _rehearse(
        self, context: StageContext, plan: Plan, decided: Authorisation, now: datetime, *, needs_approval: bool
    ) -> Next:
        """Go on with a plan unless its dry run is refused. A request from before a restart stays valid."""
        if not context.has_noted("approval.requested", "1"):
            decided = (await rehearse_plan(plan, context.environment.executor, context.incident.id)).amend(decided)
        if context.incident.traits.staffed:
            await context.flush()  # A person may have closed the incident or given an order meanwhile.
            if context.incident.ended_at is not None or await _gives_way_to_order(context, context.began_at):
                return "stop"
        if decided.decision == "deny":
            return await self._give_up_plan(context, plan, decided)
        return await self._request_approval(context, plan, decided, now) if needs_approval else "go_on"

    async def _give_up_plan(self, context: StageContext, plan: Plan, denial: Authorisation) -> Next:
        """Vote on the other plans if one of them could run, and otherwise escalate."""
        await _note_decision(context, plan, denial)
        others = [other for other in context.record.candidates(context.record.rounds[-1]) if other != plan]
        if any(other.action and not self._refusal(context, other) for other in others):
            reason = f"The agents vote on the other fixes, because this one would fail: {text.describe_plan(plan)}."
            return await _open_round(context, "stale", reason, tuple(other.digest for other in others))
        return await escalate_incident(context, denial.reason)

    def _refusal(self, context: StageContext, plan: Plan) -> str:
        return find_plan_refusal(plan, context.findings.diagnosis, context.record)

    async def _authorise_order(self, context: StageContext, order: Order) -> Next:
        """Check that an order may still run. A silence stops a model's fix, but not one that a person has chosen."""
        if order.is_approved_proposal and await self._is_silenced(context):
            reason = "No action was taken, because the alerts are now silenced."
            return await escalate_incident(context, reason, "silenced")
        decided = await self.gate.decide(
            context.incident, order.plan, context.environment, ordered=True, proposed=order.is_approved_proposal
        )
        refused = explain_order_refusal(decided, order)
        await _note_decision(context, order.plan, decided, None if refused else order.approval)
        if not refused:
            return "go_on"
        await report_fix_setback(context, "not_started", refused)  # The person relies on their order.
        return "stop"

    async def _is_silenced(self, context: StageContext) -> bool:
        async with self.database.read() as unit:
            return await is_silenced(unit, context.incident.id, context.began_at)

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
        approver = context.environment.approver
        expires_at = (now if approver else datetime.now(UTC)) + self.approval_wait
        opened = context.record.rounds[-1]
        joins = find_matching_proposal(context.record, plan)
        reason = text.join_sentences(
            f"{VOIDED} {opened.reason}" if opened.why == "stale" and find_unused_approval(context.record) else "",
            decided.reason,
            await explain_dry_run(plan, context.environment),
            warn_of_notices(context.environment.policy.notices(now), context.incident, plan),
        )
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
        """Record a person's answer and act on it. Vote again if the arguments changed or the votes are old."""
        (plan, certificate), now = get_certified_plan(context), await context.environment.clock.now()
        given_at = answer.answered_at if context.environment.clock.kind == "wall" else now
        answer = bind_answer_to_plan(answer, plan, given_at, self.catalogue)
        # An approval of the unchanged plan may be recorded already, and must not hide another answer that came first.
        is_plain_approval = answer.answer == "approved" and answer.plan == plan.digest
        await context.note("approval.answered", answer.by, answer, None if is_plain_approval else "other", at=given_at)
        if answer.answer != "approved":
            if answer.answer == "expired" and await self._is_over(context):
                return "stop"
            if await _gives_way_to_order(context, now):
                return "stop"
            return await escalate_incident(context, explain_denial_or_expiry(answer))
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
        await context.flush()
        if reason := await self._explain_outdated(context, context.record.approval, plan):
            await report_fix_setback(context, "not_started", f"{VOIDED} {reason}")  # The approver relies on the fix.
            return await _open_round(context, "stale", reason, None)
        age = now - certificate.issued_at
        if age >= MAX_VOTE_AGE_AT_APPROVAL:
            reason = (
                f"The approval came {text.format_duration(age.total_seconds())} after the vote, "
                "so the vote is too old to act on."
            )
            return await _open_round(context, "stale", reason, None)
        return "go_on"


async def _gives_way_to_order(context: StageContext, now: datetime) -> bool:
    if order := context.record.waiting_order(now):
        await context.set_status("open", order.announcement)
    return order is not None


async def _escalate_without_fix(context: StageContext, plan: Plan | None, reason: str) -> Next:
    """Escalate the incident for a reason, or say that its metrics are too new for a conclusion."""
    if has_telemetry(context.environment) and is_waiting_for_metrics(plan, context.record, context.began_at):
        return await escalate_incident(context, WAITING_FOR_METRICS, "waiting_for_metrics")
    return await escalate_incident(context, reason)


async def _note_decision(
    context: StageContext, plan: Plan, decided: Authorisation, approval: ApprovalAnswer | None = None
) -> None:
    """Record the policy's decision, and who has given the approval if the decision requires one."""
    payload: dict[str, object] = {"plan": plan.digest, "authorisation": decided}
    if approval is not None and decided.decision == "needs_approval":
        payload["approved_by"] = approval.by
    await context.note("authorisation.decided", "policy", payload)


async def _open_round(
    context: StageContext,
    why: Literal["disagreement", "edited", "stale"],
    reason: str,
    candidates: tuple[Digest, ...] | None,
) -> Next:
    """Open another round of voting, or escalate to a person after MAX_VOTING_ROUNDS rounds."""
    rounds = context.round - context.record.investigations[-1] + 1
    if rounds >= MAX_VOTING_ROUNDS:
        return await escalate_incident(
            context, f"The agents reached no decision in {rounds} rounds of voting. {reason}"
        )
    opened = Round(round=context.round + 1, why=why, candidates=candidates, reason=reason)
    await context.note("round.opened", "response", opened)
    return "again"
