"""Chooses the schedules, routes, people, teams and shared channels that one page of a tab lists."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from math import ceil
from typing import Literal

from incident_commander.oncall.routes.routing_file import RoutingFile

Section = Literal["schedules", "routes", "people", "teams", "channels"]
SECTIONS: Mapping[str, tuple[Section, ...]] = {
    "schedules": ("schedules",),
    "escalation": ("routes",),
    "people": ("people", "teams", "channels"),
}
"""The sections of the routes file that each tab lists."""
SCHEDULES_PER_PAGE = 25
ROWS_PER_PAGE = 10
"""How many routes or people a page lists."""
GROUPS_PER_PAGE = 5
"""How many teams a page lists below its people, and how many shared channels."""
PAGE_SIZES: Mapping[Section, int] = {
    "schedules": SCHEDULES_PER_PAGE,
    "routes": ROWS_PER_PAGE,
    "people": ROWS_PER_PAGE,
    "teams": GROUPS_PER_PAGE,
    "channels": GROUPS_PER_PAGE,
}
MAX_SEARCH_CHARACTERS = 100
MIN_SEARCHABLE = 6
"""The number of entries from which a tab has a search field."""


@dataclass(frozen=True, slots=True)
class OnCallListing:
    """A tab, the words that its entries must contain, and a page. The other tabs list their first page."""

    tab: str = "schedules"
    search: str = ""
    page: int = 1

    @classmethod
    def of(cls, query: Mapping[str, str], file: RoutingFile | None) -> OnCallListing:
        """Return the listing that a URL's query asks for, or the nearest one that exists."""
        tab = query["tab"] if query.get("tab") in SECTIONS else "schedules"
        first = cls(tab, query.get("q", "").strip()[:MAX_SEARCH_CHARACTERS])
        try:
            return replace(first, page=min(max(int(query.get("page", "")), 1), first.pages(file)))
        except ValueError:
            return first

    def pages(self, file: RoutingFile | None) -> int:
        """Return the number of pages, which is at least 1."""
        if file is None:
            return 1
        return max(1, *(ceil(len(self._matching(file, each)) / PAGE_SIZES[each]) for each in SECTIONS[self.tab]))

    def is_searchable(self, file: RoutingFile | None) -> bool:
        """Return whether the tab shows its search field."""
        entries = sum(len(_searched_texts(file, each)) for each in SECTIONS[self.tab]) if file else 0
        return bool(self.search) or entries >= MIN_SEARCHABLE

    def finds_nothing(self, file: RoutingFile | None) -> bool:
        """Return whether there is a search that no entry of the tab matches."""
        return bool(self.search) and not (file and any(self._matching(file, each) for each in SECTIONS[self.tab]))

    def list_shown(self, file: RoutingFile, section: Section) -> list[str]:
        """Return the names of a section's entries on this page. For routes, they are the numbers."""
        page, size = self.page if section in SECTIONS[self.tab] else 1, PAGE_SIZES[section]
        return self._matching(file, section)[(page - 1) * size : page * size]

    def _matching(self, file: RoutingFile, section: Section) -> list[str]:
        words = self.search.casefold().split() if section in SECTIONS[self.tab] else ()
        texts = {name: " ".join(parts).casefold() for name, parts in _searched_texts(file, section).items()}
        return [name for name, text in texts.items() if all(word in text for word in words)]


def _searched_texts(file: RoutingFile, section: Section) -> Mapping[str, Iterable[str]]:
    """Return the texts in which each entry is searched. Addresses are left out, because only admins may see them."""
    match section:
        case "routes":
            routes = enumerate(file.routes, 1)
            return {str(number): (each.name, each.conditions, *each.names) for number, each in routes}
        case "schedules":
            return {
                name: (name, *(person for layer in each.layers for turn in layer.people for person in turn))
                for name, each in file.schedules.items()
            }
        case "teams":
            return {name: (name, *each.members) for name, each in file.teams.items()}
    return {name: (name,) for name in (file.people if section == "people" else file.channels)}
