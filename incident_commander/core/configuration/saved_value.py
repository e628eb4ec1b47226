"""Defines a value that admins save in the database, and says whether it or a variable applies."""

from collections.abc import Awaitable, Callable
from dataclasses import KW_ONLY, dataclass
from typing import Any

from ..health import SETUP_PATH, HealthRow
from ..settings import Settings
from ..store import Database, Unit
from ..store.encrypted import EncryptedKey, EncryptedValues, Unreadable
from ..store.keys import ValueKey


@dataclass(frozen=True, eq=False)
class SavedValue[T]:
    """A saved value. `add_to` puts it into the settings, in which `find` finds it.

    Attributes:
        name: The name of its health row.
        key: Where it is stored. Workers of released versions read the same key, so it must never change.
        title: What messages call it, after "the saved".
        unreadable: Says what applies while it cannot be decrypted, and what to do.
        setting: The setting whose variable takes precedence, if there is one.
        yields_to_off: Whether the variable takes precedence even if it switches the feature off.
        step: The step of the Setup page on which it is entered, if there is one.
        keeps_last_good: Whether the earlier value stays in use while this one is unreadable or invalid.
        guards_actions: Whether no action may start while it is unreadable.
        keep_usable: Returns what can still be used of an invalid value.
        revision: A small value that changes with it, if it is large or has several keys.
        load: Reads it, if decrypting `key` is not enough.
    """

    name: str
    key: EncryptedKey[T]
    title: str
    unreadable: str
    _: KW_ONLY
    setting: str = ""
    yields_to_off: bool = False
    step: str = ""
    keeps_last_good: bool = False
    guards_actions: bool = False
    keep_usable: Callable[[T], T | None] = lambda _: None
    revision: ValueKey[Any] | None = None
    load: Callable[[Database, Unit], Awaitable[T | None]] | None = None

    async def read_revision(self, unit: Unit) -> object:
        """Return something small that changes whenever the value does."""
        return await unit.values.get(self.revision or self.key.stored)

    async def read(self, database: Database, unit: Unit) -> T | None:
        """Return the stored value, even if a variable overrides it. Raises Unreadable."""
        if self.load is not None:
            return await self.load(database, unit)
        return await EncryptedValues(database, unit).get(self.key)

    async def write(self, database: Database, unit: Unit, value: T | None) -> None:
        """Replace the stored value. An empty one removes it."""
        await EncryptedValues(database, unit).put(self.key, value or None)

    def is_overridden(self, settings: Settings) -> bool:
        """Return whether a variable takes precedence."""
        is_set = settings.is_given if self.yields_to_off else settings.is_set
        return bool(self.setting) and is_set(self.setting)

    async def add_to(self, settings: Settings, database: Database, unit: Unit) -> Settings:
        """Return the settings with what is stored now, unless a variable takes precedence."""
        if self.is_overridden(settings):
            return settings
        try:
            return self.apply_to(settings, await self.read(database, unit))
        except Unreadable:
            earlier = self.find(settings) if self.keeps_last_good else None
            return settings.with_saved_value(self.name, earlier, is_unreadable=True)

    def apply_to(self, settings: Settings, value: T | None) -> Settings:
        """Return the settings with this value."""
        return settings.with_saved_value(self.name, value)

    def find(self, settings: Settings) -> T | None:
        """Return the value that the settings contain, or None if there is none."""
        value: T | None = settings.find_saved_value(self.name).value
        return value

    def is_unreadable(self, settings: Settings) -> bool:
        """Return whether a value was stored, but could not be added to the settings."""
        return settings.find_saved_value(self.name).is_unreadable

    def build_row(self, detail: str) -> HealthRow:
        """Return the health row for a problem with this value."""
        return HealthRow(name=self.name, state="down", detail=detail, link=self.step and f"{SETUP_PATH}#{self.step}")
