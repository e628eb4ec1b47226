"""Shows the live agents' most recent vote on a real incident, round by round."""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.incidents.voting.faults import FaultChange, find_active_voter_faults

from .rounds import RoundView, build_round_views


class LiveVote(Value):
    """The vote on a real incident. `incident` is empty if there has been no such vote.

    Attributes:
        quarantined: The live agents whose ballots are currently ignored, each with the reason and the end of the
            quarantine.
    """

    quarantined: tuple[str, ...] = ()
    incident: str = ""
    title: str = ""
    status: str = ""
    status_text: str = ""
    began: str = ""
    rounds: tuple[RoundView, ...] = ()


def build_live_vote(record: IncidentRecord, rule: QuorumRule, changes: Sequence[FaultChange]) -> LiveVote:
    """Return the vote on a real incident. Each round includes the faults that were active when that round began.

    Args:
        changes: Every fault that was injected or removed, oldest first.
    """
    incident = record.incident
    return LiveVote(
        incident=incident.id,
        title=incident.title,
        status=incident.status,
        status_text=text.format_as_label(incident.status.replace("_", " ")),
        began=format_local_date_time(incident.began_at),
        rounds=_rounds(record, rule, changes),
    )


def _rounds(record: IncidentRecord, rule: QuorumRule, changes: Sequence[FaultChange]) -> tuple[RoundView, ...]:
    views: list[RoundView] = []
    for place, view in enumerate(build_round_views(record, rule, {})):
        began = record.stage_event("stage.started", "deliberate", view.round)
        stood = find_active_voter_faults(each for each in changes if began is None or each.at <= began.recorded_at)
        views.append(build_round_views(record, rule, stood)[place] if stood else view)
    return tuple(views)
