"""Defines a section of the configuration: where its value comes from, how it is built, and what replaces it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from pathlib import Path
from typing import Any

from pydantic import JsonValue

from ..files.file_copy import FileCopy
from ..files.sections import SectionFile
from ..privacy.redaction import redact_secrets
from ..settings import Settings, get_setting_default
from ..texts.wording import add_full_stop
from .saved_value import SavedValue


@dataclass(frozen=True, eq=False)
class ConfigurationSection:
    """A feature that the server can run without, and everything that configures it.

    A variable takes precedence over what is saved. A change applies without a restart if the section has a `file` or
    a `saved` value, or if it is `live`.

    Attributes:
        name: The name of its health row.
        settings: The names of its settings.
        effect: Says what applies while it is off.
        build: Returns its value without using the network, or raises an error. It runs only if the section is given.
        live: Whether its settings are read again after a change of `.env`, and after `config apply`.
        also_reads: The settings of other sections that `build` needs in a live section.
        file: The file that one of its settings names.
        list_members: Returns the files for one path in that setting, if the section can have several files.
        saved: Where it is saved, if it has a storage key of its own.
        in_environment: Whether it is applied together with the other sections that define the live environment.
        files: Returns the files that `build` reads. By default, these are the paths in its settings.
        off: Returns the values that switch it off at the start. By default, all its settings are unset. The values
            must not allow more than the configured ones could have, or send data anywhere else.
        snapshot: Returns what is stored while it works, for use if it is broken at a start.
        restores_files: Whether that snapshot is the text of its files. Never set this if they grant access.
        last_good_effect: Replaces `effect` if a snapshot is used.
        guards_actions: Whether it limits actions, so that no action may start while it is broken.
        group: The name of its row in `doctor`, if that is not `name`.
    """

    name: str
    settings: tuple[str, ...]
    effect: str
    build: Callable[[Settings], object] | None = None
    _: KW_ONLY
    live: bool = False
    also_reads: tuple[str, ...] = ()
    file: SectionFile | None = None
    list_members: Callable[[Path], Sequence[Path]] | None = None
    saved: SavedValue[Any] | None = None
    in_environment: bool = False
    files: Callable[[Settings], Iterable[Path]] | None = None
    off: Callable[[Settings], Mapping[str, object]] | None = None
    snapshot: Callable[[Settings], JsonValue] | None = None
    restores_files: bool = False
    last_good_effect: str = ""
    guards_actions: bool = False
    group: str = ""

    @property
    def read_settings(self) -> tuple[str, ...]:
        """The names of all settings that its value depends on."""
        return (*self.settings, *self.also_reads)

    def find_copy(self, settings: Settings) -> FileCopy | None:
        """Return the copy of the section's file that the settings contain, if any."""
        return settings.find_copy(self.file.setting) if self.file else None

    def find_saved(self, settings: Settings) -> object:
        """Return the saved text or value that the settings contain, if any."""
        copy = self.find_copy(settings)
        return copy if copy and copy.is_saved else self.saved and self.saved.find(settings)

    def is_given(self, settings: Settings) -> bool:
        """Return whether the section is configured in any way. A section without settings always is."""
        if not self.settings or self.find_copy(settings) or self.find_saved(settings):
            return True
        return any(getattr(settings, name) != get_setting_default(name) for name in self.settings)

    def require_usable(self, settings: Settings) -> object:
        """Return the section's value, or None if it is not configured. Raises an error that says what is wrong."""
        return self.build(settings) if self.build and self.is_given(settings) else None

    def find_problem(self, settings: Settings) -> str:
        """Return why the section cannot be used, or an empty string if it can."""
        return explain_failure(lambda: self.require_usable(settings))

    def find_files(self, settings: Settings) -> tuple[Path, ...]:
        """Return the files and folders that `build` reads."""
        if self.files is not None:
            return tuple(self.files(settings))
        values = (getattr(settings, name) for name in self.settings if self.build is not None)
        entries = (entry for value in values for entry in (value if isinstance(value, list) else [value]))
        return tuple(entry for entry in entries if isinstance(entry, Path))

    def off_values(self, settings: Settings) -> Mapping[str, object]:
        """Return the values that switch the section off, by the name of their setting."""
        return self.off(settings) if self.off else {name: get_setting_default(name) for name in self.settings}

    def take_snapshot(self, settings: Settings) -> JsonValue:
        """Return what to store while the section works. It is None if there is nothing to restore."""
        if self.snapshot is not None:
            return self.snapshot(settings)
        copy = self.find_copy(settings)
        return {file.label: file.text for file in copy.members or (copy,)} if copy and not copy.is_saved else None

    def copy_version(self, source: Settings, target: Settings) -> Settings:
        """Return `target` with the version of this section that `source` contains."""
        return target.with_values_of(source, (*self.settings, *([self.saved.name] if self.saved else [])))

    def identify_version(self, settings: Settings) -> object:
        """Return a value that differs between any two versions of the section."""
        values = [(getattr(settings, name), settings.switched_off(name) is None) for name in self.read_settings]
        return values, self.find_copy(settings), self.find_saved(settings)


def explain_failure(work: Callable[[], object]) -> str:
    """Return why a function fails, or an empty string if it succeeds."""
    try:
        work()
    except Exception as error:  # noqa: BLE001 - whatever is wrong with a section, alerts must still be paged
        return str(error) or type(error).__name__
    return ""


def format_section_problem(reason: str) -> str:
    """Return an error as a sentence that pages and notices may show."""
    return add_full_stop(redact_secrets(reason).replace("`", '"'))
