"""Lists everybody who can be notified, with their channels and the rights of their accounts."""

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from types import MappingProxyType
from typing import Protocol

from incident_commander.core.access.rights import Rights
from incident_commander.core.privacy.log_access import LogAccess
from incident_commander.core.utilities.grouping import deduplicate_by_key

from ..channels.addresses import ContactAddress, Method, parse_contact_address
from ..channels.channel import BadChannel, Channel, create_channels
from .routing_file import NotifiedPerson, RoutingFile, UrgentRules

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

    A recipient stays equal to itself whichever rules are selected.

    Attributes:
        contacts: The contacts that have a working channel. If there is none, it holds one contact without channels.
        urgent_contacts: Those of the person's urgent rules. Without any, `contacts` are used for urgent pages too.
        needs_number: The calls and texts that are skipped, because the person has no phone number.
        is_revoked: Whether the person's account was revoked. They then have no channel, whatever the routes list.
    """

    name: str
    contacts: tuple[Contact, ...] = field(compare=False)
    is_person: bool
    addresses: tuple[PagedAddress, ...] = field(default=(), compare=False)
    urgent_contacts: tuple[Contact, ...] = field(default=(), compare=False)
    needs_number: tuple[Method, ...] = field(default=(), compare=False)
    is_revoked: bool = field(default=False, compare=False)

    def select_rules(self, *, urgent: bool) -> Recipient:
        """Return the recipient with only their urgent or their ordinary contacts. A second call changes nothing."""
        if not self.urgent_contacts:
            return self
        return replace(self, contacts=self.urgent_contacts if urgent else self.contacts, urgent_contacts=())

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
        return tuple(dict.fromkeys(list_channels((*self.contacts, *self.urgent_contacts))))

    @property
    def distinct_addresses(self) -> tuple[PagedAddress, ...]:
        """The first use of each address. A person may, for example, be called twice on the same number."""
        return tuple(deduplicate_by_key(self.addresses, lambda paged: paged.address))


@dataclass(frozen=True, slots=True)
class PagingAccount:
    """What paging needs to know about an account.

    Attributes:
        rights: What the account's roles allow, including those that have lapsed until the next single sign-on.
        lapsed_rights: Those of the rights that have lapsed. They decide who is paged, but allow no action.
        has_joined: Whether the person has accepted their invitation, and so can sign in.
        channel_state: A value that changes whenever the account's own channels change.
        make_channels: Creates new objects for those channels.
        addresses: The phone numbers and email addresses among them, by the name of their channel.
        revocations: How often the access was revoked, including now.
    """

    name: str
    rights: Rights
    has_joined: bool = True
    channel_state: object = None
    make_channels: Callable[[], Sequence[Channel]] = field(default=tuple, compare=False)
    addresses: Mapping[str, ContactAddress] = field(default_factory=dict, compare=False)
    is_revoked: bool = False
    revocations: int = 0
    lapsed_rights: Rights = field(default_factory=Rights)

    @property
    def confirmed_rights(self) -> Rights:
        """The rights with which the person may act now."""
        return Rights(self.rights.held - self.lapsed_rights.held)


_NO_ACCOUNT = PagingAccount("", Rights())
_NO_CONTACTS = (((), timedelta()),)

_WrittenContacts = tuple[tuple[Sequence[str], timedelta], ...]
"""The URLs and addresses of each contact, with its delay."""
_Use = tuple[str, int]
"""A URL or an address, and how often the same rules have used it before. Each use has a channel of its own."""
_Plan = list[tuple[list[_Use], timedelta]]


@dataclass(frozen=True, slots=True)
class _Source:
    """Everything from which a recipient's channels are created.

    Attributes:
        senders: The services through which addresses are paged.
        channel_state: See `PagingAccount`.
    """

    is_person: bool
    contacts: _WrittenContacts
    senders: Senders
    channel_state: object = None
    urgent_contacts: _WrittenContacts = ()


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
        revoked: The names of those people whose account was revoked.
        unlisted: The accounts that have channels of their own but no person in the routes file, by name.
        channels: The channels of all these recipients, by name.

    Raises:
        BadChannel: Apprise does not support a URL in the file.
    """

    def __init__(
        self,
        file: RoutingFile | None = None,
        accounts: Iterable[PagingAccount] = (),
        earlier: Iterable[Directory] = (),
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
        self.revoked = frozenset(name for name in self._people if (self._find_linked(name) or _NO_ACCOUNT).is_revoked)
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
        person = self.person(*names)
        if person and self._people[person.name].list_account_names(person.name):
            return self._find_linked(person.name)
        return next((self._accounts[name.casefold()] for name in names if name.casefold() in self._accounts), None)

    def count_revocations(self, person: str) -> int:
        """Return how often the account of a person was revoked."""
        return (self.account_of(person) or _NO_ACCOUNT).revocations

    def was_revoked_channel(self, channel: str) -> bool:
        """Return whether a channel that no longer exists belonged to somebody whose account is revoked."""
        return any(channel.startswith(f"{name}: ") for name in self.revoked)

    def identify(self, name: str) -> str:
        """Return the one name under which a person is recorded: that of their account, or else the given one.

        A person who is signed in acts under their account's name, so their other names must lead to it too.
        """
        account = self.account_of(name)
        return account.name if account and self.person(account.name) is self.person(name) else name

    def recognise(self, *names: str) -> str | None:
        """Return the recorded name of the person with one of these names or IDs, or None if they are unknown here."""
        known = self.person(*names) or self.account_of(*names)
        return self.identify(known.name) if known else None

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

    def _find_linked(self, name: str) -> PagingAccount | None:
        """Return the account of a person in the routes. If their names match several, an active one is preferred."""
        matching = filter(None, map(self._accounts.get, self._people[name].list_account_names(name)))
        return min(matching, key=lambda account: account.is_revoked, default=None)

    def _add_file(self, file: RoutingFile, known: Sequence[Mapping[str, _Entry]]) -> dict[str, Recipient]:
        named = {}
        for name, person in file.people.items():
            if name in self.revoked:
                named[name] = Recipient(name, (Contact(()),), is_person=True, is_revoked=True)
                continue
            account = self._accounts.get(person.account.casefold(), _NO_ACCOUNT)
            senders = self._senders_for(person.destinations)
            urgent = _list_contacts(person.urgent) if person.urgent else ()
            source = _Source(True, _list_contacts(person), senders, account.channel_state, urgent)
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


def select_step_rules(recipients: Iterable[Recipient], *, urgent: bool = True) -> tuple[Recipient, ...]:
    """Return the recipients with only their urgent or their ordinary rules, unless theirs are selected already."""
    return tuple(recipient.select_rules(urgent=urgent) for recipient in recipients)


def _list_contacts(rules: NotifiedPerson | UrgentRules) -> _WrittenContacts:
    return ((rules.notify, timedelta()), *((later.notify, later.after) for later in rules.then))


def _create(name: str, source: _Source, account: PagingAccount) -> _Entry:
    """Create a recipient and its channels, which its ordinary and urgent rules share.

    If one set of rules has no working channel, the other one is used in its place.
    """
    number = _find_number(source, account)
    plans = [_plan_uses(written, number, account) for written in (source.contacts, source.urgent_contacts)]
    uses: dict[_Use, None] = {}
    for own, _ in (*plans[0], *plans[1]):
        uses |= dict.fromkeys(own)
    made, addresses, needs_number = _create_channels(name, list(uses), source.senders)
    of_account = account.make_channels()
    channels = [*made.values(), *of_account]
    for channel in channels:
        channel.name, channel.person = f"{name}: {channel.name}", name if source.is_person else ""
    ordinary, urgent = (_build_contacts(plan, made, of_account) for plan in plans)
    first = list_channels((*ordinary[:1], *urgent[:1]))
    for channel in channels:
        channel.is_later_contact = channel.name not in first
    personal = (PagedAddress(each, f"{name}: {own}", is_personal=True) for own, each in account.addresses.items())
    contacts = ordinary or urgent or (Contact(()),)
    recipient = Recipient(name, contacts, source.is_person, (*personal, *addresses), urgent, needs_number)
    return _Entry(source, recipient, channels)


def _find_number(source: _Source, account: PagingAccount) -> str:
    """Return a person's first phone number in the routes, or else in their account. It is empty if they have none."""
    addresses: list[ContactAddress | None] = []
    for entries, _ in (*source.contacts, *source.urgent_contacts):
        addresses += map(parse_contact_address, entries)
    known = filter(None, (*addresses, *account.addresses.values()))
    return next((address.recipient for address in known if address.method != "email" and not address.needs_number), "")


def _plan_uses(contacts: _WrittenContacts, number: str, account: PagingAccount) -> _Plan:
    """Return the uses of each contact, with the person's number in each call and text that was written without one."""
    plan: _Plan = []
    counts = Counter[str]()
    for entries, delay in contacts:
        uses = []
        for written in entries:
            entry, address = written, parse_contact_address(written)
            if address and address.needs_number:
                address = replace(address, recipient=number)
                if not plan and address in account.addresses.values():
                    continue  # The account's own channel already pages this number at the same time.
                entry = address.written
            uses.append((entry, counts[entry]))
            counts[entry] += 1
        plan.append((uses, delay))
    return plan


def _build_contacts(plan: _Plan, made: Mapping[_Use, Channel], of_account: Sequence[Channel]) -> tuple[Contact, ...]:
    """Return the contacts of one set of rules. The account's own channels join the first one.

    A contact without a working channel is left out, and the next one takes its place and its delay.
    """
    contacts: list[Contact] = []
    skipped_delay: timedelta | None = None
    for place, (uses, own_delay) in enumerate(plan):
        own = [*(made[use] for use in uses if use in made), *(() if place else of_account)]
        delay = own_delay if skipped_delay is None else skipped_delay
        skipped_delay = None if own else delay
        if own:
            contacts.append(Contact(tuple(channel.name for channel in own), delay))
    return tuple(contacts)


def _create_channels(
    name: str, uses: Sequence[_Use], senders: Senders
) -> tuple[dict[_Use, Channel], list[PagedAddress], tuple[Method, ...]]:
    """Return the channel of each use that can be paged, the addresses, and the methods that need a number."""
    parsed = {use: parse_contact_address(use[0]) for use in uses}
    urls = [entry for (entry, _), address in parsed.items() if address is None]
    of_urls = iter(create_channels(urls, f"correct {name!r} in IC_NOTIFY_FILE"))
    channels: dict[_Use, Channel] = {}
    addresses: list[PagedAddress] = []
    needs_number: dict[Method, None] = {}
    counts = Counter[Method]()
    for use, address in parsed.items():
        if address is None:
            channels[use] = next(of_urls)
        elif address.needs_number:
            needs_number[address.method] = None
        else:
            counts[address.method] += 1
            own_name = METHOD_NAMES[address.method] + (f" ({count})" if (count := counts[address.method]) > 1 else "")
            if channel := _address_channel(address, own_name, senders):
                channels[use] = channel
            addresses.append(PagedAddress(address, f"{name}: {own_name}", is_connected=use in channels))
    return channels, addresses, tuple(needs_number)


def _address_channel(address: ContactAddress, name: str, senders: Senders) -> Channel | None:
    if address.method not in senders:
        return None
    try:
        channel = senders[address.method].channel(address.recipient)
    except BadChannel as error:  # all other channels must keep working
        log.error("method=<%s>, reason=<%s> | an address cannot be paged", address.method, error)
        return None
    channel.name = name
    return channel
