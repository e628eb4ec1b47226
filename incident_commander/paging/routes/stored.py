"""Stores the routes that admins save, with their earlier versions, encrypted with the installation's key."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from pydantic import TypeAdapter

from ...store import Database, Unit
from ...store.encrypted import EncryptedValues, Unreadable
from .documents import Document, routes_of
from .routing_file import RoutingError, RoutingFile

MOST_VERSIONS = 21
"""The current version, and one for each of the 20 changes that can be undone."""
UNREADABLE = "The saved on-call routes cannot be decrypted. Restore the installation's key, or enter the routes again."

_NAME = "saved/routes"


@dataclass(frozen=True, slots=True)
class Version:
    """The routes after one change. `document` is None for the state before the first change."""

    document: Document | None = field(default=None, repr=False)
    change: str = ""


@dataclass(frozen=True, slots=True)
class StoredRoutes:
    """The saved routes.

    Attributes:
        revision: The number of changes so far. An undo is a change too, so a number is never used twice.
        versions: The versions that are kept, oldest first.
    """

    revision: int = 0
    versions: tuple[Version, ...] = (Version(),)
    is_unreadable: bool = False

    def routes(self) -> RoutingFile | None:
        """Return the current routes, or None if there are none. Raises RoutingError if they cannot be used."""
        if self.is_unreadable:
            raise RoutingError(UNREADABLE)
        document = self.versions[-1].document
        return None if document is None else routes_of(document)


_VERSIONS = TypeAdapter(tuple[Version, ...])


async def stored_revision(unit: Unit) -> int:
    """Return the revision of the saved routes, without reading the routes."""
    revision = (await unit.values.get(f"{_NAME} revision") or {}).get("revision")
    return revision if isinstance(revision, int) else 0


async def read_routes(database: Database, unit: Unit) -> StoredRoutes:
    revision = await stored_revision(unit)
    try:
        versions = await EncryptedValues(database, unit).get(_NAME, _VERSIONS.validate_json)
    except Unreadable:
        return StoredRoutes(revision, is_unreadable=True)
    return StoredRoutes(revision, versions or (Version(),))


async def write_routes(database: Database, unit: Unit, revision: int, versions: Sequence[Version]) -> None:
    """Replace the saved routes, and drop the oldest versions."""
    await EncryptedValues(database, unit).put(_NAME, _VERSIONS.dump_json(tuple(versions[-MOST_VERSIONS:])))
    await unit.values.put(f"{_NAME} revision", {"revision": revision})
