"""Previews, saves, undoes, imports and exports the on-call routes, for the On call page and the API."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Literal, NamedTuple

from pydantic import Field

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.entries import NotSaved
from incident_commander.core.event import INSTALLATION
from incident_commander.core.files.toml import TomlError, parse_toml
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import record_manual_change

from ..channels.addresses import BadAddress, parse_contact_address
from ..channels.url_entry import validate_channel_url
from ..duty.changes import Unconfirmed as Unconfirmed
from ..duty.changes import require_confirmation
from ..duty.notices import suppress_import_notices
from ..duty.outlook import copy_routing
from ..duty.shift_notices import store_shift_notices, write_shift_notices
from ..duty.stored_overrides import MAX_OVERRIDES, load_stored_overrides
from ..duty.threads import compute_in_thread
from ..importing.stored import Imported, Undo, read_imported, write_imported
from ..predictions.rerouting import list_rerouting_warnings
from ..service import Notifications
from .differences import describe_difference
from .documents import (
    PLACEHOLDER,
    Document,
    build_routes_document,
    format_routes_toml,
    parse_routes_document,
    redact_urls,
    replace_urls,
)
from .reloading import check_returned_routes
from .review import RoutesPreview as RoutesPreview
from .review import RoutesReview, review_route_change
from .routing_file import RoutingError, RoutingFile
from .stored import RoutesVersion, StoredRoutes, encrypt_route_versions, read_routes, read_routes_revision, write_routes

MAX_NAME_LENGTH = 64


class Outdated(ValueError):
    """Somebody else has changed the routes since they were read."""

    def __init__(self) -> None:
        super().__init__("somebody else has changed the routes, so nothing was saved; make your change again")


class ReadOnly(ValueError):
    """A routes file is configured, and takes precedence over saved routes."""


class Routes(Value):
    """The routes in use.

    Attributes:
        revision: The number to send with a change, so that it cannot overwrite somebody else's.
        source: Whether the routes come from IC_NOTIFY_FILE, in which case they are read-only, or from the database.
        routes: The content of a routes file, with a placeholder for each URL. It is null if there are no routes.
        undoable: The change that an undo would revert. It is empty if there is none.
        warnings: The effects of the change that was just saved that may be unintended, such as a changed current shift.
    """

    revision: int
    source: Literal["file", "database"]
    routes: JsonObject | None
    undoable: str = ""
    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)


class _ImportChange(NamedTuple):
    before: Imported
    after: Imported


@dataclass(frozen=True, slots=True)
class RoutesEditor:
    """Edits the saved routes. No result, error or ledger event contains a URL.

    Methods raise RoutingError for invalid routes. Those that save also raise ReadOnly, Outdated and Unconfirmed. A
    person's change passes `confirmed`, the risks and side effects that they have accepted. A program's change passes
    `confirm` to accept its risks, and gets the side effects as warnings.
    """

    database: Database
    notifications: Notifications

    async def current(self) -> Routes:
        """Return the routes in use."""
        stored = await self._stored()
        return await compute_in_thread(lambda: self._masked(stored))

    async def export(self) -> str:
        """Return the routes in use as the text of a routes file."""
        if (document := (await self.current()).routes) is None:
            raise RoutingError("there are no routes to export")
        return await compute_in_thread(lambda: format_routes_toml(document))

    async def review(
        self, document: Document | None, labels: Mapping[str, str] | None = None, *, imported: Imported | None = None
    ) -> RoutesReview:
        """Return the effect of replacing the routes. Without a document, show the routes in use.

        Args:
            labels: The labels of an alert, to show only the routes that it would take.
            imported: The imported overrides and heartbeats after the change, if it is an import.
        """
        stored = await self._stored()
        after = await compute_in_thread(
            lambda: self._file(stored) if document is None else self._checked(document, stored)
        )
        return await self._review(stored, after, labels, imported)

    async def review_undo(self) -> RoutesReview:
        """Return the effect of undoing the last change."""
        stored = await self._stored()
        after, change = await compute_in_thread(_undone(stored).routes), await self._import_undone(stored)
        return await self._review(stored, after, imported=change.after if change else None)

    async def replace(
        self,
        by: str,
        revision: int,
        document: Document,
        *,
        confirm: bool = False,
        confirmed: Collection[str] | None = None,
    ) -> Routes:
        """Replace the routes. A placeholder in the document keeps the stored URL."""
        stored = await self._editable(revision)
        file = await compute_in_thread(lambda: self._checked(document, stored))
        effect = _require_confirmed_review(await self._review(stored, file), confirm, confirmed)
        if effect.changes:
            versions = (
                *stored.versions,
                RoutesVersion(await compute_in_thread(lambda: build_routes_document(file)), effect.changes),
            )
            await self._save(by, revision, versions, effect, {})
        elif await check_returned_routes(self.database):
            await self._save(by, revision, stored.versions, effect, {"changes": "the saved routes were confirmed"})
        return (await self.current()).updated({"warnings": (*effect.side_effects, *effect.new_pages)})

    async def save_import(
        self, by: str, revision: int, document: Document, before: Imported, after: Imported, confirmed: Collection[str]
    ) -> None:
        """Replace the routes together with the imported overrides and heartbeats, which must still equal `before`."""
        stored = await self._editable(revision)
        file = await compute_in_thread(lambda: self._checked(document, stored))
        effect = _require_confirmed_review(await self._review(stored, file, imported=after), False, confirmed)
        if not effect.changes:
            return
        changes = f"imported from {after.last.tool}; {effect.changes}" if after.last else effect.changes
        undo = Undo(before=before, override_ids=frozenset(each.id for each in after.overrides))
        version = RoutesVersion(
            await compute_in_thread(lambda: build_routes_document(file)),
            changes,
            undo.model_dump(mode="json", by_alias=True),
        )
        origin = [f"Imported from {after.last.tool}."] if after.last else []
        details: JsonObject = {"changes": changes, "summary": " ".join([*origin, *effect.sentences])}
        await self._save(by, revision, (*stored.versions, version), effect, details, _ImportChange(before, after))

    async def undo(
        self, by: str, revision: int, *, confirm: bool = False, confirmed: Collection[str] | None = None
    ) -> Routes:
        """Revert the last change that has not been undone."""
        stored = await self._editable(revision)
        undone = _undone(stored)
        after, change = await compute_in_thread(undone.routes), await self._import_undone(stored)
        effect = await self._review(stored, after, imported=change.after if change else None)
        await self._save(
            by,
            revision,
            undone.versions,
            _require_confirmed_review(effect, confirm, confirmed),
            {"is_undo": True},
            change,
        )
        return (await self.current()).updated({"warnings": (*effect.side_effects, *effect.new_pages)})

    async def _stored(self) -> StoredRoutes:
        await self.notifications.load_saved_routes()  # another worker may just have saved a change
        async with self.database.read() as unit:
            return await read_routes(self.database, unit)

    async def _import_undone(self, stored: StoredRoutes) -> _ImportChange | None:
        """Return how an undo changes the imported overrides and heartbeats, if the last change was an import."""
        if (undo := stored.versions[-1].import_undo) is None:
            return None
        async with self.database.read() as unit:
            current = await read_imported(unit, self.database.now())
        return _ImportChange(current, Undo.model_validate(undo).restore_state(current))

    async def _editable(self, revision: int) -> StoredRoutes:
        if self.notifications.has_routes_file:
            raise ReadOnly("the routes come from the file in IC_NOTIFY_FILE, which takes precedence")
        if (stored := await self._stored()).revision != revision:
            raise Outdated
        return stored

    def _masked(self, stored: StoredRoutes) -> Routes:
        document = self._document(stored)
        masked = document and replace_urls(document, self._shown)
        if self.notifications.has_routes_file:
            return Routes(revision=stored.revision, source="file", routes=masked)
        undoable = stored.versions[-1].change if len(stored.versions) > 1 else ""
        return Routes(revision=stored.revision, source="database", routes=masked, undoable=undoable)

    def _document(self, stored: StoredRoutes) -> Document | None:
        file = self.notifications.routing.file
        return (
            build_routes_document(file) if file and self.notifications.has_routes_file else stored.versions[-1].document
        )

    def _file(self, stored: StoredRoutes) -> RoutingFile | None:
        return parse_routes_document(document) if (document := self._document(stored)) else None

    def _shown(self, written: str, key: str) -> str:
        """Return a phone number or an email address as it is, because admins may see it, and a URL's placeholder."""
        return written if _is_address(written, key) else self._placeholder(written)

    def _placeholder(self, url: str) -> str:
        scheme, separator, _ = url.partition("://")
        return f"{PLACEHOLDER}{scheme if separator else 'url'}:{self.database.seal(f'URL {url}'.encode())[:16]}"

    def _checked(self, document: Document, stored: StoredRoutes) -> RoutingFile:
        """Return the routes of a document, with the stored URL for each placeholder."""
        stored_urls: dict[str, str] = {}
        for each in (self._document(stored), *(version.document for version in stored.versions)):
            replace_urls(each or {}, stored_urls.setdefault)
        known = {self._placeholder(url): url for url in stored_urls}

        def url_of(written: str, key: str) -> str:
            if _is_address(written, key):
                return written
            if written.startswith(PLACEHOLDER) and written not in known:
                raise RoutingError(redact_urls(f"{key}: no URL is stored for this placeholder; enter the URL"))
            url = known.get(written, written)
            was_checked = stored_urls.get(url) == key and not self.notifications.has_routes_file
            return url if was_checked or key.startswith("schedules.") else _channel_url(url, key)

        file = parse_routes_document(replace_urls(document, url_of))
        require_valid_names(file)
        return file

    async def _review(
        self,
        stored: StoredRoutes,
        after: RoutingFile | None,
        labels: Mapping[str, str] | None = None,
        imported: Imported | None = None,
    ) -> RoutesReview:
        routing, now = copy_routing(self.notifications.routing), self.database.now()
        overrides, changes = None, []
        if imported is not None:
            async with self.database.read() as unit:
                present, before = await load_stored_overrides(unit), await read_imported(unit, now)
            if routing.on_call is not None:
                routing.on_call.set_overrides(present)  # this worker may not have loaded the latest yet
            changes = imported.changes_since(before, now)
            overrides = imported.among(present, now) if changes else None
        effect = await compute_in_thread(
            lambda: review_route_change(self.database, routing, self._file(stored), after, labels, overrides)
        )
        described = "; ".join(filter(None, (effect.changes, *(f"{how}: {what}" for how, what in changes))))
        sentences = (*effect.sentences, *(describe_difference(how, what) for how, what in changes))
        new_pages = await list_rerouting_warnings(self.database, routing, effect.draft) if described else ()
        return replace(effect, changes=described, sentences=sentences, new_pages=new_pages)

    async def _save(
        self,
        by: str,
        revision: int,
        versions: Sequence[RoutesVersion],
        effect: RoutesReview,
        details: JsonObject,
        imported: _ImportChange | None = None,
    ) -> None:
        # A team that sets up on-call, or moves its routes here from a file, has no earlier shifts to be told about.
        shifts = effect.shifts if self.notifications.routing.file and imported is None else ()
        notices = await compute_in_thread(
            lambda: write_shift_notices(f"{by} changed the on-call setup.", shifts, self.database.now())
        )
        sealed = await compute_in_thread(lambda: encrypt_route_versions(self.database, versions))
        async with self.database.write() as unit:
            if await read_routes_revision(unit) != revision:
                raise Outdated
            if imported is not None:
                await _write_import(unit, imported, self.database.now())
                await suppress_import_notices(unit, self._changed_schedules(versions[-1], effect), self.database.now())
            await write_routes(unit, revision + 1, sealed)
            await store_shift_notices(unit, notices)
            payload: JsonObject = {"changes": effect.changes, "summary": " ".join(effect.sentences), **details}
            payload["revision"] = revision + 1
            await record_manual_change(unit, INSTALLATION, "routes.changed", by, payload)
        await self.notifications.load_saved_routes()

    def _changed_schedules(self, version: RoutesVersion, effect: RoutesReview) -> set[str]:
        """Return the schedules with changed shifts, and the new ones, whose calendars may not have been read yet."""
        present = file.schedules if (file := self.notifications.routing.file) else {}
        added = (name for name in (version.document or {}).get("schedules", ()) if name not in present)
        return {*added, *(each.schedule for each in effect.shifts)}


def require_valid_names(file: RoutingFile) -> None:
    """Raise RoutingError if a person, channel, schedule or team has a name that cannot be saved."""
    for name in (*file.people, *file.channels, *file.schedules, *file.teams):
        if not 1 <= len(name) <= MAX_NAME_LENGTH or not name.isprintable() or "://" in name:
            raise RoutingError(f"a name must have 1 to {MAX_NAME_LENGTH} printable characters, and cannot be a URL")


def parse_routes_toml(text: str) -> Document:
    """Return the document in the text of a routes file. Raises RoutingError if the text is not TOML."""
    try:
        return parse_toml(text.removeprefix("\ufeff"))
    except TomlError as error:
        raise RoutingError(redact_urls(f"the text is not TOML: {error}")) from None


async def _write_import(unit: Unit, change: _ImportChange, now: datetime) -> None:
    if (await read_imported(unit, now)).changes_since(change.before, now):
        raise Outdated
    if sum(each.ends_at > now for each in change.after.among(await load_stored_overrides(unit), now)) > MAX_OVERRIDES:
        raise RoutingError(f"this would exceed the limit of {MAX_OVERRIDES:,} overrides; remove some first")
    await write_imported(unit, change.after, now)


def _is_address(written: str, key: str) -> bool:
    try:
        return not key.startswith("schedules.") and parse_contact_address(written) is not None
    except BadAddress as error:
        raise RoutingError(f"for {_owner(key)}, {error}") from None


def _owner(key: str) -> str:
    return redact_urls(key).partition(".")[2].removesuffix(".notify").removesuffix(".then").removesuffix(".urgent")


def _channel_url(url: str, key: str) -> str:
    try:
        return validate_channel_url(url)[0]
    except NotSaved as error:
        raise RoutingError(f"the channel URL for {_owner(key)} was rejected. {error}") from None


def _require_confirmed_review(effect: RoutesReview, confirm: bool, confirmed: Collection[str] | None) -> RoutesReview:
    if confirmed is None and effect.risks and not confirm:
        raise Unconfirmed(*effect.risks)
    require_confirmation((*effect.risks, *effect.side_effects), confirmed)
    return effect


def _undone(stored: StoredRoutes) -> StoredRoutes:
    if len(stored.versions) < 2:
        raise RoutingError("there is no change to undo")
    return StoredRoutes(stored.revision, stored.versions[:-1])
