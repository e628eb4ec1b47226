"""Builds the incident list, grouped by who needs to act."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from itertools import takewhile
from math import ceil
from typing import NamedTuple, cast

from incident_commander.alerts.naming.identity import normalise_environment
from incident_commander.core.alert import URGENT
from incident_commander.core.base import Value
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.incident_list import (
    GROUPS,
    Filters,
    Group,
    ListedResponder,
    ListingMoment,
    Sorting,
)
from incident_commander.core.story import Story

from ..stories import load_stories
from .address import PATHS, PERIODS, PageAddress
from .ended_matches import EndedMatchesCache
from .incident_row import (
    ENDINGS,
    GROUP_NAMES,
    IncidentSummaryRow,
    add_alert_details,
    add_story,
    build_incident_row,
    build_incident_rows,
)

__all__ = [
    "ENDINGS",
    "IncidentGroupRow",
    "IncidentListContent",
    "IncidentSummaryRow",
    "ListView",
    "SectionRow",
    "build_demo_list",
    "build_incident_list",
    "build_incident_row",
    "list_open_demos",
]

OF_EACH_GROUP, OF_ONE_GROUP = 10, 25
OF_CALM_GROUP = 4
"""The number of incidents that the dashboard lists in each of the low-severity and resolved groups.

The number is small because on a phone the agents appear below the list.
"""
MAX_DEMO_ROWS, MAX_DEMO_AGE = 3, timedelta(hours=1)
"""The number of demo incidents that /ops lists, and how long an ended demo incident stays listed.

The duration is measured from the time at which the incident was opened.
"""
MAX_DEMOS_SEARCHED = 50
"""Among how many recent demo incidents those for visitors are looked for."""
FOLDED_AFTER = timedelta(hours=4)
"""The age at which the dashboard folds an open warning away, unless it is acknowledged or waiting for approval."""
_STATUS_NAMES: dict[Group, str] = {**GROUP_NAMES, "over": "Resolved or merged"}
_FILTERS = {
    "status": "Status: {}", "severity": "Severity: {}", "service": "Service: {}", "environment": "Environment: {}",
    "since": "Opened in the last {}", "sort": "Order: {} first",
}  # fmt: skip


class IncidentGroupRow(Value):
    """A group with the number of its incidents that match the filters."""

    name: str
    label: str
    total: int


class SectionRow(Value):
    """The heading of a group of incidents in the list. `shown` is the number of rows under the heading.

    Attributes:
        href: The URL of the group's full list. It is empty if the section already shows all `total` incidents.
    """

    group: str
    label: str
    total: int
    shown: int
    href: str


class AppliedFilter(Value):
    """An active filter, and the URL of the same list without that filter."""

    label: str
    href: str


class ListView(Value):
    """The active filters and the pagination links. A link is empty if there is no such page."""

    filters: dict[str, str] = {}
    applied: tuple[AppliedFilter, ...] = ()
    href: str = ""
    mine_href: str = ""
    previous: str = ""
    following: str = ""
    position: str = ""


class IncidentListContent(NamedTuple):
    """Everything that the list shows."""

    view: ListView
    groups: tuple[IncidentGroupRow, ...]
    rows: tuple[IncidentSummaryRow, ...]
    sections: tuple[SectionRow, ...]


@dataclass(frozen=True, slots=True)
class _Section:
    group: str
    label: str
    total: int
    rows: list[IncidentSummaryRow]
    href: str

    def split(self, size: int, total: int, label: str, other: str) -> tuple[_Section, _Section]:
        """Split the section in two after its first `size` rows.

        The first part represents `total` incidents and has the heading `label`. The second part has the heading
        `other`.
        """
        return (
            _Section(self.group, label, total, self.rows[:size], self.href),
            _Section(self.group, other, self.total - total, self.rows[size:], self.href),
        )

    def leading(self, test: Callable[[IncidentSummaryRow], bool]) -> int:
        """Count the consecutive rows at the start of the section that pass `test`."""
        return len(list(takewhile(test, self.rows)))


async def build_incident_list(
    unit: Unit,
    address: PageAddress,
    moment: ListingMoment,
    responder: ListedResponder | None = None,
    cache: EndedMatchesCache | None = None,
) -> IncidentListContent:
    """Return the first incidents of each group, or one page of a group if the address specifies a group.

    With a `responder`, only that person's incidents are listed.
    """
    filters, only = replace(_filters(address, moment), responder=responder), address.get("status")
    ended = await (cache or EndedMatchesCache()).find(unit, filters)
    counts = await unit.incident_list.counts(filters, moment, over=False)
    counts["over"] = ended.count
    size, sorting = OF_ONE_GROUP if only else OF_EACH_GROUP, cast(Sorting, address.get("sort") or "urgent")
    pages = max(1, ceil(counts.get(cast(Group, only), 0) / size))
    page = min(pages, int(address.get("page") or 1))
    is_overview = address.replace_filters(mine="").href == PATHS["list"]
    # In a storm, people select everything that needs them, and only the rows that are listed can be selected.
    other_sizes = {"needs_you": OF_ONE_GROUP, "low": OF_CALM_GROUP, "over": OF_CALM_GROUP} if is_overview else {}
    groups, found, sections = [], dict[Group, list[Incident]](), list[_Section]()
    for group in GROUPS:
        found[group] = []
        if counts[group] and only in ("", group):
            most = other_sizes.get(group, size)
            if group == "over":
                found[group] = await ended.read_page(unit, moment, sorting, most, (page - 1) * size)
            else:
                found[group] = await unit.incident_list.page(filters, moment, group, sorting, most, (page - 1) * size)
        label, href = GROUP_NAMES[group], address.replace_filters(status=group).href
        groups.append(IncidentGroupRow(name=group, label=_STATUS_NAMES[group], total=counts[group]))
        rows = await build_incident_rows(unit, found[group], group, address.within, is_signed_in=address.is_signed_in)
        if is_overview and group in ("needs_you", "low"):
            rows = _fold_old_warnings(rows, moment.now)
        sections.append(_Section(group, label, counts[group], rows, "" if only else href))
    if address.page == "list" and address.within is None and not only:
        sections.insert(GROUPS.index("low"), await _demo(unit, filters, moment))
    sections[-1:] = _merged_first(sections[-1])
    if address.page == "list" and sorting == "urgent" and not only:
        sections[:2] = _urgent_first(*sections[:2])
        sections[-1:] = await _today_first(unit, filters, moment, sections[-1], found["over"])
    return IncidentListContent(
        _view(address, page, pages),
        tuple(groups),
        await add_alert_details(unit, [row for section in sections for row in section.rows], filters.text),
        tuple(_heading(section) for section in sections if section.rows),
    )


async def build_demo_list(unit: Unit, now: datetime) -> IncidentListContent:
    """Return the list for visitors, which has only the demo incidents that they may watch, and no filters."""
    incidents = await list_open_demos(unit, now)
    stories = await load_stories(unit, incidents, ())
    rows = [_demo_row(incident, stories[incident.id]) for incident in incidents]
    headings = (_heading(_Section("practice", "Demo", len(rows), rows, "")),) if rows else ()
    return IncidentListContent(_view(PageAddress("list"), 1, 1), (), tuple(rows), headings)


async def list_open_demos(unit: Unit, now: datetime) -> list[Incident]:
    """Return the recent demo incidents that visitors may watch, the running ones first."""
    found = []
    for incident, _ in await unit.incident_list.list_recent_demos(Filters(), now - MAX_DEMO_AGE, MAX_DEMOS_SEARCHED):
        if await unit.practice.is_open_to_visitors(incident.practice_run):
            found.append(incident)
        if len(found) == MAX_DEMO_ROWS:
            break
    return found


def _filters(address: PageAddress, moment: ListingMoment) -> Filters:
    period = PERIODS.get(address.get("since"))
    return Filters(
        practice=address.page == "practice",
        text=address.get("q"),
        severity=address.get("severity"),
        service=address.get("service"),
        environment=address.get("environment"),
        environment_synonym=normalise_environment(address.get("environment")),
        since=moment.now - period if period else None,
        within=address.within,
    )


def _fold_old_warnings(rows: Sequence[IncidentSummaryRow], now: datetime) -> list[IncidentSummaryRow]:
    return [row.updated({"folded": True}) if _is_old_warning(row, now) else row for row in rows]


def _is_old_warning(row: IncidentSummaryRow, now: datetime) -> bool:
    is_warning = row.severity not in URGENT and not row.asks
    return is_warning and row.since != "" and now - datetime.fromisoformat(row.since) > FOLDED_AFTER


def _urgent_first(needs_you: _Section, taken: _Section) -> tuple[_Section, ...]:
    """Order the sections so that acknowledged outages appear above unacknowledged incidents of lower severity."""
    urgent = needs_you.leading(lambda row: row.asks or row.severity in URGENT)
    if urgent == len(needs_you.rows) or not taken.leading(lambda row: row.severity in URGENT):
        return needs_you, taken
    first, rest = needs_you.split(urgent, urgent, needs_you.label, "Also needs you" if urgent else needs_you.label)
    return first, taken, rest


def _merged_first(over: _Section) -> tuple[_Section, _Section]:
    """Give the merged incidents a section of their own, because their alerts may still be firing."""
    merged = [row for row in over.rows if row.is_merged]
    resolved = replace(over, total=over.total - len(merged), rows=[row for row in over.rows if not row.is_merged])
    return _Section("merged", "Merged into another incident", len(merged), merged, over.href), resolved


async def _today_first(
    unit: Unit, filters: Filters, moment: ListingMoment, over: _Section, incidents: list[Incident]
) -> tuple[_Section, ...]:
    midnight = moment.now.replace(hour=0, minute=0, second=0, microsecond=0)
    ended_today = {incident.id for incident in incidents if incident.ended_at and incident.ended_at >= midnight}
    shown = total = over.leading(lambda row: row.id in ended_today)
    if shown == len(over.rows) < over.total:
        total = await unit.incident_list.ended_since(filters, midnight)
    return over.split(shown, total, "Resolved today", "Resolved earlier")


async def _demo(unit: Unit, filters: Filters, moment: ListingMoment) -> _Section:
    demos = await unit.incident_list.list_recent_demos(filters, moment.now - MAX_DEMO_AGE, MAX_DEMO_ROWS)
    incidents = [incident for incident, _ in demos]
    stories = await load_stories(unit, incidents, None)
    rows = [_demo_row(incident, stories[incident.id]) for incident in incidents]
    return _Section("practice", "Demo", len(rows), rows, PATHS["practice"])


def _demo_row(incident: Incident, story: Story) -> IncidentSummaryRow:
    return add_story(build_incident_row(incident, story.group, story).updated({"group": "practice"}), incident, story)


def _heading(section: _Section) -> SectionRow:
    shown = len(section.rows)
    href = section.href if section.total > shown else ""
    return SectionRow(group=section.group, label=section.label, total=section.total, shown=shown, href=href)


def _view(address: PageAddress, page: int, pages: int) -> ListView:
    return ListView(
        filters={name: address.get(name) for name in ("q", "mine", *_FILTERS)},
        applied=tuple(_describe_filter(address, name) for name in _FILTERS if address.get(name)),
        href=address.href,
        mine_href=address.replace_filters(mine="" if address.get("mine") else "1").href,
        previous=address.replace_filters(page=str(page - 1)).href if page > 1 else "",
        following=address.replace_filters(page=str(page + 1)).href if page < pages else "",
        position=f"Page {page:,} of {pages:,}" if pages > 1 else "",
    )


def _describe_filter(address: PageAddress, name: str) -> AppliedFilter:
    value = _STATUS_NAMES[cast(Group, address.get(name))] if name == "status" else address.get(name)
    return AppliedFilter(label=_FILTERS[name].format(value), href=address.replace_filters(**{name: ""}).href)
