"""Says who is on call and who is paged next, and finds the person behind a viewer's account."""

from collections.abc import Sequence
from datetime import datetime
from math import ceil

from incident_commander.core.store.repositories.incident_list import ListedResponder
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.predictions.upcoming import UpcomingPage
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing import RouteCriteria, Routing

MAX_NAMES = 3


def describe_who_is_on_call(routing: Routing, routes: Sequence[Route], now: datetime) -> str:
    """Say who is on call for these routes."""
    if routing.file is None:
        return "No on-call schedule is set up."
    people = list_people_on_call(routing, routes, now)
    return f"{_subject(people)} on call." if people else "Nobody is on call."


def list_people_on_call(routing: Routing, routes: Sequence[Route], now: datetime) -> tuple[str, ...]:
    """Return the people who are on call for these routes.

    Without routes, return the people on call in any schedule, or else those who are paged first for a critical alert.
    """
    names = [name for route in routes for name in route.notify] or list(routing.file.schedules if routing.file else ())
    names = names or list(routing.route_for(RouteCriteria("critical"), now).notify)
    found = (each for name in names for each in routing.recipients_of(name, now))
    return tuple(dict.fromkeys(each.name for each in found if each.is_person))


def describe_upcoming_page(page: UpcomingPage | None, now: datetime) -> str:
    """Say who is paged next and when. Return an empty string if nobody is."""
    if page is None:
        return ""
    minutes = ceil((page.at - now).total_seconds() / 60)
    when = f"in {text.format_duration(60 * minutes)}" if minutes > 0 else "now"
    return f"{_subject(page.names)} paged {when}."


def find_viewer_responder(viewer: str, routing: Routing) -> ListedResponder:
    """Return the names of a viewer, including those of the person who is linked to the account or has its name."""
    people = routing.file.people if routing.file and viewer else {}
    name = next((name for name, each in people.items() if each.account.casefold() == viewer.casefold()), "")
    if not name and people and (alike := routing.person(viewer)) and not people[alike.name].account:
        name = alike.name
    names = (viewer, name, *people[name].names) if name else (viewer,)
    return ListedResponder(tuple(filter(None, names)), name)


def _subject(names: Sequence[str]) -> str:
    listed = text.join_with_and(names) if len(names) <= MAX_NAMES else format_shortened_list(names, MAX_NAMES)
    return f"{listed} {'is' if len(names) == 1 else 'are'}"
