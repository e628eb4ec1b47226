"""Writes and parses the stored totals of a day.

One document has the totals of all incidents. In the others, each line begins with an audience, so that a reader parses
only the lines that their role and team select. Tabs separate the fields of a line, because JSON has none.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from functools import cache, lru_cache
from itertools import chain
from operator import attrgetter
from typing import Any

from pydantic import TypeAdapter

from incident_commander.core.store.repositories.milestones import DayColumn
from incident_commander.core.utilities.grouping import group_by, group_pairs

from .facts import IncidentFacts
from .groups import BY_FIGURES, BY_FOLLOW_UPS, BY_RESPONSE, MEMBERS, DayGroup, GroupMember, IncidentGroup, TableGrouping
from .selection import Audience, TeamScope, Within, find_audience
from .totals import TimeTotals, sum_time

MAX_CACHED_DAYS = 4000
"""For how many days the totals of all incidents are parsed only once. It is more than ten years."""
_GROUPINGS: tuple[TableGrouping[Any], ...] = (BY_RESPONSE, BY_FOLLOW_UPS, BY_FIGURES)
_AUDIENCE, _TOTALS = TypeAdapter(Audience), TypeAdapter(TimeTotals)
type GroupLine[P] = tuple[Audience, P, DayGroup]


def write_day(day: datetime, incidents: Sequence[IncidentFacts]) -> dict[DayColumn, str]:
    """Return all documents of a day. Its incidents must be given oldest first."""
    by_audience = group_by(incidents, find_audience)
    lines = (f"{_dump(_AUDIENCE, key)}\t{_dump(_TOTALS, sum_time(day, own))}" for key, own in by_audience.items())
    return {
        "document": _dump(_TOTALS, sum_time(day, incidents)),
        "by_audience": "\n".join(lines),
        **{grouping.column: write_groups(grouping, incidents) for grouping in _GROUPINGS},
    }


def write_groups[P](grouping: TableGrouping[P], incidents: Sequence[IncidentFacts]) -> str:
    """Return the document with the groups of some incidents, which must be given oldest first."""
    groups: dict[tuple[Audience, P], list[GroupMember]] = defaultdict(list)
    for facts in incidents:
        if described := grouping.describe(facts):
            profile, member = described
            groups[find_audience(facts), profile].append(member)
    lines = []
    for (audience, profile), members in groups.items():
        counted = members[0].sequence, members[-1].sequence, len(members), min(member.at for member in members)
        fields = _dump(_AUDIENCE, audience), _dump(grouping.profiles, profile), *counted, _dump(MEMBERS, members)
        lines.append("\t".join(map(str, fields)))
    return "\n".join(lines)


class _LineSelector:
    """Selects the lines for a role and a team. It decides only once about each audience."""

    def __init__(self, within: Within, team: TeamScope | None) -> None:
        self._within, self._team = within, team
        self._audiences: dict[str, Audience | None] = {}

    def select(self, document: str) -> Iterator[tuple[Audience, str]]:
        """Yield the audience and the other fields of each selected line."""
        for line in filter(None, document.split("\n")):
            written, _, fields = line.partition("\t")
            if written not in self._audiences:
                parsed = _AUDIENCE.validate_json(written)
                self._audiences[written] = parsed if parsed.is_selected(self._within, self._team) else None
            if audience := self._audiences[written]:
                yield audience, fields


class TotalsParser:
    """Parses the totals that count for a role and a team. `column` names the documents that it needs."""

    def __init__(self, within: Within, team: TeamScope | None) -> None:
        self.column: DayColumn = "document" if within is None and team is None else "by_audience"
        self._lines = _LineSelector(within, team)

    def parse(self, document: str) -> list[TimeTotals]:
        """Return the parts of a day's totals. Raises ValueError if the document is damaged."""
        if self.column == "document":
            return [_parse_whole_day(document)]
        return [_TOTALS.validate_json(totals) for _, totals in self._lines.select(document)]


class GroupParser[P]:
    """Parses the groups that count for a role and a team. `column` names the documents that it needs."""

    def __init__(self, grouping: TableGrouping[P], within: Within, team: TeamScope | None) -> None:
        self.column = grouping.column
        self._lines = _LineSelector(within, team)
        self._parse_profile = cache(grouping.profiles.validate_json)

    def parse(self, document: str) -> list[GroupLine[P]]:
        """Return the groups of a day. Raises ValueError if the document is damaged."""
        lines = []
        for audience, fields in self._lines.select(document):
            profile, first, last, size, since, members = fields.split("\t")
            day = DayGroup(int(first), int(last), int(size), datetime.fromisoformat(since), members)
            lines.append((audience, self._parse_profile(profile), day))
        return lines


def combine_groups[P](days: Iterable[Iterable[GroupLine[P]]]) -> list[IncidentGroup[P]]:
    """Return one group for each audience and profile of some days, sorted by their oldest incidents."""
    combined = group_pairs(((audience, profile), day) for audience, profile, day in chain.from_iterable(days))
    groups = (IncidentGroup(audience, profile, own) for (audience, profile), own in combined.items())
    return sorted(groups, key=attrgetter("first"))


@lru_cache(maxsize=MAX_CACHED_DAYS)
def _parse_whole_day(document: str) -> TimeTotals:
    return _TOTALS.validate_json(document)


def _dump[P](adapter: TypeAdapter[P], value: P) -> str:
    return adapter.dump_json(value, exclude_defaults=True).decode()
