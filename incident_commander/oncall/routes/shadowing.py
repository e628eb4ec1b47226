"""Finds the routes that can never match, or that cannot be told apart from an earlier route."""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from fnmatch import fnmatchcase

from incident_commander.alerts.words.severity import UNSTATED

from ..matching import Matcher, normalise_matcher
from .route import Route

_WILDCARDS = frozenset("*?[")


def check_shadowed_routes(routes: Sequence[Route]) -> Iterator[str]:
    """Yield a warning for each route whose alerts all match an earlier route."""
    first_with: dict[Hashable, int] = {}
    by_key: defaultdict[Hashable, list[int]] = defaultdict(list)  # so that few pairs of routes are compared
    for number, route in enumerate(routes, 1):
        keys = (None, *(key for each in route.alert_matchers for key in (each, each.label)))
        candidates = sorted({earlier for key in keys for earlier in by_key[key]})
        wider = next((earlier for earlier in candidates if _includes(routes[earlier - 1], route)), None)
        alike = first_with.setdefault(_meaning(route), number)
        if wider is not None:
            yield (
                f"Route {route.format_label(number)} can never match, because route "
                f"{routes[wider - 1].format_label(wider)} matches all its alerts. Move or remove it."
            )
        elif alike < number and not route.mutes:
            yield (
                f"Routes {routes[alike - 1].format_label(alike)} and {route.format_label(number)} differ only in a "
                f"synonym or in letter case, so the alerts of route {number} take route {alike} too. If you mean "
                "different values, compare each with =~."
            )
        by_key[_key(route)].append(number)


def _key(route: Route) -> Hashable:
    """Return what a later route must have if this route is to include it: a matcher, a label, or nothing."""
    if not route.alert_matchers:
        return None
    first = route.alert_matchers[0]
    return first.label if _has_wildcards(first) or len(first.patterns) > 1 else first


def _meaning(route: Route) -> Hashable:
    matchers = frozenset(map(normalise_matcher, route.alert_matchers))
    return matchers, frozenset(route.severities or ()), _hours(route), route.mutes


def _includes(earlier: Route, later: Route) -> bool:
    """Return whether the earlier route certainly matches every alert of the later one."""
    if earlier.hours is not None and _hours(earlier) != _hours(later):
        return False
    if earlier.severities is not None:
        # A mute lets an alert with an assumed severity through.
        if (earlier.mutes and UNSTATED in earlier.severities) or later.severities is None:
            return False
        if not set(later.severities) <= set(earlier.severities):
            return False
    return all(any(_implies(own, each) for own in later.alert_matchers) for each in earlier.alert_matchers)


def _implies(narrow: Matcher, wide: Matcher) -> bool:
    if narrow == wide:
        return True
    if narrow.label != wide.label or {narrow.syntax, wide.syntax} != {"wildcard"} or narrow.mutes != wide.mutes:
        return False
    return all(
        name in wide.patterns or (_WILDCARDS.isdisjoint(name) and any(fnmatchcase(name, p) for p in wide.patterns))
        for name in narrow.patterns
    )


def _has_wildcards(matcher: Matcher) -> bool:
    return matcher.syntax == "wildcard" and not _WILDCARDS.isdisjoint("".join(matcher.patterns))


def _hours(route: Route) -> tuple[str, ...]:
    return tuple(each.written for each in route.hours or ())
