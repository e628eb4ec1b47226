"""Notices that a used data folder has an empty database, so that no server or command takes it for a new one."""

from incident_commander.core.settings import Settings
from incident_commander.core.store import DatabaseLost
from incident_commander.core.store.upkeep.contents import is_blank
from incident_commander.server.process import has_installation_id

from ..data_folder import COPIES_FOLDER


def is_database_lost(settings: Settings) -> bool:
    """Return whether a server has run with the data folder, but the database is empty. Raises DatabaseUnusable."""
    was_used = has_installation_id(settings.data_dir) or any((settings.data_dir / COPIES_FOLDER).glob("*.db.gz"))
    return was_used and is_blank(settings.resolved_database_url())


def require_database(settings: Settings) -> None:
    """Raise DatabaseLost if the database is lost, or DatabaseUnusable if that cannot be known now."""
    if is_database_lost(settings):
        raise DatabaseLost
