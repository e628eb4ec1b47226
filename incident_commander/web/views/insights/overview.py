"""Builds the first tab of Insights, with its four tables, and the lists that their figures open."""

from functools import partial
from typing import cast

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.core.texts.wording import add_full_stop, format_count, join_sentences
from incident_commander.incidents.impact.facts import IncidentFacts
from incident_commander.incidents.insights.alerts import UNPAGED
from incident_commander.incidents.insights.causes import get_cause, get_cause_title
from incident_commander.incidents.insights.people import list_page_times
from incident_commander.incidents.insights.staff import NIGHT, Staff
from incident_commander.incidents.insights.tables import InsightsReader, TableName, TeamInsights
from incident_commander.incidents.insights.tallies import NIGHT_PAGES, InsightTable
from incident_commander.oncall.routes.routing import Routing

from ..local_times import Verbatim
from ..pages.address import PageAddress
from .listing import (
    CountedIncidentsView,
    build_counted_incidents,
    build_missing_figure,
    build_sign_in_request,
    name_other_services,
)
from .tables import BASIS, FigureLink, FigurePlace, InsightTableView, build_table_view, hash_row_key

_MAX_NAMED_TIMES = 3


class InsightTablesView(Value):
    """The tables of a period.

    Attributes:
        has_people: Whether the reader may see the table of people.
        unpaged: How many urgent incidents paged nobody, as a sentence with a link.
        has_channels: Whether there is any channel on which somebody could be paged.
    """

    has_incidents: bool = False
    has_people: bool = False
    has_channels: bool = True
    has_rotation: bool = True
    unpaged: FigureLink = FigureLink()
    alerts_note: Verbatim = ""
    people_note: str = ""
    alerts: InsightTableView = InsightTableView()
    people: InsightTableView = InsightTableView()
    services: InsightTableView = InsightTableView()
    hours: InsightTableView = InsightTableView()
    causes: InsightTableView = InsightTableView()
    follow_ups: InsightTableView = InsightTableView()
    done_follow_ups: InsightTableView = InsightTableView()


def build_tables_view(
    insights: TeamInsights, routing: Routing, address: PageAddress, window: str, reader: InsightsReader
) -> InsightTablesView:
    """Return the tables for the page. `window` is the absolute name of the period."""
    views = {name: build_table_view(name, table, address, window) for name, table in insights.tables.items()}
    unpaged = len(insights.tables["alerts"].totals[UNPAGED].incidents)
    has_calendars = routing.file is not None and any(known.is_external for known in routing.file.schedules.values())
    return InsightTablesView(
        has_incidents=insights.incidents > 0,
        has_people="people" in views,
        has_channels=bool(routing.channels),
        has_rotation=bool(routing.file and routing.file.schedules),
        unpaged=FigureLink(
            text=f"Nobody was paged for {format_count(unpaged, 'urgent incident')}.",
            href=FigurePlace("alerts", "", UNPAGED).build_href(address) if unpaged else "",
        ),
        alerts_note=join_sentences(
            f"Night is {NIGHT} in the time zone of the person paged, or else in {get_reader_zone()}.",
            "A page that reached several people counts once here, and once for each person in the next table.",
        ),
        people_note=join_sentences(
            "This table counts only the services of your role." if reader.people_within != reader.within else "",
            "Hours follow the present schedules.",
            "They leave out past shifts from calendars." if has_calendars else "",
            "The time to acknowledge is the median, measured from the person's own page.",
        ),
        alerts=views["alerts"],
        people=views.get("people", InsightTableView()),
        services=views["services"],
        hours=views["hours"],
        causes=views["causes"],
        follow_ups=views["follow-ups"],
        done_follow_ups=views["done-follow-ups"],
    )


def list_figure_incidents(
    insights: TeamInsights, place: FigurePlace, address: PageAddress, reader: InsightsReader, staff: Staff
) -> CountedIncidentsView:
    """Return the incidents of a figure in one of the tables."""
    if place.table == "people" and not reader.is_signed_in:
        return build_sign_in_request(address)
    table = insights.tables.get(cast(TableName, place.table))
    if table is None:
        return build_missing_figure(address)
    if place.column in table.totals:
        return build_counted_incidents("Urgent incidents that paged nobody", table.totals[place.column], "", address)
    return _list_row_incidents(table, place, address, reader, staff)


def _list_row_incidents(
    table: InsightTable, place: FigurePlace, address: PageAddress, reader: InsightsReader, staff: Staff
) -> CountedIncidentsView:
    def describe(facts: IncidentFacts) -> str:
        if (cause := get_cause(facts)) is None:
            return name_other_services(facts)
        title = get_cause_title(cause, may_read_all=reader.may_read_all)
        headline = add_full_stop(f"{cause.certainty.capitalize()}: {title}")
        return join_sentences(headline, "Found by the model." if cause.is_from_model else "")

    row = next((row for row in table.rows if hash_row_key(row.key) == place.row), None)
    if row is not None and row.basis is not None and place.column == BASIS:
        return build_counted_incidents(f"{table.remark}: {row.name}", row.basis, "page", address, describe)
    column = next((column for column in table.columns if column.key == place.column), None)
    if row is None or column is None:
        return build_missing_figure(address)
    label = "Incidents while on call" if column.unit == "hours" else column.label
    title, tally = f"{label}: {row.name}", row.tallies[column.key]
    if place.table == "people" and column.unit == "page":
        describe_pages = partial(_describe_pages, row.name, staff, column == NIGHT_PAGES)
        return build_counted_incidents(title, tally, column.unit, address, describe_pages)
    return build_counted_incidents(title, tally, column.unit, address, describe, "postmortem" if row.item else "")


def _describe_pages(person: str, staff: Staff, only_nights: bool, facts: IncidentFacts) -> str:
    """Say when an incident paged a person, in that person's own time zone."""
    zone, moments = staff.find_zone(person), list_page_times(facts, person, staff)
    counted = [moment for moment in moments if not only_nights or staff.is_night(moment, person)]
    times = format_shortened_list([f"{moment.astimezone(zone):%H:%M}" for moment in counted], _MAX_NAMED_TIMES)
    return f"{person} was paged at {times} local time ({zone})."
