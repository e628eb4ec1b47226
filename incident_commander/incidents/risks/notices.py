"""Sends each route a daily summary of its risks, and pages for those that cannot wait. Only the leader runs this.

What was sent is stored in the transaction that queues the message, so a restart neither repeats nor loses one.
"""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta, tzinfo

from incident_commander.core.alert import Severity
from incident_commander.core.diagnosis.risk import TrackedRisk
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.fixes.setbacks import get_setback_title
from incident_commander.core.store import Database
from incident_commander.core.store.keys import AnyText, ValueKey
from incident_commander.core.store.repositories.risks import put_risk, read_open_risk, read_open_risks
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.texts.wording import format_as_one_line, format_count
from incident_commander.core.utilities.hours import WeeklyHours
from incident_commander.core.utilities.time_slices import iterate_in_time_slices
from incident_commander.diagnosis.risks import format_risk_headline
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing import RouteCriteria, Routing
from incident_commander.oncall.service import Notifications
from incident_commander.oncall.silenced import covers_alert
from incident_commander.oncall.silences import list_active_silences

from .fix_ahead import POLICY
from .routes import RiskRoutes

DAYTIME = range(9, 17)
"""The hours in which a route that states no working hours gets its summary."""
TIME_TO_SETTLE = timedelta(hours=1)
"""How long after a fix a risk does not page, because its forecast still rests on the data from before."""
MAX_LISTED_RISKS = 10
MAX_SETBACKS_AT_ONCE = 200
MAX_SETBACK_AGE = timedelta(hours=1)
"""An older setback of a fix pages nobody, so that the end of trial mode does not send what it has held back."""
BETWEEN_SUMMARIES_SECONDS = 0.03
"""Hundreds of routes begin their day together. Sending all their summaries at once would delay pages."""

_SENT = ValueKey("risk/summaries", dict[str, AnyText])
"""The local date of each route's last summary."""
_LAST_SETBACK = ValueKey("risk/last-setback", int)
"""The sequence number of the last setback of a fix that has been looked at."""
_PAGING: tuple[Severity, ...] = ("critical", "high", "medium")


async def send_notices(database: Database, notifications: Notifications, routes: RiskRoutes | None = None) -> None:
    """Queue the pages, the requests for approval and the summaries that are due.

    Pass the same `routes` to every call, so that each risk is matched against the routes only once.
    """
    now, routing, routes = database.now(), notifications.routing, routes or RiskRoutes()
    async with database.read() as unit:
        if await load_active_trial_mode(unit, now):
            return
        risks, sent = await read_open_risks(unit.values), await unit.values.get(_SENT) or {}
        silences = await list_active_silences(unit, now) if risks else ()
    routes.begin_round(routing, now)
    await _page_for_setbacks(database, notifications, routes, now)
    teams: dict[str, tuple[Route, dict[str, TrackedRisk]]] = {}
    paged = _paged_routes(risks, routes, routing, now)
    async for risk, route in iterate_in_time_slices(await _to_notify(risks, silences, routes, routing, now)):
        if (urgent := _route_to_page(risk, routes, routing, now)) and (risk.resource, urgent.key) not in paged:
            paged.add((risk.resource, urgent.key))
            await _page(database, notifications, risk, urgent)
        await _announce_fix(database, notifications, risk, route)
        if (day := _working_day(route, routing, now)) and sent.get(route.key) != day:
            teams.setdefault(route.key, (route, {}))[1].setdefault(risk.resource, risk)
    for route, own in teams.values():
        await _summarise(database, notifications, list(own.values()), route, now)
        await asyncio.sleep(BETWEEN_SUMMARIES_SECONDS)


async def _to_notify(
    risks: Sequence[TrackedRisk], silences: Iterable[Silence], routes: RiskRoutes, routing: Routing, now: datetime
) -> list[tuple[TrackedRisk, Route]]:
    """Return the risks that are not snoozed, dismissed or silenced, each with its route.

    Every series of a resource takes its own route. A snooze holds for the series with the same service and route.
    """
    matched = [(risk, *routes.match(risk, "medium", routing, now)) async for risk in iterate_in_time_slices(risks)]
    set_aside = {(risk.resource, risk.service, route.key) for risk, _, route in matched if risk.is_set_aside(now)}
    return [
        (risk, route)
        async for risk, criteria, route in iterate_in_time_slices(matched)
        if (risk.resource, risk.service, route.key) not in set_aside and not _is_silenced(criteria, silences)
    ]


def _is_silenced(criteria: RouteCriteria, silences: Iterable[Silence]) -> bool:
    return any(covers_alert(each, criteria) for each in silences if each.incident is None)


def _paged_routes(
    risks: Sequence[TrackedRisk], routes: RiskRoutes, routing: Routing, now: datetime
) -> set[tuple[str, str]]:
    """Return the resources with several series, each with a route that was already paged for one of them."""
    paged = (risk for risk in risks if risk.paged_at and risk.resource_id)
    return {(risk.resource, routes.match(risk, level, routing, now)[1].key) for risk in paged for level in _PAGING}


async def _summarise(
    database: Database, notifications: Notifications, risks: Sequence[TrackedRisk], route: Route, now: datetime
) -> None:
    lines = [f"- {format_risk_headline(each, now)} {each.advice}" for each in risks[:MAX_LISTED_RISKS]]
    more = [f"- and {len(risks) - MAX_LISTED_RISKS:,} more"] if len(risks) > MAX_LISTED_RISKS else []
    subject = f"Daily summary: {format_count(len(risks), 'risk')}"
    body = "\n".join((*lines, *more, "", notifications.page))
    async with database.write() as unit:
        sent, day = await unit.values.get(_SENT) or {}, _working_day(route, notifications.routing, now)
        if sent.get(route.key) != day and await notifications.tell_route(unit, route, subject, body):
            await unit.values.put(_SENT, {**sent, route.key: day})
    notifications.courier.wake()


async def _page(database: Database, notifications: Notifications, risk: TrackedRisk, route: Route) -> None:
    what = format_risk_headline(risk, database.now())
    body = "\n".join((what, risk.evidence, risk.advice, "", notifications.page))
    async with database.write() as unit:
        stored = await read_open_risk(unit.values, risk.id)
        if stored is None or stored.paged_at is not None:
            return
        if await notifications.tell_route(unit, route, f"Risk: {format_as_one_line(what)}", body, pages=True):
            await put_risk(unit.values, stored.updated({"paged_at": database.now()}))
    notifications.courier.wake()


async def _page_for_setbacks(
    database: Database, notifications: Notifications, routes: RiskRoutes, now: datetime
) -> None:
    """Page once for each fix of a risk that has gone wrong, even if the risk itself is gone or set aside."""
    async with database.read() as unit:
        last = await unit.values.get(_LAST_SETBACK) or 0
        setbacks = await unit.ledger.recent("incident.released", MAX_SETBACKS_AT_ONCE, '"setback":', last)
    for setback in reversed(setbacks):
        async with database.write() as unit:
            fix = await unit.incidents.find(setback.incident_id)
            if fix and fix.risk and now - setback.recorded_at <= MAX_SETBACK_AGE:
                _, route = routes.match(fix.risk, "high", notifications.routing, now)
                subject = f"{get_setback_title(setback).capitalize()}: {format_as_one_line(fix.title)}"
                body = f"{setback.payload['reason']}\n{build_incident_url(notifications.page, fix.id)}"
                await notifications.tell_route(unit, route, subject, body, pages=True)
            await unit.values.put(_LAST_SETBACK, setback.sequence)
        notifications.courier.wake()


async def _announce_fix(database: Database, notifications: Notifications, risk: TrackedRisk, route: Route) -> None:
    """Tell a route once that a fix which the policy started is waiting for approval."""
    if risk.fix == risk.announced_fix or risk.fix_result:
        return
    async with database.write() as unit:
        stored = await read_open_risk(unit.values, risk.id)
        fix = await unit.incidents.find(stored.fix) if stored and stored.fix else None
        if not (stored and fix) or fix.status != "awaiting_approval" or stored.announced_fix == fix.id:
            return
        if any(each.actor == POLICY for each in await unit.ledger.newest_of(fix.id, ("incident.opened",), 1)):
            body = f"{format_risk_headline(risk, database.now())}\nReview the fix: {notifications.page}"
            if await notifications.tell_route(unit, route, f"Approval needed. {format_as_one_line(fix.title)}", body):
                await put_risk(unit.values, stored.updated({"announced_fix": fix.id}))


def _route_to_page(risk: TrackedRisk, routes: RiskRoutes, routing: Routing, now: datetime) -> Route | None:
    if risk.has_expired or not routes.may_page:
        return None
    if risk.paged_at or risk.defect or risk.misses or (risk.fixed_at and risk.at - risk.fixed_at < TIME_TO_SETTLE):
        return None
    for route in (routes.match(risk, severity, routing, now)[1] for severity in _PAGING):
        if (hours := route.page_risks_outside) and risk.expected_at < min(_later_starts(hours, now)):
            return route
    return None


def _later_starts(hours: Sequence[WeeklyHours], now: datetime) -> Iterator[datetime]:
    for each in hours:
        midnight = now.astimezone(each.zone).replace(hour=0, minute=0, second=0, microsecond=0)
        for day in (midnight + timedelta(days=days) for days in range(8)):
            if day.weekday() in each.days and (start := day + timedelta(minutes=each.start)) > now:
                yield start


def _working_day(route: Route, routing: Routing, now: datetime) -> str:
    """Return the route's local date during its working hours, and an empty string outside them."""
    if hours := route.page_risks_outside:
        return next((str(now.astimezone(each.zone).date()) for each in hours if now in each), "")
    zones: list[tzinfo] = [each.zone for each in route.hours or ()]
    if on_call := routing.on_call:
        zones += (on_call.zone(name) for name in routing.members(*route.notify) if name in on_call.schedules)
    local = now.astimezone(next(iter(zones), UTC))
    return str(local.date()) if local.hour in DAYTIME else ""
