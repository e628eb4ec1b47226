"""Writes the postmortem's summary and its section about the impact."""

from collections.abc import Iterator, Sequence

from incident_commander.core.record import IncidentRecord, find_latest_impact, reopens_incident
from incident_commander.core.story import Story
from incident_commander.core.story.sentences import describe_team
from incident_commander.core.texts import wording as text
from incident_commander.core.times import (
    TO_RECOVER,
    IncidentTimes,
    NamedTime,
    find_first_failing_measurement,
    measure_seconds_between,
)

from ..event_text import is_closure
from .alert_history import FiringPeriod, format_name_counts, split_firings_at_start
from .cause import write_cause_sentences
from .fix import describe_incident_ending
from .markdown import escape_markdown, format_postmortem_time

_MAX_SERVICES = 4
"""The number of service names that the postmortem's two pages have room for."""
_MAX_TEAM_CHARACTERS = 300
"""The length of the list of responders that the postmortem's two pages have room for."""
_MAX_IMPACTS = 5
"""The number of sentences about the business impact that the postmortem's two pages have room for."""


def write_summary_section(
    record: IncidentRecord, story: Story, times: IncidentTimes, alerts: Sequence[FiringPeriod]
) -> str:
    """Write the cause, and then how the incident began and ended, and who responded."""
    course = (
        *_summary_of_start(record, times, alerts),
        describe_incident_ending(record, story),
        *_summary_of_duration(record, times),
        escape_markdown(describe_team(story), _MAX_TEAM_CHARACTERS),
    )
    return f"{write_cause_sentences(story)}\n\n{' '.join(filter(None, course))}"


def write_impact_section(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[FiringPeriod]) -> str:
    lines = []
    if fingerprints := {each.fingerprint for each in alerts if not each.is_declaration}:
        services = format_name_counts(record.incident.services, _MAX_SERVICES)
        where = f" for {escape_markdown(services)}" if services else ""
        lines.append(f"{text.format_count(len(fingerprints), 'alert')} fired{where}.")
    lines += _measured_impact(record) or ["Impact was not measured."]
    if (recovery := times.seconds(TO_RECOVER)) is not None:
        what = "Customers were no longer affected" if times.practice else "The last alert stopped firing"
        lines.append(f"{what} {text.format_duration(recovery)} after the start.")
    if compared := record.comparison:
        ours, human, nobody = map(text.format_whole_usd, (compared.ours_usd, compared.human_usd, compared.nobody_usd))
        lines.append(
            f"In the simulation, the incident cost {ours}. It cost {human} with a manual response, and {nobody} "
            "with no response."
        )
    return "\n".join(f"- {line}" for line in lines)


def _start(times: IncidentTimes) -> NamedTime:
    return next(each for each in times.moments() if each.label == "Started")


def _summary_of_start(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[FiringPeriod]) -> Iterator[str]:
    start = _start(times)
    delay = measure_seconds_between(times.started_at, times.detected_at)
    detected = f"{text.format_duration(delay)} later" if delay >= 1 else "at once"
    if times.first_sign_at:
        yield f"The problem first showed in the telemetry at {format_postmortem_time(times.first_sign_at, times)} UTC."
    began = f"At {format_postmortem_time(start.at, times)} UTC, {start.meaning}."
    if measured := find_first_failing_measurement(record, times):
        before, after = (format_postmortem_time(at, times) for at in (start.at, measured))
        began = f"Requests began to fail between the measurements at {before} and {after} UTC."
        detected = f"within {text.format_duration(delay)}"
    yield began if times.start_basis == "declaration" else f"{began} The incident was detected {detected}."
    earlier, since_start = split_firings_at_start(record, alerts)
    if since_start and since_start[0].is_declaration:
        yield text.add_full_stop(escape_markdown(since_start[0].summary, 200))
    elif since_start:
        first = since_start[0]
        about = f': "{escape_markdown(first.summary.removesuffix("."), 140)}"' if first.summary else ""
        yield f"The first alert was {escape_markdown(first.name, 60)}{about}."
    if earlier:
        yield (
            f"{escape_markdown(earlier[0].name, 60)} had begun earlier, "
            f"at {format_postmortem_time(earlier[0].since, times)}."
        )


def _summary_of_duration(record: IncidentRecord, times: IncidentTimes) -> Iterator[str]:
    if not times.resolved_at or not times.duration:
        return
    reopened = ", including the time until it was reopened" if any(map(reopens_incident, record.events)) else ""
    end = record.latest("incident.status_changed")
    how = "closed" if end and is_closure(end) else "resolved"
    when = format_postmortem_time(times.resolved_at, times)
    start = _start(times).meaning if times.first_sign_at else "it started"
    yield f"The incident was {how} at {when}, {times.duration.text} after {start}{reopened}."


def _measured_impact(record: IncidentRecord) -> list[str]:
    lines = []
    if (impact := find_latest_impact(record.events)) is not None:
        share = text.format_quantity(impact.failed_share, "ratio")
        lines.append(f"At the time of the diagnosis, {share} of customer requests failed or were too slow.")
    assessed = record.assessment.sentences()[:_MAX_IMPACTS] if record.assessment else []
    lines += [escape_markdown(sentence, 160) for sentence in assessed]
    if assessed and record.incident.ended_at is None:
        lines.append("This was assessed before the incident was reopened.")
    return lines
