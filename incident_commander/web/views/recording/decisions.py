"""The Decisions tab of a recording: its vote in full detail, and what followed."""

from incident_commander.core.base import Value
from incident_commander.core.event import EventKind
from incident_commander.demo.replay.recording import Recording

from ..incident.decision import ActionView, CheckRow, build_action_view, check_rows
from ..incident.timeline import TimelineRow, build_timeline_row
from ..vote.model import VoteView
from ..vote.plans import add_scores
from ..vote.rounds import build_vote
from .producers import ProducerRow, build_producer_row

_AFTER_THE_VOTE: tuple[EventKind, ...] = (
    "plans.proposed",
    "round.opened",
    "plan.edited",
    "quorum.reached",
    "quorum.failed",
    "authorisation.decided",
    "approval.requested",
    "approval.answered",
    "checks.registered",
    "action.requested",
    "action.received",
    "action.refused",
    "action.unknown",
    "check.judged",
    "rollback.requested",
    "rollback.received",
    "rollback.refused",
    "rollback.unknown",
    "incident.status_changed",
)


class DecisionsTab(Value):
    """The panels of the tab. `producer` is the method by which the votes are counted."""

    vote: VoteView = VoteView()
    producer: ProducerRow = ProducerRow()
    action: ActionView = ActionView()
    checks: tuple[CheckRow, ...] = ()
    course: tuple[TimelineRow, ...] = ()


def build_decisions_tab(recording: Recording) -> DecisionsTab:
    """Return the decision and its outcome. The result is empty if no alert fired."""
    record = recording.shown_record
    if record is None:
        return DecisionsTab()
    return DecisionsTab(
        vote=add_scores(build_vote(record, faults=recording.run.faults), record),
        producer=build_producer_row(recording, "consensus"),
        action=build_action_view(record),
        checks=check_rows(record),
        course=tuple(build_timeline_row(event, record.all_plans) for event in record.of_kind(*_AFTER_THE_VOTE)),
    )
