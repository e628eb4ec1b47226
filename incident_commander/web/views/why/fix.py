"""Builds the details of the story's fix, and lists the other fixes that the agents considered."""

from datetime import datetime
from itertools import takewhile

from incident_commander.core.fixes.approval_options import list_open_options
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.steps import is_same_plan
from incident_commander.core.marks import has_kind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story
from incident_commander.core.story.fix_purpose import is_fix_for_cause
from incident_commander.core.story.fix_run import find_newest_run, find_plan
from incident_commander.core.story.model import IN_PROGRESS
from incident_commander.core.story.obstacles import was_overtaken

from ..incident.decision import ActionView, CheckRow, build_action_view, check_rows
from ..ops import OpsView
from ..vote.plans import build_plan_rows


def build_fix_details(record: IncidentRecord, story: Story, runnable: tuple[str, ...]) -> OpsView:
    """Return what allowed the story's fix, the values that its checks measured, and the agents' other fixes.

    The other fixes have no count of votes: each investigation proposes them again, but not each one votes.
    """
    events, told = _select_fix_events(record, story), find_plan(record, story.fix.plan)
    same = {plan.digest for plan in record.plans if is_same_plan(plan, told)} - set(runnable)
    others = (row for row in build_plan_rows(record) if row.digest not in same)
    checks = check_rows(events) if events and story.fix.checks else ()
    return OpsView(
        action=build_action_view(events) if events else ActionView(),
        checks=checks if story.fix.state in IN_PROGRESS else tuple(map(_stop_waiting, checks)),
        plans=tuple(row.updated({"votes_text": "", "chosen": False}) for row in others),
    )


def list_runnable_fixes(record: IncidentRecord, story: Story, now: datetime) -> tuple[str, ...]:
    """Return the digests of the agents' fixes that a person can start. One that awaits approval is approved instead."""
    if (
        story.is_over
        or story.fix.state in IN_PROGRESS
        or record.is_acting(now)
        or was_overtaken(record, "plans.proposed")
    ):
        return ()
    offered = [option.plan for option in list_open_options(record)]
    refused = story.fix.plan if has_kind(story.fix.reason, "fix_would_fail") else None
    acting = (plan for plan in record.plans if plan.action and not plan.action.obstacle and plan.digest != refused)
    return tuple(plan.digest for plan in acting if not any(is_same_plan(plan, other) for other in offered))


def select_guesses(record: IncidentRecord, story: Story, runnable: tuple[str, ...]) -> tuple[str, ...]:
    """Return those of the runnable fixes that are neither the story's fix nor for a cause that was found."""
    told, cause = find_plan(record, story.fix.plan), story.cause

    def has_grounds(plan: Plan) -> bool:
        is_for_story = cause.is_known and (plan.actions[0].target, plan.addresses) == (cause.service, cause.fault)
        return is_for_story or is_same_plan(plan, told) or is_fix_for_cause(plan, record.diagnosis)

    return tuple(plan.digest for plan in record.plans if plan.digest in runnable and not has_grounds(plan))


def _select_fix_events(record: IncidentRecord, story: Story) -> IncidentRecord | None:
    """Return a record whose newest decision is about the story's fix, or None if the agents made no such decision."""
    run = find_newest_run(record)
    if run is not None and (run.plan.digest, run.state) == (story.fix.plan, story.fix.state):
        during = takewhile(lambda event: event.kind != "round.opened", run.since.events)
        return IncidentRecord(record.incident, (*run.before.events, *during))
    newest = record.newest_investigation
    if newest.chosen is None or newest.chosen.action is None or newest.latest("action.requested"):
        return None
    # The story names no rejected fix, and after the end none that did not run, but a person can still rate that fix.
    is_unnamed = story.is_over or story.fix.is_rejected
    return newest if is_unnamed or is_same_plan(newest.chosen, find_plan(record, story.fix.plan)) else None


def _stop_waiting(check: CheckRow) -> CheckRow:
    return check.updated({"state_text": "Not checked"}) if check.state == "pending" else check
