"""`incident-commander report postmortem`: writes the postmortem of an incident."""

from typing import Annotated

import typer

from incident_commander.core.base import IncidentId
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.store import UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.core.texts import wording as text
from incident_commander.web.views.reports.postmortems import load_postmortem, load_visible_pins, load_with_figure
from incident_commander.web.views.reports.status.file import load_status_file

from ..installed import run_on_database
from .output import Out, VersionNumber, write_report


def postmortem(
    incident: Annotated[str, typer.Argument(help="The incident's ID.")],
    out: Out = None,
    public: Annotated[
        bool, typer.Option("--public", help="Write the version for customers, without internal details.")
    ] = False,
    version: VersionNumber = None,
    versions: Annotated[bool, typer.Option("--versions", help="List the versions instead of writing one.")] = False,
) -> None:
    """Write the postmortem of an incident."""
    status = load_status_file(read_installed_settings().find_file("status")) if public else None
    key = IncidentId(incident.strip() if incident.isprintable() else ascii(incident))
    with exit_on_error(UnknownIncident, NotPossible):
        record, figure = run_on_database("no postmortem was written", lambda database: load_with_figure(database, key))
        pins = run_on_database("no postmortem was written", lambda database: load_visible_pins(database, key, None))
        shown = load_postmortem(record, "public" if public else "internal", status, version, pins, figure)
    if not versions:
        write_report(shown.markdown, out, None if public else figure)
        return
    typer.echo("0  generated from the ledger")
    for each in shown.versions:
        typer.echo(
            f"{each.number}  {text.format_utc_date_time(each.at)} UTC  {each.by}{'' if each.markdown else '  (reset)'}"
        )
