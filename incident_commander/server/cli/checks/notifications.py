"""Checks notifications for `doctor`: who would be notified now, and which channels fail."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.alerts.grafana_oncall.unmatched import check_resolutions
from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.health import HealthRow
from incident_commander.core.oncall.notification import Notification
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.channels import BadChannel
from incident_commander.oncall.channels.channel import Channel
from incident_commander.oncall.channels.connection_checks import ConnectionCheck
from incident_commander.oncall.channels.message import Message
from incident_commander.oncall.confirmed_sending import Tested, send_and_confirm
from incident_commander.oncall.duty.overrides import load_overrides
from incident_commander.oncall.health import NAME, build_notification_health_rows, build_trial_mode_rows
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.phone_health import PhoneFailures, PhoneHealth
from incident_commander.oncall.replies.health import check_twilio_replies
from incident_commander.oncall.replies.sent_pages import SentPages
from incident_commander.oncall.routes.reloading import check_returned_routes, compare_routes_with_leader
from incident_commander.oncall.routes.renamed import check_renamed_services
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.silences import list_silences
from incident_commander.oncall.steps.turns import LastTurns, load_last_turns
from incident_commander.oncall.steps.wording import check_critical_holds
from incident_commander.server.connections import create_routing
from incident_commander.server.operating.leadership import SILENT, read_leader_status
from incident_commander.server.operating.saved_settings import open_existing_database

_MAX_NAMES = 3
_RECENT_ALERTS = 2000
_TEST_MESSAGE = Message(
    "TEST: This is a test message",
    "Somebody ran `incident-commander doctor --deliver` to test this channel. You do not need to do anything.",
    "low",
    urgent=False,
)


def check_notifications(settings: Settings, test: Literal["", "connect", "deliver"] = "") -> tuple[HealthRow, ...]:
    """Return the rows for notifications. This reads the on-call schedules.

    Args:
        test: How the channels are tested. Only `deliver` sends a message.
    """
    try:
        routing = create_routing(settings)
    except (BadChannel, RoutingError) as error:
        return (HealthRow(name=NAME, state="down", detail=str(error)),)

    stored = asyncio.run(load_notification_state(settings, routing))
    first, *others = build_notification_health_rows(routing, stored.waiting, phones=stored.phones)
    others += build_trial_mode_rows(stored.trial_mode)
    others += stored.resolution_problems
    if stored.routes_difference:
        others.append(HealthRow(name="routes", state="degraded", detail=stored.routes_difference))
    if renamed := check_renamed_services(routing, stored.alerts, get_utc_now()):
        others.append(HealthRow(name="service names", state="degraded", detail=" ".join(renamed)))
    if routing.file is not None and (holds := check_critical_holds(routing.file)):
        others.append(HealthRow(name="waiting steps", state="degraded", detail=" ".join(holds)))
    if replies := check_twilio_replies(settings, routing):
        others.append(replies)
    if not test or not routing.channels:
        return (first, *others)
    deliver = test == "deliver"
    results = asyncio.run(_deliver_tests(settings, routing) if deliver else _probe_channels(routing))
    if deliver and stored.phones:  # a delivered message has ended its channel's failure
        stored = asyncio.run(load_notification_state(settings, routing))
        first = build_notification_health_rows(routing, stored.waiting, phones=stored.phones)[0]
    return (*_describe_tests(first, results, deliver=deliver), *others)


async def _deliver_tests(settings: Settings, routing: Routing) -> dict[str, ConnectionCheck]:
    """Send a test message to every channel. The result for a text or a call without a delivery report is empty."""
    async with open_existing_database(settings) as database:
        health = PhoneHealth(database, routing) if database else None
        pages = SentPages(database, settings.backend_url or settings.public_url) if database else None

        async def send(channel: Channel) -> Tested:
            message = pages.request_report(channel, _TEST_MESSAGE) if pages else _TEST_MESSAGE
            return await send_and_confirm(channel, message, health)

        results = await asyncio.gather(*map(send, routing.channels.values()))
    return {
        one.channel: ConnectionCheck(one.failure, proved=not one.failure and one.report != "missing") for one in results
    }


async def _probe_channels(routing: Routing) -> dict[str, ConnectionCheck]:
    channels = _to_probe(routing)
    return dict(zip(channels, await asyncio.gather(*(channel.probe() for channel in channels.values())), strict=True))


def _to_probe(routing: Routing) -> dict[str, Channel]:
    """Return all channels, but only one for each method of addresses and each Twilio login, which they share."""
    addresses = [each for one in routing.by_name.values() for each in one.addresses if not each.is_personal]
    chosen = {each.address.method: each.channel for each in reversed(addresses)}
    left_out = {each.channel for each in addresses}.difference(chosen.values())
    channels = {name: channel for name, channel in routing.channels.items() if name not in left_out}
    logins = {channel.twilio.login: name for name, channel in reversed(channels.items()) if channel.twilio}
    return {name: one for name, one in channels.items() if one.twilio is None or logins[one.twilio.login] == name}


def _describe_tests(
    known: HealthRow, results: Mapping[str, ConnectionCheck], *, deliver: bool
) -> tuple[HealthRow, ...]:
    """Return the health row `known` with the test results added, followed by a row for each channel that failed."""
    failed = [
        HealthRow(name="channel", state="down" if deliver else "degraded", detail=f"{name}: {each.failure}.")
        for name, each in results.items()
        if each.failure
    ]
    proved = sum(each.proved for each in results.values())
    untested = [name for name, each in results.items() if each == ConnectionCheck()]
    said = [known.detail]
    if proved:
        said.append(f"{format_count(proved, 'channel')} accepted {'a test message' if deliver else 'the login'}.")
    if failed:
        said.append(f"{format_count(len(failed), 'channel')} failed the test.")
    if untested and deliver:
        said.append(
            f"No report of the delivery came for {format_shortened_list(untested, _MAX_NAMES)}. "
            "Check that it has arrived."
        )
    elif untested:
        said.append(f"This check sends no messages, so it did not test {format_shortened_list(untested, _MAX_NAMES)}.")
        said.append("Test all channels with `doctor --deliver`, or page one with `notify test NAME`.")
    detail = " ".join(said)
    if failed or known.state != "ok":
        return (HealthRow(name=NAME, state="down" if known.state == "down" else "degraded", detail=detail), *failed)
    return (HealthRow.untested(NAME, detail) if untested else HealthRow(name=NAME, state="ok", detail=detail),)


class StoredPaging(NamedTuple):
    """What the database knows about paging. `routes_difference` says how the routes differ from the leader's."""

    waiting: Mapping[int, Notification] = {}
    silences: Sequence[Silence] = ()
    routes_difference: str = ""
    alerts: Sequence[Alert] = ()
    trial_mode: TrialMode | None = None
    phones: PhoneFailures = {}
    last_turns: LastTurns = {}
    resolution_problems: Sequence[HealthRow] = ()


async def has_leader(database: Database) -> bool:
    """Return whether a server that pages people has recently reported to the database."""
    leader = await read_leader_status(database)
    return leader is not None and database.now() - leader.at <= SILENT


async def load_notification_state(settings: Settings, routing: Routing) -> StoredPaging:
    """Refresh the on-call schedules and the personal channels, and read the outbox and the silences from the database.

    If the database cannot be read, the result is empty. `doctor` reports that problem in a separate row.
    """
    if routing.on_call is not None:
        await routing.on_call.refresh()
    async with open_existing_database(settings) as database:
        if database is None:
            return StoredPaging()
        try:
            if routing.on_call is not None:
                await load_overrides(database, routing.on_call)
            await PersonalChannels(database, routing, settings, removes_expired=False).load()
            difference = await compare_routes_with_leader(database, routing) if await has_leader(database) else ""
            if routing.is_saved and not difference:
                difference = await check_returned_routes(database)
            async with database.read() as unit:
                alerts = [each.alert for each in await unit.alerts.recent(_RECENT_ALERTS)]
                waiting, trial = await unit.outbox.waiting(), await load_active_trial_mode(unit, database.now())
                phones = await PhoneHealth(database, routing).read_failures(unit)
                return StoredPaging(
                    waiting,
                    await list_silences(unit, database.now()),
                    difference,
                    alerts,
                    trial,
                    phones,
                    await load_last_turns(unit, routing),
                    await check_resolutions(unit, database.now()),
                )
        except SQLAlchemyError:  # an older schema, which the next start migrates
            return StoredPaging()
