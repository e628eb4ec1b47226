"""`incident-commander migrate` and `build-pages`: do the slow parts of a first start ahead of time."""

from typing import Annotated

import typer

from incident_commander.core.settings import read_settings
from incident_commander.core.store import upgrade_schema
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder

from ..operating.backup import BackupRefused
from ..operating.backup.lost_database import is_database_lost, require_database
from ..operating.backup.recovery import reset_lost_database
from ..operating.data_folder import prepare_data_folder
from .announcement import build_manual
from .installed import describe_installation, resolve_person_name


def migrate_command(
    start_empty: Annotated[
        bool, typer.Option("--start-empty", help="If the database was lost or deleted, start again with an empty one.")
    ] = False,
) -> None:
    """Migrate the database to the current schema."""
    settings = read_settings()
    prepare_data_folder(settings)
    if start_empty and is_database_lost(settings):
        with exit_on_error(BackupRefused, what="no database was created"):
            for place in reset_lost_database(settings, resolve_person_name("")):
                typer.echo(f"What was left of the earlier data is now in {place}.")
    require_database(settings)
    upgrade_schema(settings.resolved_database_url())
    typer.echo(f"The schema in {describe_installation(settings)} is up to date.")


def build_pages() -> None:
    """Build the pages and the manual before the first start, for example in a container image."""
    settings = read_settings()
    typer.echo(ensure_pages_built(get_cache_folder(settings)))
    build_manual(settings)
