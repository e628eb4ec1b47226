"""`incident-commander migrate` and `build-pages`: do the slow parts of a first start ahead of time."""

import typer

from incident_commander.core.settings import read_settings
from incident_commander.core.store import upgrade_schema
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder

from ..operating.data_folder import prepare_data_folder
from .announcement import build_manual
from .installed import describe_installation


def migrate_command() -> None:
    """Migrate the database to the current schema."""
    settings = read_settings()
    prepare_data_folder(settings)
    upgrade_schema(settings.resolved_database_url())
    typer.echo(f"The schema in {describe_installation(settings)} is up to date.")


def build_pages() -> None:
    """Build the pages and the manual before the first start, for example in a container image."""
    settings = read_settings()
    typer.echo(ensure_pages_built(get_cache_folder(settings)))
    build_manual(settings)
