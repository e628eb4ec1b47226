"""Builds the view "Why?" of an incident."""

from incident_commander.core.base import get_utc_now
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.story.cause import select_cause_events
from incident_commander.core.texts import wording as text

from ..incident.stages import build_stage_rows
from ..model.steps import is_tool_call
from ..model.trace import build_model_trace_rows, explain_missing_model_trace
from ..ops import OpsView
from ..pages.address import RECORDING
from ..pages.incident.data import IncidentData
from ..pages.incident.fix_card import build_fix_card
from ..vote.rounds import build_vote
from ..vote.story import list_fix_votes
from .cause_nodes import build_cause_picture
from .evidence import build_evidence_part, summarise_evidence_part
from .fix import build_fix_details, list_runnable_fixes, select_guesses
from .parts import WhyView
from .picture import build_incident_picture


def build_why_view(data: IncidentData, rule: QuorumRule) -> OpsView:
    """Return the picture of how the story's cause and fix were found, and the details behind it."""
    record, now = data.record, get_utc_now()
    story, diagnosed = build_story(record), select_cause_events(record)
    evidence = build_evidence_part(data, diagnosed)
    causes = build_cause_picture(
        diagnosed, story.cause, evidence.hypotheses, data.snapshot.cited or data.snapshot.traces
    )
    votes = list_fix_votes(record, story, rule)
    picture = build_incident_picture(record, story, causes, votes)
    runnable = list_runnable_fixes(record, story, now)
    why = WhyView(
        cause=story.cause,
        fix=story.fix,
        picture=picture,
        evidence_note=summarise_evidence_part(
            evidence, 0 if record.incident.is_only_declared else sum(data.counts.values())
        ),
        model_note=_summarise_model_part(record),
        votes=votes,
        without_vote="" if votes else build_vote(record).reason or "The agents have not voted on a fix.",
        runnable=runnable,
        guesses=select_guesses(record, story, runnable),
    )
    view = OpsView(
        why=why,
        fix=build_fix_card(data, story),
        model_traces=build_model_trace_rows(record, now, recorded=data.name.startswith(RECORDING)),
        without_trace=explain_missing_model_trace(record),
        stages=build_stage_rows(record),
    )
    return view | evidence | build_fix_details(record, story, why.runnable)


def _summarise_model_part(record: IncidentRecord) -> str:
    investigations = record.model_investigations
    if not investigations:
        return "None recorded"
    calls = sum(is_tool_call(step) for investigation in investigations for step in investigation.steps)
    return f"{text.format_count(len(investigations), 'investigation')}, {text.format_count(calls, 'tool call')}"
