"""Shows who is on call now, next and during the coming week. The overview never includes channel URLs."""

from datetime import datetime, timedelta
from typing import Literal

from pydantic import Field

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.event import INSTALLATION, EventKind
from incident_commander.core.oncall.override import Override
from incident_commander.core.store import Database
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.oncall.duty.absences.requests import Actor
from incident_commander.oncall.duty.backups import describe_missing_backups
from incident_commander.oncall.duty.outlook import OnCallOutlook, copy_routing
from incident_commander.oncall.duty.roster import NEAR_FUTURE, WEEK, OnCall
from incident_commander.oncall.duty.subscriptions import SubscriptionKeys, load_subscription_keys
from incident_commander.oncall.duty.threads import compute_in_thread
from incident_commander.oncall.phone_health import describe_failures
from incident_commander.oncall.routes.doubtful_numbers import describe_doubtful_numbers
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.unconnected import check_unconnected_addresses, describe_missing_numbers
from incident_commander.oncall.schedules.model import Schedule
from incident_commander.oncall.service import Notifications

from .listing import OnCallListing, Section

SUBSCRIPTION_PATH = "/api/on-call/subscription.ics"
MAX_CHANGES = 10
MAX_LISTED = 1000
"""How many schedules, people and shared channels one overview lists, of each."""
TWO_WEEKS = timedelta(days=14)
_VISITOR = Actor("")
_CHANGES: tuple[EventKind, ...] = (
    "override.set",
    "override.removed",
    "routes.changed",
    "absence.added",
    "absence.covered",
    "absence.cancelled",
    "heartbeat.resumed",
    "trial_mode.started",
    "trial_mode.changed",
    "trial_mode.ended",
)


class OnCallTurn(Value):
    """A period during which the same people are on call. A turn without people is a gap in coverage.

    Attributes:
        start: When the turn starts. For the current turn, this is the time of the request.
        end: When the turn ends. It is null if the turn does not end within a year.
        revoked: Those of the people whose access was revoked. Pages skip them.
    """

    start: UtcDatetime
    end: UtcDatetime | None
    people: tuple[str, ...]
    overridden: bool
    revoked: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)


class ScheduleOverview(Value):
    """One schedule.

    Attributes:
        next: The next turn in which somebody is on call. It is null if there is no such turn within 35 days.
        week: The turns of the coming seven days, beginning with `now`.
        two_weeks: The turns of the coming 14 days, beginning with `now`.
        backup_of: The rotation whose backup this schedule is, if any.
        overrides: The current and future overrides. A reason is empty unless the caller is one of the override's two
            people, or may add overrides.
        revoked: The people in the schedule or in its overrides whose access was revoked.
        calendar_url: The URL at which calendar apps can subscribe to the schedule. The URL does not require sign-in.
    """

    name: str
    kind: Literal["rotation", "ical", "pagerduty"]
    backup_of: str = Field(default="", exclude_if=lambda name: not name)
    time_zone: str
    now: OnCallTurn
    next: OnCallTurn | None
    week: tuple[OnCallTurn, ...]
    two_weeks: tuple[OnCallTurn, ...] = ()
    gaps: tuple[OnCallTurn, ...]
    overrides: tuple[Override, ...]
    problems: tuple[str, ...]
    calendar_url: str
    revoked: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)


class RecipientOverview(Value):
    """A person or a shared channel.

    Attributes:
        services: The kind of each channel, such as `ntfy`.
        calendar_url: The URL of a calendar with the person's shifts in all schedules. It is empty for a shared channel.
        revoked: Whether the person's access was revoked.
    """

    name: str
    services: tuple[str, ...]
    calendar_url: str = ""
    revoked: bool = Field(default=False, exclude_if=lambda revoked: not revoked)


class TeamOverview(Value):
    """A team. Its `members` are people, schedules, shared channels and other teams."""

    name: str
    members: tuple[str, ...]


class OverrideChange(Value):
    """A change to the overrides or to the saved routes, from the ledger."""

    at: UtcDatetime
    title: str
    detail: str


class OnCallOverview(Value):
    """All schedules, people and shared channels.

    Attributes:
        has_routes: Whether there are routes, either from a routes file or saved in the database.
        routes_problem: Why the last change to the routes file was rejected. It is empty if the change was accepted.
        routes_difference: How this worker's routes differ from the leader's. It is empty if they are the same.
        routes_warnings: The patterns in the routes that probably cannot match, with what to write instead.
        unreachable: A warning for each person who has no channel, but is in a route or is on call within a week, and
            one about the revoked people who are still scheduled.
        unconnected: A warning about the phone numbers and email addresses whose service is not connected.
        changes: The changes to the overrides and to the saved routes, newest first.
        missing_backups: A warning for each listed schedule whose backup is on call too, or is away, within a week.
        phone_warnings: Why texts or calls do not reach somebody, and whose phone numbers do not look valid.
        next_offset: The `offset` at which the schedules, people or shared channels continue, if there are more.
    """

    has_routes_file: bool = False
    has_routes: bool = False
    routes_problem: str = ""
    routes_difference: str = ""
    routes_warnings: tuple[str, ...] = ()
    unreachable: tuple[str, ...] = ()
    unconnected: str = Field(default="", exclude_if=lambda warning: not warning)
    schedules: tuple[ScheduleOverview, ...] = ()
    people: tuple[RecipientOverview, ...] = ()
    channels: tuple[RecipientOverview, ...] = ()
    teams: tuple[TeamOverview, ...] = Field(default=(), exclude_if=lambda teams: not teams)
    changes: tuple[OverrideChange, ...] = ()
    missing_backups: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)
    phone_warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)
    next_offset: int | None = Field(default=None, exclude_if=lambda offset: offset is None)


async def build_on_call_overview(
    database: Database,
    notifications: Notifications,
    server: str,
    now: datetime,
    part: slice | OnCallListing = slice(0, MAX_LISTED),
    reader: Actor = _VISITOR,
) -> OnCallOverview:
    """Return the on-call overview as of `now`.

    Args:
        server: The URL of the API, which is used to build calendar URLs.
        part: Which of the schedules, people and shared channels to list.
    """
    difference = await notifications.routes_difference()
    found = OnCallOverview(routes_problem=notifications.routes_problem, routes_difference=difference)
    if notifications.routing.file is None:
        return found
    keys = await load_subscription_keys(database, reader.name)
    async with database.read() as unit:
        events = await unit.ledger.newest_of(INSTALLATION, _CHANGES, MAX_CHANGES)
        failures = describe_failures(await notifications.phone_health.read_failures(unit))
    texts = ((event, describe_ledger_event(event)) for event in sorted(events, key=lambda event: -event.sequence))
    changes = tuple(OverrideChange(at=each.occurred_at, title=text.title, detail=text.detail) for each, text in texts)
    found = found.updated({"changes": changes, "phone_warnings": tuple(map(format_as_sentence, failures))})
    routing = copy_routing(notifications.routing)
    return await compute_in_thread(
        lambda: _with_routes(found, routing, keys, server, now, part, reader), for_viewer=True
    )


def _with_routes(
    found: OnCallOverview,
    routing: Routing,
    keys: SubscriptionKeys,
    server: str,
    now: datetime,
    part: slice | OnCallListing,
    reader: Actor,
) -> OnCallOverview:
    def url(schedule: str = "", person: str = "") -> str:
        return f"{server}{SUBSCRIPTION_PATH}?{keys.build_query(schedule, person)}"

    on_call, file = routing.on_call, routing.file
    if file is None or on_call is None:  # the first change was undone in the meantime
        return OnCallOverview()

    def shown(section: Section) -> list[str]:
        return part.list_shown(file, section) if isinstance(part, OnCallListing) else list(getattr(file, section))[part]

    longest = max(len(file.schedules), len(file.people), len(file.channels), len(file.teams))
    of_numbers = describe_missing_numbers(routing.directory), describe_doubtful_numbers(routing.directory)
    listed = {
        "has_routes_file": not routing.is_saved,
        "has_routes": True,
        "routes_warnings": file.warnings,
        "unreachable": routing.describe_unreachable_people(now),
        "unconnected": check_unconnected_addresses(routing.directory),
        "phone_warnings": tuple(filter(None, (*found.phone_warnings, *of_numbers))),
        "schedules": tuple(
            _schedule(on_call, name, url(schedule=name), now, routing.directory.revoked, reader)
            for name in shown("schedules")
        ),
        "people": tuple(
            _recipient(routing, name, url(person=name) if file.schedules else "") for name in shown("people")
        ),
        "channels": tuple(_recipient(routing, name, "") for name in shown("channels")),
        "teams": tuple(TeamOverview(name=name, members=file.teams[name].members) for name in shown("teams")),
        "missing_backups": tuple(
            describe_missing_backups(OnCallOutlook(routing, now, now, now + WEEK), set(shown("schedules")))
        ),
        "next_offset": part.stop if isinstance(part, slice) and part.stop < longest else None,
    }
    return found.updated(listed)


def _schedule(
    on_call: OnCall, name: str, calendar_url: str, now: datetime, revoked: frozenset[str], reader: Actor
) -> ScheduleOverview:
    turns = [
        OnCallTurn(
            start=turn.start,
            end=turn.end if turn.end < now + NEAR_FUTURE else on_call.next_change(name, turn.start),
            people=turn.people,
            overridden=turn.overridden,
            revoked=tuple(person for person in turn.people if person in revoked),
        )
        for turn in on_call.turns(name, now, now + NEAR_FUTURE)
    ]
    week = tuple(turn for turn in turns if turn.start < now + WEEK)
    schedule = on_call.schedules[name]
    current = (override for override in on_call.overrides if override.schedule == name and override.ends_at > now)
    overrides = [_hide_reason(override, reader) for override in current]
    people = on_call.members(name, now).union(*(turn.people for turn in turns), (cover.person for cover in overrides))
    return ScheduleOverview(
        name=name,
        kind=_kind(schedule),
        backup_of=schedule.backup_of,
        time_zone=on_call.zone(name).key,
        now=turns[0],
        next=next((turn for turn in turns[1:] if turn.people), None),
        week=week,
        two_weeks=tuple(turn for turn in turns if turn.start < now + TWO_WEEKS),
        gaps=tuple(turn for turn in week if not turn.people),
        overrides=tuple(sorted(overrides, key=lambda each: each.starts_at)),
        problems=on_call.problems(name, now),
        calendar_url=calendar_url,
        revoked=tuple(sorted(people & revoked)),
    )


def _hide_reason(override: Override, reader: Actor) -> Override:
    """Remove a reason, which can be private, unless the reader may act for one of the override's two people."""
    may_read = reader.may_act_for(override.person) or reader.may_act_for(override.replaces or "")
    return override if may_read else override.updated({"reason": ""})


def _kind(schedule: Schedule) -> Literal["rotation", "ical", "pagerduty"]:
    if schedule.ical:
        return "ical"
    return "pagerduty" if schedule.pagerduty else "rotation"


def _recipient(routing: Routing, name: str, calendar_url: str) -> RecipientOverview:
    channels = routing.by_name[name].channels
    services = tuple(parse_channel_service(channel.removeprefix(f"{name}: ")) for channel in channels)
    revoked = name in routing.directory.revoked
    return RecipientOverview(name=name, services=services, calendar_url=calendar_url, revoked=revoked)


def parse_channel_service(channel: str) -> str:
    """Return the service name of a channel, such as `ntfy` for `ntfy://ntfy.example.com`."""
    template, is_personal, _ = channel.partition(" (personal)")
    return template if is_personal else channel.partition("://")[0].partition(" ")[0]
