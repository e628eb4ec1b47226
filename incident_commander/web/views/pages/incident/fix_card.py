"""Builds the fix card of an incident, and the options of its approval request."""

from datetime import UTC, datetime
from typing import Literal

from incident_commander.core.base import Digest, Value
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.fixes.copies import can_report_copy, find_current_copy
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.marks import has_kind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import IN_PROGRESS, FixState, Story, StoryCheck, StoryFix, StoryStep
from incident_commander.core.story.fix_run import find_last_run, find_plan
from incident_commander.core.story.next_step import WATCH_ALERTS
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.model_texts import FIX_DECLINED, format_opinion_phrase
from incident_commander.core.texts.proposal_texts import REVISED, describe_irreversibility
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.incidents.fixing.pending_approval import PendingApproval
from incident_commander.incidents.fixing.verification import add_missing_check_data
from incident_commander.incidents.people.copies import COPIES_ARE_OFF
from incident_commander.oncall.incident_text import find_defect_to_fix
from incident_commander.web.views.incident.alerts import count_firing_alerts
from incident_commander.web.views.incident.file_diffs import format_file_title
from incident_commander.web.views.local_times import ModelText, Verbatim
from incident_commander.web.views.operator import ApprovalRow, build_approval_rows, split_approval_warnings

from ..address import build_incident_href
from .data import IncidentData
from .remedies import Remedy, find_remedy
from .written_fix import WrittenFixView, build_written_fix_view

FixTone = Literal["working", "attention", "good", "bad", "quiet"]
_TONES: dict[FixState, FixTone] = {
    "investigating": "working", "approved": "working", "running": "working", "recovering": "working",
    "blocked": "attention", "approve": "attention", "unproven": "attention", "undoing": "attention",
    "undone": "bad", "failed": "bad", "fixed": "good", "not_needed": "quiet", "merged": "quiet",
}  # fmt: skip
_APPLYING = StoryCheck(condition="The fix is being applied", state="waiting")
_APPLIED = StoryCheck(condition="The fix was applied", state="passed")
_FIRST_CHECKS: dict[FixState, StoryCheck] = {
    "approved": StoryCheck(condition="The fix is starting", state="waiting"),
    "running": _APPLYING,
    "recovering": _APPLIED,
    "fixed": _APPLIED,
}
_CHECK_WORDS = {"waiting": "Checking: ", "passed": "Passed: ", "failed": "Failed: ", "skipped": "Not checked: "}
"""Begin the text of a check, whose condition would otherwise read like a fact."""
_UNFIXED: tuple[FixState, ...] = ("blocked", "failed", "undone")
"""The states in which it is up to a person to fix the problem."""


class FixStepRow(Value):
    """One step of a fix. `files` has the titles of the diffs of the files that it restores."""

    text: str
    files: tuple[str, ...] = ()


class FixOption(ApprovalRow):
    """An option of an approval request, as the fix card shows it.

    Attributes:
        consequence: The disruption while the fix runs, and whether it can be undone.
        all_warnings: Everything that speaks against the fix, the most serious first.
        first_warnings: Those that the card shows. The dialog shows all of them before the fix is approved.
        more_warnings: A sentence that counts the others. It is empty if there are none.
        written: The review of the text, if a model wrote the fix.
        notices: The warnings that such a review does not have, because they are about the request.
    """

    step_rows: tuple[FixStepRow, ...]
    consequence: str
    all_warnings: tuple[str, ...]
    first_warnings: tuple[str, ...]
    more_warnings: str
    written: WrittenFixView
    notices: tuple[str, ...]


class LastFixOffer(Value):
    """What a person can do about the last fix that ran. `undo` and `again` are empty if they are not offered."""

    plan: str = ""
    undo: str = ""
    again: str = ""


class FixCard(Value):
    """The story's fix and next step, with what a person needs to fix the problem by hand.

    Attributes:
        steps: What the fix does. It is empty if no fix is known, or if there is a choice. `summary` is shown then.
        may_order: Whether a person can run this fix although it is blocked.
        successor: The address of the incident to which the alerts were moved.
        manual_fix, command: How to remove the defect that the built-in checks have found.
        model_steps: The model's steps for a person. They are not checked, and may contain commands.
        written: The text of the fix, if a model wrote it and a person has approved or run it.
        to_copy: The review of the command that a person can copy and run. It takes the place of `model_steps`.
    """

    state: str = ""
    tone: str = ""
    label: str = ""
    summary: str = ""
    plan: str = ""
    description: str = ""
    steps: tuple[FixStepRow, ...] = ()
    reason: str = ""
    remedy: Remedy = Remedy()
    may_order: bool = False
    last: LastFixOffer = LastFixOffer()
    approved_by: Verbatim = ""
    approved_at: str = ""
    checks: tuple[StoryCheck, ...] = ()
    earlier: tuple[str, ...] = ()
    next_step: str = ""
    needs_person: bool = False
    successor: str = ""
    manual_fix: str = ""
    command: Verbatim = ""
    model_steps: ModelText = ""
    written: WrittenFixView = WrittenFixView()
    to_copy: WrittenFixView = WrittenFixView()


def build_fix_card(data: IncidentData, story: Story) -> FixCard:
    """Return the fix card for an incident's story."""
    story = _add_live_state(data, story)
    record, fix = data.record, story.fix
    plan, successor = find_plan(record, fix.plan), record.coded_status_reason.successor
    defect, to_copy = find_defect_to_fix(record, story), _find_offered_copy(data, fix)
    # The time of an approval is real time, which would not fit the other times of a demo.
    approved_at = fix.approved_at if record.incident.clock == "wall" else None
    return FixCard(
        state=fix.state,
        tone=_TONES[fix.state],
        label=fix.label,
        summary=fix.summary,
        plan=fix.plan or "",
        description=fix.description,
        steps=_list_steps(plan, fix.description),
        reason=fix.reason.removesuffix(f" {story.next_step.text}"),  # An obstacle may end with the next step.
        remedy=find_remedy(data, story),
        may_order=_may_order(record, fix),
        last=_build_offer(record, fix),
        approved_by=fix.approved_by,
        approved_at=format_local_time(approved_at, "%H:%M") if approved_at else "",
        checks=_list_checks(fix),
        earlier=fix.earlier,
        next_step=_describe_next_step(record, story, to_copy),
        needs_person=story.next_step.kind in ("acknowledge", "approve", "act"),
        successor=build_incident_href(successor) if successor else "",
        manual_fix=defect.fix if defect and defect.fix.rstrip(".") not in story.next_step.text else "",
        command=defect.command if defect else "",
        model_steps=_find_model_steps(record) if fix.state in _UNFIXED and not (story.is_over or to_copy) else "",
        written=build_written_fix_view(record, _find_shown_text(data, plan, fix)),
        to_copy=build_written_fix_view(record, to_copy),
    )


def build_fix_options(record: IncidentRecord, asked: PendingApproval | None) -> tuple[FixOption, ...]:
    """Return the options of an incident's approval request, oldest first."""
    return tuple(_build_option(record, row) for row in build_approval_rows(asked)) if asked else ()


def _add_live_state(data: IncidentData, story: Story) -> Story:
    """Return the story with what it cannot know: that the checks have no data, or that the alerts have cleared."""
    if story.next_step == WATCH_ALERTS and not count_firing_alerts(data.counts):
        return story.updated({"next_step": StoryStep(kind="none", text="Nothing is needed from you.")})
    return add_missing_check_data(story, data.record)


def _offers_copies(data: IncidentData) -> bool:
    return data.live is not None and data.live.offers_copies()


def _find_offered_copy(data: IncidentData, fix: StoryFix) -> Digest | None:
    """Return the digest of the command that a person can copy, and then report."""
    can_report = fix.state not in IN_PROGRESS and can_report_copy(data.record, datetime.now(UTC))
    return find_current_copy(data.record) if can_report and _offers_copies(data) else None


def _find_shown_text(data: IncidentData, plan: Plan | None, fix: StoryFix) -> Digest | None:
    """Return the digest of the fix's text, if a person has approved or run it."""
    if plan is None:
        return None
    is_shown = _offers_copies(data) if plan.is_by_hand else bool(fix.approved_by)
    return plan.written_fix if is_shown else None


def _describe_next_step(record: IncidentRecord, story: Story, to_copy: Digest | None) -> str:
    """Return the story's next step in the words for this page. The story cannot know that copies were turned off."""
    if to_copy and story.is_over:
        return 'If you ran the command below, select "I did this" to have it verified. Otherwise, nothing is needed.'
    if story.is_over or story.next_step.kind != "act" or not find_current_copy(record):
        return story.next_step.text
    if to_copy:
        return 'Review the command below. If you agree with it, run it yourself, and then select "I did this".'
    return f"{COPIES_ARE_OFF} Check the evidence, and fix the cause by hand."


def _build_option(record: IncidentRecord, row: ApprovalRow) -> FixOption:
    essential, harms = split_approval_warnings(row)
    if row.disagreement:
        essential.insert(0, _summarise_disagreement(record, row))
    if row.objections:
        harms.append(f"{len(row.objections)} of the {len(VOTERS)} agents advised against this fix.")
    undo = describe_irreversibility(len(row.steps)) if row.irreversible else "It can be undone."
    more = text.format_count(len(harms) - 1, "more warning")
    plan = record.plan(Digest(row.plan))
    return FixOption(
        **dict(row),
        step_rows=_list_steps(plan, row.text),
        consequence=text.join_sentences(row.effect, undo),
        all_warnings=(*essential, *harms),
        first_warnings=(*essential, *harms[:1]),
        more_warnings=f"You will see {more} before you confirm." if harms[1:] else "",
        written=build_written_fix_view(record, plan.written_fix if plan else None),
        notices=tuple(warning for warning in (*essential, *harms) if plan and warning not in plan.warnings),
    )


def _summarise_disagreement(record: IncidentRecord, row: ApprovalRow) -> str:
    """Say in one sentence how the other side objects to an option. The request's own text has both scores."""
    opinion = record.disagreement
    if opinion is None or (row.is_proposal and row.disagreement_key):
        return REVISED if row.is_proposal else "The model disagrees with the cause that this fix is for."
    if opinion.declines_fix and not opinion.disputes_cause:
        return "The model advises against the agents' own fix." if row.is_proposal else FIX_DECLINED
    if row.is_proposal:
        return "The built-in checks point to another cause."
    verb = "points to another cause:" if opinion.faults else "concludes that"
    return text.join_sentences(
        f"The model {verb} {format_opinion_phrase(opinion)}.", FIX_DECLINED if opinion.declines_fix else ""
    )


def _list_steps(plan: Plan | None, description: str) -> tuple[FixStepRow, ...]:
    """Return the steps of a fix. A model's fix that was never proposed has only its description."""
    if plan is None:
        return (FixStepRow(text=description),) if description else ()
    steps = []
    for action in plan.actions:
        files = tuple(format_file_title(file.path, host) for host, file in action.restored_files)
        steps.append(FixStepRow(text=text.describe_action(action), files=files))
    return tuple(steps)


def _list_checks(fix: StoryFix) -> tuple[StoryCheck, ...]:
    checks = tuple(map(_add_result, fix.checks))
    return (_FIRST_CHECKS[fix.state], *checks) if fix.state in _FIRST_CHECKS else checks


def _add_result(check: StoryCheck) -> StoryCheck:
    words = "Expected, but not required: " if check.is_optional else _CHECK_WORDS[check.state]
    return check.updated({"condition": words + check.condition})


def _build_offer(record: IncidentRecord, fix: StoryFix) -> LastFixOffer:
    if fix.state in IN_PROGRESS or (run := find_last_run(record)) is None:
        return LastFixOffer()
    return LastFixOffer(
        plan=run.plan.digest,
        undo=text.describe_actions(run.undos) if run.may_be_undone else "",
        again=text.describe_plan(run.plan) if run.may_run_again and record.incident.ended_at is None else "",
    )


def _may_order(record: IncidentRecord, fix: StoryFix) -> bool:
    """Return whether an order could run a blocked fix. It replaces the vote and the trust level, but no setting."""
    if fix.state != "blocked" or fix.plan is None or fix.remedy_place not in ("trust", "why"):
        return False
    possible = (plan for plan in record.plans if not any(action.obstacle for action in plan.actions))
    return any(plan.digest == fix.plan and not plan.steps for plan in possible) and not has_kind(
        fix.reason, "fix_would_fail"
    )


def _find_model_steps(record: IncidentRecord) -> str:
    """Return the model's steps for a person, unless a person or the built-in checks have a better answer."""
    standing, opinion = record.standing_investigation, record.model_opinion
    if standing is None or standing.conclusion is None:
        return ""
    is_replaced = record.standing_label is not None and (opinion is None or opinion.is_replaced)
    is_explained_by_checks = not standing.is_decided and bool(record.diagnosis and record.diagnosis.cause)
    return "" if is_replaced or is_explained_by_checks else standing.conclusion.check_next
