"""Lists where each part of the configuration comes from. The list contains no secret."""

from collections.abc import Iterator, Mapping
from decimal import Decimal
from pathlib import Path
from typing import Literal, get_origin

from incident_commander.core.base import Value
from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.configuration.section_versions import SectionVersion
from incident_commander.core.configuration.stored import SavedSections
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import Settings, get_setting_variable
from incident_commander.core.texts.wording import capitalise_first_letter

from ..operations import Operations

SAVED = "Saved in the browser or with config apply"
_SET_AT_START = {
    "host": "The option --host of the command up, or IC_HOST",
    "port": "The option --port of the command up, or IC_PORT",
    "data_dir": "IC_DATA_DIR in the environment or in .env",
}
"""The command `up` passes these to the server as variables, wherever their values come from."""


class ValueOrigin(Value):
    """A section or a setting that is configured.

    Attributes:
        value: The value or the file's path. It is empty for a text, because a text can contain a secret.
        note: Says why something else than the admin may expect is in effect. It is usually empty.
    """

    name: str
    origin: str
    value: str = ""
    note: str = ""


async def list_value_origins(operations: Operations) -> list[ValueOrigin]:
    """Return the sections, what was saved on Setup, and the settings that do not have their default."""
    setup, configuration = operations.setup, operations.setup.connections.configuration
    async with operations.database.read() as unit:
        applied = await SAVED_VARIABLES.read(operations.database, unit) or {}
    saved, settings, versions = await setup.sections.read(), configuration.variables, configuration.versions
    sections = (_describe_section(version, settings, saved) for version in versions.values())
    return [*filter(None, sections), *_list_settings(settings, applied, versions)]


def _describe_section(version: SectionVersion, settings: Settings, saved: SavedSections) -> ValueOrigin | None:
    """Return the origin of a section that has a file or is saved. Its other settings have rows of their own."""
    section, note = version.section, _describe_problem(version)
    if (source := section.file or section.saved) is None:
        return None
    title, has_text = capitalise_first_letter(source.title), any(SECTIONS[name] is source for name in saved.texts)
    if section.file and settings.is_set(source.setting):
        note = note or ("A saved version exists, but the file takes precedence." if has_text else "")
        return _describe_setting(settings, source.setting).updated({"name": title, "note": note})
    is_saved = has_text or section.find_saved(version.settings) or (version.problem and version.problem.is_saved)
    return ValueOrigin(name=title, origin=SAVED, note=note) if is_saved else None


def _describe_problem(version: SectionVersion) -> str:
    if version.problem is None:
        return ""
    effect = "Its last valid version is in use" if version.problem.uses_last_good else "It is not in use"
    return f"{effect}: {version.problem.reason}"


def _list_settings(
    settings: Settings, applied_now: Mapping[str, object], versions: Mapping[ConfigurationSection, SectionVersion]
) -> Iterator[ValueOrigin]:
    applied_at_start, files = settings.applied or {}, {section.file.setting for section in versions if section.file}
    live = {name: version for section, version in versions.items() if section.live for name in section.settings}
    for name in Settings.model_fields:
        is_waiting = name not in live and applied_now.get(name) != applied_at_start.get(name)
        note = "A change from config apply waits for a restart." if is_waiting else ""
        if name in settings.model_fields_set - files and not _is_filled_in_default(settings, name):
            note = _describe_problem(live[name]) if name in live else note
            yield _describe_setting(settings, name).updated({"note": note})
        elif is_waiting:
            yield ValueOrigin(name=get_setting_variable(name), origin="The default", note=note)


def _is_filled_in_default(settings: Settings, name: str) -> bool:
    """Return whether a setting has its default, and is one of those that the server sets at every start."""
    if name not in (*_SET_AT_START, "allowed_origins"):
        return False
    default = Settings.model_fields[name].get_default(call_default_factory=True)
    return getattr(settings, name) in (default, default.resolve() if isinstance(default, Path) else default)


def _describe_setting(settings: Settings, name: str) -> ValueOrigin:
    value = getattr(settings, name)
    is_choice = get_origin(Settings.model_fields[name].annotation) is Literal
    is_harmless = is_choice or isinstance(value, Path | int | float | Decimal)
    origin = _SET_AT_START.get(name) or describe_setting_origin(name, settings)
    return ValueOrigin(name=get_setting_variable(name), origin=origin, value=str(value) if is_harmless else "")
