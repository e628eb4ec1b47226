"""Loads any version of an incident's internal or public postmortem."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.pins import Pin
from incident_commander.core.privacy.concealment import conceal_item
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.pins import load_pins
from incident_commander.core.times import is_being_measured
from incident_commander.incidents.collecting.snapshots import load_snapshot
from incident_commander.incidents.people.versions import (
    POSTMORTEM,
    PUBLIC_POSTMORTEM,
    Version,
    find_report_versions,
    get_version_text,
)
from incident_commander.incidents.postmortem import add_model_title, write_postmortem
from incident_commander.incidents.postmortem.action_items import add_saved_items
from incident_commander.incidents.postmortem.markdown import insert_notice
from incident_commander.incidents.postmortem.revising import write_revision_notice
from incident_commander.incidents.stage_context import load_record

from ..incident.pins import add_pins_to_postmortem
from ..limited import Within
from .figure import PostmortemFigure, build_postmortem_figure
from .peaks import apply_plotted_peak
from .public_postmortem import draft_public_postmortem
from .status.file import StatusFile

Audience = Literal["internal", "public"]
STILL_OPEN = "> **This incident is still open.** This report is preliminary."
BEING_MEASURED = "> **This incident has just ended.** Its start and its duration are still being measured."


@dataclass(frozen=True, slots=True)
class PostmortemVersion:
    """One version of a postmortem.

    Attributes:
        source: The text to edit.
        markdown: The text to read: `source`, with a notice if the incident is open. An internal postmortem also has
            the model's title, the pins and the owners of follow-ups, which are never stored in it.
    """

    source: str
    markdown: str
    number: int
    versions: tuple[Version, ...]


def load_postmortem(
    record: IncidentRecord,
    audience: Audience,
    status: StatusFile | None,
    number: int | None = None,
    pins: Sequence[Pin] = (),
    figure: PostmortemFigure | None = None,
) -> PostmortemVersion:
    """Return a version of the postmortem, by default the newest. Raises NotPossible if there is no such version.

    Args:
        record: The incident's record, as the reader may see it.
        status: The status file, which provides the public names of services. Without it, the public postmortem does not
            name any services.
        pins: The pins that the reader may see. A public postmortem never includes them.
        figure: The figure of the internal postmortem, whose peak the generated text states.
    """
    is_open, written = record.incident.ended_at is None, record.latest("postmortem.written")
    if audience == "public":
        generated = draft_public_postmortem(record, status.components_of(record.incident) if status else ())
    elif written is None or is_open:
        generated = apply_plotted_peak(write_postmortem(record.incident, record.events), figure)
    else:
        generated = apply_plotted_peak(str(written.payload["markdown"]), figure)
    versions = find_report_versions(record.events, PUBLIC_POSTMORTEM if audience == "public" else POSTMORTEM)
    source = get_version_text(generated, versions, number)
    shown = source
    if audience == "internal":
        if number in (None, len(versions)):
            shown = insert_notice(add_saved_items(source, record), write_revision_notice(record))
        shown = add_pins_to_postmortem(add_model_title(shown, record), pins)
    shown = add_open_incident_notice(shown) if is_open else shown
    if written is None and source == generated and is_being_measured(record):
        shown = insert_notice(shown, BEING_MEASURED)
    return PostmortemVersion(source, shown, len(versions) if number is None else number, versions)


async def load_with_figure(
    database: Database, incident_id: IncidentId
) -> tuple[IncidentRecord, PostmortemFigure | None]:
    """Return an incident's record, and the figure of its internal postmortem. Raises UnknownIncident."""
    record = await load_record(database, incident_id)
    async with database.read() as unit:
        return record, build_postmortem_figure(record, await load_snapshot(unit, incident_id))


async def load_visible_pins(database: Database, incident_id: IncidentId, within: Within) -> tuple[Pin, ...]:
    """Return the pins of an incident that a reader of the given services may see."""
    async with database.read() as unit:
        pins = await load_pins(unit, incident_id, within)
        if not pins or not (await unit.incidents.get(incident_id)).traits.own_monitoring:
            return pins
    return tuple(pin.updated({"item": item}) for pin in pins if (item := conceal_item(pin.item)))


def add_open_incident_notice(markdown: str) -> str:
    """Insert a notice that the incident is still open."""
    return insert_notice(markdown, STILL_OPEN)
