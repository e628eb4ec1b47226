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
from incident_commander.incidents.collecting.snapshots import load_snapshot
from incident_commander.incidents.people.versions import POSTMORTEM, PUBLIC_POSTMORTEM, Version, text_of, versions_in
from incident_commander.incidents.postmortem import postmortem, with_model_title
from incident_commander.incidents.stage_context import load_record

from ..incident.pins import postmortem_with_pins
from ..limited import Within
from .figure import Figure, figure_of
from .peaks import with_plotted_peak
from .public_postmortem import public_postmortem
from .status.file import StatusFile

Audience = Literal["internal", "public"]
STILL_OPEN = "> **This incident is still open.** This report is preliminary."


@dataclass(frozen=True, slots=True)
class Postmortem:
    """One version of a postmortem.

    Attributes:
        source: The text to edit.
        markdown: The text to read: `source`, with a notice if the incident is open. An internal postmortem also has
            the model's title and the pins, which are never stored in it.
    """

    source: str
    markdown: str
    number: int
    versions: tuple[Version, ...]


def postmortem_of(
    record: IncidentRecord,
    audience: Audience,
    status: StatusFile | None,
    number: int | None = None,
    pins: Sequence[Pin] = (),
    figure: Figure | None = None,
) -> Postmortem:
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
        generated = public_postmortem(record, status.components_of(record.incident) if status else ())
    elif written is None or is_open:
        generated = with_plotted_peak(postmortem(record.incident, record.events), figure)
    else:
        generated = with_plotted_peak(str(written.payload["markdown"]), figure)
    versions = versions_in(record.events, PUBLIC_POSTMORTEM if audience == "public" else POSTMORTEM)
    source = text_of(generated, versions, number)
    titled = source if audience == "public" else postmortem_with_pins(with_model_title(source, record), pins)
    shown = with_notice(titled) if is_open else titled
    return Postmortem(source, shown, len(versions) if number is None else number, versions)


async def load_with_figure(database: Database, incident_id: IncidentId) -> tuple[IncidentRecord, Figure | None]:
    """Return an incident's record, and the figure of its internal postmortem. Raises UnknownIncident."""
    record = await load_record(database, incident_id)
    async with database.read() as unit:
        return record, figure_of(record, await load_snapshot(unit, incident_id))


async def pins_of(database: Database, incident_id: IncidentId, within: Within) -> tuple[Pin, ...]:
    """Return the pins of an incident that a reader of the given services may see."""
    async with database.read() as unit:
        pins = await load_pins(unit, incident_id, within)
        if not pins or not (await unit.incidents.get(incident_id)).traits.own_monitoring:
            return pins
    return tuple(pin.updated({"item": item}) for pin in pins if (item := conceal_item(pin.item)))


def with_notice(markdown: str) -> str:
    """Insert a notice that the incident is still open. The notice goes below the document's title, if it has one."""
    title, _, rest = markdown.partition("\n")
    if not title.startswith("# "):
        return f"{STILL_OPEN}\n\n{markdown}"
    return "\n\n".join((title, STILL_OPEN, rest.lstrip("\n")))
