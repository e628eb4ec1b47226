"""Describes an order's resolved plan to the person who is about to sign it."""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.fixes.manual import Order
from incident_commander.core.ports import Environment
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.proposal_texts import describe_irreversibility
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.incidents.collecting.file_diffs import FileDiff

from .file_diffs import DiffView, build_diff_row


class OrderReview(Value):
    """What an order will do. `digest` identifies the whole draft, including its plan."""

    digest: str = ""
    incident: str = ""
    target: str = ""
    heading: str = ""
    effect: str = ""
    warnings: tuple[str, ...] = ()
    files: tuple[DiffView, ...] = ()
    undo: str = ""
    checks: tuple[str, ...] = ()


async def build_order_review(draft: Order, environment: Environment, diffs: Sequence[FileDiff]) -> OrderReview:
    """Return the review of a draft. `diffs` has the changes of files that its reader may see."""
    plan, policy = draft.plan, environment.policy
    (action,) = plan.actions
    is_lasting = plan.undo is None or (
        isinstance(policy, PersonForIrreversible) and policy.is_irreversible_here(action)
    )
    not_live = await environment.explain_not_live(action) if environment.explain_not_live else ""
    dry_run = [f"This fix is not set up to run for real, so it changes nothing. {not_live}"] if not_live else []
    return OrderReview(
        digest=draft.content_digest(),
        incident=draft.incident_id,
        target=action.listed_target,
        heading=text.describe_plan(plan),
        effect=get_action_kind(action).describe_disruption(action.target, action.host_names),
        warnings=(*dry_run, *plan.warnings),
        files=tuple(build_diff_row(diff).restore for diff in diffs if diff.plans),
        undo=describe_irreversibility(1)
        if is_lasting
        else f"If the fix fails, this undo runs: {text.describe_plan_undo(plan)}.",
        checks=tuple(map(text.describe_check_condition, plan.checks)),
    )
