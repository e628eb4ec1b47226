"""Defines what every table of the configuration file can do: be read, be validated, and be written."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pydantic import ValidationError

from incident_commander.core.base import Value
from incident_commander.core.configuration.saved_value import SavedValue
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content
from incident_commander.core.files.toml import explain_validation_error
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import Unreadable
from incident_commander.fixes.policy.ladder import Ladder
from incident_commander.oncall.service import Notifications

from ..schema import list_allowed_keys
from ..tables import load_table_adapter

MAX_HINT_CHARACTERS = 400
"""A longer list of allowed keys would hide the mistake."""
MAX_FORMER_VALUES = 10_000
"""How many events of one kind are searched for a table's former values. That covers years of fixes."""


@dataclass(slots=True)
class ConfiguredInstallation:
    """An installation whose configuration is exported or changed. `settings` has the variables of its server."""

    database: Database
    settings: Settings
    notifications: Notifications
    ladder: Ladder


@dataclass(frozen=True, slots=True)
class TableInEffect:
    """What a table holds now, with its secrets.

    Attributes:
        setting: The setting that defines the table, if it does not come from the database.
        stored: Anything else that the table's part needs in order to change it.
        is_unconfirmed: Whether the content may be out of date, so that applying it counts even if nothing differs.
    """

    content: Content = field(repr=False)
    setting: str = ""
    stored: Any = field(default=None, repr=False)
    is_unconfirmed: bool = False


@dataclass(slots=True)
class ConfigurationDraft:
    """The installation as it would be after the tables that have been validated so far."""

    by: str
    settings: Settings
    has_made_keys: bool
    templates: dict[str, str] = field(repr=False)


@dataclass(frozen=True, slots=True)
class TableChange:
    """A validated change of one table.

    Attributes:
        write: Stores the change in the given transaction. It may raise NotSaved.
        widens: Whether it can give more access.
    """

    write: Callable[[Unit], Awaitable[None]]
    widens: bool = False
    notes: Sequence[str] = ()
    warnings: Sequence[str] = ()


class TablePart(ABC):
    """One top-level table. `normalise` and `prepare` run in a thread, and raise BadContent."""

    name: str

    def __init__(self, installation: ConfiguredInstallation) -> None:
        self.installation = installation
        self.database, self.settings = installation.database, installation.settings

    @abstractmethod
    async def read(self, unit: Unit) -> TableInEffect:
        """Return the table as it is in effect, whether it comes from a file, a variable or the database."""

    async def read_saved[T](self, saved: SavedValue[T], unit: Unit) -> T | None:
        """Return a saved value. Raises NotSaved if it is unreadable."""
        try:
            return await saved.read(self.database, unit)
        except Unreadable:
            raise NotSaved(saved.unreadable) from None

    async def is_unchanged(self, unit: Unit, before: TableInEffect) -> bool:
        """Return whether the table is still as it was read. All other writers wait for this."""
        return await self.read(unit) == before

    def prune(self, before: TableInEffect, written: Content) -> Content:
        """Return the table without what the file omits."""
        return written

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        """Return the content as `read` would return it after it is stored."""
        return content

    @abstractmethod
    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        """Validate normalised content that differs from `before` or confirms it, and add it to the draft."""

    def validate(self, content: Content) -> Any:  # noqa: ANN401 - each table has another type
        """Return the content as the table's type."""
        try:
            return load_table_adapter(self.name).validate_python(content)
        except ValidationError as error:
            location, problem = explain_validation_error(error, Value, content)
            path = (self.name, *location)
            if problem == "unknown key" and (known := list_allowed_keys(path[:-1])):
                hint = suggest_similar_word(str(path[-1]), known)
                problem += hint if len(hint) < MAX_HINT_CHARACTERS else ""
            raise BadContent(path, problem) from None


class ModelPart(TablePart):
    """A table that is stored as its validated models. Its content is their dump, without the default values."""

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        return self.dump(self.validate(content))

    def dump(self, validated: object) -> Content:
        """Return a value of the table's type as content."""
        return load_table_adapter(self.name).dump_python(validated, mode="json", by_alias=True, exclude_defaults=True)


class FormerValue(NamedTuple):
    """The rank that a key has had, with the sequence number of the event that says so."""

    key: str
    rank: float
    sequence: int


class OverridablePart(TablePart):
    """A table whose values people and failures also change for safety, which an unchanged file must not reverse.

    Attributes:
        remedy: A sentence that says how to get a value that was not applied.
    """

    remedy: str

    @abstractmethod
    def rank(self, content: Content) -> dict[str, float]:
        """Return a number for each value of normalised content. The safest is 0, as is that of a missing value."""

    @abstractmethod
    async def list_former_values(self, unit: Unit) -> list[FormerValue]:
        """Return the values that the table has had, according to the ledger."""
