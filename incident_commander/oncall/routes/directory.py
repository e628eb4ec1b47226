"""Lists everybody who can be notified, with their channels and the rights of their accounts."""

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from itertools import islice
from types import MappingProxyType
from typing import Protocol

from incident_commander.core.access.rights import Rights
from incident_commander.core.privacy.log_access import LogAccess

from ..channels.addresses import ContactAddress, Method, parse_contact_address
from ..channels.channel import BadChannel, Channel, create_channels
from .routing_file import RoutingFile

log = logging.getLogger(__name__)


class PagingSender(Protocol):
    """A connected service that pages phone numbers or email addresses. Equal senders create the same channels."""

    def channel(self, recipient: str) -> Channel:
        """Create the channel for a normalised phone number or email address."""


Senders = Mapping[Method, PagingSender]
NO_SENDERS: Senders = MappingProxyType({})
METHOD_NAMES: Mapping[Method, str] = {"sms": "SMS", "call": "call", "email": "email"}
"""The name of an address's channel. It must not contain the address, because it appears in the ledger."""


@dataclass(frozen=True, slots=True)
class Contact:
    """The channels on which one recipient is notified at the same time.

    `after` is the delay between the recipient's previous notification and this notification.
    """

    channels: tuple[str, ...]
    after: timedelta = timedelta()


@dataclass(frozen=True, slots=True)
class PagedAddress:
    """A phone number or an email address of a recipient.

    Attributes:
        channel: The name of its channel. The channel exists only if the address's service is connected.
        is_personal: Whether the person added it to their own account.
    """

    address: ContactAddress
    channel: str
    is_connected: bool = True
    is_personal: bool = False


@dataclass(frozen=True, slots=True)
class Recipient:
    """A person or a shared channel that can be notified.

    Only a person can have several contacts, such as a push notification, then an SMS, and then a call.

    Attributes:
        contacts: The contacts that have a working channel. If there is none, it holds one contact without channels.
    """

    name: str
    contacts: tuple[Contact, ...]
    is_person: bool
    addresses: tuple[PagedAddress, ...] = field(default=(), compare=False)

    @property
    def unconnected(self) -> frozenset[Method]:
        """The methods of the addresses that are skipped, because no service is connected for them."""
        return frozenset(each.address.method for each in self.addresses if not each.is_connected)

    @property
    def is_reachable(self) -> bool:
        """Whether the recipient has a channel."""
        return bool(self.contacts[0].channels)

    @property
    def channels(self) -> tuple[str, ...]:
        return tuple(channel for contact in self.contacts for channel in contact.channels)

    @property
    def distinct_addresses(self) -> tuple[PagedAddress, ...]:
        """The first use of each address. A person may, for example, be called twice on the same number."""
        first: dict[ContactAddress, PagedAddress] = {}
        for each in self.addresses:
            first.setdefault(each.address, each)
        return tuple(first.values())


@dataclass(frozen=True, slots=True)
class PagingAccount:
    """What paging needs to know about an account.

    Attributes:
        rights: What the account's roles allow.
        has_joined: Whether the person has accepted their invitation, and so can sign in.
        channel_state: A value that changes whenever the account's own channels change.
        make_channels: Creates new objects for those channels.
        addresses: The phone numbers and email addresses among them, by the name of their channel.
    """

    name: str
    rights: Rights
    has_joined: bool = True
    channel_state: object = None
    make_channels: Callable[[], Sequence[Channel]] = field(default=tuple, compare=False)
    addresses: Mapping[str, ContactAddress] = field(default_factory=dict, compare=False)


_NO_ACCOUNT = PagingAccount("", Rights())
_NO_CONTACTS = (((), timedelta()),)


@dataclass(frozen=True, slots=True)
class _Source:
    """Everything from which a recipient's channels are created.

    Attributes:
        contacts: The URLs and addresses of each contact, with its delay.
        senders: The services through which addresses are paged.
        channel_state: See `PagingAccount`.
    """

    is_person: bool
    contacts: tuple[tuple[Sequence[str], timedelta], ...]
    senders: Senders
    channel_state: object = None


@dataclass(frozen=True, slots=True)
class _Entry:
    source: _Source
    recipient: Recipient
    channels: Sequence[Channel]


class Directory:
    """The recipients of one routes file. A directory never changes, so it can be created in another thread.

    Args:
        earlier: Directories whose channels are reused if they have not changed, because creating a channel is slow.
        senders: The services through which phone numbers and email addresses are paged.

    Attributes:
        by_name: The people and shared channels in the routes file.
        unlisted: The accounts that have channels of their own but no person in the routes file, by name.
        channels: The channels of all these recipients, by name.

    Raises:
        BadChannel: Apprise does not support a URL in the file.
    """

    def __init__(
        self,
        file: RoutingFile | None = None,
        accounts: Iterable[PagingAccount] = (),
        earlier: Iterable["Directory"] = (),
        senders: Senders = NO_SENDERS,
    ) -> None:
        self._senders = senders
        self._accounts = {each.name.casefold(): each for each in accounts}
        self._people = file.people if file else {}
        self._entries: dict[str, _Entry] = {}
        people = list(reversed(self._people.items()))  # of several people with one name, the first is found
        self._by_account = {person.account.casefold(): name for name, person in people if person.account}
        self._by_alias = {
            alias.casefold(): name
            for name, person in people
            for alias in (name, *person.names)
            if person.link_by_name or alias.casefold() not in self._accounts
        }
        known = tuple(each._entries for each in earlier)
        self.by_name = self._add_file(file, known) if file else {}
        self.unlisted = self._add_unlisted(known) if file else {}
        self.channels = {channel.name: channel for each in self._entries.values() for channel in each.channels}

    def person(self, *names: str) -> Recipient | None:
        """Return the person in the routes file who has one of these names or accounts, or None. Case is ignored."""
        folded = [name.casefold() for name in names]
        found = (
            *(name for name in names if name in self._people),
            *(self._by_account[name] for name in folded if name in self._by_account),
            *(self._by_alias[name] for name in folded if name in self._by_alias),
        )
        return self.by_name[found[0]] if found else None

    def anybody(self, *names: str) -> Recipient | None:
        """Return the person with one of these names, even if only their account has channels, or None."""
        return self.person(*names) or self.unlisted.get((self.account_of(*names) or _NO_ACCOUNT).name)

    def account_of(self, *names: str) -> PagingAccount | None:
        """Return the account of the person with one of these names, or None if they have none."""
        if (person := self.person(*names)) is not None:
            listed = self._people[person.name]
            if listed.account:
                names = (listed.account,)
            elif listed.link_by_name:
                names = (person.name, *listed.names)
        return next((self._accounts[name.casefold()] for name in names if name.casefold() in self._accounts), None)

    def is_limited(self, person: str) -> bool:
        """Return whether a person has an account that may not read all services. A shared channel has no person."""
        return self.find_log_access(person) is not None

    def find_log_access(self, person: str) -> LogAccess:
        """Return the services whose log lines a message to this person may quote."""
        account = self.account_of(person) if person else None
        return account.rights.within("read") if account else None

    def accounts(self) -> Iterable[PagingAccount]:
        """Return all accounts. A revoked account has neither rights nor channels."""
        return self._accounts.values()

    def _add_file(self, file: RoutingFile, known: Sequence[Mapping[str, _Entry]]) -> dict[str, Recipient]:
        named = {}
        for name, person in file.people.items():
            account = self._accounts.get(person.account.casefold(), _NO_ACCOUNT)
            contacts = ((person.notify, timedelta()), *((each.notify, each.after) for each in person.then))
            source = _Source(True, contacts, self._senders_for(person.destinations), account.channel_state)
            named[name] = self._add(name, source, account, known)
        for name, urls in file.channels.items():
            source = _Source(False, ((urls, timedelta()),), self._senders_for(urls))
            named[name] = self._add(name, source, _NO_ACCOUNT, known)
        return named

    def _senders_for(self, destinations: Sequence[str]) -> Senders:
        """Return no senders for a recipient who has only URLs, so that their channels outlast a change of senders."""
        return NO_SENDERS if all("://" in each for each in destinations) else self._senders

    def _add_unlisted(self, known: Sequence[Mapping[str, _Entry]]) -> dict[str, Recipient]:
        return {
            each.name: self._add(each.name, _Source(True, _NO_CONTACTS, NO_SENDERS, each.channel_state), each, known)
            for each in self.accounts()
            if each.channel_state is not None and each.name not in self.by_name and self.person(each.name) is None
        }

    def _add(
        self, name: str, source: _Source, account: PagingAccount, known: Sequence[Mapping[str, _Entry]]
    ) -> Recipient:
        unchanged = (entries[name] for entries in known if name in entries and entries[name].source == source)
        self._entries[name] = next(unchanged, None) or _create(name, source, account)
        return self._entries[name].recipient


class _HasChannels(Protocol):
    @property
    def channels(self) -> Iterable[str]: ...


def list_channels(owners: Iterable[_HasChannels]) -> list[str]:
    """Return the names of the owners' channels in order. A channel that several of them have is repeated."""
    names: list[str] = []
    for owner in owners:
        names += owner.channels
    return names


def list_first_channels(recipients: Iterable[Recipient]) -> tuple[str, ...]:
    """Return the channels on which the recipients are notified first. These channels also receive updates."""
    return tuple(channel for each in recipients for channel in each.contacts[0].channels)


def _create(name: str, source: _Source, account: PagingAccount) -> _Entry:
    """Create a recipient and its channels. The account's own channels join its first contact.

    A contact without a working channel is left out, and the next one takes its place and its delay.
    """
    made, addresses = _channels(name, source)
    contacts: list[Contact] = []
    channels: list[Channel] = []
    skipped_delay: timedelta | None = None
    for number, (written, own_delay) in enumerate(source.contacts):
        own = [*filter(None, islice(made, len(written))), *(() if number else account.make_channels())]
        delay = own_delay if skipped_delay is None else skipped_delay
        skipped_delay = None if own else delay
        if own:
            _assign(own, name, is_person=source.is_person, is_later_contact=bool(contacts))
            channels += own
            contacts.append(Contact(tuple(channel.name for channel in own), delay))
    personal = (PagedAddress(each, f"{name}: {own}", is_personal=True) for own, each in account.addresses.items())
    recipient = Recipient(name, tuple(contacts) or (Contact(()),), source.is_person, (*personal, *addresses))
    return _Entry(source, recipient, channels)


def _channels(name: str, source: _Source) -> tuple[Iterator[Channel | None], list[PagedAddress]]:
    """Return the channel of each URL and address in order, and the addresses. An unconnected address has None."""
    entries = [(each, parse_contact_address(each)) for written, _ in source.contacts for each in written]
    urls = [each for each, address in entries if address is None]
    of_urls = iter(create_channels(urls, f"correct {name!r} in IC_NOTIFY_FILE"))
    channels: list[Channel | None] = []
    addresses: list[PagedAddress] = []
    counts = Counter[Method]()
    for _, address in entries:
        if address is None:
            channels.append(next(of_urls))
            continue
        counts[address.method] += 1
        own_name = METHOD_NAMES[address.method] + (f" ({number})" if (number := counts[address.method]) > 1 else "")
        channels.append(channel := _address_channel(address, own_name, source.senders))
        addresses.append(PagedAddress(address, f"{name}: {own_name}", is_connected=channel is not None))
    return iter(channels), addresses


def _address_channel(address: ContactAddress, name: str, senders: Senders) -> Channel | None:
    if address.needs_number or address.method not in senders:
        return None
    try:
        channel = senders[address.method].channel(address.recipient)
    except BadChannel as error:  # all other channels must keep working
        log.error("method=<%s>, reason=<%s> | an address cannot be paged", address.method, error)
        return None
    channel.name = name
    return channel


def _assign(channels: Iterable[Channel], name: str, *, is_person: bool, is_later_contact: bool) -> None:
    for channel in channels:
        channel.name, channel.person = f"{name}: {channel.name}", name if is_person else ""
        channel.is_later_contact = is_later_contact
