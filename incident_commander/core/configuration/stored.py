"""Stores the saved sections, and the keys that the server made, encrypted with the installation's key."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import tomlkit
from pydantic import BaseModel, SecretStr

from ..files.file_copy import FileCopy
from ..files.sections import SECTIONS, SectionName
from ..files.toml import parse_toml
from ..settings import Settings
from ..store import Database, Unit
from ..store.encrypted import EncryptedKey, EncryptedValues
from ..store.keys import ValueKey
from ..store.upkeep.omitted import KEYS_FOR_ACTIONS_NAME
from .saved_value import SavedValue

SectionDocument = dict[str, Any]
"""The content of a section, with the keys of its file."""


class _Revision(BaseModel):
    number: int = 0


_REVISION = ValueKey("saved/sections revision", _Revision)
SECTION_TEXTS = EncryptedKey("saved/sections", dict[SectionName, str])
KEYS_FOR_READING = EncryptedKey("saved/keys", dict[str, str])
KEYS_FOR_ACTIONS = EncryptedKey(KEYS_FOR_ACTIONS_NAME, dict[str, str])
"""The keys with which the server can change other systems. Backups leave them out."""


@dataclass(frozen=True, slots=True)
class SavedSections:
    """The saved sections, including those that a file overrides.

    Attributes:
        revision: The number of changes so far.
        texts: Each section, written as its file would be.
        keys, keys_for_actions: The private keys that the server made, by name. They are never shown or exported.
    """

    revision: int = 0
    texts: Mapping[SectionName, str] = field(default_factory=dict, repr=False)
    keys: Mapping[str, str] = field(default_factory=dict, repr=False)
    keys_for_actions: Mapping[str, str] = field(default_factory=dict, repr=False)

    @property
    def keys_digest(self) -> str:
        """A value that changes with the keys."""
        return hashlib.sha256(repr((self.keys, self.keys_for_actions)).encode()).hexdigest()

    def parse(self, name: SectionName) -> SectionDocument:
        """Return the content of a section in TOML. It is empty if the section is not saved."""
        return parse_toml(self.texts.get(name, ""))

    def apply_to(self, settings: Settings) -> Settings:
        """Return the settings with the keys, and with each section for which they name no file."""
        copies: dict[SectionName, FileCopy | None] = {}
        for name, section in SECTIONS.items():
            if not settings.is_set(section.setting):
                text = self.texts.get(name)
                copies[name] = None if text is None else FileCopy(f"the saved {section.title}", text, is_saved=True)
        keys = {name: SecretStr(key) for name, key in {**self.keys, **self.keys_for_actions}.items()}
        return settings.with_files(copies).with_made_keys(keys)


def format_section(document: SectionDocument) -> str:
    """Return the content of a section as TOML."""
    return tomlkit.dumps(document)


async def read_sections_revision(unit: Unit) -> int:
    """Return the revision of the saved sections, without decrypting them."""
    return (await unit.values.get(_REVISION) or _Revision()).number


async def read_sections(database: Database, unit: Unit) -> SavedSections:
    """Return the saved sections. Raises Unreadable if they cannot be decrypted."""
    values = EncryptedValues(database, unit)
    texts = await values.get(SECTION_TEXTS)
    keys = await values.get(KEYS_FOR_READING)
    keys_for_actions = await values.get(KEYS_FOR_ACTIONS)
    return SavedSections(await read_sections_revision(unit), texts or {}, keys or {}, keys_for_actions or {})


async def write_sections(database: Database, unit: Unit, saved: SavedSections) -> None:
    """Replace the saved sections and raise their revision, which makes every worker load them."""
    values = EncryptedValues(database, unit)
    await values.put(SECTION_TEXTS, dict(saved.texts) or None)
    await values.put(KEYS_FOR_READING, dict(saved.keys) or None)
    await values.put(KEYS_FOR_ACTIONS, dict(saved.keys_for_actions) or None)
    await unit.values.put(_REVISION, _Revision(number=await read_sections_revision(unit) + 1))


SAVED_SECTIONS = SavedValue[Any](
    "configuration",
    SECTION_TEXTS,
    "configuration",
    "The saved configuration cannot be decrypted. Restore the key with which it was saved, in IC_SECRET_KEY or in the "
    "data folder.",
    keeps_last_good=True,
    guards_actions=True,
    revision=_REVISION,
    load=read_sections,
)
