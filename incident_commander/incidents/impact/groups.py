"""Counts the incidents that look the same to a table of Insights as one group.

A group's profile is what its incidents have in common. It depends neither on the reader nor on the routes. Medians,
times of day and lists cannot be computed from counts, so a group also has the ID and the times of each member.

To change the meaning of a profile, raise TOTALS_VERSION in `history.py`.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from heapq import nsmallest
from typing import NamedTuple

from pydantic import TypeAdapter

from incident_commander.core.base import IncidentId
from incident_commander.core.store.repositories.milestones import DayColumn

from .facts import Amounts, IncidentFacts
from .review import ReviewedCause, ReviewedFollowUp
from .selection import Audience
from .totals import DURATIONS

WAITS_MINUTES = (1, 2, 3, 5, 10, 15)
"""The extra waits that can be suggested for an alert rule. A longer one would delay a real outage's page too much."""
_SELECTIONS: dict[str, Callable[[IncidentFacts], object]] = {
    "handled": lambda facts: facts.ended_at,
    "efficiency": lambda facts: facts.resolved and not facts.by_people,
    "ai_spend": lambda facts: facts.ending == "outage" and facts.ai_usd is not None,
}
"""Whether an incident counts for a figure that is neither a mean duration nor a cost."""
_COSTS = {"cost": IncidentFacts.cost, "cost_avoided": IncidentFacts.saving}
_SHOWN_AMOUNTS: tuple[Amounts, ...] = ("measured", "estimated")
FIGURES_OF_INCIDENTS = frozenset((*DURATIONS, *_SELECTIONS, *_COSTS))
"""The keys of the figures that are computed from incidents. The others come from forecasts or the cost file,
or are only in the API.
"""


class GroupMember(NamedTuple):
    """An incident in a group. The oldest has the lowest `sequence`. Each grouping fills only the fields that it needs.

    Attributes:
        at: When the incident was opened or, for a follow-up, when it ended.
        paged_at: The time of each of the profile's pages.
    """

    sequence: int
    id: IncidentId
    at: datetime
    acknowledged_at: datetime | None = None
    acknowledge_seconds: float | None = None
    paged_at: tuple[datetime, ...] = ()
    title: str = ""


MEMBERS = TypeAdapter(list[GroupMember])


class DayGroup(NamedTuple):
    """The part of a group that one day has.

    Attributes:
        first, last: The lowest and the highest sequence of the members.
        since: The earliest time of the members.
        document: The members as JSON. Counting does not need them, so they are parsed only on request.
    """

    first: int
    last: int
    size: int
    since: datetime
    document: str


class IncidentGroup[P]:
    """The incidents of a period that have the same audience and the same profile."""

    def __init__(self, audience: Audience, profile: P, days: Sequence[DayGroup]) -> None:
        self.audience, self.profile, self.days = audience, profile, days
        self.size = sum(day.size for day in days)
        self.first = min(day.first for day in days)
        self.last = max(day.last for day in days)
        self.since = min(day.since for day in days)

    @cached_property
    def members(self) -> Sequence[GroupMember]:
        """The incidents, in no particular order."""
        return _parse_members(self.days)


@dataclass(frozen=True, eq=False)
class TableGrouping[P]:
    """A way to group incidents. `describe` returns an incident's profile and its member, or None to leave it out."""

    column: DayColumn
    profiles: TypeAdapter[P]
    describe: Callable[[IncidentFacts], tuple[P, GroupMember] | None]


class ResponseProfile(NamedTuple):
    """The alert, the pages and the outcome of a real incident.

    Attributes:
        rule, source, service: The leading alert rule, its source and its service. A declared incident has no rule.
        pages: The occurrence and the recipient of each page.
        is_harmless: Whether the incident cleared by itself, and lost no requests.
        outlasting_wait: The shortest of WAITS_MINUTES that is longer than the alerts of a harmless incident fired.
    """

    rule: str | None
    source: str
    service: str | None
    was_urgent: bool
    pages: tuple[tuple[int, str], ...]
    responder: str
    is_acknowledged: bool
    has_ended: bool
    is_false_alarm: bool
    has_cleared_by_itself: bool
    is_harmless: bool
    outlasting_wait: int | None
    cause: ReviewedCause | None
    held_fix: str


class FollowUpProfile(NamedTuple):
    """The open and the done follow-ups of a postmortem, and when it was last edited if it has a done one."""

    open: tuple[ReviewedFollowUp, ...]
    done: tuple[ReviewedFollowUp, ...]
    ticked_at: datetime | None


class FigureProfile(NamedTuple):
    """The business figures that count an incident, and the services whose error budget it may have used."""

    is_demo: bool
    figures: tuple[str, ...]
    budgets: tuple[str, ...]

    def is_counted_in(self, key: str, amounts: Amounts) -> bool:
        """Return whether one of FIGURES_OF_INCIDENTS counts the incident."""
        return (f"{key}/{amounts}" if key in _COSTS else key) in self.figures


def list_oldest_members[P](groups: Iterable[IncidentGroup[P]], count: int) -> list[GroupMember]:
    """Return the oldest incidents of some groups, without parsing the days that cannot have any of them."""
    days = nsmallest(count, (day for group in groups for day in group.days))
    return nsmallest(count, _parse_members(days))


def get_cause(facts: IncidentFacts) -> ReviewedCause | None:
    """Return the cause of an incident that has ended, if one is known."""
    return facts.review.cause if facts.review and facts.ended_at else None


def _parse_members(days: Iterable[DayGroup]) -> list[GroupMember]:
    return [member for day in days for member in MEMBERS.validate_json(day.document)]


def _describe_response(facts: IncidentFacts) -> tuple[ResponseProfile, GroupMember] | None:
    if facts.is_demo:
        return None
    response, rule = facts.response, facts.response.leading_rule
    service = response.rule_services.get(rule.name) if rule else None  # It may have been renamed or moved since.
    outlasting = (wait for wait in WAITS_MINUTES if (response.firing_seconds or 0) < 60 * wait)
    profile = ResponseProfile(
        rule=rule.name if rule else None,
        source=rule.source if rule else "",
        service=service if service in facts.services else next(iter(facts.services), None),
        was_urgent=response.was_urgent,
        pages=tuple((page.occurrence, page.recipient) for page in response.pages),
        responder=response.responder,
        is_acknowledged=facts.acknowledged_at is not None,
        has_ended=facts.ended_at is not None,
        is_false_alarm=response.is_false_alarm,
        has_cleared_by_itself=facts.has_cleared_by_itself,
        is_harmless=facts.is_harmless,
        outlasting_wait=next(outlasting, None) if facts.is_harmless else None,
        cause=get_cause(facts),
        held_fix=facts.review.held_fix if facts.review else "",
    )
    paged_at = tuple(page.at for page in response.pages)
    return profile, GroupMember(
        facts.first_sequence, facts.id, facts.opened_at, facts.acknowledged_at, facts.acknowledge_seconds, paged_at
    )


def _describe_follow_ups(facts: IncidentFacts) -> tuple[FollowUpProfile, GroupMember] | None:
    review = facts.review
    if review is None or not (review.follow_ups or review.done_follow_ups):
        return None
    member = GroupMember(facts.first_sequence, facts.id, facts.ended_at or facts.opened_at, title=facts.title)
    return FollowUpProfile(review.follow_ups, review.done_follow_ups, facts.ticked_at), member


def _describe_figures(facts: IncidentFacts) -> tuple[FigureProfile, GroupMember]:
    figures = [key for key, is_counted in _SELECTIONS.items() if is_counted(facts)]
    if facts.ending == "outage":
        figures += (key for key, measure in DURATIONS.items() if measure(facts) is not None)
        for key, price in _COSTS.items():
            figures += (f"{key}/{amounts}" for amounts in _SHOWN_AMOUNTS if price(facts, amounts))
    budgets = tuple(service for service, lost in facts.lost_minutes if lost.high)
    member = GroupMember(facts.first_sequence, facts.id, facts.opened_at)
    return FigureProfile(facts.is_demo, tuple(figures), budgets), member


BY_RESPONSE = TableGrouping("responses", TypeAdapter(ResponseProfile), _describe_response)
BY_FOLLOW_UPS = TableGrouping("follow_ups", TypeAdapter(FollowUpProfile), _describe_follow_ups)
BY_FIGURES = TableGrouping("figures", TypeAdapter(FigureProfile), _describe_figures)
