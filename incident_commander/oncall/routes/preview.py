"""Shows who routes would page, and finds the changes to them that need a confirmation."""

import sys
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from datetime import datetime
from itertools import accumulate

from pydantic import Field

from incident_commander.alerts import parse_alertmanager
from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.texts.wording import format_duration
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.core.utilities.shortening import shorten_text

from ..matching import RouteCriteria
from ..sent_fields import apply_example_fields
from .route import MAX_WAIT_MINUTES, Route
from .routing import Routing
from .routing_file import RoutingError

MAX_CONDITIONS_CHARACTERS = 80
"""How much of a route's conditions a warning quotes, if the route has no name."""


class EscalationStepPreview(Value):
    """One step of a route.

    Attributes:
        names: The people, teams, shared channels and schedules that the route lists for the step.
        paged: The people and shared channels that the step would page now. A step without any is skipped.
        after_minutes: The time from the first page until this step, if nobody acknowledges. It is the earliest time if
            a step waits for hours or alerts.
        waits_for: The hours or the number of alerts that the step waits for, in words.
        takes_turns: Whether the step pages only one of the people or schedules in `paged` each time.
        rules: Which of each person's rules the step uses, if it says so.
    """

    names: tuple[str, ...]
    paged: tuple[str, ...]
    after_minutes: float
    waits_for: str = Field(default="", exclude_if=lambda wait: not wait)
    takes_turns: bool = Field(default=False, exclude_if=lambda takes_turns: not takes_turns)
    rules: str = Field(default="", exclude_if=lambda rules: not rules)


class EscalationPreview(Value):
    """A route and its steps.

    Attributes:
        rounds: The number of passes through the steps. It is null if they repeat until somebody acknowledges.
        waits: Whether the route notifies nobody during its hours, so that its alerts wait until those hours end.
        page_again_after_minutes: How long an acknowledgement lasts. It is left out if acknowledgements do not expire.
        page_any_severity: Whether medium and low alerts page and escalate too.
    """

    number: int
    name: str = Field(default="", exclude_if=lambda name: not name)
    conditions: str
    steps: tuple[EscalationStepPreview, ...]
    rounds: int | None
    waits: bool = Field(default=False, exclude_if=lambda waits: not waits)
    page_again_after_minutes: float | None = Field(default=None, exclude_if=lambda minutes: minutes is None)
    page_any_severity: bool = Field(default=False, exclude_if=lambda pages: not pages)


def preview_escalations(
    routing: Routing, now: datetime, numbers: Container[int] | None = None
) -> tuple[EscalationPreview, ...]:
    """Return each route, or those with these numbers, with the people whom it would page now."""
    routes = enumerate(routing.file.routes if routing.file else (), 1)
    return tuple(
        _escalation(routing, number, route, now) for number, route in routes if numbers is None or number in numbers
    )


def preview_alert_routes(routing: Routing, labels: Mapping[str, str], now: datetime) -> tuple[EscalationPreview, ...]:
    """Return the routes that an alert with these labels takes, if any. Silences are not considered.

    The alert is critical unless a label says otherwise. Raises RoutingError if the labels are invalid.
    """
    sent: JsonObject = {"status": "firing", "labels": {"alertname": "Example", "severity": "critical", **labels}}
    parsed = parse_alertmanager({"alerts": [sent]}, now)
    if not parsed.alerts:
        raise RoutingError("; ".join(map(str, parsed.bad)))
    try:
        criteria = RouteCriteria.of(apply_example_fields(parsed.alerts[0]))
    except ValueError as error:
        raise RoutingError(str(error)) from None
    if routing.file is None:
        return ()
    numbers = {id(route): number for number, route in enumerate(routing.file.routes, 1)}
    taken = (route for route in routing.routes_for(criteria, now) if route.is_notified_at(criteria.severity))
    return tuple(_escalation(routing, numbers[id(route)], route, now, criteria.severity) for route in taken)


def describe_paging_again(minutes: float) -> str:
    """Return the sentence that explains a route's `page_again_after_minutes`."""
    return f"If alerts still fire {format_duration(60 * minutes)} after an acknowledgement, the steps start again."


def list_routing_risks(before: Routing, after: Routing, now: datetime) -> tuple[str, ...]:
    """Return a sentence for each way in which a change newly leaves critical alerts or a person without a page."""
    if after.file is None:
        return ("No routes would be left, so nobody would be paged for critical alerts.",)
    silent = _newly(before, after, "critical", lambda routing, route: _is_silent(routing, route, now))
    found = _paging_nobody(list(silent), after, "critical alerts")
    for name, person in after.file.people.items():
        if _has_listed_channel(before, name) and not _has_listed_channel(after, name):
            own = ", apart from any that they added to their own account" if person.account else ""
            found.append(f"{name} would have no channel left{own}.")
    return tuple(found)


def describe_delays_and_mutes(before: Routing, after: Routing, now: datetime) -> list[str]:
    """Return a sentence for each route that newly mutes high-severity alerts, or newly delays urgent pages."""
    silent = _newly(before, after, "high", lambda routing, route: _is_silent(routing, route, now))
    unreported = [(number, route) for number, route in silent if not _takes(route, "critical")]  # see `risks`
    found = _paging_nobody(unreported, after, "high-severity alerts")
    for severity in sorted(URGENT):
        found += (
            f"{_title(number, route)} would delay the first page of urgent alerts by "
            f"{format_duration(60 * _first_delay(route))}, because its first step is empty."
            for number, route in _newly(before, after, severity, lambda _, route: _first_delay(route))
        )
        found += (
            f"{_title(number, route)} would hold the first page of urgent alerts, because its first step waits for "
            f"{route.step_options[0].describe_wait()}."
            for number, route in _newly(before, after, severity, lambda _, route: _first_hold(route))
        )
    return list(dict.fromkeys(found))


def _paging_nobody(routes: Sequence[tuple[int, Route]], routing: Routing, alerts: str) -> list[str]:
    """Return a sentence for each mute. Several routes that cannot reach their people share one, which comes first."""
    unreachable = sum(not route.mutes for _, route in routes)
    if unreachable <= 1:
        return [f"{_title(number, route)} would page nobody for {alerts}." for number, route in routes]
    reason = ", because nobody on them has a channel"
    if any(each.unconnected for each in routing.by_name.values()):
        reason = " until you connect Twilio or a mail server"
    mutes = [(number, route) for number, route in routes if route.mutes]
    return [f"{unreachable:,} routes would page nobody for {alerts}{reason}.", *_paging_nobody(mutes, routing, alerts)]


def _has_listed_channel(routing: Routing, name: str) -> bool:
    """Return whether the routes list a URL for a person, or an address whose service is connected."""
    if routing.file is None or name not in routing.file.people:
        return False
    has_address = any(paged.is_connected and not paged.is_personal for paged in routing.by_name[name].addresses)
    return has_address or any("://" in entry for entry in routing.file.people[name].destinations)


def _newly(
    before: Routing, after: Routing, severity: Severity, harm: Callable[[Routing, Route], float]
) -> Iterator[tuple[int, Route]]:
    """Yield each route that does more harm to alerts of a severity than before, or does it to more of them."""
    was, will_be = (_Harmful(routing, severity, harm) for routing in (before, after))
    # For each route that came first, the latest place that it or a route before it has now.
    places = (will_be.harmless.get(conditions, sys.maxsize) for conditions in was.harmless)
    shield_ends = list(accumulate(places, max, initial=0))
    known = group_pairs((route.conditions, (amount, shielded_by)) for _, route, amount, shielded_by in was.routes)
    for number, route, amount, _ in will_be.routes:
        earlier = known.get(route.conditions, ())
        if not any(amount <= old and shield_ends[shielded_by] < number for old, shielded_by in earlier):
            yield number, route


class _Harmful:
    """Divides the routes for a severity into those that do some harm and those that do not.

    Attributes:
        routes: Each harmful route with its number, its harm, and how many of `harmless` come before it.
        harmless: The number of the first harmless route with each set of conditions.
    """

    def __init__(self, routing: Routing, severity: Severity, harm: Callable[[Routing, Route], float]) -> None:
        self.routes: list[tuple[int, Route, float, int]] = []
        self.harmless: dict[str, int] = {}
        for number, route in enumerate(routing.file.routes if routing.file else (), 1):
            if not _takes(route, severity):
                continue
            if amount := harm(routing, route):
                self.routes.append((number, route, amount, len(self.harmless)))
            else:
                self.harmless.setdefault(route.conditions, number)


def _takes(route: Route, severity: Severity) -> bool:
    return route.severities is None or severity in route.severities


def _is_silent(routing: Routing, route: Route, now: datetime) -> bool:
    return not any(routing.chain(route, now).steps)


def _first_delay(route: Route) -> float:
    """Return the minutes until a route's first page."""
    return route.wait_minutes[0] if route.then and not route.notify else 0


def _first_hold(route: Route) -> float:
    """Return a number that grows with what a route's first step waits for, and is 0 if it does not wait."""
    options = route.step_options[0]
    return options.wait_minutes + options.min_alerts - 1 + (MAX_WAIT_MINUTES if options.wait_for_hours else 0)


def _title(number: int, route: Route) -> str:
    description = route.name or shorten_text(route.conditions or "all other alerts", MAX_CONDITIONS_CHARACTERS)
    return f"Route {number} ({description})"


def _escalation(
    routing: Routing, number: int, route: Route, now: datetime, severity: Severity = "critical"
) -> EscalationPreview:
    chain, waited = routing.chain(route, now, severity), _first_delay(route)
    steps = []
    for names, step, wait, options in zip(
        route.step_names, chain.steps, route.wait_minutes, route.step_options, strict=True
    ):
        waited += options.wait_minutes
        if names:
            steps.append(
                EscalationStepPreview(
                    names=names,
                    paged=tuple(each.name for each in step),
                    after_minutes=waited,
                    waits_for=options.updated({"wait_minutes": 0}).describe_wait(),
                    takes_turns=options.take_turns,
                    rules=options.rules or "",
                )
            )
        waited += wait if step else 0
    waits = route.mutes and route.hours is not None
    return EscalationPreview(
        number=number,
        name=route.name,
        conditions=route.conditions,
        steps=tuple(steps),
        rounds=chain.rounds,
        waits=waits,
        page_again_after_minutes=route.page_again_after_minutes,
        page_any_severity=route.page_any_severity,
    )
