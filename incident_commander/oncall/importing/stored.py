"""Stores the overrides, heartbeats, integrations and report of an import, in the transaction that saves its routes."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import (
    Field,
)

from incident_commander.alerts.grafana_oncall.integrations import Integration, load_integrations, store_integrations
from incident_commander.alerts.opsgenie.definitions import read_heartbeat_definition
from incident_commander.alerts.opsgenie.imported_heartbeats import (
    ImportedHeartbeat,
    load_heartbeats_by_name,
    load_imported_heartbeats,
    store_imported_heartbeats,
)
from incident_commander.core.base import Value
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import EncryptedValues
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.texts.wording import format_count

from ..duty.stored_overrides import load_stored_overrides, store_overrides
from .conversion.memory import ImportMemory
from .conversion.schedules import is_imported


class LastImport(Value):
    """The last import that was saved and not undone. Its report is encrypted, because it can contain addresses."""

    tool: str
    by: str
    at: datetime
    proof: str
    encrypted_report: str

    def report(self, database: Database, unit: Unit) -> str:
        """Return the text of the report. Raises Unreadable."""
        return EncryptedValues(database, unit).decrypt(self.encrypted_report, bytes.decode)


_LAST_IMPORT = ValueKey("last import", LastImport)
_MEMORIES = ValueKey("import memories", dict[str, ImportMemory])


class Imported(Value):
    """Everything that imports have stored besides the routes.

    Attributes:
        overrides: The imported overrides that have not ended.
        memories: What the last import from each tool produced.
        active: The names of the heartbeats that are monitored here. No import or undo changes them.
    """

    overrides: tuple[Override, ...] = ()
    heartbeats: dict[str, ImportedHeartbeat] = {}
    integrations: dict[str, Integration] = Field(default={}, exclude_if=lambda integrations: not integrations)
    last: LastImport | None = None
    memories: dict[str, ImportMemory] = Field(default={}, exclude_if=lambda memories: not memories)
    active: frozenset[str] = Field(default=frozenset(), exclude=True)

    def among(self, stored: Sequence[Override], now: datetime) -> list[Override]:
        """Return all overrides, with these as the imported ones. Those that people added take precedence."""
        ended = [each for each in stored if is_imported(each) and each.ends_at <= now]
        pending = [each for each in self.overrides if each.ends_at > now]
        return [*ended, *pending, *(each for each in stored if not is_imported(each))]

    def changes_since(self, before: Imported, now: datetime) -> list[tuple[str, str]]:
        """List the differences, such as `("added", "3 imported overrides")`."""
        old, new = ({one.id: one for one in each.overrides if one.ends_at > now} for each in (before, self))
        overrides = list(_changes("imported override", old, new))
        if not overrides and list(old) != list(new):
            overrides = [("changed", "the order of imported overrides")]
        kept = before.active & (before.heartbeats.keys() - self.heartbeats.keys())
        paused = {name: each for name, each in before.heartbeats.items() if name not in kept}
        resumed = [("kept", format_count(len(kept), "active heartbeat"))] if kept else []
        urls = _changes("integration URL", before.integrations, self.integrations)
        return [*overrides, *_changes("imported heartbeat", paused, self.heartbeats), *resumed, *urls]


class Undo(Value):
    """What is needed to revert an import: the state before it, and the IDs of the imported overrides after it."""

    before: Imported
    override_ids: frozenset[str]

    def restore_state(self, current: Imported) -> Imported:
        """Return the earlier state, without the overrides that people have removed since the import."""
        removed = self.override_ids - {each.id for each in current.overrides}
        return self.before.updated(
            {"overrides": tuple(each for each in self.before.overrides if each.id not in removed)}
        )


async def read_imported(unit: Unit, now: datetime) -> Imported:
    """Return what imports have stored."""
    overrides = tuple(each for each in await load_stored_overrides(unit) if is_imported(each) and each.ends_at > now)
    pinged = (
        read_heartbeat_definition(each) for same in (await load_heartbeats_by_name(unit)).values() for each in same
    )
    return Imported(
        overrides=overrides,
        heartbeats=await load_imported_heartbeats(unit),
        integrations=await load_integrations(unit),
        last=await read_last_import(unit),
        memories=await unit.values.get(_MEMORIES) or {},
        active=frozenset(each.name for each in pinged if each and each.enabled),
    )


async def read_last_import(unit: Unit) -> LastImport | None:
    """Return the last import, or None if there is none."""
    return await unit.values.get(_LAST_IMPORT)


async def write_imported(unit: Unit, imported: Imported, now: datetime) -> None:
    """Replace what imports have stored. Overrides that people added and active heartbeats are kept."""
    await store_overrides(unit, imported.among(await load_stored_overrides(unit), now), now)
    await store_imported_heartbeats(unit, imported.heartbeats)
    await store_integrations(unit, imported.integrations)
    await unit.values.put(_MEMORIES, imported.memories)
    if imported.last is None:
        await unit.values.delete(_LAST_IMPORT)
    else:
        await unit.values.put(_LAST_IMPORT, imported.last)


def _changes(what: str, old: Mapping[str, object], new: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    numbers = {
        "added": len(new.keys() - old.keys()),
        "changed": sum(old[key] != new[key] for key in old.keys() & new.keys()),
        "removed": len(old.keys() - new.keys()),
    }
    yield from ((verb, format_count(number, what)) for verb, number in numbers.items() if number)
