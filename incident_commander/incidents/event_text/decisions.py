"""Describes the events in which a plan is chosen, approved, run and verified."""

from collections.abc import Sequence

from pydantic import JsonValue

from incident_commander.core.base import Digest
from incident_commander.core.earlier_wording.reasons import read_event_reason, update_stored_wording
from incident_commander.core.event import Event
from incident_commander.core.fixes.ballot import Rejection, Round, SignedBallot, Tally
from incident_commander.core.fixes.manual import ORDER_RUNNER
from incident_commander.core.fixes.plan import (
    REHEARSAL_RULE,
    Action,
    ApprovalAnswer,
    ApprovalRequest,
    Authorisation,
    CheckOutcome,
    Plan,
    Receipt,
)
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.story.fix import describe_check_goal
from incident_commander.core.texts import wording as text

from .base import EventText, Tone, capitalise_prose, get_payload_text, list_field
from .words import ENDED_WORDS, ROUND_WORDS, describe_disagreement

_DECISIONS: dict[str, tuple[str, Tone]] = {
    "allow": ("Policy allows the fix", "good"),
    "deny": ("Policy denies the fix", "bad"),
    "refused": ("Dry run refused", "bad"),
    "needs_approval": ("Policy requires approval", "warn"),
}


def describe_vote_event(event: Event, plans: Sequence[Plan]) -> EventText | None:
    """Describe an event of the vote. Return None for any other event."""
    payload = event.payload
    reason = read_event_reason(event)
    by = get_payload_text(payload, "by")
    match event.kind:
        case "plans.proposed":
            proposed = list_field(payload, "plans")
            return EventText(f"{text.format_count(len(proposed), 'plan')} proposed", "; ".join(map(_action, proposed)))
        case "plan.edited":
            edited = text.describe_plan(Plan.model_validate(payload["plan"]))
            return EventText(f"{by} changed the fix: {edited}", reason, "mark")
        case "round.opened":
            return _round_opened(event, reason)
        case "evidence.cited":
            cited = text.format_count(len(list_field(payload, "evidence")), "observation")
            return EventText(f"The votes cite {cited}", tone="quiet")
        case "ballot.cast":
            return _ballot_cast(SignedBallot.model_validate(payload), event.actor, plans)
        case "ballot.rejected":
            rejected = Rejection.model_validate(payload)
            why = text.format_identifier(rejected.reason)
            return EventText(f"Vote from {rejected.sender} rejected: {why}", rejected.detail, "bad")
        case "quorum.reached" | "quorum.failed":
            return _votes_counted(Tally.model_validate(payload), plans)
    return None


def describe_action_event(event: Event, plans: Sequence[Plan]) -> EventText | None:
    """Describe an event about approving, running or verifying an action. Return None for any other event."""
    payload = event.payload
    reason = read_event_reason(event)
    match event.kind:
        case "authorisation.decided" if approver := get_payload_text(payload, "approved_by"):
            return EventText("Policy allows the fix", f"It has the approval of {approver}.", "good")
        case "authorisation.decided":
            decided = Authorisation.model_validate(payload["authorisation"])
            title, tone = _DECISIONS["refused" if decided.rule == REHEARSAL_RULE else decided.decision]
            return EventText(title, capitalise_prose(update_stored_wording(decided.reason)), tone)
        case "approval.requested" if event.clock == "simulated":
            # Its deadline is on the wall clock if a person answers, and else on the simulated one.
            return EventText("Approval requested", tone="warn")
        case "approval.requested":
            return _approval_requested(ApprovalRequest.model_validate(payload))
        case "approval.answered":
            return _approval_answered(ApprovalAnswer.model_validate(payload), reason, plans)
        case "checks.registered":
            return EventText(
                f"{text.format_count(len(list_field(payload, 'checks')), 'check')} defined to verify the fix"
            )
        case "action.requested" | "rollback.requested":
            return EventText(f"{_noun(event)} requested: {_action(payload)}", reason, "mark")
        case "action.received" | "rollback.received":
            return _receipt_received(event)
        case "check.judged":
            return _check_judged(CheckOutcome.model_validate(payload))
    return None


def _approval_requested(request: ApprovalRequest) -> EventText:
    what = f" for the model's fix: {text.describe_plan(request.proposal.plan)}" if request.proposal else ""
    return EventText(
        f"Approval requested{what}", f"Expires {text.format_utc_date_time(request.expires_at)} UTC", "warn"
    )


def _approval_answered(given: ApprovalAnswer, reason: str, plans: Sequence[Plan]) -> EventText:
    what = "" if given.proposal is None else " (the model's fix)"
    if given.answer == "expired" and given.by != "response":  # A person chose another fix, or closed the incident.
        return EventText(f"Approval request withdrawn{what}", reason, "quiet")
    if given.answer == "expired":
        return EventText(f"Approval expired{what}", reason, "warn")
    plan = _plan(given.plan, plans) if given.plan else None
    if given.answer == "denied":
        title = f"{given.by} denied: {text.describe_plan(plan)}" if plan else f"Denied by {given.by}{what}"
        return EventText(title, reason, "warn")
    if given.proposal is not None:  # The order that is stored with it names the fix.
        return EventText(f"Approved by {given.by}{what}", reason, "quiet")
    title = f"{given.by} approved: {text.describe_plan(plan)}" if plan else f"Approved by {given.by}"
    return EventText(title, reason, "good")


def _round_opened(event: Event, reason: str) -> EventText:
    opened = Round.model_validate(event.payload)
    if opened.why != "renewed":
        return EventText(f"Voting round {opened.round}: {ROUND_WORDS[opened.why]}", capitalise_prose(reason), "mark")
    if event.actor == ORDER_RUNNER:
        return EventText("Preparing to run the fix", tone="quiet")
    if read_coded_reason(event.kind, event.payload).code == "after_closing":
        return EventText("Review of the closed incident started", tone="quiet")
    return EventText("Investigated again", capitalise_prose(reason), "mark")


def _ballot_cast(signed: SignedBallot, sender: str, plans: Sequence[Plan]) -> EventText:
    voter = text.format_as_label(signed.ballot.voter)
    if sender != signed.ballot.voter:
        return EventText(f"{text.format_as_label(sender)} sent a vote in {voter}'s name", tone="warn")
    judgement = signed.ballot.judgement
    if judgement.choice is None:
        return EventText(f"{voter} abstained", text.describe_vote_reason(judgement))
    choice = text.describe_plan(_plan(judgement.choice, plans))
    return EventText(f"{voter} voted: {choice}", text.describe_vote_reason(judgement))


def _votes_counted(tally: Tally, plans: Sequence[Plan]) -> EventText:
    certificate = tally.certificate
    if certificate is None:
        return EventText("No agreement on a fix", describe_disagreement(tally), "warn")
    votes = tally.votes[certificate.plan_digest]
    title = f"{len(votes)} of {certificate.rule.n} agents agree, {certificate.rule.required} needed"
    plan = _plan(certificate.plan_digest, plans)
    return EventText(title, text.describe_plan(plan) if plan else "", "good")


def _receipt_received(event: Event) -> EventText:
    receipt = Receipt.model_validate(event.payload)
    was_rolled_back = event.kind == "rollback.received" and receipt.applied
    result = "Rolled back" if was_rolled_back else f"{_noun(event)} {ENDED_WORDS[receipt.ended]}"
    title = f"{result}: {text.describe_action(receipt.action)}"
    detail = capitalise_prose(update_stored_wording(receipt.detail))
    if receipt.applied:
        return EventText(title, detail, "good")
    return EventText(title, detail, "warn" if receipt.ended == "dry_run" else "bad")


def _check_judged(outcome: CheckOutcome) -> EventText:
    noun = "Safety check" if outcome.check.guard else "Check"
    # Late data can loosen a guard after it was registered, so only the reason has the limit that was applied.
    check = describe_check_goal(outcome.check) if outcome.check.guard else text.describe_check_condition(outcome.check)
    if outcome.met:
        return EventText(f"{noun} passed: {check}", outcome.reason if outcome.check.guard else "", "good")
    result = "failed" if outcome.seen else "was inconclusive"
    return EventText(f"{noun} {result}: {check}", outcome.reason, "bad")


def _noun(event: Event) -> str:
    """Return `Action` or `Rollback`, depending on the kind of event."""
    return event.kind.partition(".")[0].capitalize()


def _action(payload: JsonValue) -> str:
    """Describe the action in the payload of a plan or a request."""
    action = payload.get("action") if isinstance(payload, dict) else None
    return text.describe_action(Action.model_validate(action) if action is not None else None)


def _plan(digest: Digest, plans: Sequence[Plan]) -> Plan | None:
    return next((plan for plan in plans if plan.digest == digest), None)
