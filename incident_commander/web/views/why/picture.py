"""Builds the picture of /transparency for an incident, with the cause and the fix of its story."""

from collections.abc import Sequence

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import FixState, Story, StoryFix
from incident_commander.core.texts import wording as text

from ..incident.live_vote import FixVote
from ..recording.picture.parts import PictureNode, Tone
from ..recording.picture.response import build_alert_node
from ..recording.picture.view import PictureView, list_step_lines

MAX_NOTE_CHARACTERS = 140
"""As much of a reason as fits into a node. The part to which the node links has all of it."""
_RESULT_TONES: dict[FixState, Tone] = {
    "fixed": "good", "blocked": "warn", "approve": "warn", "unproven": "warn",
    "undoing": "bad", "undone": "bad", "failed": "bad",
}  # fmt: skip


def build_incident_picture(
    record: IncidentRecord, story: Story, causes: PictureView, votes: Sequence[FixVote]
) -> PictureView:
    """Add the alert, the vote, the fix and its result to a picture that has only the evidence and the causes."""
    vote = next((vote for vote in votes if vote.is_about_story), None)
    view = causes.updated(
        {
            "alert": build_alert_node(record).updated({"tab": "evidence", "anchor": "alerts"}),
            "vote": _build_vote_node(vote, story.fix),
            "voters": vote.quorum.votes if vote else (),
            "fix": _build_fix_node(story.fix),
            "result": _build_result_node(story.fix),
        }
    )
    return view.updated({"lines": (*list_step_lines(view), *causes.lines)})


def _build_vote_node(vote: FixVote | None, fix: StoryFix) -> PictureNode:
    node = PictureNode(id="vote", tab="decision", anchor="why-decision")
    if vote is None:
        return node.updated({"title": "The agents did not choose this fix" if fix.description else "No vote was held"})
    if vote.kind == "opinions":
        node = node.updated({"label": "Opinions, not a vote"})
    if vote.quorum.leading_plan not in ("", fix.description):
        node = node.updated({"notes": (text.format_as_one_line(vote.quorum.leading_plan, MAX_NOTE_CHARACTERS),)})
    if vote.is_guess:
        node = node.updated({"notes": (*node.notes, vote.note)})
    return node.updated({"title": vote.headline, "tone": "good" if vote.is_effective else ""})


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
