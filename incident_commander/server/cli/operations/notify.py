"""`incident-commander notify`: sends a test page, and explains who would be paged for an alert."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from datetime import UTC, datetime
from itertools import groupby
from typing import Annotated

import typer

from incident_commander.alerts import parse_alertmanager
from incident_commander.core.alert import Alert
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import Settings
from incident_commander.core.texts import wording as text
from incident_commander.oncall.decisions.history import Condition
from incident_commander.oncall.decisions.paging_plan import DuePage
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.pager_testing import Tested, UnknownRecipient, send_test
from incident_commander.oncall.phone_health import PhoneHealth
from incident_commander.oncall.predictions.explaining import RoutingPeriod, simulate_alert_paging
from incident_commander.oncall.replies.sent_pages import SentPages
from incident_commander.oncall.routes.doubtful_numbers import describe_doubtful_numbers
from incident_commander.oncall.routes.preview import describe_paging_again
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.unconnected import check_unconnected_addresses, describe_missing_numbers
from incident_commander.oncall.sent_fields import apply_example_fields
from incident_commander.oncall.steps.wording import describe_step_hold
from incident_commander.oncall.tested_addresses import record_tests
from incident_commander.server.connections import create_routing, load_service_names
from incident_commander.server.operating.saved_settings import open_existing_database, read_saved_settings

from ..checks.notifications import load_notification_state
from ..installed import resolve_person_name
from .importing import import_organisation, undo_routes_change

app = typer.Typer(no_args_is_help=True, rich_markup_mode=None)
app.command("import")(import_organisation)
app.command("undo")(undo_routes_change)


@app.command("test")
def trial(
    name: Annotated[
        str,
        typer.Argument(
            metavar="PERSON|CHANNEL",
            help="A saved channel, or a person, team, channel or schedule of the routes file.",
        ),
    ],
    by: Annotated[str, typer.Option("--by", help="Who the page is from. [default: the current user]")] = "",
) -> None:
    """Send a real page with critical priority, and report its result on each channel. Exits with 1 on failure."""
    settings = read_installed_settings()
    routing = create_routing(read_saved_settings(settings))
    if name.lower() in map(str.lower, _needing_stored_state(routing)):
        asyncio.run(load_notification_state(settings, routing))
    try:
        results = asyncio.run(_send_test(settings, routing, name, resolve_person_name(by)))
    except UnknownRecipient as error:
        raise typer.BadParameter(str(error), param_hint="PERSON|CHANNEL") from error
    for result in results:
        typer.echo(_describe_result(result))
    if any(each.failure for each in results):
        raise typer.Exit(1)


def _needing_stored_state(routing: Routing) -> list[str]:
    """Return the names whose channels depend on calendars, overrides, accounts or channel templates."""
    if routing.file is None:
        return []
    linked = (name for name, each in routing.file.people.items() if each.account)
    return [
        *routing.file.schedules,
        *routing.file.teams,
        *linked,
        *(name for name, each in routing.by_name.items() if each.addresses),
    ]


async def _send_test(settings: Settings, routing: Routing, name: str, by: str) -> Sequence[Tested]:
    """Send a test page. Store the results for phones and addresses, so that /health and the On call page show them."""
    has_phones = any(channel.twilio for channel in routing.channels.values())
    needs_database = has_phones or any(recipient.addresses for recipient in routing.by_name.values())
    async with open_existing_database(settings) if needs_database else nullcontext() as database:
        if database is None:
            return await send_test(routing, name, by, datetime.now(UTC))
        now, sent_pages = database.now(), SentPages(database, settings.backend_url or settings.public_url)
        results = await send_test(routing, name, by, now, sent_pages, PhoneHealth(database, routing))
        async with database.write() as unit:
            await record_tests(database, unit, routing, results, now)
        return results


def _describe_result(result: Tested) -> str:
    if result.failure:
        return f"failed     {result.channel}: {result.failure}"
    if result.report == "missing":
        return f"sent       {result.channel}: {result.notice}"
    return f"delivered  {result.channel}"


@app.command("explain")
def explain_command(
    labels: Annotated[list[str], typer.Argument(metavar="LABEL=VALUE...", help="The labels of an alert.")],
    at: Annotated[
        str, typer.Option("--at", help="When the alert fires, such as 2027-01-09T03:00+01:00. [default: now]")
    ] = "",
) -> None:
    """Print who would be paged for an unacknowledged alert, when, and by which route. Nothing is sent."""
    settings, began_at = read_installed_settings(), _time(at)
    routing = create_routing(read_saved_settings(settings))
    alert = _alert(labels, settings, began_at)
    stored = asyncio.run(load_notification_state(settings, routing))
    condition, periods = simulate_alert_paging(alert, routing, stored.silences, began_at, stored.last_turns)
    typer.echo(_read_as(condition, began_at))
    if stored.trial_mode is not None:
        typer.echo(f"Warning: {stored.trial_mode.headline} The following applies when paging resumes.")
    of_addresses = (
        check_unconnected_addresses(routing.directory),
        describe_missing_numbers(routing.directory),
        describe_doubtful_numbers(routing.directory),
    )
    warnings = (*routing.file.warnings, *of_addresses) if routing.file else ()
    for warning in filter(None, warnings):
        typer.echo(f"Warning: {warning}")
    if not any(route.is_notified_at(condition.severity) for period in periods for route in period.routes):
        typer.echo("Nobody is notified, because its severity is low.")
        return
    for period in periods:
        typer.echo("\n".join(("", *_lines(period, routing, began_at))))
    named = {name for period in periods for route in period.routes for name in route.names}
    for name in sorted(set(routing.members(*named)).intersection(routing.on_call.schedules) if routing.on_call else ()):
        for problem in _list_schedule_problems(routing.on_call, name, began_at) if routing.on_call else ():
            typer.echo(f"\nWarning about the schedule {name}: {problem}")


def _list_schedule_problems(on_call: OnCall, name: str, at: datetime) -> tuple[str, ...]:
    ahead = on_call.get_read_period(name)
    if ahead and at > datetime.now(UTC) + ahead:
        return (f"Its calendar is read only {ahead.days} days ahead, so who is on call at that time is not known yet.",)
    return on_call.problems(name, at)


def _time(written: str) -> datetime:
    """Parse an ISO 8601 time. A time without an offset is read as UTC."""
    try:
        moment = (
            datetime.fromisoformat(written.strip().upper().removesuffix("UTC").strip())
            if written
            else datetime.now(UTC)
        )
        if not 2000 <= moment.year < 2200:
            raise ValueError(written)
    except ValueError:
        problem = f"{written!r} is not a time; write it as 2027-01-09T03:00+01:00, or without the offset for UTC"
        raise typer.BadParameter(problem, param_hint="--at") from None
    return moment.replace(microsecond=0, tzinfo=moment.tzinfo or UTC)


def _alert(written: list[str], settings: Settings, now: datetime) -> Alert:
    """Return the alert as the Alertmanager endpoint would read it."""
    if wrong := next((each for each in written if not each.partition("=")[0] or "=" not in each), None):
        raise typer.BadParameter(f"{wrong!r} is not a label; write it as service=checkout", param_hint="LABEL=VALUE")
    labels = {name.strip(): value.strip().strip('"') for name, _, value in (each.partition("=") for each in written)}
    parsed = parse_alertmanager({"alerts": [{"status": "firing", "labels": {"alertname": "Example", **labels}}]}, now)
    if not parsed.alerts:
        raise typer.BadParameter("; ".join(map(str, parsed.bad)), param_hint="LABEL=VALUE")
    for note in parsed.notes:
        typer.echo(f"Note: {note}")
    try:
        alert = apply_example_fields(parsed.alerts[0])
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="LABEL=VALUE") from None
    return alert.updated({"service": load_service_names(settings).get(alert.service or "", alert.service)})


def _read_as(condition: Condition, began_at: datetime) -> str:
    service = f"the service {condition.service}" if condition.service else "no service"
    places = f"the environments {', '.join(condition.places)}" if condition.places else "no environment"
    when = f"{began_at:%a %d %b %Y at %H:%M %Z}"
    severity = f"{'the assumed ' if condition.assumes_severity else ''}severity {condition.severity}"
    return f"The alert fires on {when}. It has {severity}, {service} and {places}."


def _lines(period: RoutingPeriod, routing: Routing, began_at: datetime) -> Iterator[str]:
    def clock(at: datetime) -> str:
        return f"{at.astimezone(began_at.tzinfo):%a %H:%M}"

    start = "" if period.began_at == began_at else f"From {clock(period.began_at)}: "
    if period.silence is not None:
        yield f"{start}{period.silence.by} has silenced it until {period.silence.ends_at:%d %b %H:%M} UTC."
        return
    yield from _route_lines(period, routing, start)
    if period.waits_until is not None:
        yield f"  Nobody is on call, so this alert waits for the next shift ({clock(period.waits_until)})."
    yield from _step_lines(period, routing, began_at)
    for at, pages in groupby(period.pages, key=lambda each: each[0]):
        after = (
            f"after {text.format_duration((at - period.began_at).total_seconds())}"
            if at > period.began_at
            else "at once"
        )
        yield from (f"  {clock(at)}  {after:<16}  {_describe_paged_channel(due)}" for _, due in pages)
    if not period.pages:
        yield "  The first page is sent when that wait ends." if period.holds else "  Nobody is notified."
    if period.repeats_at is not None:
        rounds = routing.chain(period.route, period.repeats_at).rounds
        until = "until somebody acknowledges" if rounds is None else text.format_count(rounds - 1, "time")
        yield f"  {clock(period.repeats_at)}  The chain starts again. It is repeated {until}."
    if period.pages and (minutes := period.route.page_again_after_minutes):
        yield f"  {describe_paging_again(minutes)}"


def _step_lines(period: RoutingPeriod, routing: Routing, began_at: datetime) -> Iterator[str]:
    """Describe the steps that take turns or wait."""
    for route in period.routes:
        for names, options in zip(route.step_names, route.step_options, strict=True):
            if options.take_turns and len(set(routing.members(*names))) > 1:
                yield f"  Step {options.number} takes turns, so the next alert pages somebody else."
    for route, hold in period.holds.values():
        yield f"  {describe_step_hold(route, hold, began_at.tzinfo)}"
    if period.is_reminded:
        yield "  While a later step is held, the steps before it are repeated."


def _route_lines(period: RoutingPeriod, routing: Routing, start: str) -> Iterator[str]:
    if routing.file is None:
        yield "There is no routes file and no saved route, so only the saved channels or IC_NOTIFY_URLS apply."
        return
    numbers = {id(each): number for number, each in enumerate(routing.file.routes, 1)}
    for route in period.routes:
        matches = (
            f"Route {route.format_label(numbers[id(route)])} matches ({route.conditions or 'it has no conditions'})."
        )
        why = "It also applies, because the first route does not match exactly or the service was renamed."
        yield f"{start}{matches}" if route is period.route else f"{matches} {why}"


def _describe_paged_channel(due: DuePage) -> str:
    return f"{due.channel} (because nobody on the route can be reached)" if due.change == "unreachable" else due.channel
