"""Whether a model's investigation is still running, and what it is doing."""

from datetime import datetime, timedelta

from incident_commander.core.llm.investigation import MODEL_EVENTS, ModelInvestigation
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name

from .steps import build_step_lines

MAX_INACTIVITY = timedelta(minutes=10)
"""The period of inactivity after which an investigation is treated as interrupted.

The limit is needed because a killed process never records the end of its investigation. The value is twice the default
time limit of an investigation.
"""
INCIDENT_ENDED = "The incident ended before the model had finished."
SILENT = (
    f"The investigation was probably interrupted: it has recorded nothing for "
    f"{MAX_INACTIVITY.total_seconds() / 60:g} minutes."
)


def list_model_investigations(record: IncidentRecord, now: datetime) -> tuple[ModelInvestigation, ...]:
    """Return the model's investigations, oldest first. `ended` is empty only for those still running at `now`."""
    found, last = record.model_investigations, record.latest(*MODEL_EVENTS)
    if not found or found[-1].ended or last is None:
        return found
    ended = INCIDENT_ENDED if record.incident.ended_at else SILENT if now - last.recorded_at > MAX_INACTIVITY else ""
    return (*found[:-1], found[-1].updated({"ended": ended}))


def describe_model_activity(investigation: ModelInvestigation) -> str:
    """Describe in one sentence what a running investigation is doing."""
    service = investigation.steps[-1].service if investigation.steps else None
    return f"The model is examining {service}." if service else "The model is investigating."


def format_start_time(investigation: ModelInvestigation) -> str:
    """Return the time of day at which an investigation began, with the reader's time zone."""
    return f"{convert_to_reader_zone(investigation.started_at):%H:%M:%S} {format_zone_name(investigation.started_at)}"


def describe_recent_steps(investigation: ModelInvestigation, most: int) -> tuple[str, ...]:
    """Return the latest steps in plain words, oldest first."""
    return tuple(each.in_one_line for each in build_step_lines(investigation)[-most:])
