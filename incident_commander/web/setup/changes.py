"""Tests and saves connections, and saves corrections to the services, for the Setup page and for `init`."""

import secrets
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from pydantic import BaseModel

from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.configuration.saved_value import SavedValue
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings, get_setting_variable
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import AnyText, ValueKey
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.sources import Sources, add_prometheus_source
from incident_commander.telemetry.topology_file import Statements

from .checks import SourceDiscovery, discover_services
from .corrections import TopologyClaim, convert_to_statements, list_saved_claims
from .entries import validate_channel_entry, validate_prometheus_entry
from .model_entry import ModelForm, list_connection_choices, validate_model_entry
from .saved import (
    AI_RESOURCE_SETTINGS,
    SAVED_CHANNELS,
    SAVED_CORRECTIONS,
    SAVED_MODEL,
    SAVED_PROMETHEUS,
    SAVED_TEXT_IN_MESSAGES,
    SavedChannel,
    SavedModel,
)

if TYPE_CHECKING:
    from .model_check import ModelCheck, Report


MAX_CHANNELS, MAX_STATEMENTS = 20, 1000


class NewMetrics(BaseModel):
    """A request to investigate the open incidents again, because metrics were connected."""

    id: AnyText


NEW_METRICS = ValueKey("saved/new metrics", NewMetrics)


@dataclass(frozen=True, slots=True)
class SettingsEditor:
    """Edits the saved settings and records each change in the ledger, without secrets. Methods can raise NotSaved."""

    database: Database
    settings: Settings

    async def connect_prometheus(
        self, by: str, url: str, token: str = "", user: str = "", password: str = "", *, test: bool = True
    ) -> SourceDiscovery | None:
        """Test and save a Prometheus connection. Return the discovered services, or None if the test is skipped.

        If the URL is unchanged, the saved headers are kept, and so are the credentials unless new ones are given.
        """
        before = await self._load(SAVED_PROMETHEUS)
        entry = validate_prometheus_entry(url, token, user, password)
        if before is not None and before.url == entry.url:
            headers = {name: value for name, value in before.headers.items() if name.lower() != "authorization"}
            entry = replace(entry, headers=headers) if entry.token or entry.basic_auth else before
        sources = add_prometheus_source(Sources(), PrometheusSource(entry.locate(self.settings)))
        try:
            found = await discover_services(sources) if test else None
        finally:
            await sources.close()
        if found is not None and (failed := [row.detail for row in found.rows if row.state == "down"]):
            raise NotSaved(f"Nothing was saved. {failed[0]}")
        async with self.database.write() as unit:
            await unit.values.put(NEW_METRICS, NewMetrics(id=secrets.token_hex(8)))
            await self._save(unit, by, SAVED_PROMETHEUS, entry, f"connected {sources.list_states()[0].name}")
        return found

    async def disconnect_prometheus(self, by: str) -> None:
        """Remove the saved Prometheus connection and its credentials."""
        await self._remove(by, SAVED_PROMETHEUS, "No Prometheus is saved.", "disconnected Prometheus")

    async def add_channel(
        self, by: str, url: str, name: str = "", *, taken: Collection[str] = (), test: bool = True
    ) -> SavedChannel:
        """Send a test notification to a URL, and save the URL if the test succeeds.

        A URL that is already saved is tested but not saved again.

        Args:
            taken: The names that the routes file already uses.
        """
        entry = _build_new_channel(await self._load(SAVED_CHANNELS) or (), url, name, taken)
        if test:
            alone = Notifications(self.database, Routing([entry.channel()]), self.settings.resolved_public_url())
            (result,) = await alone.send_test(entry.name, by)
            if result.failure:
                raise NotSaved(f"Nothing was saved, because the test of {entry.name} failed: {result.failure}.")
        async with self.database.write() as unit:
            channels = await self._read(unit, SAVED_CHANNELS) or ()
            entry = _build_new_channel(channels, url, name, taken)  # another admin may have added one during the test
            if entry not in channels:
                await self._save(
                    unit, by, SAVED_CHANNELS, (*channels, entry), f"added the notification channel {entry.name}"
                )
        return entry

    async def remove_channel(self, by: str, name: str) -> None:
        async with self.database.write() as unit:
            channels = await self._read(unit, SAVED_CHANNELS) or ()
            if (kept := tuple(channel for channel in channels if channel.name != name)) == channels:
                raise NotSaved("There is no saved channel with this name.")
            await self._save(unit, by, SAVED_CHANNELS, kept, f"removed the notification channel {name}")

    async def connect_model(
        self, by: str, form: ModelForm, text_in_messages: bool | None, report: Report | None
    ) -> ModelCheck | None:
        """Test a language model, and save it unless it cannot be used. A wrong answer does not prevent saving.

        Args:
            text_in_messages: Whether messages may contain the model's text, or None to leave that as it is.
            report: Receives the progress of the test. If it is None, the test is skipped and None is returned.
        """
        before = await self._load(SAVED_MODEL)
        if text_in_messages is not None:
            self._require_unset(SAVED_TEXT_IN_MESSAGES)
        choices = list_connection_choices(validate_model_entry(form, before, self.settings), before, self.settings)
        # Only a test shows that the preferred choice works, so the safest one is saved without a test.
        entry, checked = (choices[-1], None) if report is None else await self._test_models(choices, report)
        async with self.database.write() as unit:
            await self._save(unit, by, SAVED_MODEL, entry, f"connected {entry.name}")
            if text_in_messages is not None:
                await self._put_message_text(unit, by, text_in_messages)
        return checked

    async def _test_models(self, choices: list[SavedModel], report: Report) -> tuple[SavedModel, ModelCheck]:
        """Return the first choice that can be used, with the result of its test. Raises NotSaved if there is none."""
        from .model_check import check_model  # The clients of models load slowly.

        for entry in choices:
            checked = await check_model(self.database, entry.apply_to(self.settings), report)
            if checked.state != "down":
                return entry, checked
        raise NotSaved(f"The model was not saved. {checked.detail}")

    async def disconnect_model(self, by: str) -> None:
        """Remove the saved language model and its key."""
        await self._remove(by, SAVED_MODEL, "No language model is saved.", "disconnected the language model")

    async def save_ai_resources(self, by: str, ids: Mapping[str, str]) -> None:
        """Save the settings that identify AI resources. A setting that is already saved is kept."""
        async with self.database.write() as unit:
            variables = await SAVED_VARIABLES.read(self.database, unit) or {}
            if new := {name: id for name, id in ids.items() if not variables.get(name)}:
                listed = ", ".join(f"{get_setting_variable(name)}={id}" for name, id in new.items())
                await self._save(
                    unit, by, SAVED_VARIABLES, {**variables, **new}, f"turned on AWS AI services: {listed}"
                )

    async def remove_ai_resources(self, by: str) -> None:
        """Stop using the saved AI resources. Nothing is deleted in AWS."""
        async with self.database.write() as unit:
            variables = await SAVED_VARIABLES.read(self.database, unit) or {}
            kept = {name: value for name, value in variables.items() if name not in AI_RESOURCE_SETTINGS}
            if kept == variables:
                raise NotSaved("No guardrail, memory or knowledge base is saved.")
            await self._save(unit, by, SAVED_VARIABLES, kept, "turned off the guardrail, memory and knowledge base")

    async def choose_message_text(self, by: str, is_allowed: bool) -> None:
        """Save whether notifications, the card and Slack may contain the model's own text."""
        self._require_unset(SAVED_TEXT_IN_MESSAGES)
        async with self.database.write() as unit:
            await self._put_message_text(unit, by, is_allowed)

    async def state(self, by: str, claims: Sequence[TopologyClaim]) -> None:
        """Save confirmed or corrected items. They replace what is saved about the same subjects and their aliases."""
        subjects, aliases = {c.subject for c in claims}, {c.value.lower() for c in claims if c.about == "alias"}
        subjects |= {
            TopologyClaim(c.service, "tool").subject for c in claims if c.about == "kind"
        }  # it is a service again
        async with self.database.write() as unit:
            saved = list_saved_claims(await self._read(unit, SAVED_CORRECTIONS) or Statements())
            kept = [each for each in saved if each.subject not in subjects and each.service.lower() not in aliases]
            if len(kept) + len(claims) > MAX_STATEMENTS:
                raise NotSaved(f"At most {MAX_STATEMENTS:,} items can be saved. Use a topology file for more.")
            await self._save_claims(
                unit, by, (*claims, *kept), f"stated that {format_shortened_list(list(map(str, claims)), 50)}"
            )

    async def undo(self, by: str, sentence: str) -> None:
        """Remove the saved item that a sentence describes, or all of them if the sentence is empty."""
        async with self.database.write() as unit:
            saved = list_saved_claims(await self._read(unit, SAVED_CORRECTIONS) or Statements())
            if (kept := [each for each in saved if sentence and str(each) != sentence]) == saved:
                raise NotSaved("This has already been undone.")
            await self._save_claims(
                unit, by, kept, f"undid the statement that {sentence}" if sentence else "undid all statements"
            )

    async def _save_claims(self, unit: Unit, by: str, claims: Sequence[TopologyClaim], summary: str) -> None:
        # This raises ValueError if the statements could not be read back.
        statements = Statements.model_validate(convert_to_statements(claims).model_dump())
        await self._save(unit, by, SAVED_CORRECTIONS, statements, summary)

    async def _put_message_text(self, unit: Unit, by: str, is_allowed: bool) -> None:
        summary = f"{'allowed' if is_allowed else 'disallowed'} the model's text in messages"
        await self._save(unit, by, SAVED_TEXT_IN_MESSAGES, is_allowed, summary)

    async def _load[T](self, saved: SavedValue[T]) -> T | None:
        async with self.database.read(urgent=True) as unit:
            return await self._read(unit, saved)

    async def _read[T](self, unit: Unit, saved: SavedValue[T]) -> T | None:
        """Return a value that is about to be changed. An unreadable one counts as missing, so it can be replaced."""
        self._require_unset(saved)
        return saved.find(await saved.add_to(self.settings, self.database, unit))

    async def _save[T](self, unit: Unit, by: str, saved: SavedValue[T], value: T | None, summary: str) -> None:
        await saved.write(self.database, unit, value)
        await record_settings_change(unit, by, summary)

    async def _remove(self, by: str, saved: SavedValue[Any], if_missing: str, summary: str) -> None:
        self._require_unset(saved)
        async with self.database.write() as unit:
            if await saved.read_revision(unit) is None:
                raise NotSaved(if_missing)
            await self._save(unit, by, saved, None, summary)

    def _require_unset(self, saved: SavedValue[Any]) -> None:
        if saved.is_overridden(self.settings):
            origin = describe_setting_origin(saved.setting)
            raise NotSaved(f"This is set by {origin}, which takes precedence. Change it there.")


def _build_new_channel(channels: tuple[SavedChannel, ...], url: str, name: str, taken: Collection[str]) -> SavedChannel:
    if known := next((each for each in channels if each.url == url.strip()), None):
        return known
    if len(channels) >= MAX_CHANNELS:
        raise NotSaved(f"At most {MAX_CHANNELS} channels can be saved. Use a routes file for more.")
    return validate_channel_entry(url, name, (*taken, *(each.name for each in channels)))
