"""The step Team and phone. It is done when a page has reached somebody who can approve fixes."""

from collections.abc import Collection, Mapping
from datetime import timedelta

from incident_commander.core.access import Operator
from incident_commander.core.access.accounts import is_renewable, list_unexpired_credentials
from incident_commander.core.access.identity import SHORT_SESSION
from incident_commander.core.base import Value
from incident_commander.core.event import Update
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Unit
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.directory import Recipient
from incident_commander.oncall.tested_channels import read_channel_tests
from incident_commander.web.setup.public_address import describe_public_address

from ..operations import Operations
from .readiness import list_policy_approvers
from .step import ChecklistStep

MAX_UPDATES_SEARCHED = 50
"""How many recent messages are searched for a page to an approver. An installation in use needs no test page."""
MAX_NAMES_SHOWN = 3


class TeamView(Value):
    """What the step shows to an admin.

    Attributes:
        has_account: Whether the viewer is signed in with an account, and not with the operator token.
        may_create_account: Whether the viewer's name is free, or has only an admin's invitation that is still open.
        devices: The names of the viewer's personal channels.
        stays_signed_in: Whether one of the viewer's devices stays signed in, or the viewer has no choice about that.
        can_check_address: Whether IC_PUBLIC_URL is set.
        local_address: The host and port at which a proxy on the server's machine reaches it.
        people: Who is in the routes. It is empty if there are no routes.
        test_recipient: The person to whom a test page is offered. It is empty if no approver has a channel.
    """

    has_account: bool = False
    may_create_account: bool = False
    devices: str = ""
    stays_signed_in: bool = False
    address_rows: tuple[HealthRow, ...] = ()
    is_address_fit: bool = False
    can_check_address: bool = False
    local_address: str = ""
    has_routes: bool = False
    people: str = ""
    test_recipient: str = ""


async def build_team_step(operations: Operations, notifications: ChecklistStep) -> ChecklistStep:
    """Return the step's status. `notifications` is the status of the delivery of all messages."""
    if notifications.state == "problem":
        return ChecklistStep(state="problem", status=notifications.status)
    approvers = _list_paged_approvers(operations)
    async with operations.database.read() as unit:
        accepted, address = (
            await read_channel_tests(unit),
            await describe_public_address(operations.setup.settings, unit),
        )
        if approvers and not _list_reached(approvers, accepted):
            accepted = dict.fromkeys(await _list_recent_deliveries(unit), True) | accepted
    if reached := _list_reached(approvers, accepted):
        caveat = " Its links may not open on a phone." if address.state != "ok" else ""
        return ChecklistStep(state="done", status=f"A page has reached {reached}, who can approve fixes.{caveat}")
    if failed := [person.name for person in approvers if accepted.keys() & person.channels]:
        names = format_shortened_list(failed, MAX_NAMES_SHOWN)
        return ChecklistStep(state="problem", status=f"The last test page to {names} failed. Send it again to see why.")
    if approvers:
        return ChecklistStep(status="No test page has reached anybody who can approve fixes yet.")
    if operations.notifications.routing.file is None:
        return ChecklistStep(status="Nobody is on call yet.")
    return ChecklistStep(status="Nobody who is paged has an account that can approve fixes yet.")


async def build_team_view(operations: Operations, admin: Operator) -> TeamView:
    """Return what an admin needs to finish the step."""
    settings, routing = operations.setup.settings, operations.notifications.routing
    async with operations.database.read() as unit:
        address, account = await describe_public_address(settings, unit), await unit.accounts.get(admin.name)
        stays_signed_in = await _stays_signed_in(unit, admin, timedelta(hours=settings.session_hours))
    approvers = [person.name for person in _list_paged_approvers(operations)]
    own = [name for name in operations.personal_channels.people(admin.name) if name in approvers]
    devices = operations.personal_channels.entries(admin.name) if admin.has_account else ()
    return TeamView(
        has_account=admin.has_account,
        may_create_account=account is None or (not account.revoked and is_renewable(account, admin.name, ["admin"])),
        devices=", ".join(device.name for device in devices),
        stays_signed_in=stays_signed_in,
        address_rows=(address,),
        is_address_fit=address.state == "ok",
        can_check_address=bool(settings.public_url),
        local_address=settings.local_address,
        has_routes=routing.file is not None,
        people=format_shortened_list(list(routing.file.people), MAX_NAMES_SHOWN) if routing.file else "",
        test_recipient=next(iter(own or approvers), ""),
    )


async def _stays_signed_in(unit: Unit, admin: Operator, longest_life: timedelta) -> bool:
    sessions = await list_unexpired_credentials(unit, admin.name, "session")
    if not sessions or longest_life <= SHORT_SESSION:  # A proxy signs people in, or no session may last longer.
        return True
    return any(session.expires_at - session.created_at > SHORT_SESSION for session in sessions)


def _list_paged_approvers(operations: Operations) -> list[Recipient]:
    """Return the people in the routes who have a channel, can sign in, and may approve some fixes."""
    directory = operations.notifications.routing.directory
    named, is_open = list_policy_approvers(operations.setup.connections.environment.policy)
    approvers = []
    for person in directory.by_name.values():
        account = directory.account_of(person.name) if person.is_person and person.is_reachable else None
        if account and account.has_joined and account.rights.has_somewhere("approve"):
            approvers += [person] if is_open or account.name in named else []
    return approvers


def _list_reached(people: Collection[Recipient], accepted: Mapping[str, bool]) -> str:
    names = [person.name for person in people if any(map(accepted.get, person.channels))]
    return format_shortened_list(names, MAX_NAMES_SHOWN) if names else ""


async def _list_recent_deliveries(unit: Unit) -> list[str]:
    channels: list[str] = []
    for event in await unit.ledger.recent("update.published", MAX_UPDATES_SEARCHED):
        channels += Update.model_validate(event.payload).delivered_to
    return channels
