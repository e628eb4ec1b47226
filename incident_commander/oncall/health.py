"""Reports the health of notifications: whether channels accept messages, and who would be notified."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta

from incident_commander.core.health import ON_CALL_PATH, SETUP_PATH, HealthRow
from incident_commander.core.oncall.notification import Notification
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_as_sentence

from .delivery.storm import MAX_STORM_WAIT
from .phone_health import NO_FAILURES, PhoneFailures, describe_failures
from .reachability import find_lost_routes, has_fallback
from .routes.doubtful_numbers import describe_doubtful_numbers
from .routes.routing import RouteCriteria, Routing
from .routes.unconnected import check_unconnected_addresses, describe_missing_numbers

NAME = "notifications"
LOST_ALERTS_TOPIC = "lost alerts/"
"""How the topic of a warning about refused alerts begins. The endpoint follows."""
_MAX_EXPLAINED_CHANNELS = 2
LATE = timedelta(seconds=30)
"""If a page has waited this long, notifications are reported as degraded even if no channel has failed."""


def build_notification_health_rows(
    routing: Routing,
    waiting: Mapping[int, Notification],
    undecided_since: datetime | None = None,
    stalled: str = "",
    phones: PhoneFailures = NO_FAILURES,
) -> tuple[HealthRow, ...]:
    """Return a health row for page delivery. If there is a routes file, add a row that shows who is notified.

    Args:
        waiting: The messages in the outbox.
        undecided_since: The time since which a critical or high incident has been waiting for a paging decision.
        stalled: Why notifications are not being queued or delivered, or empty if they are.
        phones: The channels whose messages Twilio does not deliver, although none may be waiting.
    """
    if not routing.channels and not routing.directory.revoked:  # A revocation can take the last channel.
        detail = "No channel is connected, so nobody is notified."
        return (
            HealthRow(name=NAME, state="off", detail=detail, link=f"{SETUP_PATH}#notifications"),
            *_address_rows(routing),
        )
    since, now = find_oldest_page_time(waiting.values(), undecided_since), datetime.now(UTC)
    age = now - since if since else timedelta()
    problems = [
        each for each in (stalled, *_failing(tuple(waiting.values()), phones), *describe_failures(phones)) if each
    ]
    details = problems or [f"notifications go to {text.format_count(len(routing.channels), 'channel')}"]
    if since is not None:
        details = [*details, f"the oldest undelivered page is {text.format_duration(max(0, age.total_seconds()))} old"]
    detail = format_as_sentence("; ".join(details))
    is_late = _is_late(routing, waiting.values(), undecided_since, now)
    row = HealthRow(name=NAME, state="degraded" if problems or is_late else "ok", detail=detail)
    if lost := find_lost_routes(routing, _failing_channels(waiting.values(), phones), now):
        detail = f"{lost.description} {detail}" if problems else lost.description
        row = HealthRow(name=NAME, state="down", detail=detail, link=ON_CALL_PATH)
    rows = [row] if routing.file is None or routing.on_call is None else [row, _on_call(routing)]
    if routing.file is not None and routing.file.warnings:
        rows.append(HealthRow(name="route patterns", state="degraded", detail=" ".join(routing.file.warnings)))
    return (*rows, *_address_rows(routing))


def build_trial_mode_rows(trial: TrialMode | None) -> tuple[HealthRow, ...]:
    """Return a row that says that paging is off, or no row if trial mode is off."""
    if trial is None:
        return ()
    detail = f"{trial.headline} Real alerts do not page anybody, and no action runs automatically."
    return (HealthRow(name="trial mode", state="degraded", detail=detail, link=ON_CALL_PATH),)


def find_delivery_problem(
    routing: Routing,
    waiting: Mapping[int, Notification],
    undecided_since: datetime | None,
    stalled: str,
    phones: PhoneFailures = NO_FAILURES,
) -> str:
    """Return why a new page might reach nobody, or an empty string if its route or the fallback would deliver it.

    The arguments are those of `build_notification_health_rows`.
    """
    row, now = build_notification_health_rows(routing, waiting, undecided_since, stalled, phones)[0], datetime.now(UTC)
    if row.state == "ok":
        return ""
    untried = (each for each in waiting.values() if not all(delivery.failure for delivery in each.deliveries))
    failing = _failing_channels(waiting.values(), phones)
    is_stuck = bool(stalled) or _is_late(routing, untried, undecided_since, now)
    return "" if not is_stuck and has_fallback(routing, failing, now) else row.detail


def find_oldest_page_time(waiting: Iterable[Notification], undecided_since: datetime | None) -> datetime | None:
    """Return when the oldest undelivered urgent message began to wait, even if it is not queued yet, or None if there
    is none.
    """
    times = [each.created_at for each in waiting if each.urgent and not each.acknowledging]
    return min((at for at in (*times, undecided_since) if at), default=None)


def _is_late(
    routing: Routing, waiting: Iterable[Notification], undecided_since: datetime | None, now: datetime
) -> bool:
    """Return whether a page has waited too long. One for phones may first wait to be combined with others."""
    phones = {name for name, channel in routing.channels.items() if channel.twilio}
    overdue = (
        message
        for message in waiting
        if now - message.created_at > MAX_STORM_WAIT + LATE
        or any(delivery.channel not in phones for delivery in message.deliveries)
    )
    since = find_oldest_page_time(overdue, undecided_since)
    return since is not None and now - since > LATE


def _address_rows(routing: Routing) -> list[HealthRow]:
    warnings = (
        check_unconnected_addresses(routing.directory),
        describe_missing_numbers(routing.directory),
        describe_doubtful_numbers(routing.directory),
    )
    detail = " ".join(filter(None, warnings))
    return [HealthRow(name="phone and email", state="degraded", detail=detail, link=ON_CALL_PATH)] if detail else []


def _failing_channels(waiting: Iterable[Notification], phones: PhoneFailures) -> set[str]:
    return {delivery.channel for each in waiting for delivery in each.deliveries if delivery.failure}.union(phones)


def _failing(waiting: Sequence[Notification], phones: PhoneFailures) -> list[str]:
    """Return the failures of each channel, with the last reason. Those that `phones` explains are left out."""
    failures: dict[str, list[str]] = {}
    for notification in waiting:
        for delivery in notification.deliveries:
            known = phones.get(delivery.channel)
            if delivery.failure and not (known and delivery.failure.endswith(known.reason)):
                failures.setdefault(delivery.channel, []).append(delivery.failure)
    named = [
        f"{channel} has not accepted {text.format_count(len(reasons), 'message')} and is being retried: {reasons[-1]}"
        for channel, reasons in list(failures.items())[:_MAX_EXPLAINED_CHANNELS]
    ]
    others = list(failures)[_MAX_EXPLAINED_CHANNELS:]
    return [*named, f"also failing: {', '.join(others)}"] if others else named


def _on_call(routing: Routing) -> HealthRow:
    told = routing.recipients(RouteCriteria("critical"), datetime.now(UTC))
    turns = [" and ".join(turn) for turn in told.then]
    waits = [text.format_duration(wait.total_seconds()) for wait in told.waits]
    if len(set(waits)) == 1:
        after = f"; then {', '.join(turns)}, one every {waits[0]}"
    else:
        after = "".join(f"; {wait} later, {turn}" for wait, turn in zip(waits, turns, strict=True))
    detail = f"A critical alert would notify {', '.join(told.first) or 'nobody'}{after}"
    on_call, now = routing.on_call, datetime.now(UTC)
    problems = [
        f"Schedule {name}: {' '.join(found)}"
        for name in (on_call.schedules if on_call else ())
        if on_call and (found := on_call.problems(name, now))
    ]
    problems += routing.describe_unreachable_people(now)
    if not problems and on_call and not any(each.is_external for each in on_call.schedules.values()):
        return HealthRow.valid("on call", f"{detail}.")  # there is no calendar to read
    if not problems:
        return HealthRow(name="on call", state="ok", detail=f"{detail}.")
    return HealthRow(name="on call", state="degraded", detail=f"{detail}. {' '.join(problems)}")
