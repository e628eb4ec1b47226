"""Records a person's answer to a model's proposal. An approval becomes that person's signed order."""

from dataclasses import dataclass

from incident_commander.core.fixes.approval_options import find_agents_option, find_model_option
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import ApprovalAnswer, Authorisation, Proposal
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.proposal_texts import NO_LONGER_REVERSIBLE

from ..fixing.authorisation import explain_denial_or_expiry
from ..learning.remembered_fixes import note_denied_fix
from ..people.orders import ORDER_LIFE, explain_order_refusal, require_idle_record
from ..stage_context import read_incident_record
from .permission import ProposalPermission
from .requests import change_status


@dataclass(frozen=True, slots=True)
class ProposalAnswers:
    """Stores answers to proposals. The caller has checked that the person may answer."""

    database: Database
    permission: ProposalPermission

    async def store(self, record: IncidentRecord, proposal: Proposal, answer: ApprovalAnswer) -> bool:
        """Store an answer, and an order if it is an approval. Return False if the proposal is no longer open.

        A denial of the only open option escalates the incident at once, even during an investigation.

        Raises:
            NotPossible: The approval is refused, because the action cannot run now. The proposal stays open.
        """
        incident_id, action = record.incident.id, proposal.plan.action
        answer = answer.updated({"proposal": proposal.number, "scope": "plan", "arguments": None})
        answer = answer.updated({"action": action.name if action else None})
        order = await self._order(record, proposal, answer) if answer.answer == "approved" else None
        async with self.database.write() as unit:
            current = await read_incident_record(unit, incident_id)
            option = find_model_option(current)
            if option is None or option.plan.digest != proposal.plan.digest:
                return False
            await record_manual_change(
                unit, incident_id, "approval.answered", answer.by, answer.model_dump(mode="json")
            )
            if answer.answer == "denied":
                await note_denied_fix(unit, incident_id, proposal.plan, answer.by, answer.answered_at)
            if order is not None:
                idle = await require_idle_record(unit, incident_id, order.given_at)
                await change_status(unit, idle, "open", f"Approved by {answer.by}.")
                signed = unit.ledger.sign_order(order)
                await record_manual_change(unit, incident_id, "order.given", answer.by, signed.model_dump(mode="json"))
            elif not _agents_set_status(current):
                await change_status(unit, current, "escalated", explain_denial_or_expiry(answer))
        return True

    async def _order(self, record: IncidentRecord, proposal: Proposal, answer: ApprovalAnswer) -> Order:
        """Return the unsigned order for an approval, after checking that the gate would let it through now."""
        environment = await self.permission.environments.environment(None)
        now = await environment.clock.now()
        order = Order(
            incident_id=record.incident.id,
            plan=proposal.plan,
            by=answer.by,
            reason=text.join_sentences(proposal.origin, answer.reason),
            given_at=now,
            expires_at=now + ORDER_LIFE * len(proposal.plan.all_steps),
            proposal=proposal.number,
        )
        decided = await self.permission.decide(record, proposal.plan)
        if refused := decided.reason if decided.decision == "deny" else explain_order_refusal(decided, order):
            raise NotPossible(f"the action cannot run now: {refused.removesuffix('.')}")
        if decided.irreversible and not proposal.irreversible and proposal.plan.undo is not None:
            await self._request_again(record, proposal, decided)
            raise NotPossible(f"{NO_LONGER_REVERSIBLE} Read the new request before you approve it.")
        return order

    async def _request_again(self, record: IncidentRecord, proposal: Proposal, decided: Authorisation) -> None:
        """Replace an open request with one that says that its fix cannot be undone."""
        async with self.database.write() as unit:
            option = find_model_option(await read_incident_record(unit, record.incident.id))
            if option is not None and option.proposal == proposal:
                corrected = proposal.updated({"approvers": decided.approvers, "irreversible": True})
                request = option.request.updated({"proposal": corrected}).model_dump(mode="json")
                await record_manual_change(unit, record.incident.id, "approval.requested", "policy", request)


def _agents_set_status(record: IncidentRecord) -> bool:
    """Return whether the agents have an open option or may be about to add one, so that the status is theirs to set."""
    return find_agents_option(record) is not None or record.incident.stage == "authorise"
