"""Stores the routes that admins save, with their earlier versions, encrypted with the installation's key."""

import asyncio
import json
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from pydantic import BaseModel, StrictBool, StrictInt, TypeAdapter

from incident_commander.core.configuration.saved_value import SavedValue
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import Ciphertext, EncryptedKey, EncryptedValues, Unreadable
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey

from .documents import Document, parse_routes_document
from .routing_file import RoutingError, RoutingFile

MAX_VERSIONS = 21
"""The current version, and one for each of the 20 changes that can be undone."""
UNREADABLE = "The saved on-call routes cannot be decrypted. Restore the installation's key, or enter the routes again."

_VERSIONS = EncryptedKey[Any]("saved/routes", object)
SAVED_ROUTES = _VERSIONS.stored


@dataclass(frozen=True, slots=True)
class RoutesVersion:
    """The routes after one change.

    Attributes:
        document: The routes. It is None for the state before the first change.
        import_undo: If the change was an import, what is needed to revert its overrides and heartbeats.
    """

    document: Document | None = field(default=None, repr=False)
    change: str = ""
    import_undo: Document | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class StoredRoutes:
    """The saved routes.

    Attributes:
        revision: The number of changes so far. An undo is a change too, so a number is never used twice.
        versions: The versions that are kept, oldest first.
    """

    revision: int = 0
    versions: tuple[RoutesVersion, ...] = (RoutesVersion(),)
    is_unreadable: bool = False

    def routes(self) -> RoutingFile | None:
        """Return the current routes, or None if there are none. Raises RoutingError if they cannot be used."""
        if self.is_unreadable:
            raise RoutingError(UNREADABLE)
        document = self.versions[-1].document
        return None if document is None else parse_routes_document(document)


@dataclass(frozen=True, slots=True)
class EncryptedRoutes:
    """Versions of the routes in the form in which they are stored."""

    text: str = field(repr=False)
    can_undo: bool


class _Revision(BaseModel):
    revision: NoneIfDamaged[StrictInt] = None
    can_undo: NoneIfDamaged[StrictBool] = None


_REVISION = ValueKey("saved/routes revision", _Revision)
_VERSION = TypeAdapter(RoutesVersion)


async def _read_current_routes(database: Database, unit: Unit) -> StoredRoutes | None:
    stored = await read_routes(database, unit)
    if stored.is_unreadable:
        raise Unreadable(UNREADABLE)
    return StoredRoutes(stored.revision, stored.versions[-1:]) if stored.revision else None


CURRENT_ROUTES = SavedValue[StoredRoutes](
    "routes",
    _VERSIONS,
    "routes",
    UNREADABLE,
    setting="notify_file",
    step="notifications",
    keeps_last_good=True,
    revision=_REVISION,
    load=_read_current_routes,
)
"""The saved routes without their earlier versions."""


def find_usable_routes(settings: Settings) -> RoutingFile | None:
    """Return the saved routes that the settings contain, or None if there are none or they are invalid."""
    saved = CURRENT_ROUTES.find(settings)
    try:
        return saved.routes() if saved else None
    except RoutingError:
        return None


async def read_routes_revision(unit: Unit) -> int:
    """Return the revision of the saved routes, without reading the routes."""
    return (await unit.values.get(_REVISION) or _Revision()).revision or 0


async def can_undo(database: Database, unit: Unit) -> bool:
    """Return whether there is a change to undo. This reads the routes only if an earlier version saved them."""
    known = (await unit.values.get(_REVISION) or _Revision()).can_undo
    return known if known is not None else len((await read_routes(database, unit)).versions) > 1


async def read_routes(database: Database, unit: Unit) -> StoredRoutes:
    """Return the saved routes. They are decrypted in a thread, because those of a large team have megabytes."""
    revision, stored = await read_routes_revision(unit), await unit.values.get(SAVED_ROUTES)
    if stored is None:
        return StoredRoutes(revision)
    try:
        versions = await asyncio.to_thread(EncryptedValues(database, unit).decrypt, stored.encrypted, _parse)
    except Unreadable:
        return StoredRoutes(revision, is_unreadable=True)
    return StoredRoutes(revision, versions or (RoutesVersion(),))


def encrypt_route_versions(database: Database, versions: Sequence[RoutesVersion]) -> EncryptedRoutes:
    """Prepare versions for `write_routes`, and drop the oldest ones."""
    written = b"[%b]" % b",".join(_written(each) for each in versions[-MAX_VERSIONS:])
    return EncryptedRoutes(database.cipher.encrypt(written).decode("ascii"), can_undo=len(versions) > 1)


async def write_routes(unit: Unit, revision: int, routes: EncryptedRoutes) -> None:
    """Replace the saved routes."""
    await unit.values.put(SAVED_ROUTES, Ciphertext(encrypted=routes.text))
    await unit.values.put(_REVISION, _Revision(revision=revision, can_undo=routes.can_undo))


def _written(version: RoutesVersion) -> bytes:
    return _VERSION.dump_json(version, exclude=None if version.import_undo else {"import_undo"})


def _parse(written: bytes) -> tuple[RoutesVersion, ...]:
    # Other threads cannot run during one call of a native parser. The hook lets them run after each object.
    return tuple(_VERSION.validate_python(each) for each in json.loads(written, object_hook=lambda each: each))
