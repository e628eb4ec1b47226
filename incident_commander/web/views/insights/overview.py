"""Builds the first tab of Insights, with its four tables, and the lists that their figures open."""

from typing import cast

from incident_commander.core.base import Value
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.core.texts.wording import add_full_stop, format_count, join_sentences
from incident_commander.incidents.impact.facts import IncidentFacts
from incident_commander.incidents.insights.alerts import UNPAGED
from incident_commander.incidents.insights.causes import get_cause, get_cause_title
from incident_commander.incidents.insights.staff import NIGHT
from incident_commander.incidents.insights.tables import InsightsReader, TableName, TeamInsights
from incident_commander.incidents.insights.tallies import InsightTable
from incident_commander.oncall.routes.routing import Routing

from ..local_times import Verbatim
from ..pages.address import PageAddress
from .listing import CountedIncidentsView, build_counted_incidents, build_missing_figure, name_other_services
from .tables import BASIS, FigureLink, FigurePlace, InsightTableView, build_table_view, hash_row_key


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
    unpaged: FigureLink = FigureLink()
    alerts_note: Verbatim = ""
    people_note: str = ""
    alerts: InsightTableView = InsightTableView()
    people: InsightTableView = InsightTableView()
    services: InsightTableView = InsightTableView()
    hours: InsightTableView = InsightTableView()
    causes: InsightTableView = InsightTableView()
    follow_ups: InsightTableView = InsightTableView()


def build_tables_view(insights: TeamInsights, routing: Routing, address: PageAddress, window: str) -> InsightTablesView:
    """Return the tables for the page. `window` is the absolute name of the period."""
    views = {name: build_table_view(name, table, address, window) for name, table in insights.tables.items()}
    unpaged = len(insights.tables["alerts"].totals[UNPAGED].incidents)
    has_calendars = routing.file is not None and any(known.is_external for known in routing.file.schedules.values())
    return InsightTablesView(
        has_incidents=insights.incidents > 0,
        has_people="people" in views,
        has_channels=bool(routing.channels),
        unpaged=FigureLink(
            text=f"Nobody was paged for {format_count(unpaged, 'urgent incident')}.",
            href=FigurePlace("alerts", "", UNPAGED).build_href(address) if unpaged else "",
        ),
        alerts_note=f"Night is {NIGHT} in the time zone of the person paged, or else in {get_reader_zone()}.",
        people_note=join_sentences(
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
    )


def list_figure_incidents(
    insights: TeamInsights, place: FigurePlace, address: PageAddress, reader: InsightsReader
) -> CountedIncidentsView:
    """Return the incidents of a figure in one of the tables."""
    table = insights.tables.get(cast(TableName, place.table))
    if table is None:
        return build_missing_figure(address)
    if place.column in table.totals:
        return build_counted_incidents("Urgent incidents that paged nobody", table.totals[place.column], "", address)
    return _list_row_incidents(table, place, address, reader)


def _list_row_incidents(
    table: InsightTable, place: FigurePlace, address: PageAddress, reader: InsightsReader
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
    tab = "postmortem" if row.item else ""
    return build_counted_incidents(f"{label}: {row.name}", row.tallies[column.key], column.unit, address, describe, tab)
