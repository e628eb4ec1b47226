"""Merges imported routes with the existing ones, and says which of the user's own routes would get other alerts."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from difflib import SequenceMatcher

from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.routes.documents import Document, build_routes_document
from incident_commander.oncall.routes.route import Route

from ..model import ImportFinding
from .escalations import MAX_ESCALATIONS_AT_ONCE
from .memory import compute_entry_digest
from .merging import MAX_NAMED, ORIGIN, Merge

_Routes = dict[str, Route]
"""Routes in their order. The key of an imported route is its origin, and that of any other is its number."""


def merge_routes(merge: Merge, imported: Sequence[Document], default: Callable[[], Document]) -> tuple[str, ...]:
    """Merge the old tool's routes into the document, and return their order for the next import.

    Args:
        default: Returns a last route, for the case that neither the import nor the user has one that pages somebody.
    """
    here = _existing(merge)
    own = [key for key in here if key.isdecimal()]
    own_last = own[-1] if own and own[-1] == list(here)[-1] else None
    new = [Route.model_validate(each) for each in imported]
    if not (new and new[-1].is_for_all) and (own_last is None or here[own_last].mutes):
        new.append(Route.model_validate(default()))
        here = _existing(merge)  # a team of that route may have been renamed
    there = _index_routes(merge, new)
    resolved = {
        key: _resolve_route(merge, key, here.get(key), there.get(key)) for key in here | there if key not in own
    }
    wanted = {key: here[key] for key in own} | {key: route for key, route in resolved.items() if route}
    routes = {key: wanted[key] for key in _merge_route_order(merge, here, there, wanted)}
    if own_last and list(routes)[-1] != own_last:
        merge.overwrites.append(f"{_title(own_last, routes.pop(own_last))} would be replaced by a new last route.")
    result = list(routes.values())
    if not result or not result[-1].is_for_all:
        result.append(Route.model_validate(default()))
    merge.overwrites += _changes_for_own_routes(here, routes)
    merge.findings += (*_precedence(routes, there), _last_route(merge, result))
    merge.document["routes"] = [build_routes_document(each) for each in result]
    return tuple(map(compute_entry_digest, there))


def _existing(merge: Merge) -> _Routes:
    routes: _Routes = {}
    for number, entry in enumerate(merge.document.get("routes", ()), 1):
        is_imported = merge.is_imported(entry) and entry[ORIGIN] not in routes  # a copy belongs to the user
        routes[entry[ORIGIN] if is_imported else str(number)] = Route.model_validate(entry)
    return routes


def _index_routes(merge: Merge, routes: Sequence[Route]) -> _Routes:
    """Identify routes by their conditions in the old tool, because a rule has no ID and can become several routes."""
    keyed: _Routes = {}
    seen: Counter[str] = Counter()
    for route in routes:
        seen[route.conditions] += 1
        origin = merge.origin("rule", compute_entry_digest([route.conditions, seen[route.conditions]]))
        keyed[origin] = Route.model_validate(build_routes_document(route) | {ORIGIN: origin})
    return keyed


def _resolve_route(merge: Merge, key: str, here: Route | None, there: Route | None) -> Route | None:
    """Return the version of a route that applies. Its name is merged separately, so a rename is never a conflict."""
    ours, theirs = (each and merge.comparable("routes", build_routes_document(each)) for each in (here, there))
    name = next(_name(each) for each in (here, there) if each)
    route = there if merge.resolve(key, "route", name, ours, theirs) else here
    renamed = merge.versions.compare(f"name of {key}", here and here.name, there and there.name)
    if route and here and there:
        return Route.model_validate(
            build_routes_document(route) | {"name": there.name if renamed == "there" else here.name}
        )
    return route


def _merge_route_order(merge: Merge, here: _Routes, there: _Routes, wanted: _Routes) -> list[str]:
    """Return the present order, changed only by the routes that the old tool has added, moved or removed.

    A new route takes the place of a removed one between the same neighbours, as when a rule's conditions change.
    Otherwise, it goes directly before the route that follows it in the old tool, and so after the user's own routes.
    """
    moved = _find_moved_routes(merge, here, there)
    waiting: list[str] = []
    before: defaultdict[str, list[str]] = defaultdict(list)
    for key in (each for each in there if each in wanted):
        if key in here and key not in moved:
            before[key], waiting = waiting, []
        else:
            waiting.append(key)
    last = [waiting.pop()] if waiting and wanted[waiting[-1]].is_for_all else []
    if first_for_all := next((key for key, route in here.items() if route.is_for_all and key not in moved), None):
        before[first_for_all] += waiting
        waiting = []
    order: list[str] = []
    gap: list[str] = []
    for key in (each for each in here if each not in moved):
        if key in before:
            order += (*_fill_gap(gap, before[key], wanted), key)
            gap = []
        else:
            gap.append(key)
    return [key for key in (*order, *_fill_gap(gap, waiting, wanted), *last) if key in wanted]


def _fill_gap(gap: Sequence[str], added: Sequence[str], wanted: Collection[str]) -> list[str]:
    """Put the added routes in the places of the removed ones in a gap, or else at its end."""
    removed = [key for key in gap if key not in wanted]
    if not removed:
        return [*gap, *added]
    successors = {key: added[place : place + 1] for place, key in enumerate(removed)}
    successors[removed[-1]] = added[len(removed) - 1 :]
    return [each for key in gap for each in successors.get(key, (key,))]


def _find_moved_routes(merge: Merge, here: _Routes, there: _Routes) -> set[str]:
    """Return the routes that were moved in the old tool. If routes were also moved here, ask for a confirmation."""
    ours, theirs = [key for key in here if key in there], [key for key in there if key in here]
    places = {each: place for place, each in enumerate(merge.versions.last.routes)}
    imported = sorted(ours, key=lambda key: places.get(compute_entry_digest(key), len(places)))
    if theirs in (imported, ours):
        return set()
    if ours != imported:
        merge.overwrites.append(
            f"Your order of the imported routes would be lost, because their order was also changed in {merge.tool}."
        )
    blocks = SequenceMatcher(None, ours, theirs, autojunk=False).get_matching_blocks()
    return set(ours) - {key for start, _, size in blocks for key in ours[start : start + size]}


def _changes_for_own_routes(before: _Routes, after: _Routes) -> Iterator[str]:
    """Describe each of the user's own routes that would come after other conditions than it does now."""
    for key in (each for each in before if each.isdecimal() and each in after):
        was, will_be = _ahead_of(key, before), _ahead_of(key, after)
        title = _title(key, before[key])
        if names := [name for conditions, name in will_be.items() if conditions not in was]:
            yield f"{title} would no longer get the alerts that match {_routes_text(names)}."
        if names := [name for conditions, name in was.items() if conditions not in will_be]:
            yield f"{title} could get alerts that now take {_routes_text(names)}."


def _ahead_of(key: str, routes: _Routes) -> Mapping[str, str]:
    return {each.conditions: _name(each) for each in list(routes.values())[: list(routes).index(key)]}


def _routes_text(names: Sequence[str]) -> str:
    names = list(dict.fromkeys(names))
    return f"the {'route' if len(names) == 1 else 'routes'} {format_shortened_list(names, MAX_NAMED)}"


def _name(route: Route) -> str:
    return route.name or route.conditions or "all other alerts"


def _title(number: str, route: Route) -> str:
    paged = format_shortened_list(route.notify or route.names, MAX_NAMED) or "nobody"
    return f"Route {number} ({_name(route)}), which notifies {paged},"


def _precedence(routes: _Routes, there: _Routes) -> Iterator[ImportFinding]:
    """Report the user's own routes that come before all imported ones. Any others were placed on purpose."""
    keys = list(routes)
    first_imported = next((place for place, key in enumerate(keys) if key in there), 0)
    for key in keys[:first_imported]:
        yield ImportFinding(
            kind="rule",
            subject=_name(routes[key]),
            problem="This existing route comes before the imported routes, so its alerts do not reach them.",
            advice="If the imported routes should apply, move or remove it on the Escalation tab of the On call page.",
        )


def _last_route(merge: Merge, routes: Sequence[Route]) -> ImportFinding:
    """Say who is paged if a sender does not identify its team, service or integration."""
    teams, of_step = merge.section("teams"), merge.origin("step", "")
    paged: list[str] = []
    for name in routes[-1].notify or routes[-1].names:
        paged += teams[name]["members"] if teams.get(name, {}).get(ORIGIN, "").startswith(of_step) else [name]
    return ImportFinding(
        kind="account",
        subject=routes[-1].name or "The last route",
        problem=(
            "Alerts that match no other route page "
            f"{format_shortened_list(paged, MAX_ESCALATIONS_AT_ONCE) or 'nobody'}."
        ),
        advice="Use trial mode to check that each sender's alerts take the intended route. "
        "To page somebody else for the "
        "rest, edit the last route on the Escalation tab of the On call page.",
        affects_paging=len(routes) > 1,
    )
