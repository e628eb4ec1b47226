"""Changes people's personal channels, records each change in the ledger, and keeps a worker's routing up to date."""

import asyncio
import logging
from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import datetime
from functools import partial
from urllib.parse import urlsplit

from incident_commander.core.access.accounts import record_access_change
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.access.rights import Rights
from incident_commander.core.event import PAGER
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.repositories.accounts import Account as StoredAccount
from incident_commander.core.texts.placeholders import find_placeholder_form

from ..channels import BadChannel, Channel, Message
from ..channels.addresses import ContactAddress
from ..channels.web_push import PushChannel, PushKey, PushSender, Subscription
from ..confirmed_sending import send_and_confirm
from ..pager_testing import SUBJECT, Tested, count_test
from ..phone_health import PhoneHealth
from ..replies.sent_pages import SentPages
from ..routes.directory import PagingAccount
from ..routes.routing import Routing
from ..routes.unconnected import summarise_people
from ..service import Notifications
from ..template_failures import forget_failures, note_result
from ..tested_addresses import LastTest, record_test
from ..tested_channels import record_channel_tests
from .stored import Device, Entry, ExpiredDevice, PersonalAddress, PersonalValues
from .templates import ChannelTemplate, select_paging_templates

MAX_PERSONAL_CHANNELS = 10
"""The limit on the personal channels of one account."""
MAX_NAME_LENGTH = 40

log = logging.getLogger(__name__)


class LastChannel(ValueError):
    """A change would remove somebody's last personal channel, and it was not confirmed."""


class PersonalChannels:
    """The personal channels of all accounts. Methods raise BadChannel for invalid arguments.

    Args:
        removes_expired: False for a command that closes the database before it sends anything.
    """

    def __init__(
        self, database: Database, routing: Routing, settings: Settings, *, removes_expired: bool = True
    ) -> None:
        self._removes_expired = removes_expired
        self._database, self._routing, self._settings = database, routing, settings
        self._accounts = build_accounts(settings, database)
        self._loading = asyncio.Lock()
        self._version: object = ({}, None)
        self._entries: dict[str, tuple[Entry, ...]] = {}
        self._key: PushKey | None = None
        self._tested_at: dict[tuple[str, str], list[datetime]] = {}
        self.templates: dict[str, ChannelTemplate] = {}
        self.unreadable = False
        self.phone_health = PhoneHealth(database, routing)

    async def load(self) -> None:
        """Apply the changes that any worker has stored. Every worker calls this regularly."""
        async with self._loading:
            accounts = await self._read()
            senders = select_paging_templates(self.templates.values())
            await self._routing.replace_accounts([self._for_paging(each) for each in accounts], senders)

    async def _read(self) -> Sequence[StoredAccount]:
        """Read the channels and templates if they have changed, and return the accounts."""
        async with self._database.read(urgent=True) as unit:
            stored = PersonalValues(self._database, unit)
            if (version := await stored.version()) != self._version:
                loaded = await stored.all_entries(), await stored.templates(), await stored.key()
                self._entries, self.templates, self._key = loaded
                self._version, self.unreadable = version, stored.unreadable
            return await unit.accounts.all()

    def _for_paging(self, account: StoredAccount) -> PagingAccount:
        entries = () if account.revoked else self.entries(account.name)
        rights = Rights.of(self._accounts.roles_of(account), self._accounts.teams)
        return PagingAccount(
            account.name,
            rights,
            has_joined=account.has_joined,
            channel_state=(entries, self.templates) if entries else None,
            make_channels=partial(self._channels, account.name),
            addresses=dict(filter(None, map(self._address, entries))),
            is_revoked=account.revoked,
            revocations=account.revocations,
            lapsed_rights=Rights(rights.held - self._accounts.rights_of(account).held),
        )

    def _address(self, entry: Entry) -> tuple[str, ContactAddress] | None:
        """Return the channel's name and the address, if an entry is a phone number or an email address."""
        if not isinstance(entry, PersonalAddress) or (template := self.templates.get(entry.name)) is None:
            return None
        return (template.channel_name, ContactAddress(template.method, entry.recipient)) if template.method else None

    def entries(self, account: str) -> tuple[Device | PersonalAddress, ...]:
        """Return an account's working devices and its addresses."""
        return _working(self._entries.get(account.lower(), ()))

    def list_expired_devices(self, account: str) -> list[ExpiredDevice]:
        return [each for each in self._entries.get(account.lower(), ()) if isinstance(each, ExpiredDevice)]

    async def announce_expired(self, notifications: Notifications) -> None:
        """Notify people once, on their other channels, of each device that has expired. The leader calls this."""
        for account in [
            each for each in self._entries if not all(one.is_announced for one in self.list_expired_devices(each))
        ]:
            async with self._change() as (unit, stored):
                entries = list(await stored.entries(account))
                for number, each in enumerate(entries):
                    if isinstance(each, ExpiredDevice) and not each.is_announced:
                        subject = f"Your push device {each.name} has expired"
                        body = f"{each.advice}\n{notifications.page}/account"
                        await notifications.tell(unit, self.people(account), subject, body)
                        entries[number] = replace(each, is_announced=True)
                await stored.put_entries(account, tuple(entries))

    def people(self, account: str) -> list[str]:
        """Return the people in the routes who are linked to an account."""
        people = self._routing.file.people if self._routing.file else {}
        return [name for name, person in people.items() if person.account.lower() == account.lower()]

    async def public_key(self) -> str:
        """Return the key with which browsers subscribe. The first call in an installation creates it."""
        if self._key is None:
            async with self._database.write() as unit:
                stored = PersonalValues(self._database, unit)
                if (key := await stored.key()) is None:
                    await stored.put_key(key := PushKey.generate())
            self._key = key
        return self._key.for_browsers

    def accepts(self, subscription: Subscription) -> bool:
        """Return whether a subscription is valid and belongs to a push service that is allowed."""
        try:
            subscription.check(self._settings.push_services)
        except BadChannel:
            return False
        return True

    async def add_device(
        self, account: str, name: str, subscription: Subscription, replaces: Device | None = None
    ) -> str:
        """Add a push device, and return its name, which gets a number if it is already taken.

        Besides `replaces`, it replaces a device with the same subscription, and an expired one with the same name.
        """
        subscription.check(self._settings.push_services)
        device = Device(validate_channel_name(name), subscription)
        async with self._change() as (unit, stored):
            if replaces is not None:
                await _remove(unit, stored, account, replaces, account, "replaced")
            taken = {each.name for each in _working(await stored.entries(account)) if each.id != device.id}
            names = (device.name, *(f"{device.name} {number}" for number in range(2, MAX_PERSONAL_CHANNELS + 2)))
            device = replace(device, name=next(each for each in names if each not in taken))
            await _add(unit, stored, account, device)
        return device.name

    async def expire(self, account: str, device: Device) -> None:
        """Stop paging a device whose subscription has ended. It stays listed, and its owner is notified."""
        if not self._removes_expired:
            return
        async with self._change() as (unit, stored):
            if device in await stored.entries(account):
                await _remove(unit, stored, account, device, PAGER, "expired")
                expired = ExpiredDevice(device.name, "its push subscription has expired")
                await stored.put_entries(account, (*await stored.entries(account), expired))

    async def add_address(self, account: str, template_name: str, recipient: str) -> None:
        """Set an account's number or address on a channel template."""
        async with self._change() as (unit, stored):
            template = _template(await stored.templates(), template_name)
            address = PersonalAddress(template.name, template.normalise_recipient(recipient))
            template.channel(address.recipient)
            await _add(unit, stored, account, address)

    async def remove(self, account: str, entry_id: str, *, confirmed: bool = False) -> None:
        """Remove a device or an address. Raises LastChannel if it is the last one and `confirmed` is false."""
        async with self._change() as (unit, stored):
            entries = await stored.entries(account)
            entry = _entry(entries, entry_id)
            if _working(entries) == (entry,) and not confirmed:
                raise LastChannel(f"{entry.name} is your last personal channel; confirm that you want to remove it")
            await _remove(unit, stored, account, entry, account, "removed")

    async def send_test(self, account: str, entry_id: str) -> Tested:
        """Send a test page to one of an account's channels, and return the result. Raises TooManyTests."""
        await self.load()
        entry = _entry(self.entries(account), entry_id)
        count_test(self._tested_at, [(account, entry.id)], entry.name, self._database.now())
        body = "You sent this page to test that Incident Commander can reach you. You do not need to do anything."
        channel, began_at = self._channel(account, entry), self._database.now()
        result = await self.send_confirmed(channel, Message(SUBJECT, body, "critical"))
        failure = result.failure
        async with self._database.write() as unit:
            await record_access_change(
                unit, account, account, f"{_kind(entry)} tested", f"{entry.name}: {failure or 'accepted'}"
            )
            names = (f"{person}: {channel.name}" for person in self.people(account) or [account])
            await record_channel_tests(unit, dict.fromkeys(names, not failure))
            if tested := self._address(entry):
                await record_test(self._database, unit, tested[1], LastTest.of_result(result, began_at))
                await note_result(unit, channel, failure, began_at)
        return result

    async def send_confirmed(self, channel: Channel, message: Message) -> Tested:
        """Send a test page through a saved template. A report that comes too late still sets the channel's health."""
        sent_pages = SentPages(self._database, self._settings.backend_url or self._settings.public_url)
        return await send_and_confirm(channel, sent_pages.request_report(channel, message), self.phone_health)

    async def note_result(self, channel: Channel, failure: str) -> None:
        """Store whether the service of a template's channel took a message."""
        async with self._database.write() as unit:
            await note_result(unit, channel, failure, self._database.now())

    async def put_template(self, name: str, url: str, by: str) -> None:
        """Add a channel template, or replace the URL of the one with this name."""
        await self.put_templates([ChannelTemplate(validate_channel_name(name), url.strip())], by)

    async def put_templates(self, added: Sequence[ChannelTemplate], by: str) -> None:
        """Add or replace several channel templates in one transaction."""
        for template in added:
            template.check()
            if form := find_placeholder_form(template.example_url):
                raise BadChannel(f"the URL contains a placeholder like {form}, which is not filled in; enter the value")
        async with self._change() as (unit, stored):
            templates = await stored.templates()
            for template in added:
                if (old := templates.get(template.name)) and old.asks_for != template.asks_for:
                    raise BadChannel(f"{old.name} has a different placeholder; keep it, or choose another name")
                await record_access_change(unit, by, template.name, f"channel template {'changed' if old else 'added'}")
            await stored.put_templates(templates | {each.name: each for each in added})
            await forget_failures(unit, [each.name for each in added])

    async def remove_templates(self, names: Collection[str], by: str, *, confirmed: bool = False) -> None:
        """Remove channel templates, and the addresses that people have added to their accounts on them.

        Raises:
            LastChannel: Somebody would lose their last channel or their last personal one, and `confirmed` is false.
        """
        lost = [] if confirmed else await self.list_left_without_channel(names)
        async with self._change() as (unit, stored):
            for name in names:
                await _remove_template(unit, stored, name, by, confirmed=confirmed)
            if lost:
                raise LastChannel(
                    f"{summarise_people(lost)} would have no channel left; confirm to remove the template"
                )

    async def list_left_without_channel(self, removed: Collection[str]) -> list[str]:
        """Return the people and shared channels that could no longer be paged without these templates."""
        await self.load()
        served = select_paging_templates(each for name, each in self.templates.items() if name not in removed)
        personal = [each.channel_name for name, each in self.templates.items() if name in removed]
        names = []
        for name, recipient in (self._routing.directory.by_name | self._routing.directory.unlisted).items():
            lost = {each.channel for each in recipient.addresses if each.address.method not in served}
            if recipient.is_reachable and lost.union(f"{name}: {each}" for each in personal) >= set(recipient.channels):
                names.append(name)
        return names

    @asynccontextmanager
    async def _change(self) -> AsyncIterator[tuple[Unit, PersonalValues]]:
        async with self._database.write() as unit:
            yield unit, PersonalValues(self._database, unit)
        await self.load()

    def _channels(self, account: str) -> list[Channel]:
        channels = []
        for entry in self.entries(account):
            try:
                channels.append(self._channel(account, entry))
            except BadChannel as error:  # the person's other channels must keep working
                log.error("account=<%s>, reason=<%s> | a personal channel cannot be used", account, error)
        return channels

    def _channel(self, account: str, entry: Device | PersonalAddress) -> Channel:
        if isinstance(entry, PersonalAddress):
            return _template(self.templates, entry.name).channel(entry.recipient)
        if self._key is None:
            raise BadChannel("the push key is missing; remove the device and add it again")
        contact = f"incident-commander@{urlsplit(self._settings.resolved_public_url()).hostname}"
        sender = PushSender(self._key, contact, self._settings.push_services)
        return PushChannel(f"push ({entry.name})", entry.subscription, sender, partial(self.expire, account, entry))


async def _add(unit: Unit, stored: PersonalValues, account: str, entry: Entry) -> None:
    if (owner := await unit.accounts.get(account)) is None or owner.revoked:
        raise BadChannel(f"{account} has no account, or their access was revoked")
    replaced = (entry.id, f"expired/{entry.name}")
    others = [each for each in await stored.entries(account) if each.id not in replaced]
    if len(_working(others)) >= MAX_PERSONAL_CHANNELS:
        raise BadChannel(f"you have {MAX_PERSONAL_CHANNELS} personal channels, which is the limit; remove one first")
    await stored.put_entries(account, (*others, entry))
    await record_access_change(unit, account, account, f"{_kind(entry)} added", entry.name)


async def _remove(unit: Unit, stored: PersonalValues, account: str, entry: Entry, by: str, how: str) -> None:
    await stored.put_entries(account, tuple(each for each in await stored.entries(account) if each.id != entry.id))
    owner = await unit.accounts.get(account)  # `account` may differ from the owner's name in letter case
    await record_access_change(unit, by, owner.name if owner else account, f"{_kind(entry)} {how}", entry.name)


async def _remove_template(unit: Unit, stored: PersonalValues, name: str, by: str, *, confirmed: bool) -> None:
    templates = await stored.templates()
    del templates[_template(templates, name).name]
    for account, entries in (await stored.all_entries()).items():
        for entry in (each for each in entries if isinstance(each, PersonalAddress) and each.name == name):
            if _working(entries) == (entry,) and not confirmed:
                raise LastChannel(f"{name} is the last personal channel of {account}; confirm to remove it")
            await _remove(unit, stored, account, entry, by, "removed")
    await stored.put_templates(templates)
    await record_access_change(unit, by, name, "channel template removed")


def _kind(entry: Entry) -> str:
    return "personal channel" if isinstance(entry, PersonalAddress) else "push device"


def _working(entries: Iterable[Entry]) -> tuple[Device | PersonalAddress, ...]:
    return tuple(each for each in entries if not isinstance(each, ExpiredDevice))


def _entry[E: Entry](entries: Iterable[E], entry_id: str) -> E:
    if (found := next((each for each in entries if each.id == entry_id), None)) is None:
        raise BadChannel("you no longer have this channel; reload the page")
    return found


def _template(templates: dict[str, ChannelTemplate], name: str) -> ChannelTemplate:
    if name not in templates:
        raise BadChannel(f"there is no channel template {name[:MAX_NAME_LENGTH]!r}; an admin can add it")
    return templates[name]


def validate_channel_name(written: str) -> str:
    """Return a name without the spaces around it. Raises BadChannel if a template or a device cannot have it."""
    name = written.strip()
    if not 1 <= len(name) <= MAX_NAME_LENGTH or not all(each.isalnum() or each in " ._-" for each in name):
        raise BadChannel(f"a name must have 1 to {MAX_NAME_LENGTH} letters, digits, spaces, dots or hyphens")
    return name
