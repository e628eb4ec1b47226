"""Warns an admin of what a new invitation or a revocation does to paging."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Literal

from incident_commander.core.store import Database
from incident_commander.core.store.repositories.accounts import Account
from incident_commander.core.texts.wording import join_with_and

from ..channels.addresses import Method, parse_contact_address
from ..routes.routing_file import NotifiedPerson, RoutingFile
from .stored import Device, PersonalAddress, PersonalValues
from .templates import select_paging_templates

AccountChange = Literal["invite", "revoke"]


@dataclass(frozen=True, slots=True)
class ChannelLoss:
    """The warnings to show before and after a change to an account. Both are empty if no warning is needed."""

    before: str = ""
    after: str = ""


async def predict_channel_loss(
    database: Database, routes: RoutingFile | None, name: str, change: AccountChange
) -> ChannelLoss:
    """Return the warnings for a change to the account `name`. Call this before making the change.

    An invitation gets a warning if it disables a push device. A revocation gets one if the routes list the person.
    """
    async with database.read() as unit:
        account = await unit.accounts.get(name.strip())
        if account is None:
            return ChannelLoss()
        if change == "revoke":
            skipped = _list_skipped_people(routes, account, await unit.accounts.all())
            return _after_revocation(join_with_and(skipped)) if skipped else ChannelLoss()
        stored = PersonalValues(database, unit)
        entries, connected = (
            await stored.entries(account.name),
            select_paging_templates((await stored.templates()).values()),
        )
    devices = [each.name for each in entries if isinstance(each, Device)]
    has_address = any(isinstance(each, PersonalAddress) for each in entries)
    linked = _find_linked_people(routes, account.name)
    dependants = join_with_and([name for name, person in linked.items() if not _has_working_channel(person, connected)])
    if devices:
        return _after_invitation(account.name, devices, "" if has_address else dependants)
    return ChannelLoss()


def _list_skipped_people(routes: RoutingFile | None, revoked: Account, accounts: Sequence[Account]) -> list[str]:
    """Return the people in the routes whom pages skip once an account is revoked."""
    after = {account.name.casefold(): account.revoked or account == revoked for account in accounts}
    people = routes.people if routes else {}
    linked = {name: after.keys() & set(person.list_account_names(name)) for name, person in people.items()}
    return [name for name, own in linked.items() if revoked.name.casefold() in own and all(map(after.get, own))]


def _find_linked_people(routes: RoutingFile | None, account: str) -> dict[str, NotifiedPerson]:
    people = routes.people if routes else {}
    return {name: person for name, person in people.items() if person.account.lower() == account.lower()}


def _has_working_channel(person: NotifiedPerson, connected: Collection[Method]) -> bool:
    addresses = map(parse_contact_address, person.destinations)
    return any(address is None or (address.method in connected and not address.needs_number) for address in addresses)


def _after_invitation(account: str, devices: list[str], unreachable: str) -> ChannelLoss:
    which = f"the push devices of {account} ({', '.join(devices)})"
    before, after = f"A new invitation disables {which}.", f"The invitation disabled {which}."
    if not unreachable:
        return ChannelLoss(before, f"{after} They must add each device again.")
    effect = f"Pages cannot reach {unreachable} until they accept the invitation and add a device again."
    advice = "If they are on call, add an override on the On call page."
    return ChannelLoss(f"{before} {effect} {advice}", f"{after} {effect} {advice}")


def _after_revocation(people: str) -> ChannelLoss:
    advice = "Replace them in the schedules and routes on the On call page, so that somebody else is paged."
    return ChannelLoss(
        f"After the revocation, pages will no longer reach {people}. {advice}",
        f"From now on, pages no longer reach {people}. {advice}",
    )
