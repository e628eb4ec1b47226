"""Exports the configuration in effect, and applies a configuration file whole or not at all."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from hashlib import sha256
from pathlib import Path

from incident_commander.core.access import Operator
from incident_commander.core.base import JsonObject
from incident_commander.core.configuration.applying import (
    ConfigurationForbidden,
    ConfigurationOutdated,
    ConfigurationRequest,
    ConfigurationResult,
)
from incident_commander.core.configuration.editor import SectionEditor
from incident_commander.core.configuration.permission import UNCONFIRMED_ADMIN, explain_editing_off, has_fresh_sign_in
from incident_commander.core.configuration.stored import read_sections
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import SecretReference, format_toml_tables, format_toml_value, walk_values
from incident_commander.core.store import Unit
from incident_commander.core.store.encrypted import EncryptedValues, Unreadable
from incident_commander.core.texts.wording import format_count, join_with_and

from .parts.access import AccountsPart, TrustPart
from .parts.alert_intake import AlertIntakePart
from .parts.paging import ChannelsPart, HeartbeatsPart, IntegrationsPart, RoutesPart, TemplatesPart, TrialModePart
from .parts.part import ConfigurationDraft, ConfiguredInstallation, TableInEffect, TablePart
from .parts.sections import build_section_parts
from .parts.services import CorrectionsPart, RiskScansPart
from .parts.settings import SettingsPart
from .planning import FilePlanner
from .references import WRITTEN_REFERENCES, SecretMasker, WrittenReferences
from .schema import build_configuration_schema
from .stale_values import StaleValueFilter
from .tables import TABLES
from .written_file import WrittenFile

_PARTS = (
    *(SettingsPart, ChannelsPart, TemplatesPart, RoutesPart, TrialModePart, HeartbeatsPart, IntegrationsPart),
    *(AccountsPart, AlertIntakePart, TrustPart, CorrectionsPart, RiskScansPart),
)
_HEADING = (
    "#:schema ./incident-commander.schema.json",
    "# The configuration of Incident Commander. Apply it with `incident-commander config apply FILE`.",
    "# For your editor, write the schema with `incident-commander config schema > incident-commander.schema.json`.",
)
_NOT_FRESH = (
    "This change affects settings that control access, so a personal token or an old session cannot make it. "
    "Use the operator token, or run `incident-commander config apply` on the server."
)


@dataclass(frozen=True, slots=True)
class ExportedConfiguration:
    """The text of the configuration file, and the secret that each reference in it stands for."""

    text: str
    secrets: dict[str, str] = field(repr=False)


@dataclass(frozen=True, slots=True)
class ConfigurationFile:
    """Exports and applies the configuration file. Its methods raise NotSaved, and nothing has changed then.

    Attributes:
        editor: Records and announces a change.
        refresh: Makes this process use what is saved now.
    """

    installation: ConfiguredInstallation
    editor: SectionEditor
    refresh: Callable[[], Awaitable[None]]

    async def export(self) -> ExportedConfiguration:
        """Return the configuration in effect. The same configuration always gives the same text."""
        async with self.installation.database.read() as unit:
            tables, masker = await self._read(unit, TABLES)
        exported, references = await asyncio.to_thread(_format_export, tables, masker)
        if references != masker.written:  # From now on, each reference follows its secret through any edit.
            async with self.installation.database.write() as unit:
                values = EncryptedValues(self.installation.database, unit)
                if (await values.get(WRITTEN_REFERENCES) or {}) == masker.written:
                    await values.put(WRITTEN_REFERENCES, references)
        return exported

    async def export_text(self) -> str:
        """Return the configuration in effect as a file without secrets."""
        return (await self.export()).text

    def build_schema(self) -> JsonObject:
        """Return the JSON Schema of the file."""
        return build_configuration_schema()

    async def apply_locally(self, by: str, request: ConfigurationRequest, folder: Path) -> ConfigurationResult:
        """Apply a file in a folder of the server. It may name programs, local paths and access settings."""
        tables, planner, result = await self._plan(by, request, folder)
        return await self._store(by, tables, planner, result)

    async def apply_remotely(self, who: Operator, request: ConfigurationRequest) -> ConfigurationResult:
        """Apply a file that was sent through the API. A dry run reports it as a note if the caller may not apply it."""
        tables, planner, result = await self._plan(who.name, request, None)
        async with self.installation.database.read() as unit:
            refusal = await explain_editing_off(self.installation.settings, unit, grants_access=result.widens)
        if not refusal and result.widens and not has_fresh_sign_in(who):
            refusal = UNCONFIRMED_ADMIN if who.is_unconfirmed else _NOT_FRESH
        if refusal and result.changes:
            if not request.dry_run:
                raise ConfigurationForbidden(refusal)
            result = result.updated({"notes": (*result.notes, refusal)})
        return result if refusal else await self._store(who.name, tables, planner, result)

    async def _read(self, unit: Unit, names: Iterable[str]) -> tuple[dict[TablePart, TableInEffect], SecretMasker]:
        database = self.installation.database
        parts = (*(part(self.installation) for part in _PARTS), *build_section_parts(self.installation))
        by_name: dict[str, TablePart] = {part.name: part for part in parts}
        try:
            tables = {by_name[name]: await by_name[name].read(unit) for name in names}
            written = await EncryptedValues(database, unit).get(WRITTEN_REFERENCES)
        except Unreadable:
            raise NotSaved("The saved configuration cannot be decrypted. Restore the installation's key.") from None
        return tables, SecretMasker(database.seal, written or {})

    async def _plan(
        self, by: str, request: ConfigurationRequest, folder: Path | None
    ) -> tuple[dict[TablePart, TableInEffect], FilePlanner, ConfigurationResult]:
        database = self.installation.database
        file = await asyncio.to_thread(WrittenFile.parse, request.file_name, request.text)
        await self.refresh()
        async with database.read() as unit:
            tables, masker = await self._read(unit, [name for name in TABLES if name in file.tables])
            stale_values = await StaleValueFilter.load(unit, request.file_name, tables)
            sections = await read_sections(database, unit)
            templates = (await TemplatesPart(self.installation).read(unit)).content if "accounts" in file.tables else {}
        draft = ConfigurationDraft(
            by, sections.apply_to(self.installation.settings), bool(sections.keys_for_actions), templates
        )
        revision = await asyncio.to_thread(_compute_revision, tables, database.seal if folder is None else None)
        if request.revision not in ("", revision):
            raise ConfigurationOutdated
        planner = FilePlanner(file, request, folder, masker, draft, stale_values)
        await asyncio.to_thread(planner.plan, tables)
        result = ConfigurationResult(
            changes=tuple(planner.lines),
            notes=tuple(planner.list_notes()),
            warnings=(*planner.risks, *planner.doubts),
            widens=any(change.widens for change in planner.changes.values()),
            revision=revision,
        )
        return tables, planner, result

    async def _store(
        self, by: str, tables: dict[TablePart, TableInEffect], planner: FilePlanner, result: ConfigurationResult
    ) -> ConfigurationResult:
        if planner.request.dry_run:
            return result
        if planner.risks and not planner.request.revision:
            raise NotSaved(f"{' '.join(planner.risks)} To confirm this, send the revision that a dry run returns.")
        database = self.installation.database
        changed = join_with_and(list(planner.changes) or ["references to secrets"])
        summary = f"applied the configuration file, with {format_count(len(result.changes), 'change')} to {changed}"
        async with database.write() as unit:
            for part, before in tables.items():
                if not await part.is_unchanged(unit, before):
                    raise ConfigurationOutdated
            for change in planner.changes.values():
                await change.write(unit)
            await planner.stale_values.remember(unit)
            values = EncryptedValues(database, unit)
            await values.put(WRITTEN_REFERENCES, (await values.get(WRITTEN_REFERENCES) or {}) | planner.references)
            if not result.changes:
                return result
            # Any change to these tables counts as widening, even if it only restricts.
            headline = "changed settings that control access"
            await self.editor.record(unit, by, summary, widens=result.widens, headline=headline)
        await self.refresh()
        return result.updated({"is_applied": True})


def _compute_revision(tables: dict[TablePart, TableInEffect], seal: Callable[[bytes], str] | None) -> str:
    """Return a digest of some tables. It is keyed if it leaves the server, because they contain secrets.

    A command's dry run before the first start has no key yet.
    """
    content = f"configuration {[table.content for table in tables.values()]}".encode()
    return seal(content)[:32] if seal else sha256(content).hexdigest()


def _format_export(
    tables: dict[TablePart, TableInEffect], masker: SecretMasker
) -> tuple[ExportedConfiguration, WrittenReferences]:
    """Return the export, and the references to remember."""
    contents = {part.name: table.content for part, table in tables.items() if table.content}
    masked = masker.mask(contents)
    sources = sorted({value.source for _, value in walk_values(masked, ()) if isinstance(value, SecretReference)})
    needed = [f"#   {format_toml_value(source)[1:-1]}" for source in sources]
    if needed:
        needed.insert(0, "#\n# To rebuild the installation, you need these secrets:")
    text = "\n".join((*_HEADING, *needed, *format_toml_tables(masked), ""))
    references = {name: masker.build_references(name, content, masker.sources) for name, content in contents.items()}
    return ExportedConfiguration(text, {source: masker.values[source] for source in sources}), references
