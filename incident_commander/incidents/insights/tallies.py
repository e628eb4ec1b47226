"""Defines the tables of Insights. Every figure keeps the incidents that it was computed from, so it can list them."""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import repeat
from statistics import median
from typing import Any, Literal, NamedTuple

from incident_commander.core.utilities.grouping import group_pairs

from ..impact.groups import GroupMember, IncidentGroup, ResponseProfile

ResponseGroup = IncidentGroup[ResponseProfile]


class IncidentTally(NamedTuple):
    """A figure and its incidents.

    Attributes:
        value: None if there is no data for the figure.
        counted: Whole groups, or single incidents if the figure depends on their times.
        parts: For each of those, what one incident contributes, such as its pages. It is empty if the incidents are
            only counted.
        estimated: The part of the value that is an estimate.
    """

    value: float | None
    counted: Sequence[IncidentGroup[Any] | GroupMember] = ()
    parts: Sequence[float] = ()
    estimated: float = 0

    def list_incidents(self) -> list[tuple[GroupMember, float | None]]:
        """Return each incident with its part, oldest first."""
        incidents: list[tuple[GroupMember, float | None]] = []
        for counted, part in zip(self.counted, self.parts or repeat(None), strict=False):
            members = counted.members if isinstance(counted, IncidentGroup) else (counted,)
            incidents += ((member, part) for member in members)
        return sorted(incidents, key=lambda incident: incident[0].sequence)


class InsightColumn(NamedTuple):
    """A column of figures. `key` names it in addresses."""

    key: str
    label: str
    unit: Literal["incident", "page", "seconds", "hours", "days"] = "incident"


@dataclass(frozen=True, slots=True)
class TallyRow:
    """The figures of one alert, person, cause or follow-up.

    Attributes:
        key: Identifies the row within its table.
        remark: A sentence that the figures lead to, such as a change to an alert rule.
        basis: The incidents that the remark is about, if it counts any.
        item, url: The ID of a follow-up in the postmortems, and its issue in the tracker.
        oldest: The incidents in which one click ticks the follow-up.
    """

    key: str
    name: str
    detail: str
    tallies: Mapping[str, IncidentTally]
    remark: str = ""
    basis: IncidentTally | None = None
    item: str = ""
    url: str = ""
    oldest: Sequence[GroupMember] = ()


@dataclass(frozen=True, slots=True)
class InsightTable:
    """A table, with its most important row first.

    Attributes:
        subject, detail, remark: The headings of the rows' names, details and remarks. The last two may be empty.
        totals: Figures about the whole table that are not in any row.
    """

    subject: str
    columns: Sequence[InsightColumn]
    rows: Sequence[TallyRow]
    detail: str = ""
    remark: str = ""
    totals: Mapping[str, IncidentTally] = field(default_factory=dict)


INCIDENTS = InsightColumn("incidents", "Incidents")
PAGES = InsightColumn("pages", "Pages", "page")
NIGHT_PAGES = InsightColumn("night-pages", "Night pages", "page")


def sum_sizes[P](groups: Iterable[IncidentGroup[P]]) -> int:
    """Return the number of incidents in some groups."""
    return sum(group.size for group in groups)


def count_incidents[P](groups: Iterable[IncidentGroup[P]]) -> IncidentTally:
    """Return the number of incidents in some groups, as a figure."""
    counted = list(groups)
    return IncidentTally(sum_sizes(counted), counted)


def sum_group_parts[P](groups: Iterable[IncidentGroup[P]], measure: Callable[[P], float]) -> IncidentTally:
    """Return the sum of a part that each incident's profile decides. Incidents that add nothing are left out."""
    added = [(group, part) for group in groups if (part := measure(group.profile))]
    total = sum(group.size * part for group, part in added)
    return IncidentTally(total, [group for group, _ in added], [part for _, part in added])


def sum_parts(parts: Iterable[tuple[GroupMember, float]]) -> IncidentTally:
    """Return the sum of one part for each incident. Incidents that add nothing are left out."""
    incidents, added = [], []
    for incident, part in parts:
        if part:
            incidents.append(incident)
            added.append(part)
    return IncidentTally(sum(added), incidents, added)


def measure_median(parts: Iterable[tuple[GroupMember, float | None]]) -> IncidentTally:
    """Return the median of one measurement for each incident. Incidents without one are left out."""
    incidents, known = [], []
    for incident, part in parts:
        if part is not None:
            incidents.append(incident)
            known.append(part)
    return IncidentTally(median(known) if known else None, incidents, known)


def split_groups[P, K: Hashable](
    groups: Iterable[IncidentGroup[P]], list_keys: Callable[[IncidentGroup[P]], Iterable[K]]
) -> dict[K, list[IncidentGroup[P]]]:
    """Return the groups of each key. A group can have any number of different keys."""
    return group_pairs((key, group) for group in groups for key in list_keys(group))
