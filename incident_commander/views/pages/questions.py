"""Answers a question about an incident from its own evidence, by search or with a language model."""

import math
import re
from collections import Counter
from collections.abc import Iterator, Sequence

from ...agents.event_text import event_text, prediction_words
from ...analysis.call_graph import mentioned
from ...analysis.vocabulary import word_set
from ...domain.base import Value
from ...domain.texts import wording as text
from ...response.ai_advisor import AiAdvisor
from .address import incident_href
from .incident import IncidentData
from .now import answers_view

LONGEST_QUESTION, MOST_CITED = 300, 5
_IGNORED = word_set(
    "a an and any anything are at be been did do does for has have how i in is it of on or that the there this to "
    "today was we were what which"
)
_ALIKE = {
    word: words.split()[0]
    for words in (
        "change changed deploy deployed deployment release released rollout ship shipped commit flag config",
        "cause caused why reason root broken wrong", "latency slow slower", "error failing failed fail failure 5xx",
        "affected impact customer user", "done fix fixed action happened", "since began begin start started when",
        "database db",
    )
    for word in words.split()
}  # fmt: skip


class Fact(Value):
    """A statement from the incident's evidence, with the address of the tab that shows it."""

    text: str
    href: str
    is_change: bool = False


class Answer(Value):
    """An answer with the facts that it rests on; `by` says what produced it."""

    text: str = ""
    by: str = ""
    facts: tuple[Fact, ...] = ()


def facts_of(data: IncidentData) -> list[Fact]:
    """Everything that an answer may rest on."""
    changes = (
        f"{each.kind.capitalize()} {each.reference} of {each.service or 'no known service'} at "
        f"{text.date_time(each.at)} UTC: {each.summary}"
        for each in data.snapshot.changes
    )
    return [
        *(Fact(text=said, href=incident_href(data.name, "evidence"), is_change=True) for said in changes),
        *(Fact(text=said, href=incident_href(data.name, tab)) for said, tab in dict(_statements(data)).items()),
    ]


def search(question: str, data: IncidentData) -> Answer:
    """The facts that share the rarest words with a question. Of changes it also says which time was read."""
    facts, by = facts_of(data), "Search in this incident's evidence"
    if "change" not in _words(question):
        found = ranked(question, [fact for fact in facts if not fact.is_change])[:MOST_CITED]
        return Answer(text="" if found else "The evidence says nothing about that.", by=by, facts=tuple(found))
    snapshot = data.snapshot
    services = {*data.record.incident.services, *(name for call in snapshot.calls for name in call)}
    asked = mentioned(question.lower(), services | {each.service for each in snapshot.changes if each.service})
    found = [fact for fact in facts if fact.is_change and (not asked or mentioned(fact.text, asked))]
    if snapshot.window is None or not (found or snapshot.all_changes):
        return Answer(text="Not known: changes were not read completely for this incident.", by=by)
    count = text.counted(len(found), "change") if found else "No change"
    read = f"from {snapshot.window.start:%d %b %H:%M} to {snapshot.window.end:%H:%M} UTC"
    said = f"{count} of {', '.join(asked) or 'any service'} on record {read}. Other times were not read."
    return Answer(text=said, by=by, facts=tuple(found[:MOST_CITED]))


async def ask_model(advisor: AiAdvisor, question: str, data: IncidentData) -> Answer | None:
    """A model's answer with the facts that it cites; None if no model gave one that rests on them."""
    known, window = facts_of(data), data.snapshot.window
    facts = list(dict.fromkeys((*ranked(question, known), *known)))
    if window is not None:
        read = f"Telemetry was read only from {text.date_time(window.start)} to {text.date_time(window.end)} UTC"
        facts.insert(0, Fact(text=read, href=incident_href(data.name, "evidence")))
    said = await advisor.on_question(data.record.incident, question, [fact.text for fact in facts])
    return (
        None
        if said is None
        else Answer(text=said.text, by=said.model, facts=tuple(facts[index] for index in said.cited))
    )


def ranked(question: str, facts: Sequence[Fact]) -> list[Fact]:
    """The facts that fit a question at least half as well as the best, the best first."""
    asked = _words(question)
    shared = {fact: asked & _words(fact.text) for fact in facts}
    frequency = Counter(word for words in shared.values() for word in words)
    scores = {fact: sum(math.log1p(len(facts) / frequency[word]) for word in words) for fact, words in shared.items()}
    least = max(scores.values(), default=0.0) / 2
    return sorted((fact for fact in scores if scores[fact] > least), key=lambda fact: -scores[fact])


def _statements(data: IncidentData) -> Iterator[tuple[str, str]]:
    record, now = data.record, answers_view(data.record, data.alerts)
    since = f"{text.date_time(record.began_at)} UTC"
    for name, said in (("Cause", now.what), ("Since", since), ("Affected", now.affected), ("Action", now.doing)):
        yield f"{name}: {said}", "now"
    cause = record.diagnosis.cause if record.diagnosis else None
    for evidence in cause.evidence[:4] if cause else ():
        yield f"Reason: {evidence.what}", "evidence"
    causes = record.diagnosis.hypotheses if record.diagnosis else ()
    for evidence in (
        *(each for cause in causes for each in (*cause.evidence, *cause.against)),
        *record.detection_evidence,
    ):
        if cause is None or evidence not in cause.evidence[:4]:
            yield evidence.what, "evidence"
    for gap in record.diagnosis.gaps if record.diagnosis else ():
        yield f"Not seen, {gap.signal}: {gap.reason}", "evidence"
    for alert in data.alerts:
        yield f"Alert {alert.name} of {alert.service or 'no known service'} is {alert.status}", "evidence"
    for prediction in record.predictions:
        yield f"Next, if nobody acts: {prediction_words(prediction)} by {text.clock_time(prediction.by)}", "now"
    for event in record.of_kind("incident.noted", "incident.taken", "approval.answered", "order.given", "check.judged"):
        yield event_text(event, record.all_plans).line, "timeline"


def _words(written: str) -> set[str]:
    words = (word.removesuffix("s") for word in re.findall(r"[^\W_]+", written.lower()) if word not in _IGNORED)
    return {_ALIKE.get(word, word) for word in words}
