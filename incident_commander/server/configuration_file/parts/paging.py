"""The tables that say who is paged and how: channels, templates, routes, trial mode, heartbeats and integrations."""

import asyncio
from collections import Counter
from itertools import count

from incident_commander.alerts.grafana_oncall.integrations import load_integrations, store_integrations
from incident_commander.alerts.opsgenie.imported_heartbeats import load_imported_heartbeats, store_imported_heartbeats
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode, load_last_trial_mode
from incident_commander.oncall.channels import BadChannel, create_channels
from incident_commander.oncall.channels.url_entry import validate_channel_url
from incident_commander.oncall.duty.outlook import copy_routing
from incident_commander.oncall.duty.shift_notices import store_shift_notices, write_shift_notices
from incident_commander.oncall.personal.service import validate_channel_name
from incident_commander.oncall.personal.stored import PersonalAddress, PersonalValues
from incident_commander.oncall.personal.templates import ChannelTemplate
from incident_commander.oncall.routes.documents import build_routes_document, parse_routes_document, redact_urls
from incident_commander.oncall.routes.editor import require_valid_names
from incident_commander.oncall.routes.reloading import are_routes_unconfirmed, confirm_saved_routes
from incident_commander.oncall.routes.review import review_route_change
from incident_commander.oncall.routes.routing_file import RoutingError, load_routing
from incident_commander.oncall.routes.stored import (
    UNREADABLE,
    RoutesVersion,
    encrypt_route_versions,
    read_routes,
    read_routes_revision,
    write_routes,
)
from incident_commander.oncall.template_failures import forget_failures
from incident_commander.oncall.trial_mode.switch import BadEnd, TrialModeSwitch, compute_latest_end
from incident_commander.web.setup.entries import MAX_NAME_LENGTH
from incident_commander.web.setup.saved import SAVED_CHANNELS, SavedChannel

from .part import (
    MAX_FORMER_VALUES,
    ConfigurationDraft,
    FormerValue,
    ModelPart,
    OverridablePart,
    TableChange,
    TableInEffect,
    TablePart,
)


class ChannelsPart(TablePart):
    """The channels that get every notification: those of IC_NOTIFY_URLS, or else those of the Setup page."""

    name = "channels"

    async def read(self, unit: Unit) -> TableInEffect:
        if not SAVED_CHANNELS.is_overridden(self.settings):
            return TableInEffect(
                {channel.name: channel.url for channel in await self.read_saved(SAVED_CHANNELS, unit) or ()}
            )
        urls: dict[str, str] = {}
        for url in self.settings.notify_urls:
            service = _name_service(url)
            names = (service if number == 1 else f"{service} {number}" for number in count(1))
            urls[next(name for name in names if name not in urls)] = url
        return TableInEffect(urls, "notify_urls")

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        self.validate(content)
        for name, url in content.items():
            if not 0 < len(name) <= MAX_NAME_LENGTH or not name.isprintable() or ":" in name or "/" in name:
                problem = f"a name must have 1 to {MAX_NAME_LENGTH} characters, and no colon or slash"
                raise BadContent((self.name, name), problem)
            try:
                create_channels([url], "correct it")
            except BadChannel as error:
                raise BadContent((self.name, name), redact_urls(str(error))) from None
        channels = tuple(SavedChannel(name, _name_service(url), url) for name, url in content.items())
        return TableChange(lambda unit: SAVED_CHANNELS.write(self.database, unit, channels))


class TemplatesPart(TablePart):
    """The channel templates, which include Twilio and the mail server."""

    name = "channel_templates"

    async def read(self, unit: Unit) -> TableInEffect:
        stored = PersonalValues(self.database, unit)
        templates = await stored.templates()
        if stored.unreadable:
            raise NotSaved("The channel templates cannot be decrypted. Restore the installation's key.")
        return TableInEffect({name: template.url for name, template in templates.items()})

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        self.validate(content)
        templates = {name: ChannelTemplate(name, url) for name, url in content.items()}
        changed = [name for name, url in content.items() if before.content.get(name) != url]
        for name in changed:
            self._require_usable(templates[name], before.content.get(name))
        draft.templates = content
        removed = [name for name in before.content if name not in content]

        async def write(unit: Unit) -> None:
            stored = PersonalValues(self.database, unit)
            await stored.put_templates(templates)
            await forget_failures(unit, changed)
            for account, entries in (await stored.all_entries()).items() if removed else ():
                kept = (entry for entry in entries if not isinstance(entry, PersonalAddress) or entry.name in templates)
                await stored.put_entries(account, tuple(kept))

        warnings = [
            f"Nobody can be paged through {name} any more, and its personal addresses are deleted." for name in removed
        ]
        return TableChange(write, warnings=warnings)

    def _require_usable(self, template: ChannelTemplate, earlier_url: str | None) -> None:
        try:
            validate_channel_name(template.name)
            template.check()
        except BadChannel as error:
            raise BadContent((self.name, template.name), str(error)) from None
        if earlier_url and ChannelTemplate(template.name, earlier_url).asks_for != template.asks_for:
            raise BadContent((self.name, template.name), "keep its placeholder, or choose another name")


class RoutesPart(TablePart):
    """The people, schedules, teams, shared channels and routes."""

    name = "routes"

    async def read(self, unit: Unit) -> TableInEffect:
        if (path := self.settings.notify_file) is not None:
            try:
                document = await asyncio.to_thread(lambda: build_routes_document(load_routing(path)))
            except RoutingError as error:
                raise NotSaved(redact_urls(str(error))) from None
            return TableInEffect(document, "notify_file")
        stored = await read_routes(self.database, unit)
        if stored.is_unreadable:
            raise NotSaved(UNREADABLE)
        saved = stored.versions[-1].document or {}
        return TableInEffect(saved, stored=stored, is_unconfirmed=bool(saved) and await are_routes_unconfirmed(unit))

    async def is_unchanged(self, unit: Unit, before: TableInEffect) -> bool:
        return bool(before.setting) or await read_routes_revision(unit) == before.stored.revision

    def prune(self, before: TableInEffect, written: Content) -> Content:
        """Leave out only entries of the lists that the file has, so that people can stay in the browser."""
        return before.content | written

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        try:
            return build_routes_document(self.validate(content))
        except BadContent as error:
            raise BadContent(error.path, redact_urls(str(error))) from None

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        try:
            require_valid_names(routes := parse_routes_document(content))
            routing = copy_routing(self.installation.notifications.routing)
            effect = review_route_change(self.database, routing, before.stored.routes(), routes)
        except RoutingError as error:
            raise BadContent((self.name,), redact_urls(str(error)).replace(" in IC_NOTIFY_FILE", "")) from None
        added = () if content == before.content else (RoutesVersion(content, effect.changes),)
        encrypted = encrypt_route_versions(self.database, (*before.stored.versions, *added))
        shifts = effect.shifts if before.content else ()
        notices = write_shift_notices(f"{draft.by} changed the on-call setup.", shifts, self.database.now())

        async def write(unit: Unit) -> None:
            await write_routes(unit, before.stored.revision + 1, encrypted)
            await confirm_saved_routes(unit)
            await store_shift_notices(unit, notices)

        warnings = (*effect.risks, *_warn_of_shared_names(before.content, content))
        return TableChange(write, notes=(*effect.side_effects, *routes.warnings), warnings=warnings)


def _warn_of_shared_names(before: Content, after: Content) -> list[str]:
    """Warn of each name that several routes have newly. The editor allows that, so an export may contain it."""
    old, new = (Counter(route.get("name") for route in table.get("routes", ())) for table in (before, after))
    return [
        f"{count} routes are named {name!r}, so a later file may replace the wrong one. Give each its own name."
        for name, count in new.items()
        if name and count > max(1, old[name])
    ]


class TrialModePart(OverridablePart):
    """The end of trial mode. The table is empty while trial mode is off."""

    name = "trial_mode"
    remedy = "Remove it from the file, or write another time to start or change trial mode."

    async def read(self, unit: Unit) -> TableInEffect:
        trial = await load_active_trial_mode(unit, self.database.now())
        return TableInEffect({"ends_at": trial.ends_at} if trial else {}, stored=await load_last_trial_mode(unit))

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        ends_at = self.validate(content).ends_at if content else None
        return {"ends_at": ends_at} if ends_at and ends_at > self.database.now() else {}

    def rank(self, content: Content) -> dict[str, float]:
        # A program that formats the file may drop the fractions of a second.
        return {key: int(ends_at.timestamp()) for key, ends_at in content.items()}

    async def list_former_values(self, unit: Unit) -> list[FormerValue]:
        starts = await unit.ledger.recent("trial_mode.started", MAX_FORMER_VALUES)
        changes = await unit.ledger.recent("trial_mode.changed", MAX_FORMER_VALUES)
        return [
            FormerValue("ends_at", int(TrialMode.model_validate(event.payload).ends_at.timestamp()), event.sequence)
            for event in (*starts, *changes)
        ]

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        switch = TrialModeSwitch(self.database, self.installation.notifications)
        if not content:
            return TableChange(lambda unit: switch.end(unit, draft.by))
        last: TrialMode | None = before.stored
        try:
            compute_latest_end(last, content["ends_at"], self.database.now())
        except BadEnd as error:
            raise BadContent((self.name, "ends_at"), str(error)) from None

        async def write(unit: Unit) -> None:
            try:
                await switch.start(unit, content["ends_at"], draft.by)
            except BadEnd as error:
                raise NotSaved(f"Trial mode cannot be started, because {error}.") from None

        return TableChange(write, warnings=["Real alerts page nobody until trial mode ends."])


class HeartbeatsPart(ModelPart):
    """The definitions of the heartbeats that were imported from another on-call tool."""

    name = "heartbeats"

    async def read(self, unit: Unit) -> TableInEffect:
        return TableInEffect(self.dump(await load_imported_heartbeats(unit)))

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        heartbeats = self.validate(content)
        for name, heartbeat in heartbeats.items():
            if heartbeat.definition.name != name:
                raise BadContent((self.name, name, "definition", "name"), "it must equal the name of its table")
        return TableChange(lambda unit: store_imported_heartbeats(unit, heartbeats))


class IntegrationsPart(ModelPart):
    """The URLs that were imported from Grafana OnCall, with the hashes of their tokens."""

    name = "integrations"

    async def read(self, unit: Unit) -> TableInEffect:
        return TableInEffect(self.dump(await load_integrations(unit)))

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        integrations = self.validate(content)
        hashes = Counter(integration.token_sha256 for integration in integrations.values())
        for key, integration in integrations.items():
            if hashes[integration.token_sha256] > 1:
                raise BadContent((self.name, key, "token_sha256"), "each integration needs a token of its own")
        earlier = {entry["token_sha256"] for entry in before.content.values()}
        return TableChange(lambda unit: store_integrations(unit, integrations), widens=not hashes.keys() <= earlier)


def _name_service(url: str) -> str:
    try:
        return validate_channel_url(url)[1].replace("/", " ").replace(":", "")[: MAX_NAME_LENGTH - 4].strip()
    except NotSaved:  # The server's own files may have URLs that the Setup page refuses.
        return "Channel"
