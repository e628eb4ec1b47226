"""The ten stages of an incident's response."""

from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.incident import STAGES, Stage
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.event_text.words import format_stage_name


class StageRow(Value):
    """One of the ten stages, in order."""

    name: Stage
    label: str
    state: Literal["done", "active", "pending", "skipped"]
    state_text: str


def build_stage_rows(record: IncidentRecord) -> tuple[StageRow, ...]:
    """Return the ten stages of the newest investigation: done, in progress, pending or not needed."""
    newest = record.newest_investigation
    idle = record.incident.stage is None and newest.stage_event("stage.finished", "communicate") is not None
    over = idle or record.incident.ended_at is not None
    return tuple(_stage(newest, stage, over) for stage in STAGES)


def _stage(record: IncidentRecord, stage: Stage, over: bool) -> StageRow:
    state: Literal["done", "active", "pending", "skipped"]
    if record.stage_event("stage.finished", stage):
        state = "done"
    elif record.incident.stage == stage or (record.stage_event("stage.started", stage) and not over):
        state = "active"
    else:
        state = "skipped" if over else "pending"
    state_text = {"done": "done", "active": "in progress", "pending": "to come", "skipped": "not needed"}
    return StageRow(name=stage, label=format_stage_name(stage), state=state, state_text=state_text[state])
