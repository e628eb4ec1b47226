"""Answers a question about an incident from its stored evidence, without a language model."""

import math
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial

from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.questions import CitableFact, LocalAnswer
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.story.sentences import describe_cause, describe_team
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import describe_changed_metric
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.vocabulary import build_word_set
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.event_text.words import describe_prediction
from incident_commander.web.views.incident.alerts import index_latest_alerts
from incident_commander.web.views.incident.findings import build_side_note_rows
from incident_commander.web.views.model.suggestions import build_suggestions_view

from ..address import build_incident_href
from ..health_answers import (
    answer_health_question,
    describe_suggested_cause,
    find_mentioned_services,
    list_open_suggestions,
)
from .data import IncidentData
from .fix_card import build_fix_card
from .overview import build_incident_overview, describe_symptom
from .remedies import explain_missing_telemetry

MAX_CITED_FACTS = 5
_MAX_REASONS = 4
"""How many items of the cause's evidence are labelled as reasons. With the cause, they fill one answer."""
_NOTHING = "The evidence does not mention that. Try asking about the cause, a service, recent deploys or the next step."
_IGNORED = build_word_set(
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
_WHAT_TO_DO = re.compile(
    r"\b((what|how) (should|can|could|must|do|shall) (i|we)(?! (know|see|read)\b)|(?<!what )(should|must|shall) (i|we)"
    r"|to do(?! with)|to be done|what(.?s| is)? (now|next|the fix)"
    r"|how (to|\w+ (it|this|that) be) (fix|mitigat|resolv|stop|recover|solv)\w*|next (steps?|actions?)"
    r"|(you|any) (suggest|advi[cs]e|recommend)\w*|recommended|action (is )?(needed|required))\b"
    r"|^\W*(help|now what)( me)?\W*$"
)
_STATUS = re.compile(
    r"\b((is|was) (it|this|everything|all|the incident) (still )?(ok|okay|fine|good|fixed|over|resolved|broken|ongoing)"
    r"|what(.?s| is) (going on|happening|the status)|summar(y|i[sz]e))\b|^\W*status\W*$"
)

_DATA = {"cluster": "Kubernetes data", "account": "AWS data", "host": "reports from hosts"}


def list_incident_facts(data: IncidentData) -> list[CitableFact]:
    """Return all facts that an answer can be based on."""
    format_time = partial(text.format_incident_time, data.record.incident)
    changes = (
        f"{each.kind.capitalize()} {each.reference} of {each.service or 'an unknown service'} "
        f"{text.describe_time_range(each.at, each.latest, format_time)}: {each.summary}"
        for each in data.snapshot.changes
    )
    return [
        *(CitableFact(text=said, href=build_incident_href(data.name, "evidence"), is_change=True) for said in changes),
        *(
            CitableFact(text=said, href=build_incident_href(data.name, tab))
            for said, tab in dict(_statements(data)).items()
        ),
    ]


def search_incident_facts(question: str, data: IncidentData) -> LocalAnswer:
    """Find the facts that best match the words of a question, giving rare words more weight.

    For questions about changes, also state the period that was checked.
    """
    facts, by = list_incident_facts(data), "From a search of this incident's evidence"
    if _WHAT_TO_DO.search(question.lower()):
        return _advise(data, by)
    if "change" not in _words(question):
        said = answer_health_question(question, data) or (_status(data) if _STATUS.search(question.lower()) else "")
        about = " ".join(find_mentioned_services(question, data))
        found = rank_facts(f"{question} {about}", [fact for fact in facts if not fact.is_change])
        return LocalAnswer(text=said or ("" if found else _NOTHING), by=by, facts=tuple(found[:MAX_CITED_FACTS]))
    snapshot = data.snapshot
    services = {*data.record.incident.services, *(name for call in snapshot.calls for name in call)}
    asked = find_service_names_in_text(
        question.lower(), services | {each.service for each in snapshot.changes if each.service}
    )
    asked = asked or tuple(find_mentioned_services(question, data))
    found = [fact for fact in facts if fact.is_change and (not asked or find_service_names_in_text(fact.text, asked))]
    if snapshot.window is None or not (found or snapshot.all_changes):
        return LocalAnswer(text="This is not known, because not all deploys and changes could be read.", by=by)
    count, verb = text.format_count(len(found), "change") if found else "No change", "were" if found[1:] else "was"
    day = "" if data.record.incident.traits.simulated else f"{snapshot.window.start:%d %b} "
    read = f"from {day}{snapshot.window.start:%H:%M} to {snapshot.window.end:%H:%M} UTC"
    said = f"{count} to {', '.join(asked) or 'any service'} {verb} recorded {read}. Other times were not checked."
    return LocalAnswer(text=said, by=by, facts=tuple(found[:MAX_CITED_FACTS]))


def rank_facts(question: str, facts: Sequence[CitableFact]) -> list[CitableFact]:
    """Return the facts that score at least half as high as the best match, best first."""
    asked = _words(question)
    shared = {fact: asked & _words(fact.text) for fact in facts}
    frequency = Counter(word for words in shared.values() for word in words)
    scores = {fact: sum(math.log1p(len(facts) / frequency[word]) for word in words) for fact, words in shared.items()}
    least = max(scores.values(), default=0.0) / 2
    return sorted((fact for fact in scores if scores[fact] > least), key=lambda fact: -scores[fact])


def _advise(data: IncidentData, by: str) -> LocalAnswer:
    record, story = data.record, build_story(data.record)
    fix, overview, is_over = build_fix_card(data, story), build_incident_overview(data, story), story.is_over
    if fix.successor:
        return LocalAnswer(text="The alerts of this incident were moved to another incident. Continue there.", by=by)
    has_runbook = not is_over and any(link.name == "Runbook" for link in overview.links)
    parts = [
        overview.assignment,
        fix.next_step,
        fix.manual_fix and f"Manual fix: {fix.manual_fix}",
        "The alert links to a runbook." if has_runbook else "",
        fix.summary,
        fix.reason,
        describe_cause(story),
        overview.cause.missing,
        explain_missing_telemetry(data).text if data.is_blind else fix.remedy.text,
    ]
    for each in () if is_over else list_open_suggestions(record)[:1]:
        parts.append(describe_suggested_cause(each))
        # The step may contain a command or a link, and this answer may be posted in Slack.
        parts.append(each.check_next and "The model's next step is on the incident's page.")
        offered = [offer for row in build_suggestions_view(record, get_utc_now()).rows for offer in row.offers]
        own = [offer.text for offer in offered if offer.text in map(text.describe_action, each.actions)]
        parts += (f"You can order this action on the incident's page: {action}." for action in own[:1])
    return LocalAnswer(text=text.join_sentences(*parts, overview.warning), command=fix.command, by=by)


def _status(data: IncidentData) -> str:
    story = build_story(data.record)
    status = story.fix.label if story.fix.state == "merged" else text.format_incident_status(data.record.incident)
    overview = build_incident_overview(data, story)
    cause = describe_cause(story), overview.cause.missing
    parts = (describe_symptom(data), *cause, story.fix.summary, story.fix.reason, overview.warning)
    return text.join_sentences(f"Status: {status}.", *parts)


def _statements(data: IncidentData) -> Iterator[tuple[str, str]]:
    """Yield each statement about an incident, with the tab of the incident's page that shows it."""
    record = data.record
    for tab, statements in (
        ("now", _overview(data)),
        ("evidence", _evidence(record)),
        ("evidence", _context(record)),
        ("evidence", _alert_states(data)),
        ("evidence", _predictions(record)),
        ("timeline", _timeline(record)),
    ):
        for statement in statements:
            yield statement, tab


def _overview(data: IncidentData) -> Iterator[str]:
    record, story = data.record, build_story(data.record)
    overview = build_incident_overview(data, story)
    yield f"Cause. {describe_cause(story)}"
    yield f"Started: {overview.began}"
    yield text.join_sentences(f"Affected: {text.add_full_stop(overview.affected)}", describe_symptom(data))
    yield text.join_sentences(f"Fix: {story.fix.summary}", story.fix.reason)
    yield f"Next step: {story.next_step.text}"
    if story.team.lead:
        yield describe_team(story) or f"Lead: {story.team.lead}."
    if data.is_blind:
        yield explain_missing_telemetry(data).text
    for suggestion in list_open_suggestions(record):
        yield describe_suggested_cause(suggestion)


def _evidence(record: IncidentRecord) -> Iterator[str]:
    """Yield the fix and the main reasons for the cause, followed by all other evidence."""
    diagnosis = record.diagnosis
    cause = diagnosis.cause if diagnosis else None
    reasons = cause.evidence[:_MAX_REASONS] if cause else ()
    defect = cause.defect if cause else None
    if defect:
        yield f"Suggested fix: {defect.fix}"
    yield from (f"Reason: {each.what}" for each in reasons if defect is None or each.what != defect.what)
    hypotheses = diagnosis.hypotheses if diagnosis else ()
    evidence = [each for hypothesis in hypotheses for each in (*hypothesis.evidence, *hypothesis.against)]
    yield from (each.what for each in (*evidence, *record.detection_evidence) if each not in reasons)


def _context(record: IncidentRecord) -> Iterator[str]:
    """Yield the other changes, the side notes and the missing data."""
    diagnosis = record.diagnosis
    for changed in diagnosis.also_changed if diagnosis else ():
        yield f"Also changed: {text.format_as_one_line(describe_changed_metric(changed), 300)}"
    for note in build_side_note_rows(record):
        yield f"Side note, which does not explain this incident: {note.what}"
    for gap in diagnosis.shown_gaps if diagnosis else ():
        yield f"Missing {_DATA.get(gap.signal, gap.signal)}: {gap.reason}"


def _alert_states(data: IncidentData) -> Iterator[str]:
    for alert in index_latest_alerts(data.alerts).values():
        on_service = f" on {alert.service}" if alert.service else ""
        summary = text.format_as_one_line(alert.annotations.get("summary", ""))
        if alert.is_declared:
            yield f"A person reported the problem “{alert.name}”{on_service}. {summary}".strip()
        else:
            yield f"The alert {alert.name}{on_service} is {alert.status}. {summary}".strip()


def _predictions(record: IncidentRecord) -> Iterator[str]:
    for prediction in record.predictions:
        yield (
            f"Predicted if nobody acts: {describe_prediction(prediction)} by {text.format_utc_time(prediction.by)} UTC"
        )


def _timeline(record: IncidentRecord) -> Iterator[str]:
    for event in record.of_kind("incident.noted", "incident.taken", "approval.answered", "order.given", "check.judged"):
        yield describe_ledger_event(event, record.all_plans).line


def _words(written: str) -> set[str]:
    words = (word.removesuffix("s") for word in re.findall(r"[^\W_]+", written.lower()) if word not in _IGNORED)
    return {_ALIKE.get(word, word) for word in words}
