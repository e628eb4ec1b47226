"""The causes that a model suggests for an incident, and the actions that are offered for each cause."""

import json
from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import build_summary_item_id
from incident_commander.core.fixes.approval_options import list_open_options
from incident_commander.core.fixes.plan import Action, Receipt
from incident_commander.core.llm.investigation import Citation, ModelInvestigation, SuggestedCause
from incident_commander.core.llm.proposals import explain_refused_proposal, find_proposal
from incident_commander.core.marks import read_from_mark
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.model_texts import describe_model_conclusion, format_suggested_cause_phrase
from incident_commander.fixes.actions.kind import get_named_kind

from ..local_times import ModelText, Verbatim
from .progress import describe_model_activity, format_start_time, list_model_investigations
from .steps import describe_citation_source


class CitedLine(Value):
    """A line that a model quoted, and the line's source. `key` identifies it in an address."""

    line: Verbatim
    source: str
    key: str


class OfferedAction(Value):
    """An action that a person can order.

    Attributes:
        arguments: The action's arguments, as a JSON object.
        effect: The disruption that the action causes while it runs. It may be empty.
        reason: The reason that is prefilled in the form for running the action.
    """

    text: str
    action: str
    target: str
    arguments: Verbatim
    effect: str
    reason: Verbatim


class SuggestionRow(Value):
    """One cause that a model suggests, or its conclusion if that is not a cause.

    Attributes:
        confidence: The model's own confidence in a cause, such as `High confidence`. It may be empty.
    """

    title: ModelText
    confidence: str = ""
    explanation: ModelText = ""
    cited: tuple[CitedLine, ...] = ()
    check_next: ModelText = ""
    offers: tuple[OfferedAction, ...] = ()


class SuggestionsView(Value):
    """A model's suggestions for an incident. The view is empty if no model investigated the incident.

    Attributes:
        by: The model's name and the time of its suggestions.
        status: What the model is doing, or why it suggests nothing. It is empty if the suggestions need no comment.
        leads: Whether the suggestions appear on the incident's first screen. This is false once a cause has been
            confirmed, unless the model has found something else.
        proposal: The fix that the model chose, with its reason, and why approval was not requested if it was not.
    """

    investigated: bool = False
    rows: tuple[SuggestionRow, ...] = ()
    by: str = ""
    status: str = ""
    running: bool = False
    leads: bool = False
    proposal: str = ""


def build_suggestions_view(record: IncidentRecord, now: datetime) -> SuggestionsView:
    """Return the model's current suggestions, and the state of the newest investigation."""
    if not (investigations := list_model_investigations(record, now)):
        return SuggestionsView()
    newest, standing = investigations[-1], record.standing_investigation
    is_settled = is_cause_settled(record)
    is_open = record.incident.ended_at is None
    may_order = is_open and record.incident.traits.staffed and not is_settled and not record.is_acting(now)
    view = SuggestionsView(investigated=True, running=not newest.ended, leads=not is_settled)
    if standing is None or not standing.has_answer:
        status = f"There is no suggestion. {newest.ended}" if newest.ended else describe_model_activity(newest)
        return view.updated({"status": status, "leads": is_open and not is_settled})
    is_outdated = is_settled and (standing.conclusion is None or record.standing_label is not None)
    status = (
        "A cause has been confirmed since the model made this suggestion."
        if is_outdated
        else _describe_later(newest, standing)
    )
    causes = tuple(_row(record, each, _offers(record, each) if may_order else ()) for each in standing.suggestions)
    return view.updated(
        {
            "rows": causes or build_conclusion_rows(standing),
            "by": f"{standing.model or 'The model'}, {format_start_time(standing)}",
            "status": status if newest.ended else describe_model_activity(newest),
            "proposal": _proposal(record, standing),
        }
    )


def _describe_later(newest: ModelInvestigation, standing: ModelInvestigation) -> str:
    """Say why an investigation has not replaced the current suggestions, for example because the budget stopped it."""
    return "" if newest.number == standing.number else f"A later investigation has no result. {newest.ended}"


def is_cause_settled(record: IncidentRecord) -> bool:
    """Return whether a person stated the cause, or the agents confirmed one and the model has found nothing else."""
    is_confirmed = record.diagnosis is not None and record.diagnosis.verdict == "confirmed"
    opinion = record.model_opinion
    differs = opinion is not None and (opinion.disputes_cause or (opinion.leads and opinion.agreement != "agree"))
    return record.standing_label is not None or (is_confirmed and not differs)


def build_conclusion_rows(investigation: ModelInvestigation) -> tuple[SuggestionRow, ...]:
    """Return the ranked causes of an investigation's conclusion, or one row for a conclusion without a cause."""
    if (conclusion := investigation.conclusion) is None:
        return ()
    return tuple(map(_cause_row, investigation.suggestions)) or (
        SuggestionRow(
            title=describe_model_conclusion(conclusion, ()),
            explanation=conclusion.explanation,
            cited=build_cited_lines(conclusion.citations),
            check_next=conclusion.check_next,
        ),
    )


def build_cited_lines(citations: Iterable[Citation]) -> tuple[CitedLine, ...]:
    """Return the full text of each quoted line, without duplicates."""
    lines = (
        CitedLine(line=each.line, source=describe_citation_source(each.source), key=compute_citation_key(each))
        for each in citations
    )
    return tuple(dict.fromkeys(lines))


def list_model_citations(investigation: ModelInvestigation) -> list[Citation]:
    """Return each line that an investigation cites, once."""
    judgements = (*investigation.suggestions, *(step.judgement for step in investigation.steps if step.judgement))
    of_conclusion = investigation.conclusion.citations if investigation.conclusion else ()
    cited = (*of_conclusion, *(each for judgement in judgements for each in judgement.citations))
    return list({compute_citation_key(each): each for each in cited}.values())


def compute_citation_key(citation: Citation) -> str:
    """Return the key of a citation. It is the same for every reader who may see the citation."""
    return build_summary_item_id("citation", citation.service, citation.line)


def _proposal(record: IncidentRecord, standing: ModelInvestigation) -> str:
    if (fix := standing.fix) is None:
        return read_from_mark(standing.ended, "no_fix_chosen")
    proposal = find_proposal(standing)
    refused = explain_refused_proposal(record, proposal) if proposal else fix.withheld
    return text.join_sentences(
        f"The model chose this fix: {text.add_full_stop(text.describe_plan(fix.plan))}",
        refused and f"Approval was not requested. {refused}",
        fix.reason and f"The model's unverified reason: {fix.reason}",
    )


def _row(record: IncidentRecord, cause: SuggestedCause, offers: tuple[OfferedAction, ...]) -> SuggestionRow:
    """Return the row of a cause. It has no details if the built-in checks found the same cause."""
    own, row = record.diagnosis.cause if record.diagnosis else None, _cause_row(cause)
    is_same_cause = own is not None and (own.service, own.fault) == (cause.service, cause.fault)
    if not is_same_cause or cause.is_simultaneous or cause.link_to:
        return row.updated({"offers": offers})
    is_disputed = (opinion := record.model_opinion) is not None and opinion.disputes_cause
    verb = "also considers the agents' cause" if is_disputed else "agrees with the agents"
    return SuggestionRow(
        title=f"The model {verb}: {format_suggested_cause_phrase(cause)}.", confidence=row.confidence, offers=offers
    )


def _cause_row(cause: SuggestedCause) -> SuggestionRow:
    phrase = format_suggested_cause_phrase(cause)
    return SuggestionRow(
        title=f"At the same time: {phrase}" if cause.is_simultaneous else f"{phrase[:1].upper()}{phrase[1:]}",
        confidence=f"{cause.confidence.capitalize()} confidence" if cause.confidence else "",
        explanation=cause.explanation,
        cited=build_cited_lines(cause.citations),
        check_next=cause.check_next,
    )


def _offers(record: IncidentRecord, cause: SuggestedCause) -> tuple[OfferedAction, ...]:
    """Return the actions to offer for a cause.

    An action is excluded if it is awaiting approval or has been tried since the incident was last opened.
    """
    first = record.reopened.sequence if record.reopened else 0
    since = (each for each in record.of_kind("action.received") if each.sequence > first)
    left_out: list[Action | None] = [Receipt.model_validate(each.payload).action for each in since]
    left_out += [action for option in list_open_options(record) for action in option.plan.actions]
    return tuple(
        OfferedAction(
            text=text.describe_action(action),
            action=action.name,
            target=action.target,
            arguments=json.dumps(action.arguments),
            effect=get_named_kind(action.name).describe_disruption(action.target),
            reason=f"The model suggested {format_fault_phrase(cause.fault, cause.service)}.",
        )
        for action in cause.actions
        if action not in left_out
    )
