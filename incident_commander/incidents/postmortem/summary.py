"""Writes the postmortem's summary and its section about the impact."""

from collections.abc import Iterator, Sequence

from incident_commander.core.record import IncidentRecord, impact_now, reopens
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import finding_statement, has_finding
from incident_commander.core.texts.model_texts import agreement_text, checks_text, fixed_sentence
from incident_commander.core.texts.titles import diagnosis_title
from incident_commander.core.times import TO_DETECT, TO_RECOVER, IncidentTimes, NamedTime

from ..event_text import is_closure
from .alert_history import Firing, around_start, counted_names
from .cause import failing_place, missing_data_note, stated_cause
from .fix import ending
from .markdown import plain, time_of_day

_MAX_SERVICES = 4
"""The number of service names that the postmortem's two pages have room for."""
_MAX_IMPACTS = 5
"""The number of sentences about the business impact that the postmortem's two pages have room for."""


def summary(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    sentences = [
        *_summary_of_start(record, times, alerts),
        *_summary_of_cause(record),
        ending(record),
        *_summary_of_duration(record, times),
    ]
    return " ".join(sentences)


def impact_section(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    lines = []
    if fingerprints := {each.fingerprint for each in alerts}:
        services = counted_names(record.incident.services, _MAX_SERVICES)
        where = f" for {plain(services)}" if services else ""
        lines.append(f"{text.counted(len(fingerprints), 'alert')} fired{where}.")
    lines += _measured_impact(record) or ["Impact was not measured."]
    if (recovery := times.seconds(TO_RECOVER)) is not None:
        what = "Customers were no longer affected" if times.practice else "The last alert stopped firing"
        lines.append(f"{what} {text.duration(recovery)} after the start.")
    if compared := record.comparison:
        ours, human, nobody = map(text.whole_usd, (compared.ours_usd, compared.human_usd, compared.nobody_usd))
        lines.append(
            f"In the simulation, the incident cost {ours}. It cost {human} with a manual response, and {nobody} "
            "with no response."
        )
    return "\n".join(f"- {line}" for line in lines)


def _start(times: IncidentTimes) -> NamedTime:
    return next(each for each in times.moments() if each.label == "Started")


def _summary_of_start(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> Iterator[str]:
    start = _start(times)
    delay = times.seconds(TO_DETECT) or 0
    detected = f"{text.duration(delay)} later" if delay >= 1 else "at once"
    if times.first_sign_at:
        yield f"The problem first showed in the telemetry at {time_of_day(times.first_sign_at, times)} UTC."
    began = f"At {time_of_day(start.at, times)} UTC, {start.meaning}."
    yield began if times.start_basis == "declaration" else f"{began} The incident was detected {detected}."
    earlier, since_start = around_start(record, alerts)
    if since_start:
        first = since_start[0]
        about = f': "{plain(first.summary.removesuffix("."), 140)}"' if first.summary else ""
        yield f"The first alert was {plain(first.name, 60)}{about}."
    if earlier:
        yield f"{plain(earlier[0].name, 60)} had begun earlier, at {time_of_day(earlier[0].since, times)}."


def _summary_of_cause(record: IncidentRecord) -> list[str]:
    """Return the incident's answer and the other opinion, unless a person has stated the cause."""
    if label := stated_cause(record):
        return [label]
    opinion = record.model_opinion
    if opinion is None:
        return _summary_of_diagnosis(record)
    said = plain(fixed_sentence(opinion))
    if opinion.leads:
        return [said, plain(checks_text(opinion, in_full=True))]
    return [*_summary_of_diagnosis(record), said, agreement_text(opinion)]


def _summary_of_diagnosis(record: IncidentRecord) -> list[str]:
    sentences = []
    diagnosis = record.diagnosis
    if diagnosis and diagnosis.cause:
        subject = "Likely root cause" if diagnosis.verdict == "likely" else "Root cause"
        sentences.append(f"{subject}: {plain(diagnosis_title(diagnosis))}.")
    elif diagnosis:
        if diagnosis.place:
            sentences += filter(None, (failing_place(record), missing_data_note(diagnosis)))
        if has_finding(diagnosis):
            sentences.append(plain(finding_statement(diagnosis)))
    return sentences


def _summary_of_duration(record: IncidentRecord, times: IncidentTimes) -> Iterator[str]:
    if not times.resolved_at or not times.duration:
        return
    reopened = ", including the time until it was reopened" if any(map(reopens, record.events)) else ""
    end = record.latest("incident.status_changed")
    how = "closed" if end and is_closure(end) else "resolved"
    when = time_of_day(times.resolved_at, times)
    start = _start(times).meaning if times.first_sign_at else "it started"
    yield f"The incident was {how} at {when}, {times.duration.text} after {start}{reopened}."


def _measured_impact(record: IncidentRecord) -> list[str]:
    lines = []
    if (impact := impact_now(record.events)) is not None:
        share = text.quantity(impact.failed_share, "ratio")
        lines.append(f"At the time of the diagnosis, {share} of customer requests failed or were too slow.")
    assessed = record.assessment.sentences()[:_MAX_IMPACTS] if record.assessment else []
    lines += [plain(sentence, 160) for sentence in assessed]
    if assessed and record.incident.ended_at is None:
        lines.append("This was assessed before the incident was reopened.")
    return lines
