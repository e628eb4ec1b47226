"""`incident-commander report status-page`: writes the public status page as static files."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import BadSettings
from incident_commander.core.store import Database
from incident_commander.web.views.reports.status.file import load_status_file
from incident_commander.web.views.reports.status.history import StatusPageContent, read_status
from incident_commander.web.views.reports.status.site import INDEX, POSTMORTEM_FILE, SUMMARY, build_status_site

from ..installed import run_on_database
from .output import write_file


def status_page(
    folder: Annotated[Path, typer.Argument(help="The folder to write to. It is created if needed.")],
) -> None:
    """Write the public status page as static files, so that you can host it separately from your own systems."""
    file = load_status_file(read_installed_settings().find_file("status"))
    if file is None:
        raise BadSettings("IC_STATUS_FILE is not set, so nothing is public; docs/how-to/reports.md has an example")
    if (folder / INDEX).exists() and not (folder / SUMMARY).exists():
        raise typer.BadParameter(f"{folder / INDEX} is not a status page; choose an empty folder", param_hint="FOLDER")

    async def read(database: Database) -> StatusPageContent:
        async with database.read() as unit:
            return await read_status(unit, file, datetime.now(UTC))

    status = run_on_database("no status page was written", read)
    files = build_status_site(status)
    for name, content in files.items():
        write_file(folder / name, content)
    for withdrawn in folder.iterdir():
        if POSTMORTEM_FILE.fullmatch(withdrawn.name) and withdrawn.name not in files:
            withdrawn.unlink()
    typer.echo(f"wrote {len(files)} files to {folder}: {status.state}, {len(status.incidents)} incident(s)")
