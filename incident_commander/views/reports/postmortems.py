"""Loads any version of an incident's internal or public postmortem."""

from dataclasses import dataclass
from typing import Literal

from ...agents.postmortem import postmortem, with_model_title
from ...domain.base import IncidentId
from ...domain.record import IncidentRecord
from ...response.people.versions import POSTMORTEM, PUBLIC_POSTMORTEM, Version, text_of, versions_in
from ...response.snapshots import load_snapshot
from ...response.stage_context import load_record
from ...store import Database
from .figure import Figure, figure_of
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
            the model's title, which is never stored in it.
    """

    source: str
    markdown: str
    number: int
    versions: tuple[Version, ...]


def postmortem_of(
    record: IncidentRecord, audience: Audience, status: StatusFile | None, number: int | None = None
) -> Postmortem:
    """Return a version of the postmortem, by default the newest. Raises NotPossible if there is no such version.

    Args:
        record: The incident's record, as the reader may see it.
        status: The status file, which provides the public names of services. Without it, the public postmortem does not
            name any services.
    """
    is_open, written = record.incident.ended_at is None, record.latest("postmortem.written")
    if audience == "public":
        generated = public_postmortem(record, status.components_of(record.incident) if status else ())
    elif written is None or is_open:
        generated = postmortem(record.incident, record.events)
    else:
        generated = str(written.payload["markdown"])
    versions = versions_in(record.events, PUBLIC_POSTMORTEM if audience == "public" else POSTMORTEM)
    source = text_of(generated, versions, number)
    titled = source if audience == "public" else with_model_title(source, record)
    shown = with_notice(titled) if is_open else titled
    return Postmortem(source, shown, len(versions) if number is None else number, versions)


async def load_with_figure(database: Database, incident_id: IncidentId) -> tuple[IncidentRecord, Figure | None]:
    """Return an incident's record, and the figure of its internal postmortem. Raises UnknownIncident."""
    record = await load_record(database, incident_id)
    async with database.read() as unit:
        return record, figure_of(record, await load_snapshot(unit, incident_id))


def with_notice(markdown: str) -> str:
    """Insert a notice that the incident is still open. The notice goes below the document's title, if it has one."""
    title, _, rest = markdown.partition("\n")
    if not title.startswith("# "):
        return f"{STILL_OPEN}\n\n{markdown}"
    return "\n\n".join((title, STILL_OPEN, rest.lstrip("\n")))
