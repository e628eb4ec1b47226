"""Keeps an approval from counting for a fix that has become more harmful than its request said."""

from incident_commander.core.fixes.approval_options import ApprovalOption, find_answered_option
from incident_commander.core.fixes.plan import ApprovalAnswer, Plan
from incident_commander.core.ports import Environment
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.proposal_texts import NO_LONGER_REVERSIBLE, find_dry_run_notice
from incident_commander.fixes.policy.known_limits import is_irreversible_here

from ..model.blocked_fixes import explain_dry_run


async def explain_outdated_approval(
    record: IncidentRecord, approval: ApprovalAnswer | None, plan: Plan, environment: Environment
) -> str:
    """Return why a recorded approval does not count for a plan, or an empty string if it does or there is none."""
    answers = zip(record.of_kind("approval.answered"), record.approvals, strict=True)
    # Approving one option makes the other one expire, with the same name and time.
    given = approval and (approval.by, approval.answered_at, approval.answer)
    events = [event for event, each in answers if (each.by, each.answered_at, each.answer) == given]
    option = find_answered_option(record, events[-1]) if events else None
    return await _explain_greater_harm(option, plan, environment) if option else ""


async def _explain_greater_harm(asked: ApprovalOption, plan: Plan, environment: Environment) -> str:
    if find_dry_run_notice(asked.request) and not await explain_dry_run(plan, environment):
        return "Only a dry run was approved, but the fix would now run."
    is_lasting = plan.undo is None or any(is_irreversible_here(environment.policy, step) for step in plan.actions)
    return NO_LONGER_REVERSIBLE if is_lasting and not asked.is_irreversible else ""
