"""Defines the tables of Insights. Every figure keeps the incidents that it was computed from, so it can list them."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import Literal, NamedTuple, TypeVar

from ..impact.facts import IncidentFacts

K = TypeVar("K", bound=Hashable)


class IncidentTally(NamedTuple):
    """A figure and its incidents, oldest first.

    Attributes:
        value: None if there is no data for the figure.
        parts: What each incident contributes, such as its pages. It is empty if the incidents are only counted.
    """

    value: float | None
    incidents: Sequence[IncidentFacts] = ()
    parts: Sequence[float] = ()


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
    """

    key: str
    name: str
    detail: str
    tallies: Mapping[str, IncidentTally]
    remark: str = ""
    basis: IncidentTally | None = None
    item: str = ""
    url: str = ""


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


def count_incidents(incidents: Iterable[IncidentFacts]) -> IncidentTally:
    """Return the number of incidents."""
    counted = list(incidents)
    return IncidentTally(len(counted), counted)


def sum_parts(incidents: Sequence[IncidentFacts], parts: Iterable[float]) -> IncidentTally:
    """Return the sum of one part for each incident. Incidents that add nothing are left out."""
    added = [(facts, part) for facts, part in zip(incidents, parts, strict=True) if part]
    return IncidentTally(sum(part for _, part in added), [facts for facts, _ in added], [part for _, part in added])


def measure_median(incidents: Sequence[IncidentFacts], parts: Iterable[float | None]) -> IncidentTally:
    """Return the median of one measurement for each incident. Incidents without one are left out."""
    measured = [(facts, part) for facts, part in zip(incidents, parts, strict=True) if part is not None]
    known = [part for _, part in measured]
    return IncidentTally(median(known) if known else None, [facts for facts, _ in measured], known)


def group_incidents(
    incidents: Iterable[IncidentFacts], list_keys: Callable[[IncidentFacts], Iterable[K]]
) -> dict[K, list[IncidentFacts]]:
    """Return the incidents of each key. An incident can have any number of different keys."""
    groups: dict[K, list[IncidentFacts]] = defaultdict(list)
    for facts in incidents:
        for key in list_keys(facts):
            groups[key].append(facts)
    return groups
