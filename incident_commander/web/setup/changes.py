"""Tests and saves connections, and saves corrections to the services, for the Setup page and for `init`."""

import secrets
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pydantic import BaseModel

from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import AnyText, ValueKey
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications
from incident_commander.telemetry.sources import Sources, add_prometheus_source

from .checks import SourceDiscovery, discover_services
from .corrections import TopologyClaim, convert_to_statements, list_saved_claims
from .entries import validate_channel_entry, validate_prometheus_entry
from .model_entry import ModelForm, list_connection_choices, validate_model_entry
from .saved import SavedChannel, SavedModel, SavedValues, load_saved

if TYPE_CHECKING:
    from .model_check import ModelCheck, Report

MAX_CHANNELS, MAX_STATEMENTS = 20, 1000


class NewMetrics(BaseModel):
    """A request to investigate the open incidents again, because metrics were connected."""

    id: AnyText


NEW_METRICS = ValueKey("saved/new metrics", NewMetrics)
_OFF_BY_DEFAULT = ("ai", "ai_text_in_messages")
"""The settings that take precedence even if the environment switches them off."""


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
        self._require_unset("prometheus_url")
        entry = validate_prometheus_entry(url, token, user, password)
        before = (await load_saved(self.database, self.settings)).prometheus
        if before is not None and before.url == entry.url:
            headers = {name: value for name, value in before.headers.items() if name.lower() != "authorization"}
            entry = replace(entry, headers=headers) if entry.token or entry.basic_auth else before
        sources = add_prometheus_source(Sources(), entry.source(self.settings))
        try:
            found = await discover_services(sources) if test else None
        finally:
            await sources.close()
        if found is not None and (failed := [row.detail for row in found.rows if row.state == "down"]):
            raise NotSaved(f"Nothing was saved. {failed[0]}")
        async with self.database.write() as unit:
            await SavedValues(self.database, unit).put_prometheus(entry)
            await unit.values.put(NEW_METRICS, NewMetrics(id=secrets.token_hex(8)))
            await record_settings_change(unit, by, f"connected {sources.list_states()[0].name}")
        return found

    async def disconnect_prometheus(self, by: str) -> None:
        """Remove the saved Prometheus connection and its credentials."""
        self._require_unset("prometheus_url")
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            saved = await values.read(self.settings)
            if saved.prometheus is None and "metrics" not in saved.unreadable:
                raise NotSaved("No Prometheus is saved.")
            await values.put_prometheus(None)
            await record_settings_change(unit, by, "disconnected Prometheus")

    async def add_channel(
        self, by: str, url: str, name: str = "", *, taken: Collection[str] = (), test: bool = True
    ) -> SavedChannel:
        """Send a test notification to a URL, and save the URL if the test succeeds.

        A URL that is already saved is tested but not saved again.

        Args:
            taken: The names that the routes file already uses.
        """
        self._require_unset("notify_urls")
        entry = _build_new_channel((await load_saved(self.database, self.settings)).channels, url, name, taken)
        if test:
            alone = Notifications(self.database, Routing([entry.channel()]), self.settings.resolved_public_url())
            (result,) = await alone.send_test(entry.name, by)
            if result.failure:
                raise NotSaved(f"Nothing was saved, because the test of {entry.name} failed: {result.failure}.")
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            channels = (await values.read(self.settings)).channels
            entry = _build_new_channel(channels, url, name, taken)  # another admin may have added one during the test
            if entry not in channels:
                await values.put_channels((*channels, entry))
                await record_settings_change(unit, by, f"added the notification channel {entry.name}")
        return entry

    async def remove_channel(self, by: str, name: str) -> None:
        self._require_unset("notify_urls")
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            channels = (await values.read(self.settings)).channels
            if all(each.name != name for each in channels):
                raise NotSaved("There is no saved channel with this name.")
            await values.put_channels(tuple(each for each in channels if each.name != name))
            await record_settings_change(unit, by, f"removed the notification channel {name}")

    async def connect_model(
        self, by: str, form: ModelForm, text_in_messages: bool | None, report: "Report | None"
    ) -> "ModelCheck | None":
        """Test a language model, and save it unless it cannot be used. A wrong answer does not prevent saving.

        Args:
            text_in_messages: Whether messages may contain the model's text, or None to leave that as it is.
            report: Receives the progress of the test. If it is None, the test is skipped and None is returned.
        """
        self._require_unset("ai")
        if text_in_messages is not None:
            self._require_unset("ai_text_in_messages")
        before = (await load_saved(self.database, self.settings)).model
        choices = list_connection_choices(validate_model_entry(form, before, self.settings), before, self.settings)
        # Only a test shows that the preferred choice works, so the safest one is saved without a test.
        entry, checked = (choices[-1], None) if report is None else await self._test_models(choices, report)
        async with self.database.write() as unit:
            await SavedValues(self.database, unit).put_model(entry)
            await record_settings_change(unit, by, f"connected {entry.name}")
            if text_in_messages is not None:
                await self._put_message_text(unit, by, text_in_messages)
        return checked

    async def _test_models(self, choices: list[SavedModel], report: "Report") -> "tuple[SavedModel, ModelCheck]":
        """Return the first choice that can be used, with the result of its test. Raises NotSaved if there is none."""
        from .model_check import check_model  # The clients of models load slowly.

        for entry in choices:
            checked = await check_model(self.database, entry.apply_to(self.settings), report)
            if checked.state != "down":
                return entry, checked
        raise NotSaved(f"The model was not saved. {checked.detail}")

    async def disconnect_model(self, by: str) -> None:
        """Remove the saved language model and its key."""
        self._require_unset("ai")
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            saved = await values.read(self.settings)
            if saved.model is None and "ai" not in saved.unreadable:
                raise NotSaved("No language model is saved.")
            await values.put_model(None)
            await record_settings_change(unit, by, "disconnected the language model")

    async def choose_message_text(self, by: str, is_allowed: bool) -> None:
        """Save whether notifications, the card and Slack may contain the model's own text."""
        self._require_unset("ai_text_in_messages")
        async with self.database.write() as unit:
            await self._put_message_text(unit, by, is_allowed)

    async def state(self, by: str, claims: Sequence[TopologyClaim]) -> None:
        """Save confirmed or corrected items. They replace what is saved about the same subjects and their aliases."""
        subjects, aliases = {c.subject for c in claims}, {c.value.lower() for c in claims if c.about == "alias"}
        subjects |= {
            TopologyClaim(c.service, "tool").subject for c in claims if c.about == "kind"
        }  # it is a service again
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            saved = list_saved_claims((await values.read(self.settings)).services)
            kept = [each for each in saved if each.subject not in subjects and each.service.lower() not in aliases]
            if len(kept) + len(claims) > MAX_STATEMENTS:
                raise NotSaved(f"At most {MAX_STATEMENTS:,} items can be saved. Use a topology file for more.")
            await values.put_services(convert_to_statements((*claims, *kept)))
            await record_settings_change(unit, by, f"stated that {format_shortened_list(list(map(str, claims)), 50)}")

    async def undo(self, by: str, sentence: str) -> None:
        """Remove the saved item that a sentence describes, or all of them if the sentence is empty."""
        async with self.database.write() as unit:
            values = SavedValues(self.database, unit)
            saved = list_saved_claims((await values.read(self.settings)).services)
            if (kept := [each for each in saved if sentence and str(each) != sentence]) == saved:
                raise NotSaved("This has already been undone.")
            await values.put_services(convert_to_statements(kept))
            await record_settings_change(
                unit, by, f"undid the statement that {sentence}" if sentence else "undid all statements"
            )

    async def _put_message_text(self, unit: Unit, by: str, is_allowed: bool) -> None:
        await SavedValues(self.database, unit).put_text_in_messages(is_allowed)
        await record_settings_change(
            unit, by, f"{'allowed' if is_allowed else 'disallowed'} the model's text in messages"
        )

    def _require_unset(self, setting: str) -> None:
        is_set = self.settings.is_given(setting) if setting in _OFF_BY_DEFAULT else self.settings.is_set(setting)
        if is_set:
            raise NotSaved(
                f"This is set by {describe_setting_origin(setting)}, which takes precedence. Change it there."
            )


def _build_new_channel(channels: tuple[SavedChannel, ...], url: str, name: str, taken: Collection[str]) -> SavedChannel:
    if known := next((each for each in channels if each.url == url.strip()), None):
        return known
    if len(channels) >= MAX_CHANNELS:
        raise NotSaved(f"At most {MAX_CHANNELS} channels can be saved. Use a routes file for more.")
    return validate_channel_entry(url, name, (*taken, *(each.name for each in channels)))
