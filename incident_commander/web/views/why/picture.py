"""Builds the picture of /transparency for an incident, with the cause and the fix of its story."""

from collections.abc import Sequence

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, Story, StoryFix
from incident_commander.core.texts import wording as text

from ..recording.picture.parts import PictureNode, Tone
from ..recording.picture.response import MAX_NOTE_CHARACTERS, build_alert_node, build_vote_node
from ..recording.picture.view import PictureView, list_step_lines
from ..vote.model import VoteView

_RESULT_TONES: dict[FixState, Tone] = {
    "fixed": "good", "blocked": "warn", "approve": "warn", "unproven": "warn",
    "undoing": "bad", "undone": "bad", "failed": "bad",
}  # fmt: skip


def build_incident_picture(
    record: IncidentRecord, story: Story, causes: PictureView, votes: Sequence[VoteView]
) -> PictureView:
    """Add the alert, the vote, the fix and its result to a picture that has only the evidence and the causes."""
    missing = "The agents did not choose this fix" if story.fix.description else "There was no vote"
    vote = next((vote for vote in votes if not vote.is_superseded), VoteView(headline=missing))
    view = causes.updated(
        {
            "alert": build_alert_node(record).updated({"tab": "evidence", "anchor": "alerts"}),
            "vote": build_vote_node(vote, story.fix.description).updated({"tab": "decision", "anchor": "why-decision"}),
            "voters": vote.summarise().ballots,
            "fix": _build_fix_node(story.fix),
            "result": _build_result_node(story.fix),
        }
    )
    return view.updated({"lines": (*list_step_lines(view), *causes.lines)})


def _build_fix_node(fix: StoryFix) -> PictureNode:
    return PictureNode(
        id="fix",
        label=f"Approved by {fix.approved_by}" if fix.approved_by else "",
        title=text.format_as_one_line(fix.description or fix.summary, MAX_NOTE_CHARACTERS),
        tab="decision",
        anchor="action",
    )


def _build_result_node(fix: StoryFix) -> PictureNode:
    passed = sum(check.state == "passed" for check in fix.checks)
    checks = f"{passed} of {text.format_count(len(fix.checks), 'check')} passed." if fix.checks else ""
    note = text.format_as_one_line(fix.reason, MAX_NOTE_CHARACTERS) or checks
    return PictureNode(
        id="result",
        title=fix.label,
        notes=(note,) if note else (),
        tone=_RESULT_TONES.get(fix.state, ""),
        tab="decision",
        anchor="action",
    )
