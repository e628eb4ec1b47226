"""Builds the answers about the displayed incident from AI services, documents and memory, each with its source."""

from collections.abc import Sequence
from urllib.parse import urlsplit

from incident_commander.core.base import Value
from incident_commander.core.llm.requests import AiAnswers, Knowledge, Passage
from incident_commander.core.llm.usage import Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.shortening import shorten_text

from ..ai import BudgetView, build_budget_view
from ..local_times import Verbatim
from ..usage import IncidentUsage

MAX_TEXT_LENGTH = 600
"""The maximum number of characters of an answer or passage that a page shows. The timeline has the full text."""
MAX_LINK_LENGTH = 2_000


class SourcePassageRow(Value):
    """A passage from a source document.

    `link` is an https URL or empty. `where` is the location of the passage, and is empty if the title already includes
    it.
    """

    title: Verbatim
    text: Verbatim
    where: str
    link: str
    note: str


class AnsweredBy(Value):
    """The AWS service or local function that gave an answer.

    If the answer came from a fallback, `fell_back` says why the preferred service did not answer.
    """

    by: str
    kind: str
    source: str
    fell_back: str


class InsightRow(Value):
    """One question and its answer with sources. `steps` lists the steps that the service reported."""

    name: str
    label: str
    text: str
    sources: tuple[SourcePassageRow, ...]
    answered: tuple[AnsweredBy, ...]
    steps: tuple[str, ...] = ()


class InsightsView(Value):
    """The AI services' answers about the displayed incident, the guardrail's findings, and the budget used.

    If a service could not be queried, `trouble` gives the reason.
    """

    rows: tuple[InsightRow, ...] = ()
    trouble: str = ""
    guarded: tuple[str, ...] = ()
    budget: BudgetView = BudgetView()
    calls: str = ""


def build_insights_view(record: IncidentRecord, usage: IncidentUsage | None) -> InsightsView:
    """Return the AI services' answers about an incident, formatted for display."""
    ai_answers = record.ai_answers
    return InsightsView(
        rows=build_insight_rows(ai_answers),
        trouble=truncate_external_text(ai_answers.trouble),
        guarded=tuple(dict.fromkeys(truncate_external_text(each) for each in ai_answers.guarded)),
        budget=build_budget_view("This incident", usage.budget) if usage else BudgetView(),
        calls=text.format_count(len(usage.calls), "call") if usage else "",
    )


def list_answering_services(usage: Sequence[Usage]) -> tuple[tuple[str, str], ...]:
    """Return the distinct AI services that answered, each with its location.

    The location is `loopback` or the service's name at AWS. The result is empty if all answers were computed locally.
    """
    answered = (each for each in usage if each.service is not None and not each.error)
    return tuple(dict.fromkeys((str(each.service), each.provenance.source) for each in answered))


def build_insight_rows(ai_answers: AiAnswers) -> tuple[InsightRow, ...]:
    """Return the rows for background knowledge, similar incidents, suggested fixes, and the storage of the outcome."""
    told = (
        _knowledge(
            "knowledge",
            "Knowledge about this kind of incident",
            ai_answers.knowledge,
            ai_answers.by("ask", "diagnosis"),
        ),
        _similar(ai_answers),
        _knowledge("guidance", "Recommended actions", ai_answers.guidance, ai_answers.by("ask", "resolution")),
        _build_stored_outcome_row(ai_answers),
    )
    return tuple(row for row in told if row is not None)


def _knowledge(name: str, label: str, knowledge: Knowledge | None, usage: Usage | None) -> InsightRow | None:
    if knowledge is None or usage is None:
        return None
    return InsightRow(
        name=name,
        label=label,
        text=truncate_external_text(knowledge.text),
        sources=tuple(_source(passage) for passage in knowledge.passages),
        answered=(identify_answering_service(usage, "Local documents"),),
    )


def _similar(ai_answers: AiAnswers) -> InsightRow | None:
    asked = {
        "Local documents": ai_answers.by("retrieve"),
        "Local memory": ai_answers.by("recall"),
        "Local ranking": ai_answers.by("embed"),
    }
    answered = tuple(identify_answering_service(usage, here) for here, usage in asked.items() if usage is not None)
    if not answered or (not ai_answers.similar and any(usage and usage.is_stand_in for usage in asked.values())):
        return None
    return InsightRow(
        name="similar",
        label="Similar incidents",
        text="",
        sources=tuple(_source(passage) for passage in ai_answers.similar),
        answered=answered,
    )


def _build_stored_outcome_row(ai_answers: AiAnswers) -> InsightRow | None:
    usage = ai_answers.by("remember")
    if not ai_answers.remembered or usage is None:
        return None
    return InsightRow(
        name="remembered",
        label="Outcome stored in memory",
        text=truncate_external_text(ai_answers.remembered),
        sources=(),
        steps=ai_answers.trace,
        answered=(identify_answering_service(usage, "Local memory"),),
    )


def identify_answering_service(usage: Usage, here: str) -> AnsweredBy:
    """Return which service answered. An answer computed locally is never attributed to AWS.

    Args:
        here: The name of the local function to report if no service answered.
    """
    return AnsweredBy(
        by=usage.service or here,
        kind=usage.provenance.kind,
        source=usage.provenance.source,
        fell_back=truncate_external_text(usage.fell_back),
    )


def _source(passage: Passage) -> SourcePassageRow:
    notes = [f"relevance {passage.score:.2f}, rated by the search"] if passage.score is not None else []
    notes += [f"of {text.format_utc_date_time(passage.updated_at)} UTC"] if passage.updated_at else []
    return SourcePassageRow(
        title=truncate_external_text(passage.title),
        text=truncate_external_text(passage.text),
        where="" if passage.where in passage.title else truncate_external_text(passage.where),
        link=passage.where if _is_https(passage.where) else "",
        note=", ".join(notes),
    )


def _is_https(address: str) -> bool:
    """Return whether a URL from external text uses https, so that a page can safely link to it.

    External text could contain a `javascript:` URL.
    """
    if len(address) > MAX_LINK_LENGTH or not address.isprintable() or any(sign.isspace() for sign in address):
        return False
    try:
        parts = urlsplit(address)
    except ValueError:
        return False
    return parts.scheme == "https" and bool(parts.hostname) and parts.username is None


def truncate_external_text(said: str) -> str:
    """Truncate external text to the maximum length that a page shows."""
    return shorten_text(said, MAX_TEXT_LENGTH, "...")
