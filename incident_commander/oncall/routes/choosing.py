"""Chooses the routes that an alert takes.

An alert takes the first route that matches it. If that choice depends on a synonym or on a new name for its service,
the alert also takes the route that it would take without that, so that being understood better never costs a page.
An alert for several Opsgenie teams also takes the route of each team.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import takewhile

from incident_commander.core.alert import URGENT
from incident_commander.core.utilities.grouping import deduplicate_by_key

from ..matching import ENVIRONMENTS, SERVICES, RouteCriteria
from ..sent_fields import TEAM
from .route import Route


def choose_routes(routes: Sequence[Route], alert: RouteCriteria, now: datetime) -> tuple[Route, ...]:
    """Return the routes that an alert takes. A mute is returned only if nothing else is.

    If the alert's service was split or joined, the routes of the original service come first.
    """
    taken = _routes_of_service(routes, alert, now)
    if not (teams := alert.for_each_team) or not any(
        each.label == TEAM for route in routes for each in route.alert_matchers
    ):
        return taken
    return _paging([*taken, *(route for each in teams for route in _routes_of_service(routes, each, now))]) or taken


def _paging(routes: Iterable[Route]) -> tuple[Route, ...]:
    """Return the routes that notify somebody, with only the first of those that have the same recipients."""
    paging = (route for route in routes if not route.mutes)
    return tuple(deduplicate_by_key(paging, lambda route: route.key))


def _routes_of_service(routes: Sequence[Route], alert: RouteCriteria, now: datetime) -> tuple[Route, ...]:
    original = alert.original
    taken = _routes_of(routes, original, now)
    if original is alert or (added := _route_of_new_name(routes, taken, alert, now)) is None:
        return taken
    return (*(each for each in taken if not each.mutes and each.key != added.key), added)


def _route_of_new_name(
    routes: Sequence[Route], taken: Sequence[Route], alert: RouteCriteria, now: datetime
) -> Route | None:
    """Return the route for the new name of a split or joined service, if it precedes the routes of the original."""
    if any(each.mutes and each.names_services for each in taken):
        return None
    earlier = takewhile(lambda route: not route.covers(alert.original, now), routes)
    return next((each for each in earlier if not each.mutes and each.covers(alert, now)), None)


def _routes_of(routes: Sequence[Route], alert: RouteCriteria, now: datetime) -> tuple[Route, ...]:
    first = next((number for number, each in enumerate(routes) if each.covers(alert, now)), None)
    if first is None:
        return ()
    chosen, later = routes[first], routes[first + 1 :]
    others = (*_exact_route(chosen, later, alert, now), *_routes_of_each_name(chosen, routes, alert, now))
    return _paging((chosen, *others)) or (chosen,)


def _exact_route(chosen: Route, later: Sequence[Route], alert: RouteCriteria, now: datetime) -> Iterator[Route]:
    """Yield the first of the later routes that matches exactly, if the chosen route matches only by a synonym."""
    inexact = {each.label for each in chosen.alert_matchers if not each.matches_exactly(alert)}
    if inexact & {SERVICES, ENVIRONMENTS}:
        # Version 0.3 compared these two keys exactly, so it sent this alert to a later route, even to the last one.
        candidates = iter(later)
    elif inexact:
        candidates = (each for each in later if each.alert_matchers)
    elif alert.environment_labels and _has_environment(chosen) and not _spells_environment(chosen, alert):
        candidates = (each for each in later if _spells_environment(each, alert))
    else:
        return
    for route in candidates:
        if route.covers(alert, now) and all(each.matches_exactly(alert) for each in route.alert_matchers):
            yield route
            return


def _has_environment(route: Route) -> bool:
    return any(each.label == ENVIRONMENTS for each in route.alert_matchers)


def _spells_environment(route: Route, alert: RouteCriteria) -> bool:
    """Return whether a route's `environments` has the alert's environment as its sender spelled it."""
    return not set(route.environments or ()).isdisjoint(alert.environment_labels)


def _routes_of_each_name(
    chosen: Route, routes: Sequence[Route], alert: RouteCriteria, now: datetime
) -> Iterator[Route]:
    """Yield the routes that an urgent alert takes under the former and under the present name of its service."""
    if alert.severity not in URGENT or chosen.mutes or alert.services == alert.established_services:
        return
    yield from _routes_of(routes, alert.replace_services(alert.established_services), now)
    # A mute matches only the former name. A route for all services was never written for the present one.
    for route in _routes_of([each for each in routes if not each.mutes], alert.replace_services(alert.services), now):
        if route.names_services:
            yield route
