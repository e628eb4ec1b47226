"""Keeps an approval from counting if the fix has become more harmful, or the approver's access has changed."""

from incident_commander.core.fixes.approval_options import ApprovalOption, find_answered_option
from incident_commander.core.fixes.plan import ApprovalAnswer, Plan
from incident_commander.core.oncall.slack_names import find_aliases
from incident_commander.core.ports import Environment
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.texts.proposal_texts import NO_LONGER_REVERSIBLE, find_dry_run_notice
from incident_commander.fixes.agents.plan_warnings import may_overwrite_changes
from incident_commander.fixes.policy.known_limits import is_irreversible_here
from incident_commander.oncall.routes.routing import Routing

from ..model.blocked_fixes import explain_dry_run

VOIDED = "No action was taken, because an earlier approval no longer counts."
_CHANGES_OF_ROLES = ("revoked", "roles set", "invited")
"""The changes of an account that can take a role away. A new invitation replaces the roles."""


async def explain_outdated_approval(
    database: Database,
    routing: Routing,
    record: IncidentRecord,
    approval: ApprovalAnswer | None,
    plan: Plan,
    environment: Environment,
) -> str:
    """Return why a recorded approval does not count for a plan, or an empty string if it does or there is none."""
    if approval and record.incident.clock == "wall" and await _has_access_changed(database, routing, approval):
        return f"The access of {approval.by} was changed after they agreed to this fix."
    answers = zip(record.of_kind("approval.answered"), record.approvals, strict=True)
    # Approving one option makes the other one expire, with the same name and time.
    given = approval and (approval.by, approval.answered_at, approval.answer)
    events = [event for event, each in answers if (each.by, each.answered_at, each.answer) == given]
    option = find_answered_option(record, events[-1]) if events else None
    return await _explain_greater_harm(option, plan, environment) if option else ""


async def _has_access_changed(database: Database, routing: Routing, approval: ApprovalAnswer) -> bool:
    """Return whether the approver's roles were replaced or revoked after the approval.

    The present roles cannot tell, because an answer in Slack or with the operator token needs no account.
    """
    accounts = filter(None, map(routing.directory.account_of, find_aliases(approval.by)))
    names = {approval.by.lower(), *(account.name.lower() for account in accounts)}
    async with database.read() as unit:
        async for event in unit.ledger.iterate_newest_first(("access.changed",)):
            if event.occurred_at <= approval.answered_at:
                break
            is_approver = str(event.payload["name"]).lower() in names
            if is_approver and event.payload["change"] in _CHANGES_OF_ROLES:
                return True
    return False


async def _explain_greater_harm(asked: ApprovalOption, plan: Plan, environment: Environment) -> str:
    if find_dry_run_notice(asked.request) and not await explain_dry_run(plan, environment):
        return "Only a dry run was approved, but the fix would now run."
    unseen = " ".join(warning for warning in plan.warnings if warning not in asked.plan.warnings)
    if unseen and any(map(may_overwrite_changes, plan.actions)):
        return unseen  # An approval of a class of fixes also covers plans that were made after it.
    is_lasting = plan.undo is None or any(is_irreversible_here(environment.policy, step) for step in plan.actions)
    return NO_LONGER_REVERSIBLE if is_lasting and not asked.is_irreversible else ""
