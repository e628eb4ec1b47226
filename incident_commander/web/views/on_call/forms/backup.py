"""The change that makes the next person in a rotation its backup."""

from incident_commander.oncall.routes.documents import Document, parse_routes_document, replace_urls
from incident_commander.oncall.routes.routing_file import RoutingError, RoutingFile

from .fields import Form, RoutesDraft, SubmittedValues

_ANY_URL = "https://example.com"
"""Stands in for the placeholders of a draft, which are not valid as calendar addresses."""
_FIRST_PAIR = ("primary", "secondary")
"""The two rotations that earlier versions of the first form created. Their people may differ by now."""


def build_backup_form(draft: RoutesDraft, name: str) -> Form:
    """Return the change that converts a rotation's second schedule to its backup, or else adds a backup."""

    def apply(_: SubmittedValues) -> None:
        offers = find_backup_offers(parse_routes_document(replace_urls(draft.routes, lambda *_: _ANY_URL)))
        if name not in offers:
            raise RoutingError(f"{name} has a backup already, or is not the first step of a route; reload the page")
        backup = offers[name] or draft.new_name(f"{name} backup")
        draft.section("schedules")[backup] = {"backup_of": name}
        for route in draft.routes["routes"]:
            if not offers[name] and name in route.get("notify", ()):
                _insert_second_step(route, backup)

    return Form(f"Make the next person the backup of {name}", [], apply)


def _insert_second_step(route: Document, name: str) -> None:
    route["then"] = [name, *route.get("then", ())]
    if isinstance(waits := route.get("take_within_minutes"), list):
        waits.insert(0, waits[0])
    for options in route.get("steps", ()):
        if options["number"] > 1:
            options["number"] += 1


def find_backup_offers(file: RoutingFile) -> dict[str, str]:
    """Return the rotations that a route pages first and that could have a backup of their own.

    Each is mapped to the schedule that does this job by repeating its people, or to an empty string.
    """
    people = {name: {p for layer in each.layers for p in layer.everybody} for name, each in file.schedules.items()}
    backed = {each.backup_of for each in file.schedules.values()}
    needed = backed | {name for route in file.routes for name in route.notify}
    offers: dict[str, str] = {}
    for name, later in ((first, route.names[len(route.notify) :]) for route in file.routes for first in route.notify):
        if len(people.get(name, ())) > 1 and name not in backed and not offers.get(name):
            second = (each for each in later if people.get(each) and each not in needed)
            twins = (each for each in second if people[each] == people[name] or (name, each) == _FIRST_PAIR)
            if (twin := next(twins, "")) or not later:
                offers[name] = twin
    return offers
