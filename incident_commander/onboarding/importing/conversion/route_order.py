"""Places imported routes among the existing ones, and says which routes would be replaced or would lose alerts."""

import json
from collections.abc import Callable, Sequence

from ....domain.texts.messages import some_of
from ....paging.routes.documents import Document, plain
from ....paging.routes.routing_file import Route
from ..model import Finding
from .escalations import MAX_ESCALATIONS_AT_ONCE
from .merging import MAX_NAMED, ORIGIN, Merge


def merge_routes(merge: Merge, imported: Sequence[Document], default: Callable[[], Document]) -> None:
    """Replace the routes of the last import. Other routes come first, unless they already follow those routes.

    Args:
        default: Returns a last route, if neither the import nor the existing routes have one that pages somebody.
    """
    existing = [Route.model_validate(each) for each in merge.document.get("routes", ())]
    new = [Route.model_validate(each) for each in imported]
    places = [place for place, each in enumerate(existing) if each.imported_from == merge.tool]
    if [existing[place] for place in places] == new and existing and not existing[-1].mutes:
        routes = existing
    else:
        routes = _merged(merge, existing, places, new)
    if not routes or not routes[-1].is_for_all:
        routes.append(Route.model_validate(default()))
    merge.document["routes"] = [plain(each) for each in routes]
    merge.findings.append(_last_route(merge, routes))


def _last_route(merge: Merge, routes: Sequence[Route]) -> Finding:
    """Say who is paged if a sender does not identify its team, service or integration."""
    teams, of_step = merge.section("teams"), merge.origin("step", "")
    paged: list[str] = []
    for name in routes[-1].notify or routes[-1].then:
        paged += teams[name]["members"] if teams.get(name, {}).get(ORIGIN, "").startswith(of_step) else [name]
    return Finding(
        kind="account",
        subject="All other alerts",
        problem=f"Alerts that match no other route page {some_of(paged, MAX_ESCALATIONS_AT_ONCE)}.",
        advice="Check in trial mode that each sender's alerts take the intended route. To page somebody else for the "
        "rest, edit the last route on the Escalation tab of the On call page.",
        affects_paging=len(routes) > 1,
    )


def _merged(merge: Merge, existing: Sequence[Route], places: Sequence[int], new: Sequence[Route]) -> list[Route]:
    own = {place: each for place, each in enumerate(existing) if each.imported_from != merge.tool}
    first_for_all = next((place for place, each in own.items() if each.is_for_all), len(existing))
    split = min(first_for_all, places[-1] if places else first_for_all)
    before = [each for place, each in own.items() if place < split]
    after = {place: each for place, each in own.items() if place >= split}
    unchanged = set(map(_identity, new))
    merge.overwrites += (
        f"{_title(place, existing[place])} would be replaced by the present rules of {merge.tool}."
        for place in places
        if _identity(existing[place]) not in unchanged
    )
    last = list(new[-1:]) if new and new[-1].is_for_all else []
    if (final := after.get(len(existing) - 1)) and (last or final.mutes):
        del after[len(existing) - 1]
        merge.overwrites.append(f"{_title(len(existing) - 1, final)} would be replaced by a new last route.")
    conditional = new[: len(new) - len(last)]
    if [each.conditions for each in conditional] != [existing[p].conditions for p in places if existing[p].conditions]:
        merge.overwrites += (
            f"{_title(place, each)} would no longer get the alerts that match an imported route."
            for place, each in after.items()
        )
    if new:
        merge.findings += (_precedence(each) for each in before)
    return [*before, *conditional, *after.values(), *last]


def _identity(route: Route) -> str:
    return json.dumps(plain(route))


def _title(place: int, route: Route) -> str:
    paged = some_of(route.notify or route.then, MAX_NAMED) or "nobody"
    return f"Route {place + 1} ({route.conditions or 'all other alerts'}), which notifies {paged},"


def _precedence(route: Route) -> Finding:
    return Finding(
        kind="rule",
        subject=route.conditions,
        problem="This existing route comes before the imported routes, so its alerts do not reach them.",
        advice="If the imported routes should apply, move or remove it on the Escalation tab of the On call page.",
    )
