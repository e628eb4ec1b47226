"""The table `[settings]`. What the Setup page can hold is stored there, and the rest as saved variables."""

import json
import secrets
from collections.abc import Callable
from dataclasses import dataclass, replace
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

from pydantic import SecretStr

from incident_commander.core.configuration.origins import describe_setting_origin, is_set_by_variable
from incident_commander.core.configuration.saved_value import SavedValue
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES, UNSAVED_SETTINGS
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content, walk_values
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import Settings, get_setting_default, get_setting_variable
from incident_commander.core.store import Unit
from incident_commander.core.store.new_installation import NEW_INSTALLATION
from incident_commander.core.texts.wording import join_with_and
from incident_commander.web.setup.changes import NEW_METRICS, NewMetrics
from incident_commander.web.setup.entries import validate_prometheus_entry
from incident_commander.web.setup.saved import (
    MODEL_SETTINGS,
    SAVED_MODEL,
    SAVED_PROMETHEUS,
    SAVED_TEXT_IN_MESSAGES,
    SavedModel,
    SavedPrometheus,
    list_setup_variables,
)

from ...operating.parts import ESSENTIAL, PARTS
from ...operating.preflight import require_startable
from ..tables import SettingsTable
from .part import ConfigurationDraft, TableChange, TableInEffect, TablePart

Values = dict[str, Content]

_PROMETHEUS = ("prometheus_url", "prometheus_token", "prometheus_basic_auth", "prometheus_headers", "prometheus_sigv4")
_OWN_TABLES = {
    "notify_urls": "channels",
    "notify_file": "routes",
    **{file.setting: name for name, file in SECTIONS.items()},
}


@dataclass(frozen=True, slots=True)
class _Stored:
    """The saved variables, and the connections of the Setup page that no variable overrides.

    Attributes:
        implied: The settings whose default differs from that of a new installation.
        setup: Settings that contain those connections.
    """

    variables: Values
    implied: Values
    setup: Settings


class _Connection(NamedTuple):
    """Settings that the Setup page saves as one value.

    Attributes:
        exclusive: Those of them whose variables the saved value never uses, because they hold credentials.
        build: Returns the value for some settings, or None if the Setup page cannot hold it.
    """

    saved: SavedValue[Any]
    names: tuple[str, ...]
    exclusive: tuple[str, ...]
    build: Callable[[Values], object]


class SettingsPart(TablePart):
    """The settings that have a variable."""

    name = "settings"

    async def read(self, unit: Unit) -> TableInEffect:
        variables = await SAVED_VARIABLES.read(self.database, unit) or {}
        values = _convert_to_plain(variables) | self._read_environment()
        setup, unused = Settings.model_construct().model_copy(update=values), set[str]()
        for connection in _CONNECTIONS:
            if not connection.saved.is_overridden(setup):
                value = await self.read_saved(connection.saved, unit)
                setup = connection.saved.apply_to(setup, value)
                unused.update(connection.exclusive if value else ())
        implied = {} if await unit.values.has(NEW_INSTALLATION) else {"browser_editing": "basic"}
        stored, held = _Stored(variables, implied, setup), list_setup_variables(setup)
        in_effect = held | {name: value for name, value in values.items() if name not in unused}
        if "model_ids" in held:
            in_effect["model_ids"] = held["model_ids"] | values.get("model_ids", {})
        return TableInEffect(dict(sorted((stored.implied | in_effect).items())), stored=stored)

    def prune(self, before: TableInEffect, written: Content) -> Content:
        given = self._read_environment()
        kept = {name: value for name, value in before.content.items() if name in given}
        return before.stored.implied | kept | written

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        for name in content:
            if name in _OWN_TABLES:
                raise BadContent((self.name, name), f"write this in the table [{_OWN_TABLES[name]}] instead")
            if name in UNSAVED_SETTINGS:
                variable = get_setting_variable(name)
                raise BadContent((self.name, name), f"it cannot be saved, so set {variable} on the server instead")
        changed = {name: value for name, value in content.items() if value != before.content.get(name)}
        return dict(sorted((content | _convert_to_plain(self._parse(changed))).items()))

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        changed = {name for name in before.content | content if before.content.get(name) != content.get(name)}
        given = self._read_environment()
        if overridden := sorted(changed & given.keys()):
            raise BadContent((self.name, overridden[0]), describe_precedence(overridden[0]))
        # This process may not use all saved values of a part yet, and they are checked together.
        related = (part.read_settings for part in PARTS if changed.intersection(part.read_settings))
        checked = changed.union(*related) & SettingsTable.model_fields.keys()
        values = self._parse({name: content[name] for name in checked if name in content})
        draft.settings = draft.settings.model_copy(
            update={name: values.get(name, get_setting_default(name)) for name in checked}
        )
        _require_usable(draft.settings, changed)
        after = _store(before.stored, {name: content[name] for name in content if name not in given}, changed, given)
        if unused := sorted(given.keys() & _list_variable_groups(before.stored, after) - content.keys()):
            problem = f"{describe_setting_origin(unused[0])} would be used for this connection too, so unset it first"
            raise BadContent((self.name, min(changed)), problem)

        old, new = before.stored.variables, after.variables
        live = {name for part in PARTS if part.live for name in part.settings}
        waiting = sorted(name for name in (old | new).keys() - live if old.get(name) != new.get(name))
        notes = [f"Restart every worker to apply {join_with_and(waiting)}."] if waiting else []
        return TableChange(lambda unit: self._write(unit, before.stored, after), widens=True, notes=notes)

    def _read_environment(self) -> Values:
        values = {}
        for name in SettingsTable.model_fields:
            if is_set_by_variable(name, self.settings):
                off = self.settings.switched_off(name)
                value = off.configured.get(name) if off else getattr(self.settings, name)
                if value is not None and not (off and value == get_setting_default(name)):
                    values[name] = value
        return _convert_to_plain(values)

    def _parse(self, values: Values) -> Values:
        if isinstance(parameters := values.get("ai_parameters"), str):
            try:
                values = values | {"ai_parameters": json.loads(parameters)}
            except ValueError, RecursionError:
                raise BadContent((self.name, "ai_parameters"), "write a table, or a JSON object as a text") from None
        validated = self.validate(values)
        return {name: getattr(validated, name) for name in values}

    async def _write(self, unit: Unit, before: _Stored, after: _Stored) -> None:
        await SAVED_VARIABLES.write(self.database, unit, after.variables)
        for saved, *_ in _CONNECTIONS:
            if saved.find(after.setup) != saved.find(before.setup):
                await saved.write(self.database, unit, saved.find(after.setup))
        if SAVED_PROMETHEUS.find(after.setup) != SAVED_PROMETHEUS.find(before.setup):
            await unit.values.put(NEW_METRICS, NewMetrics(id=secrets.token_hex(8)))


def describe_precedence(setting: str) -> str:
    """Say that a variable defines something differently, and what to do."""
    return (
        f"it differs from {describe_setting_origin(setting)} of the server, which takes precedence. Change it there, "
        "remove it from this file, or unset the variable"
    )


def _convert_to_plain(values: Values) -> Values:
    plain = {name: _reveal(value) for name, value in values.items()}
    if any(value is None for _, value in walk_values(plain.get("ai_parameters", {}), ())):
        plain["ai_parameters"] = json.dumps(plain["ai_parameters"])  # TOML has no null.
    if "prometheus_url" in plain:
        plain["prometheus_url"] = plain["prometheus_url"].rstrip("/")
    return plain


def _reveal(value: Content) -> Content:
    if isinstance(value, dict):
        return {key: _reveal(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return list(map(_reveal, value))
    if isinstance(value, SecretStr):
        return value.get_secret_value()
    if isinstance(value, Path):
        return str(value.absolute())
    return float(value) if isinstance(value, Decimal) else value


def _store(before: _Stored, values: Values, changed: set[str], given: Values) -> _Stored:
    """Return how to store the values. A connection is stored for the Setup page if that page can hold it exactly."""
    setup, moved = before.setup, set(changed)
    for saved, names, exclusive, build in _CONNECTIONS:
        if changed.intersection(names):
            held = list_setup_variables(setup := saved.apply_to(setup, build(values)))
            is_exact = all(held.get(name) == values.get(name) for name in names)
            if not is_exact or (given.keys() & exclusive and not saved.find(before.setup)):
                setup = saved.apply_to(setup, None)
            moved.update(names)
    variables = {name: value for name, value in before.variables.items() if name not in moved}
    variables |= {name: values[name] for name in sorted(moved - list_setup_variables(setup).keys()) if name in values}
    if isinstance(variables.get("ai_parameters"), str):
        variables["ai_parameters"] = json.loads(variables["ai_parameters"])
    return replace(before, variables=variables, setup=setup)


def _list_variable_groups(before: _Stored, after: _Stored) -> set[str]:
    """Return the settings of each connection that moves from the Setup page to the saved variables."""
    return {
        name
        for saved, _, exclusive, _ in _CONNECTIONS
        if saved.find(before.setup) and saved.setting in after.variables
        for name in exclusive
    }


def _build_prometheus(values: Values) -> SavedPrometheus | None:
    user, _, password = values.get("prometheus_basic_auth", "").partition(":")
    try:
        entry = validate_prometheus_entry(
            values.get("prometheus_url", ""), values.get("prometheus_token", ""), user, password
        )
    except NotSaved:  # The variables allow more than the Setup page does, and they have been checked.
        return None
    return replace(entry, headers=values.get("prometheus_headers", {}), sigv4=values.get("prometheus_sigv4", ""))


def _build_model(values: Values) -> SavedModel | None:
    if values.get("ai", "off") == "off":
        return None
    url, _, query = values.get("ai_base_url", "").partition("?")
    model, key, region = (values.get(name, "") for name in ("ai_model", "ai_api_key", "ai_region"))
    model_ids = values.get("model_ids", {})
    return SavedModel(values["ai"], url, model, key, dict(parse_qsl(query)), region, secrets.token_hex(8), model_ids)


_CONNECTIONS = (
    _Connection(SAVED_PROMETHEUS, _PROMETHEUS, _PROMETHEUS, _build_prometheus),
    _Connection(SAVED_MODEL, MODEL_SETTINGS, ("ai", "ai_base_url", "ai_model", "ai_api_key"), _build_model),
    _Connection(SAVED_TEXT_IN_MESSAGES, ("ai_text_in_messages",), (), lambda values: values.get("ai_text_in_messages")),
)


def _require_usable(settings: Settings, changed: set[str]) -> None:
    """Run the checks of a start that concern the changed settings."""
    for part in PARTS:
        if (names := changed.intersection(part.read_settings)) and (problem := part.find_problem(settings)):
            raise BadContent(("settings", min(names)), problem)
    if names := changed.intersection(ESSENTIAL):
        try:
            require_startable(settings, settings.host)
        except Exception as error:  # noqa: BLE001 - whatever is wrong, it would prevent the next start
            raise BadContent(("settings", min(names)), str(error)) from None
