"""Answers questions such as "Is the database OK?" from the stored diagnosis."""

import re

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Anomaly, ChangedMetric, Diagnosis
from incident_commander.core.llm.investigation import SuggestedCause
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.story.sentences import describe_cause
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import describe_failing_service, format_evidence_sentence
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import format_suggested_cause_phrase, remove_untrusted_name
from incident_commander.core.texts.titles import format_diagnosis_title
from incident_commander.diagnosis.call_graph import find_service_names_in_text
from incident_commander.diagnosis.vocabulary import build_word_set

from ..model.suggestions import is_cause_settled
from .incident.data import IncidentData

MAX_SERVICES = 5
_ABOUT_HEALTH = re.compile(
    r"\b(ok|okay|fine|good|(un)?healthy|health|up|down|alright|working|affected|impacted|involved|status|state|doing"
    r"|problems?|issues?|wrong|broken|slow|overloaded|failing|cause|culprit|blame|fault|alive|(un)?reachable|normal"
    r"|(what|how) about|how(.?s| is| are)|(is|was|could) (it|this))\b"
)
_KINDS = {
    "database": build_word_set(
        "database databases db dbs postgres postgresql pg mysql mariadb sql rds aurora mongo mongodb dynamodb"
    ),
    "cache": build_word_set("cache caches redis valkey memcached elasticache"),
    "queue": build_word_set("queue queues broker rabbitmq kafka sqs nats"),
}
"""The keywords in service and alert names that identify each kind of service."""


def answer_health_question(question: str, data: IncidentData) -> str:
    """Return the state of the services that a question asks about, by name or by kind.

    Return an empty string if the question does not ask about any service.
    """
    if not _ABOUT_HEALTH.search(question.lower()):
        return ""
    _, by_kind = _asked_about(question, data)
    unknown = [
        f"No service or alert in this incident has a name that indicates a {kind}."
        for kind, services in by_kind.items()
        if not services
    ]
    services = find_mentioned_services(question, data)
    if not services:
        return " ".join(("This is not known.", *unknown)) if unknown else ""
    found = data.record.diagnosis
    at_fault = found and (found.cause or found.place)
    states = {service: _state_of(service, data) for service in services}
    ordered = sorted(services, key=lambda each: (not at_fault or each != at_fault.service, not states[each]))
    shown, left_out = ordered[:MAX_SERVICES], len(ordered) - MAX_SERVICES
    quiet = [service for service in shown if not states[service]]
    parts = [*(states[service] for service in shown), *_without_findings(quiet, data), *unknown]
    if left_out > 0:
        parts.append(
            f"This answer leaves out {text.format_count(left_out, 'more service')}. Ask about one by its name."
        )
    if corrected := describe_corrected_cause(data.record):
        parts.insert(0, corrected)
    elif (opinion := data.record.model_opinion) and opinion.leads:
        parts.append(describe_cause(build_story(data.record)))
    elif found and found.cause and found.cause.service not in services:
        parts.append(_cause(found, data))
    parts += (describe_suggested_cause(each) for each in list_open_suggestions(data.record) if each.service in services)
    return " ".join(filter(None, parts))


def find_mentioned_services(question: str, data: IncidentData) -> list[ServiceName]:
    """Return the incident's services that a question mentions, by name or by a word such as "database"."""
    named, by_kind = _asked_about(question, data)
    return list(dict.fromkeys((*named, *(name for services in by_kind.values() for name in services))))


def describe_corrected_cause(record: IncidentRecord) -> str:
    """Return the root cause that a person has stated in place of the diagnosis, or what is left if they ruled it out.

    Return an empty string if there is no such correction.
    """
    if record.exclusions and record.rejects(record.diagnosis):
        return describe_cause(build_story(record))
    if (label := record.standing_label) is None or label.confirms:
        return ""
    if label.service is None:
        return f"According to {label.by}, nothing was wrong."
    return f"According to {label.by}, the root cause is in {text.join_with_and(label.services)}."


def list_open_suggestions(record: IncidentRecord) -> tuple[SuggestedCause, ...]:
    """Return the causes that only the model found. The result is empty once the cause is settled."""
    standing = record.standing_investigation
    if standing is None or is_cause_settled(record):
        return ()
    remaining = (cause for cause in standing.suggestions if not (cause.agrees or record.rules_out(cause.service)))
    return tuple(map(remove_untrusted_name, remaining))


def describe_suggested_cause(cause: SuggestedCause) -> str:
    """Describe a cause that the model suggested, and state that it is not confirmed."""
    explanation = text.add_full_stop(text.format_as_one_line(cause.explanation, 300))
    return f"Suggested by the model, and not confirmed: {format_suggested_cause_phrase(cause)}. {explanation}".rstrip()


def _asked_about(question: str, data: IncidentData) -> tuple[list[ServiceName], dict[str, list[ServiceName]]]:
    """Return the services that a question mentions by name, and the services that it mentions by kind.

    The second result maps each kind, such as a database, to its services. Words that are part of a mentioned service's
    name are not treated as kinds.
    """
    asked, record = question.lower(), data.record
    known = {*data.services, *(name for call in data.snapshot.calls for name in call)}
    known.update(each.service for each in record.anomalies)
    known.update(each.service for each in list_open_suggestions(record))
    known.update(each.service for each in (record.diagnosis.side_notes if record.diagnosis else ()))
    known.update(record.standing_label.services if record.standing_label else ())
    services = [ServiceName(name) for name in sorted(known)]
    named = [name for name in services if find_service_names_in_text(asked, [ServiceName(name.lower())])]
    words = _parts(asked).difference(*map(_parts, named))
    by_kind = {}
    for kind, names in _KINDS.items():
        if names & words:
            alerted = {each.service for each in data.alerts if names & _parts(each.name)}
            by_kind[kind] = [name for name in services if name in alerted or names & _parts(name)]
    return named, by_kind


def _state_of(service: str, data: IncidentData) -> str:
    """Describe what is wrong with a service. Return an empty string if no problem is known."""
    record, found = data.record, data.record.diagnosis
    is_over = record.incident.ended_at is not None
    if describe_corrected_cause(record):
        if record.standing_label and service in record.standing_label.services:
            return f"{service} {'was' if is_over else 'is'} affected by this incident."
    elif found and found.cause and found.cause.service == service:
        return _cause(found, data)
    elif found and found.place and found.place.service == service:
        return text.join_sentences(
            f"{describe_failing_service(found.place, ended=is_over)}.", describe_missing_data(found)
        )
    if reported := _describe_alerts(service, data):
        return reported
    changed: tuple[Anomaly | ChangedMetric, ...] = (*record.anomalies, *(found.also_changed if found else ()))
    if abnormal := dict.fromkeys(text.format_metric_name(each.metric) for each in changed if each.service == service):
        return f"These metrics of {service} were abnormal: {text.join_with_and(tuple(abnormal)[:3])}."
    if service in data.services:
        return f"{service} {'was' if is_over else 'is'} affected by this incident."
    notes = [each for each in found.side_notes if each.service == service] if found else []
    return f"{service} has a problem that does not explain this incident: {notes[0].what}" if notes else ""


def _describe_alerts(service: str, data: IncidentData) -> str:
    firing = sum(count for (_, of, status), count in data.counts.items() if (of, status) == (service, "firing"))
    firing -= sum(alert.is_declared and (alert.service, alert.status) == (service, "firing") for alert in data.alerts)
    if firing:
        return f"{service} has {text.format_count(firing, 'firing alert')}."
    if any(alert.is_declared and alert.service == service for alert in data.alerts):
        return f"A person declared this incident for {service}."
    return ""


def _cause(found: Diagnosis, data: IncidentData) -> str:
    cause, verb = found.hypotheses[0], "was" if data.record.incident.ended_at else "is"
    sure = "" if found.verdict == "confirmed" else " probably"
    title = f"The root cause {verb}{sure} in {cause.service}: {format_diagnosis_title(found)}."
    return text.join_sentences(title, format_evidence_sentence(found))


def _without_findings(services: list[ServiceName], data: IncidentData) -> list[str]:
    """Describe the services without findings. A service is reported as unaffected only if its metrics were read."""
    found = data.record.diagnosis
    was_read = not data.is_blind and found is not None and not any(gap.signal == "metrics" for gap in found.gaps)
    normal = [each for each in services if was_read and each in data.snapshot.measured]
    unread = [each for each in services if each not in normal]
    parts = []
    if normal:
        parts.append(
            f"No effect was seen on {text.join_with_and(normal)}. The investigation found no abnormal metric there."
        )
    if unread:
        parts.append(
            f"The state of {text.join_with_and(unread)} is not known. This incident has no related alert, but the "
            "metrics needed to rule out a problem are missing."
        )
    return parts


def _parts(name: str) -> set[str]:
    """Return the words of a name such as `core-db` or `RabbitmqNodeDown`."""
    return set(re.findall(r"[a-z]+", re.sub(r"(?<=[a-z])(?=[A-Z][a-z])", " ", name).lower()))
