"""Handles approvals: pending requests, people's answers, and the plans that an answer covers or changes."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Literal

from incident_commander.core.access import Operator
from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.event import Event, NewEvent
from incident_commander.core.fixes.approval_options import (
    ApprovalOption,
    find_agents_option,
    is_about,
    list_open_options,
    list_shown_options,
)
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, Argument, Plan, Proposal
from incident_commander.core.fixes.steps import get_first_key, has_all_steps_of
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.log_access import get_current_log_access, limit_logs_to
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.store.written_fixes import find_reviewed_fix
from incident_commander.core.texts import wording as text
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds
from incident_commander.fixes.policy.authority import covers_plan
from incident_commander.oncall.decisions.teams import Responder, load_responder_share
from incident_commander.oncall.routes.routing import Routing

from ..people.assignment import record_acknowledgement
from ..proposals.answers import ProposalAnswers
from ..stage_context import build_approval_key, load_record, read_incident_record
from .pending_approval import PendingApproval, add_first_warning, build_pending_approval, compute_warning_key

APPROVAL_LIFE = timedelta(minutes=15)
"""How long an approval is valid, on the incident's clock. It is limited because the situation may change."""
MAX_PENDING_APPROVALS = 200
REMEMBERED_ANSWERS = 200
"""The number of recent answers to search for earlier denials."""
MAX_POLICY_CHECK_SECONDS = 2
"""How long showing a request waits for the gate, which may ask a system that is down. An approval always waits."""
_REPLACED = "the fix that you reviewed was replaced or withdrawn, so nothing was approved; read the current fix"


def bind_answer_to_plan(answer: ApprovalAnswer, plan: Plan, at: datetime, catalogue: Catalogue) -> ApprovalAnswer:
    """Bind a person's answer to a plan by adding the plan's digest. An approval also gets an expiry time.

    If the person changed the action's arguments, the answer applies to the plan with the changed arguments.
    """
    name = plan.action.name if plan.action else None
    if answer.answer != "approved":
        return answer.model_copy(update={"answered_at": at, "plan": plan.digest, "action": name})
    wanted = apply_plan_edits(plan, answer, catalogue)
    if any(get_action_kind(action).needs_own_approval for action in plan.actions):
        answer = answer.updated({"scope": "plan"})
    return answer.model_copy(
        update={"answered_at": at, "plan": wanted.digest, "action": name, "expires_at": at + APPROVAL_LIFE}
    )


def apply_plan_edits(plan: Plan, answer: ApprovalAnswer, catalogue: Catalogue) -> Plan:
    """Return a copy of the plan that has the arguments from the answer and a matching rollback.

    Raises:
        OutOfBounds: The catalogue does not allow these arguments.
    """
    if plan.action is None or not answer.arguments or answer.arguments.items() <= plan.action.arguments.items():
        return plan
    if plan.action.runbook:
        raise OutOfBounds("the values of a runbook cannot be changed; deny it, and order the runbook that you want")
    if plan.action.earlier_release:
        raise OutOfBounds("you cannot change which release this rollback restores; deny it, and request another")
    if get_action_kind(plan.action).has_fixed_steps:
        raise OutOfBounds("a fix for hosts cannot be changed; deny it, and order the action that you want")
    action = catalogue.action(plan.action.name, plan.action.target, {**plan.action.arguments, **answer.arguments})
    action = action.updated({"listed_as": plan.action.listed_as, "also_touches": plan.action.also_touches})
    if action == plan.action:
        return plan
    return plan.model_copy(update={"action": action, "undo": catalogue.undo(action)})


def find_earlier_approval(
    record: IncidentRecord, plan: Plan, now: datetime, run_key: str = ""
) -> ApprovalAnswer | None:
    """Return an unexpired approval from this incident that covers the plan or its class of actions, or None.

    The approval of a plan is used up when a fix is requested. It then covers only its class, if it had that scope.
    An approval covers nothing once its fix could not start, because people are told that and no longer expect the fix.

    Args:
        run_key: The idempotency key of the run that needs the approval. An interrupted run keeps its own approval.
    """
    is_used = False
    is_stopped = False
    for event in reversed(record.events):
        if _reports_refusal(event):
            return None
        if event.kind == "incident.status_changed":
            is_stopped |= event.payload["to"] not in ("open", "awaiting_approval")
        elif event.kind == "action.requested":
            is_stopped = False  # The fix had started before the incident was escalated or ended.
            is_used |= get_first_key(str(event.payload["idempotency_key"])) != run_key
        if event.kind != "approval.answered" or is_stopped:
            continue
        answer = ApprovalAnswer.model_validate(event.payload)
        if is_used:
            answer = answer.updated({"plan": None})
        expired = answer.expires_at is not None and now >= answer.expires_at
        if answer.answer == "approved" and not expired and covers_plan(answer, plan):
            return answer
    return None


def _reports_refusal(event: Event) -> bool:
    return event.kind == "action.refused" or event.payload.get("setback") == "not_started"


class NotAwaiting(Exception):
    """No approval request matches this answer. Either no request is open, or the open request is for another plan."""


class NotPermitted(NotAwaiting):
    """This person may not answer the request, for example because of their role or the policy."""


class CannotRunNow(NotAwaiting):
    """The request is open, but something such as the kill switch or a silence keeps its action from running."""


@dataclass(frozen=True, slots=True)
class Reviewer:
    """A person on the page that shows a written fix, and the digest of the text that it has shown them."""

    who: Operator
    shown_fix: str


def require_review(record: IncidentRecord, digest: Digest, reviewer: Reviewer | None) -> None:
    """Raise NotPermitted unless a person who may read all of a written fix has been shown exactly its text."""
    if reviewer is not None and reviewer.shown_fix not in ("", digest):
        raise NotPermitted(_REPLACED)
    if reviewer is None or reviewer.shown_fix != digest or find_reviewed_fix(record, digest) is None:
        raise NotPermitted(
            "a model wrote this fix, so it can be approved only on the incident's page, which shows its text"
        )
    if not reviewer.who.may_review_written_fixes:
        raise NotPermitted("only a signed-in person who may read the logs of all services can approve a written fix")


class Approvals:
    """Lists the approval requests that wait for a person, and delivers the answers."""

    def __init__(
        self,
        database: Database,
        catalogue: Catalogue,
        deliver: Callable[[IncidentId, ApprovalAnswer], Awaitable[None]],
        routing: Routing | None = None,
        proposals: ProposalAnswers | None = None,
    ) -> None:
        self._proposals = proposals
        self._routing = routing or Routing(())
        self._database = database
        self._catalogue = catalogue
        self._deliver = deliver

    async def pending(self, within: Sequence[str] | None = None) -> tuple[PendingApproval, ...]:
        """Return the waiting approval requests, oldest first. `within` limits them to these services' incidents."""
        async with self._database.read() as unit:
            waiting = await unit.incidents.page(
                limit=MAX_PENDING_APPROVALS, statuses=("awaiting_approval",), within=within, with_fixes=True
            )
            found = [await self._pending(unit, incident) for incident in reversed(waiting)]
        return tuple(await asyncio.gather(*(self._apply_present_policy(*request) for request in found if request)))

    async def of_incident(self, incident: Incident) -> PendingApproval | None:
        """Return the incident's pending approval request, or None if it has none."""
        if incident.status != "awaiting_approval":
            return None
        async with self._database.read() as unit:
            found = await self._pending(unit, incident)
        return await self._apply_present_policy(*found) if found else None

    async def answer(
        self,
        incident_id: IncidentId,
        plan: Digest,
        answer: Literal["approved", "denied"],
        by: str,
        reason: str,
        scope: Literal["plan", "class"] = "plan",
        arguments: dict[str, Argument] | None = None,
        shown: str | None = None,
        responder: Responder | None = None,
        steps: int | None = None,
        reviewer: Reviewer | None = None,
        requested_at: datetime | None = None,
    ) -> ApprovalAnswer | None:
        """Deliver a person's answer durably. A duplicate answer has no effect, even if another person sends it.

        `shown` is the `disagreement_key` of the request that the person saw. None stands for the current request.
        A person's approval also acknowledges the part that belongs to `responder`, unless somebody has done so.
        An approval of a model's proposal never covers a class. `steps` is the number of steps that a program
        knows the plan to have. It is None if the person answers on a page or message that shows them all.
        `reviewer` is given only by the page that shows a written fix, which nothing else can approve.
        `requested_at` is the time of the request that a message shows. A newer request may have other warnings.

        Returns:
            The earlier answer if this one only repeats it, or else None.

        Raises:
            UnknownIncident: There is no such incident.
            NotAwaiting: No approval request matches this answer.
            NotPermitted: The policy or the role of `responder` does not allow this person to answer.
            CannotRunNow: The gate would refuse the approved fix now. The request stays open.
            OutOfBounds: The catalogue does not allow these arguments.
        """
        record, now = await load_record(self._database, incident_id), datetime.now(UTC)
        option = next((each for each in list_open_options(record) if each.request.plan == plan), None)
        if option is None:
            return _check_repeated(record, plan, answer, reviewer)
        _check_answerable(record, option, by, now)
        _check_role(option.plan, scope, responder)
        despite = compute_warning_key(record, option)
        if answer == "approved":
            _check_read(option, steps, despite, shown, requested_at)
            if digest := option.plan.written_fix:
                require_review(record, digest, reviewer)
            # The gate would refuse it too, but only after the approval has used up the request.
            blocked, approvers = await self._check_option(record, option)
            if blocked:
                raise CannotRunNow(blocked)
            _check_approver(record, approvers, by)
        given = ApprovalAnswer(
            answer=answer,
            by=by,
            reason=reason,
            answered_at=now,
            plan=plan,
            scope=scope,
            arguments=arguments or None,
            despite=despite,
        )
        is_edited = apply_plan_edits(option.plan, given, self._catalogue) != option.plan
        if option.proposal is None:
            await self._deliver(incident_id, given)
            if answer == "approved" and not is_edited:
                await self._record_approval(incident_id, option, given)
        elif is_edited:
            raise NotAwaiting("the arguments of a model's proposal cannot be changed; order the action instead")
        else:
            await self._answer_proposal(record, option.proposal, given)
        if answer == "approved" and responder is not None:
            await acknowledge_for_approver(self._database, self._routing, record.incident, responder)
        return None

    async def _record_approval(self, incident_id: IncidentId, option: ApprovalOption, given: ApprovalAnswer) -> None:
        """Show a delivered approval at once, even if its workflow is not running. That stores the same event."""
        async with self._database.write() as unit:
            record = await read_incident_record(unit, incident_id)
            if find_agents_option(record) != option or record.of_kind("approval.requested")[-1].clock != "wall":
                return  # Only the workflow can tell the time of a simulated clock.
            bound = bind_answer_to_plan(given, option.plan, given.answered_at, self._catalogue)
            await unit.ledger.append_once(
                NewEvent(
                    key=build_approval_key(incident_id, record.rounds[-1].round),
                    incident_id=incident_id,
                    kind="approval.answered",
                    actor=bound.by,
                    clock="wall",
                    occurred_at=bound.answered_at,
                    payload=bound.model_dump(mode="json"),
                )
            )

    async def _answer_proposal(self, record: IncidentRecord, proposal: Proposal, given: ApprovalAnswer) -> None:
        """Store the answer to a model's proposal, and end the agents' option if the answer settles that too."""
        incident_id, agents = record.incident.id, find_agents_option(record)
        if self._proposals is None:
            raise NotAwaiting("this process cannot answer a model's proposal")
        try:
            is_stored = await self._proposals.store(record, proposal, given)
        except NotPossible as refusal:
            raise CannotRunNow(str(refusal)) from refusal
        if not is_stored:
            _check_repeated(await load_record(self._database, incident_id), proposal.plan.digest, given.answer)
        elif given.answer == "approved":
            reason = f"{given.by} approved the model's proposal instead"
            ended = ApprovalAnswer(answer="expired", by=given.by, reason=reason, answered_at=given.answered_at)
            await self._deliver(incident_id, ended)
        elif agents is not None and has_all_steps_of(agents.plan, proposal.plan):
            await self._deliver(incident_id, given.updated({"plan": agents.request.plan}))

    async def _check_option(self, record: IncidentRecord, option: ApprovalOption) -> tuple[str, tuple[str, ...]]:
        """Return why the gate would refuse an option now, if it would, and who may approve the option now."""
        if record.incident.traits.world != "live" or self._proposals is None:
            return "", option.approvers
        decided = await self._proposals.permission.decide_option(record, option)
        blocked = text.format_clause_as_sentence(decided.reason) if decided.decision == "deny" else ""
        still_listed = tuple(name for name in option.approvers if name in decided.approvers)
        return blocked, still_listed or decided.approvers or option.approvers

    async def _apply_present_policy(self, record: IncidentRecord, asked: PendingApproval) -> PendingApproval:
        """Return a request whose options say whether an approval would be refused now, and who may give it."""
        shown = {option.plan: option for option in (asked, *asked.alternatives)}
        with suppress(TimeoutError):  # The request is then shown as it was made.
            async with asyncio.timeout(MAX_POLICY_CHECK_SECONDS):
                for option in list_shown_options(record):
                    blocked, approvers = await self._check_option(record, option)
                    present = shown[option.plan.digest].updated({"is_blocked": bool(blocked), "approvers": approvers})
                    shown[present.plan] = add_first_warning(present, blocked) if blocked else present
        first, *others = shown.values()
        return first.updated({"alternatives": tuple(others)})

    async def _pending(self, unit: Unit, incident: Incident) -> tuple[IncidentRecord, PendingApproval] | None:
        """Return an incident's record and its request as it was made, or None if no request is waiting."""
        run = await unit.practice.find(incident.practice_run)
        if run is not None and run.is_quiet and run.approver == "modelled":
            return None  # the simulated operator answers it
        record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
        denials = {
            each.request.plan: await _denials(unit, incident.id, each.plan) for each in list_shown_options(record)
        }
        asked = build_pending_approval(record, self._catalogue, denials)
        if asked is None or get_current_log_access() is None or record.model_opinion is None:
            return (record, asked) if asked else None
        # An answer must return the key of the model's conclusion, which depends on a name that may be hidden.
        with limit_logs_to(None):
            _, whole = await self._pending(unit, incident) or (record, asked)
        return record, asked.updated({"disagreement_key": whole.disagreement_key})


async def acknowledge_for_approver(
    database: Database, routing: Routing, incident: Incident, approver: Responder, reason: str = "approved the fix"
) -> None:
    """Acknowledge an approver's part of an incident. A program would not notice a failure, so its approval does not."""
    name, may_respond = approver.name, approver.may_respond_to(incident.established_services)
    if not incident.traits.staffed or not may_respond or approver.is_program:
        return
    share = await load_responder_share(database, routing, incident.id, approver)
    if not share.holder:
        with suppress(NotPossible):  # the incident has ended in the meantime
            await record_acknowledgement(database, incident.id, name, name, reason, share=share)


async def acknowledge_for_order(database: Database, routing: Routing, order: Order, approver: Responder) -> None:
    """Acknowledge an incident for whoever has ordered a fix, as their approval would."""
    async with database.read() as unit:
        incident = await unit.incidents.get(order.incident_id)
    await acknowledge_for_approver(database, routing, incident, approver, "ordered a fix")


def _check_answerable(record: IncidentRecord, option: ApprovalOption, by: str, now: datetime) -> None:
    """Check that an open option has not expired, and that this person may answer it."""
    incident_id, request = record.incident.id, option.request
    if request.expires_at <= now:
        raise NotAwaiting(
            f"the approval request for fix {request.plan[:12]} of incident {incident_id!r} expired at "
            f"{text.format_utc_date_time(request.expires_at)}; handle the incident manually"
        )
    _check_approver(record, option.approvers, by)


def _check_role(plan: Plan, scope: str, responder: Responder | None) -> None:
    if responder is None or responder.approves_for is None:
        return
    if missing := [target for target in plan.listed_targets if target.lower() not in responder.approves_for]:
        raise NotPermitted(f"your account needs the approver role for {text.join_with_and(missing)}")
    if scope == "class":
        raise NotPermitted("your account needs the approver role for all services to approve later fixes too")


def _check_approver(record: IncidentRecord, approvers: tuple[str, ...], by: str) -> None:
    if approvers and by not in approvers:
        raise NotPermitted(
            f"{by!r} is not an approver for incident {record.incident.id!r}; ask one of: {', '.join(approvers)}"
        )


def _check_read(
    option: ApprovalOption, steps: int | None, warning_key: str, shown: str | None, requested_at: datetime | None
) -> None:
    """Check that an approver knows of this request, of all steps, and of what the model has since said against it."""
    if requested_at not in (None, option.requested_at):
        raise NotAwaiting("this request was replaced by a newer one; read that one before you answer")
    if steps not in (None, count := len(option.plan.all_steps)):
        raise NotAwaiting(f"this fix has {text.format_count(count, 'step')}; to approve it, set `steps` to {count}")
    if warning_key and shown not in (None, warning_key):
        changed = "investigated again" if option.proposal else "disagreed with the built-in checks"
        raise NotAwaiting(f"the model has {changed} since this request was sent; reread the request before you answer")


def _check_repeated(
    record: IncidentRecord, plan: Digest, answer: str, reviewer: Reviewer | None = None
) -> ApprovalAnswer:
    """Check that an answer for a plan that is not open only repeats the answer that was given, and return that one.

    Raises:
        NotAwaiting: It does not. The message says what became of the request.
    """
    incident, given = record.incident, _answer_to(record, plan)
    if given is not None and given.answer == answer:
        return given
    if given is not None:
        raise NotAwaiting(
            f"the approval request for fix {plan[:12]} of incident {incident.id!r} is closed: "
            f"{given.answer} by {given.by} at {text.format_utc_date_time(given.answered_at)}"
        )
    if reviewer is not None and reviewer.shown_fix:
        raise NotAwaiting(_REPLACED)
    if waiting := " or ".join(each.request.plan[:12] for each in list_shown_options(record)):
        raise NotAwaiting(
            f"incident {incident.id!r} needs approval for fix {waiting}, not {plan[:12]}; read the newest request"
        )
    raise NotAwaiting(
        f"incident {incident.id!r} is not waiting for approval: it is {text.format_identifier(incident.status)}"
    )


def _answer_to(record: IncidentRecord, plan: Digest) -> ApprovalAnswer | None:
    """Return the newest answer to a model's proposal or to the agents' newest request, if it was for this plan.

    The answer to the agents' request has another digest if the approver changed the arguments.
    """
    is_agents_plan = record.request is not None and record.request.plan == plan
    for given in reversed(record.approvals):
        if is_agents_plan if given.proposal is None else given.plan == plan:
            return given
    return None


async def _denials(unit: Unit, but: IncidentId, plan: Plan) -> list[str]:
    """Describe each denial of the same action on the same target in other incidents, newest first."""
    told: list[str] = []
    for event in await unit.ledger.recent("approval.answered", REMEMBERED_ANSWERS):
        answer = ApprovalAnswer.model_validate(event.payload)
        if answer.answer != "denied" or event.incident_id == but:
            continue
        other = IncidentRecord(
            await unit.incidents.get(event.incident_id), await unit.ledger.of_incident(event.incident_id)
        )
        if is_about(other, answer, plan):
            told.append(f"{text.format_utc_date_time(event.recorded_at)} by {answer.by}: {answer.reason}")
    return told
