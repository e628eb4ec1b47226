"""Lists where each part of the configuration comes from. The list contains no secret."""

from collections.abc import Iterator, Mapping
from decimal import Decimal
from pathlib import Path
from typing import Literal, get_origin

from incident_commander.core.base import Value
from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.configuration.saved_variables import read_saved_variables
from incident_commander.core.configuration.stored import SavedSections
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import Settings, get_setting_variable
from incident_commander.core.texts.wording import capitalise_first_letter

from ..operations import Operations

SAVED = "Saved in the browser or with config apply"
_FILE_SETTINGS = frozenset({"notify_file", *(section.setting for section in SECTIONS.values())})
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
    setup = operations.setup
    async with operations.database.read() as unit:
        applied = await read_saved_variables(operations.database, unit)
    return [
        *_list_sections(operations, await setup.sections.read()),
        *_list_saved_connections(operations),
        *_list_settings(setup.settings, applied),
    ]


def _list_sections(operations: Operations, saved: SavedSections) -> Iterator[ValueOrigin]:
    settings, problems = operations.setup.settings, operations.setup.connections.section_problems
    for name, section in SECTIONS.items():
        title, note = capitalise_first_letter(section.title), ""
        if problem := problems.get(name):
            note = "Its last valid version is in use" if problem.uses_last_good else "It is not in use"
            note += f": {problem.reason}"
        if settings.is_set(section.setting):
            if name in saved.texts and not note:
                note = "A saved version exists, but the file takes precedence."
            yield _describe_setting(settings, section.setting).updated({"name": title, "note": note})
        elif name in saved.texts:
            yield ValueOrigin(name=title, origin=SAVED, note=note)


def _list_saved_connections(operations: Operations) -> Iterator[ValueOrigin]:
    settings, saved = operations.setup.settings, operations.setup.connections.saved
    routes = "People, schedules and routes"
    if settings.is_set("notify_file"):
        yield _describe_setting(settings, "notify_file").updated({"name": routes})
    elif operations.notifications.routing.file is not None:
        yield ValueOrigin(name=routes, origin=SAVED)
    connections = {
        "Prometheus": saved.prometheus,
        "Language model": saved.model,
        "Notification channels": saved.channels,
    }
    for name, connection in connections.items():
        if connection:
            yield ValueOrigin(name=name, origin=SAVED)


def _list_settings(settings: Settings, applied_now: Mapping[str, object]) -> Iterator[ValueOrigin]:
    applied_at_start = settings.applied or {}
    for name in Settings.model_fields:
        is_waiting = applied_now.get(name) != applied_at_start.get(name)
        note = "A change from config apply waits for a restart." if is_waiting else ""
        if name in settings.model_fields_set - _FILE_SETTINGS and not _is_filled_in_default(settings, name):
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
