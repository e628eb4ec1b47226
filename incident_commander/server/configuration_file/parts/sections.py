"""The tables that have the format of a separate file. Each comes from that file, or from its saved text."""

import asyncio
from dataclasses import replace

from incident_commander.alerts.webhooks.sender_file import SenderFileError, find_sender_files
from incident_commander.core.configuration.stored import read_sections, write_sections
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content, format_key_path, format_toml_tables
from incident_commander.core.files.file_copy import FileCopy
from incident_commander.core.files.sections import SECTIONS, SectionName
from incident_commander.core.files.toml import TomlFile, parse_toml, read_file_text
from incident_commander.core.spreadsheet import BadSheet
from incident_commander.core.store import Unit
from incident_commander.incidents.impact.cost_file import format_cost_rows, list_cost_rows, read_costs
from incident_commander.oncall.routes.documents import redact_urls
from incident_commander.telemetry.repositories.mapping import read_repositories_document
from incident_commander.telemetry.source import SourceMisconfigured

from ...operating.parts import find_section_problem
from ..local_values import resolve_local_paths
from .part import ConfigurationDraft, ConfiguredInstallation, TableChange, TableInEffect, TablePart

_NO_HOST_KEYS = (
    "The SSH keys that a server makes are never exported. To reach the hosts, open Setup, choose to connect a Linux "
    "host, and run the command that it shows on each host."
)


class SectionPart(TablePart):
    """A section whose file is TOML."""

    def __init__(self, installation: ConfiguredInstallation, section: SectionName) -> None:
        super().__init__(installation)
        self.name = self._section = section

    async def read(self, unit: Unit) -> TableInEffect:
        setting = SECTIONS[self._section].setting
        if self.settings.is_set(setting):
            off = self.settings.switched_off(setting)
            given = (off.configured.get(setting) if off else None) or getattr(self.settings, setting)
            return TableInEffect(await asyncio.to_thread(self._read_valid_file, given), setting)
        text = (await read_sections(self.database, unit)).texts.get(self._section, "")
        return TableInEffect(await asyncio.to_thread(self._parse, text), stored=text)

    async def is_unchanged(self, unit: Unit, before: TableInEffect) -> bool:
        saved = await read_sections(self.database, unit)
        return bool(before.setting) or saved.texts.get(self._section, "") == before.stored

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        section = SECTIONS[self._section]
        if content:
            self.validate(content)  # Unlike the loader's error, this one has the place of the mistake.
        text = self._format(content) if content else ""
        copy = FileCopy(f"the saved {section.title}", text, is_saved=True) if text else None
        draft.settings = draft.settings.with_files({self._section: copy})
        if problem := find_section_problem(draft.settings, self._section):
            raise BadContent((self.name,), problem.removeprefix(f"{copy}: "))

        async def write(unit: Unit) -> None:
            saved = await read_sections(self.database, unit)
            texts = {name: text for name, text in {**saved.texts, self._section: text}.items() if text}
            await write_sections(self.database, unit, replace(saved, texts=texts))

        return TableChange(write, widens=section.grants_access, notes=self._list_notes(content, draft))

    def _read_valid_file(self, given: Content) -> Content:
        """Return the content of the section's own file. It is validated, because only known keys can be masked."""
        try:
            self.validate(content := self._read_file(given))
        except BadContent as error:
            raise NotSaved(redact_urls(f"{given}: {format_key_path(error.path)}: {error}")) from None
        except (BadSheet, SenderFileError, SourceMisconfigured) as error:
            raise NotSaved(f"The {SECTIONS[self._section].title} cannot be read: {error}") from None
        return content

    def _read_file(self, given: Content) -> Content:
        return resolve_local_paths(self.name, TomlFile.read(given, NotSaved).content, given.parent)

    def _parse(self, text: str) -> Content:
        return parse_toml(text)

    def _format(self, content: Content) -> str:
        return "\n".join((*format_toml_tables(content), ""))

    def _list_notes(self, content: Content, draft: ConfigurationDraft) -> tuple[str, ...]:
        return ()


class _HostsPart(SectionPart):
    def _list_notes(self, content: Content, draft: ConfigurationDraft) -> tuple[str, ...]:
        uses_made_keys = content.get("hosts") and "read_key" not in content.get("ssh", {})
        return (_NO_HOST_KEYS,) if uses_made_keys and not draft.has_made_keys else ()


class _SendersPart(SectionPart):
    def _read_file(self, given: Content) -> Content:
        senders: dict[str, Content] = {}
        for path in find_sender_files(given):
            name = path.stem if path.stem not in senders else f"{path.stem}-{len(senders) + 1}"
            senders[name] = TomlFile.read(path, NotSaved).content
        return senders

    def _parse(self, text: str) -> Content:
        return parse_toml(text).get("senders", {})

    def _format(self, content: Content) -> str:
        return super()._format({"senders": content})


class _RepositoriesPart(SectionPart):
    def _read_file(self, given: Content) -> Content:
        return read_repositories_document(given)


class _CostsPart(SectionPart):
    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        self.validate(content)
        try:
            text = self._format(content)
            return list_cost_rows(text.encode()) if content and read_costs(text.encode()) else []
        except BadSheet as error:
            place = (
                (self.name, error.line - 2) if error.line and error.line > 1 else (self.name,)
            )  # Line 1 is the header.
            raise BadContent(place, str(error).removeprefix(f"line {error.line}: ")) from None

    def _read_file(self, given: Content) -> Content:
        return self._parse(read_file_text(given, NotSaved))

    def _parse(self, text: str) -> Content:
        return list_cost_rows(text.encode()) if text else []

    def _format(self, content: Content) -> str:
        return format_cost_rows(content)


def build_section_parts(installation: ConfiguredInstallation) -> list[TablePart]:
    """Return a part for each section."""
    own = {"hosts": _HostsPart, "senders": _SendersPart, "repositories": _RepositoriesPart, "costs": _CostsPart}
    return [own.get(name, SectionPart)(installation, name) for name in SECTIONS]
