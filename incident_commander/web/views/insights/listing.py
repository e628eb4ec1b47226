"""Lists the incidents that a figure of Insights was computed from."""

import asyncio
from collections.abc import Callable
from math import ceil
from typing import NamedTuple

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.core.texts.wording import format_count, format_duration
from incident_commander.incidents.impact.facts import IncidentFacts
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.incidents.insights.tallies import IncidentTally

from ..local_times import Verbatim
from ..pages.address import PageAddress, build_incident_href
from .tables import format_tally_value, label_estimate

MAX_INCIDENTS_PER_PAGE = 50


class CountedIncidentRow(Value):
    """An incident behind a figure. `part` is what it adds to the figure, and is empty if it is only counted."""

    title: Verbatim
    detail: Verbatim
    href: str
    opened: Verbatim
    lasted: str
    part: str


class CountedIncidentsView(Value):
    """One page of a figure's incidents, newest first. It is shown in place of the tab's content if it has a `title`.

    Attributes:
        part: The heading of the incidents' parts, or empty if they have none.
        needs_sign_in: Whether the figure is about people, and the reader is a visitor.
        back, previous, following: Links to the tab's content and to other pages. The last two may be empty.
    """

    title: Verbatim = ""
    summary: str = ""
    part: str = ""
    rows: tuple[CountedIncidentRow, ...] = ()
    needs_sign_in: bool = False
    back: str = ""
    previous: str = ""
    following: str = ""


def name_other_services(facts: IncidentFacts) -> str:
    """Return the services of an incident that its title does not mention."""
    return format_shortened_list([name for name in facts.services if name not in facts.title.lower()], 3)


class ListedFigure(NamedTuple):
    """A figure whose incidents a reader has asked for.

    Attributes:
        unit: The unit of the figure's parts, as in `InsightColumn`.
        describe: Returns the line below an incident's title.
        tab: The tab at which the incidents open.
        measure: Returns an incident's part, for a tally that does not have the parts.
    """

    title: str
    tally: IncidentTally
    unit: str
    describe: Callable[[IncidentFacts], str] = name_other_services
    tab: str = ""
    measure: Callable[[IncidentFacts], float | None] | None = None


async def load_counted_incidents(
    results: LedgerResults, figure: ListedFigure, address: PageAddress
) -> CountedIncidentsView:
    """Return the page of a figure's incidents that the address asks for. Only the facts of that page are read."""
    incidents = await asyncio.to_thread(figure.tally.list_incidents)
    pages = max(1, ceil(len(incidents) / MAX_INCIDENTS_PER_PAGE))
    page = min(pages, int(address.get("page") or 1))
    shown = incidents[::-1][(page - 1) * MAX_INCIDENTS_PER_PAGE : page * MAX_INCIDENTS_PER_PAGE]
    loaded = await results.load_facts([incident.id for incident, _ in shown])
    has_parts = bool(incidents and (figure.tally.parts or figure.measure))

    def link(number: int) -> str:
        is_there = 1 <= number <= pages
        return address.replace_insights(figure=address.get("figure"), page=str(number)).href if is_there else ""

    part = "Pages" if figure.unit == "page" else "Time counted"
    return CountedIncidentsView(
        title=figure.title,
        summary=_summarise(figure, len(incidents)) + (f" (page {page:,} of {pages:,})" if pages > 1 else ""),
        part=part if has_parts else "",
        rows=tuple(_build_row(figure, loaded[incident.id], own) for incident, own in shown if incident.id in loaded),
        back=address.replace_insights().href,
        previous=link(page - 1),
        following=link(page + 1),
    )


def build_missing_figure(address: PageAddress) -> CountedIncidentsView:
    """Return the list for a figure that the period does not have, or that the reader's role does not cover."""
    return CountedIncidentsView(title="This figure is not available", back=address.replace_insights().href)


def build_sign_in_request(address: PageAddress) -> CountedIncidentsView:
    """Return what a visitor gets in place of a figure about people."""
    return CountedIncidentsView(title="Load on people", needs_sign_in=True, back=address.replace_insights().href)


def _build_row(figure: ListedFigure, facts: IncidentFacts, part: float | None) -> CountedIncidentRow:
    part = figure.measure(facts) if figure.measure else part
    return CountedIncidentRow(
        title=facts.title,
        detail=figure.describe(facts),
        href=build_incident_href(facts.id, figure.tab),
        opened=format_local_time(facts.counted_at, "%a %d %b %Y, %H:%M"),
        lasted=format_duration(round(facts.seconds_until(facts.ended_at))) if facts.ended_at else "Still open",
        part="" if part is None else format_tally_value(part, figure.unit),
    )


def _summarise(figure: ListedFigure, count: int) -> str:
    incidents, value = format_count(count, "incident"), round(figure.tally.value or 0)
    if figure.unit == "hours":
        return label_estimate(f"{incidents} opened during {format_count(value, 'hour')} on call", figure.tally, "hours")
    has_pages = figure.tally.parts and figure.unit == "page"
    return f"{format_count(value, 'page')} in {incidents}" if has_pages else incidents
