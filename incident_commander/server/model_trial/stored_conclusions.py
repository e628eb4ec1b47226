"""Finds the conclusion about a case in a file of recorded answers that cannot be replayed.

A file cannot be replayed if another version wrote it, because it holds only hashes of that version's requests. It does
not name its cases either, so a case is recognised by its alerts and by the words that the model quoted.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from pydantic import JsonValue

from incident_commander.core.base import IncidentId, get_utc_now
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation
from incident_commander.core.llm.usage import Usage
from incident_commander.fixes.agents.case import Case
from incident_commander.llm.answers_file import CONTEXT_LIMIT, RecordedAnswer, compute_request_digest
from incident_commander.llm.chat import ANSWER
from incident_commander.llm.investigation.briefing.overview import Overview

from .stored_answers import StoredAnswer, extract_distinctive_words, read_stored_answer

MIN_SHARE_OF_WORDS = 0.7
"""The share of the quoted words that must occur in a case. The rest may be another version's wording of the data."""
MIN_SHARE_WITH_OTHER_TEXTS = 0.9
"""The share of the quoted words and numbers that must occur in a case whose alerts or changes have other texts."""
_NUMBER = re.compile(r"\d+(?:[.:]\d+)*")
_CONTEXT = compute_request_digest("investigate", CONTEXT_LIMIT)


@dataclass(frozen=True, slots=True)
class CaseRequests:
    """The hashes of the requests about a case that every version makes alike.

    Attributes:
        alerts: The search for runbooks, which has the name and the service of each alert.
        texts: The guardrail's check, which has the texts of the alerts and changes. Empty if there are no texts.
    """

    alerts: str
    texts: str


@dataclass(slots=True)
class _Run:
    """The recorded investigation of one case. `answers` has the last answer to each question, or None."""

    requests: CaseRequests
    answers: list[JsonValue] = field(default_factory=list)
    calls: list[tuple[Usage, ...]] = field(default_factory=list)


class StoredConclusions:
    """The investigations in a file of recorded answers. Each is given to at most one case."""

    def __init__(self, entries: Sequence[RecordedAnswer]) -> None:
        self._runs = list(_runs(entries))

    def take(self, requests: CaseRequests, case: Case, overview: Overview) -> ModelInvestigation | None:
        """Return the stored investigation that fits a case best, or None if none was recorded for this case."""
        runs = [run for run in self._runs if run.requests.alerts == requests.alerts]
        shown = "\n".join(line for section in overview.sections for line in section.lines)
        data = f"{shown}\n{case.observations!r}" if runs else ""
        known = extract_distinctive_words(data) | set(_NUMBER.findall(data))
        answers = [read_stored_answer(run.answers, overview) for run in runs]
        fits = [
            _fit(each, known, run.requests.texts == requests.texts) for run, each in zip(runs, answers, strict=True)
        ]
        if not any(fits):
            return None
        best = fits.index(max(fits))  # Among equals, the cases are taken in the order in which they were recorded.
        self._runs.remove(runs[best])
        return ModelInvestigation(
            started_at=get_utc_now(),
            steps=tuple(
                ConversationStep(kind="call", title="The model was called", usage=each) for each in runs[best].calls
            ),
            suggestions=answers[best].causes,
            conclusion=answers[best].conclusion,
            ended=answers[best].notice,
        )


def _fit(answer: StoredAnswer, known: set[str], has_same_texts: bool) -> float:
    """Return how well an answer fits a case with these words and numbers, or 0 if it is about another case."""
    quoted = "\n".join(answer.quotes)
    words = extract_distinctive_words(quoted)
    terms = words | set(_NUMBER.findall(quoted))
    share = len(terms & known) / len(terms) if terms else 0
    if not has_same_texts:
        return share if share >= MIN_SHARE_WITH_OTHER_TEXTS else 0
    return 1 + share if len(words & known) >= MIN_SHARE_OF_WORDS * len(words) else 0


def _runs(entries: Sequence[RecordedAnswer]) -> Iterator[_Run]:
    """Group the entries by case.

    For each case, a file has the guardrail's check and the runbooks, and then the context size and the turns of each
    question. The turns of a recording that was continued come later, so they are recognised by their incident.
    """
    by_incident: dict[IncidentId | None, _Run] = {}
    texts, newest, is_new_question = "", None, False
    for entry in entries:
        fields = entry.value if isinstance(entry.value, dict) else {}
        if "blocked" in fields:
            texts = entry.request
        elif isinstance(entry.value, list):
            newest, texts = _Run(CaseRequests(entry.request, texts)), ""
            yield newest
        elif "uses" in fields and entry.usage and newest is not None:
            incident_id = entry.usage[-1].incident_id
            run = by_incident[incident_id] = by_incident.get(incident_id, newest) if newest.calls else newest
            _add_turn(run, fields["uses"], entry.usage, is_new_question=is_new_question)
        is_new_question = entry.request == _CONTEXT


def _add_turn(run: _Run, uses: JsonValue, usage: tuple[Usage, ...], *, is_new_question: bool) -> None:
    """Add a turn. It replaces the earlier answer to the same question, which must have been rejected."""
    calls = (each for each in uses if isinstance(each, dict)) if isinstance(uses, list) else ()
    answer = next((each.get("input") for each in calls if each.get("name") == ANSWER), None)
    # A recording that was continued may not mark where the question about a fix begins.
    is_choice_of_fix = isinstance(answer, dict) and "action" in answer and "findings" not in answer
    if run.answers and not is_new_question and not is_choice_of_fix:
        run.answers.pop()
    run.answers.append(answer)
    run.calls.append(usage)
