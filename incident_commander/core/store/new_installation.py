"""Marks a database that was created by version 0.6 or later, which lets admins connect systems in the browser."""

from sqlalchemy import Connection, insert

from .keys import PresenceMarker, ValueKey
from .tables import ValueRow

NEW_INSTALLATION = ValueKey("created with browser editing", PresenceMarker)
"""An upgraded installation lacks this value. Its admins could not do that before, so they do not gain it unasked."""


def mark_new_installation(connection: Connection) -> None:
    """Store the mark in a database whose tables have just been created."""
    document = NEW_INSTALLATION.dump(PresenceMarker())
    connection.execute(insert(ValueRow).values(name=NEW_INSTALLATION.name, document=document))
