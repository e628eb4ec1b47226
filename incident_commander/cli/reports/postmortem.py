"""`incident-commander report postmortem`."""

from typing import Annotated

import typer

from ...domain.base import IncidentId
from ...response.people.events import NotPossible
from ...response.people.versions import POSTMORTEM, text_of, versions_in
from ...response.stage_context import load_record
from ...store import UnknownIncident
from ..installed import on_database
from .output import Out, VersionNumber, write_report


def postmortem(
    incident: Annotated[str, typer.Argument(help="An incident's id.")], out: Out = None, version: VersionNumber = None
) -> None:
    """Write the postmortem of an incident."""
    try:
        record = on_database("no postmortem was written", lambda database: load_record(database, IncidentId(incident)))
        written = record.latest("postmortem.written")
        if written is None:
            raise NotPossible("there is no postmortem yet; it is written when the incident is over")
        markdown = text_of(str(written.payload["markdown"]), versions_in(record.events, POSTMORTEM), version)
    except (UnknownIncident, NotPossible) as error:
        typer.echo(str(error), err=True)
        raise typer.Exit(2) from error
    write_report(markdown, out)
