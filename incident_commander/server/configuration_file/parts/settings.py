"""The table `[settings]`. What the Setup page can hold is stored there, and the rest as saved variables."""

import json
import secrets
from dataclasses import dataclass, replace
from decimal import Decimal
from pathlib import Path
from urllib.parse import parse_qsl

from pydantic import SecretStr

from incident_commander.core.configuration.origins import describe_setting_origin, is_set_by_variable
from incident_commander.core.configuration.saved_variables import (
    UNSAVED_SETTINGS,
    read_saved_variables,
    write_saved_variables,
)
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import Settings, get_setting_default, get_setting_variable
from incident_commander.core.store import Unit
from incident_commander.core.store.new_installation import NEW_INSTALLATION
from incident_commander.core.texts.wording import join_with_and
from incident_commander.web.setup.changes import NEW_METRICS, NewMetrics
from incident_commander.web.setup.entries import validate_prometheus_entry
from incident_commander.web.setup.saved import Saved, SavedModel, SavedPrometheus, SavedValues

from ...operating.parts import ESSENTIAL, PARTS
from ...operating.preflight import require_startable
from ..documents import BadContent, Content, walk_values
from ..tables import SettingsTable
from .part import ConfigurationDraft, TableChange, TableInEffect, TablePart

Values = dict[str, Content]

_PROMETHEUS = ("prometheus_url", "prometheus_token", "prometheus_basic_auth", "prometheus_headers", "prometheus_sigv4")
_ENDPOINT = ("ai", "ai_base_url", "ai_model", "ai_api_key")
_MODEL = (*_ENDPOINT, "ai_region", "model_ids")
_TEXT_IN_MESSAGES = "ai_text_in_messages"
_OWN_TABLES = {
    "notify_urls": "channels",
    "notify_file": "routes",
    **{section.setting: name for name, section in SECTIONS.items()},
}


@dataclass(frozen=True, slots=True)
class _Stored:
    """The saved variables, and the connections of the Setup page that no variable overrides.

    Attributes:
        implied: The settings whose default differs from that of a new installation.
    """

    variables: Values
    implied: Values
    prometheus: SavedPrometheus | None
    model: SavedModel | None
    text_in_messages: bool | None


class SettingsPart(TablePart):
    """The settings that have a variable."""

    name = "settings"

    async def read(self, unit: Unit) -> TableInEffect:
        variables = await read_saved_variables(self.database, unit)
        values = _convert_to_plain(variables) | self._read_environment()
        saved = await read_setup_values(self, unit)
        stored = _Stored(
            variables,
            {} if await unit.values.has(NEW_INSTALLATION) else {"browser_editing": "basic"},
            None if values.get("prometheus_url") else saved.prometheus,
            None if "ai" in values else saved.model,
            None if _TEXT_IN_MESSAGES in values else saved.text_in_messages,
        )
        # A connection of the Setup page never uses the credentials in variables.
        unused = (*(_PROMETHEUS if stored.prometheus else ()), *(_ENDPOINT if stored.model else ()))
        in_effect = _list_setup_values(stored) | {name: value for name, value in values.items() if name not in unused}
        if stored.model and stored.model.model_ids:
            in_effect["model_ids"] = stored.model.model_ids | values.get("model_ids", {})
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
        related = (part.settings for part in PARTS if changed.intersection(part.settings))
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

        async def write(unit: Unit) -> None:
            await self._write(unit, before.stored, after)

        old, new = before.stored.variables, after.variables
        waiting = sorted(name for name in old | new if old.get(name) != new.get(name))
        notes = [f"Restart every worker to apply {join_with_and(waiting)}."] if waiting else []
        return TableChange(write, widens=True, notes=notes)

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
            except (ValueError, RecursionError):
                raise BadContent((self.name, "ai_parameters"), "write a table, or a JSON object as a text") from None
        validated = self.validate(values)
        return {name: getattr(validated, name) for name in values}

    async def _write(self, unit: Unit, before: _Stored, after: _Stored) -> None:
        values = SavedValues(self.database, unit)
        await write_saved_variables(self.database, unit, after.variables)
        if after.prometheus != before.prometheus:
            await values.put_prometheus(after.prometheus)
            await unit.values.put(NEW_METRICS, NewMetrics(id=secrets.token_hex(8)))
        if after.model != before.model:
            await values.put_model(after.model)
        if after.text_in_messages != before.text_in_messages:
            await values.put_text_in_messages(after.text_in_messages)


async def read_setup_values(part: TablePart, unit: Unit) -> Saved:
    """Return what the Setup page has saved, even if a variable overrides it. Raises NotSaved if it is unreadable."""
    saved = await SavedValues(part.database, unit).read(Settings.model_construct())
    if problems := saved.problems():
        raise NotSaved(problems[0].detail)
    return saved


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


def _list_setup_values(stored: _Stored) -> Values:
    values: Values = {}
    if prometheus := stored.prometheus:
        held = prometheus.url, prometheus.token, prometheus.basic_auth, prometheus.headers, prometheus.sigv4
        values |= zip(_PROMETHEUS, held, strict=True)
    if stored.model:
        connected = stored.model.apply_to(Settings.model_construct())
        values |= {name: _reveal(getattr(connected, name)) for name in _MODEL}
    values = {name: value for name, value in values.items() if value}
    return values if stored.text_in_messages is None else values | {_TEXT_IN_MESSAGES: stored.text_in_messages}


def _store(before: _Stored, values: Values, changed: set[str], given: Values) -> _Stored:
    """Return how to store the values. A connection is stored for the Setup page if that page can hold it exactly."""
    after, moved = before, set(changed)
    if changed.intersection(_PROMETHEUS):
        after = replace(after, prometheus=_build_prometheus(values))
        if not _is_exact(after, values, _PROMETHEUS) or (given.keys() & _PROMETHEUS and not before.prometheus):
            after = replace(after, prometheus=None)
        moved.update(_PROMETHEUS)
    if changed.intersection(_MODEL):
        after = replace(after, model=_build_model(values))
        if not _is_exact(after, values, _MODEL) or (given.keys() & _ENDPOINT and not before.model):
            after = replace(after, model=None)
        moved.update(_MODEL)
    if _TEXT_IN_MESSAGES in changed:
        after = replace(after, text_in_messages=values.get(_TEXT_IN_MESSAGES))
    variables = {name: value for name, value in before.variables.items() if name not in moved}
    variables |= {name: values[name] for name in sorted(moved - _list_setup_values(after).keys()) if name in values}
    if isinstance(variables.get("ai_parameters"), str):
        variables["ai_parameters"] = json.loads(variables["ai_parameters"])
    return replace(after, variables=variables)


def _list_variable_groups(before: _Stored, after: _Stored) -> set[str]:
    """Return the settings of each connection that moves from the Setup page to the saved variables."""
    prometheus = _PROMETHEUS if before.prometheus and "prometheus_url" in after.variables else ()
    return {*prometheus, *(_ENDPOINT if before.model and "ai" in after.variables else ())}


def _is_exact(stored: _Stored, values: Values, names: tuple[str, ...]) -> bool:
    held = _list_setup_values(stored)
    return all(held.get(name) == values.get(name) for name in names)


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


def _require_usable(settings: Settings, changed: set[str]) -> None:
    """Run the checks of a start that concern the changed settings."""
    for part in PARTS:
        if (names := changed.intersection(part.settings)) and (problem := part.find_problem(settings)):
            raise BadContent(("settings", min(names)), problem)
    if names := changed.intersection(ESSENTIAL):
        try:
            require_startable(settings, settings.host)
        except Exception as error:  # noqa: BLE001 - whatever is wrong, it would prevent the next start
            raise BadContent(("settings", min(names)), str(error)) from None
