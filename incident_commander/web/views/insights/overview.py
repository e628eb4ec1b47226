"""Builds the first tab of Insights, with its four tables, and the lists that their figures open."""

from functools import partial
from typing import cast

from incident_commander.core.base import Value
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.core.texts.wording import add_full_stop, format_count, join_sentences
from incident_commander.incidents.impact.facts import IncidentFacts
from incident_commander.incidents.impact.groups import get_cause
from incident_commander.incidents.insights.alerts import UNPAGED
from incident_commander.incidents.insights.causes import get_cause_title
from incident_commander.incidents.insights.people import ON_CALL
from incident_commander.incidents.insights.staff import NIGHT, Staff
from incident_commander.incidents.insights.tables import InsightsReader, TableName, TeamInsights
from incident_commander.incidents.insights.tallies import NIGHT_PAGES, InsightTable
from incident_commander.oncall.routes.routing import Routing

from ..local_times import Verbatim
from ..pages.address import PageAddress
from .listing import ListedFigure, name_other_services
from .tables import BASIS, FigureLink, FigurePlace, InsightTableView, build_table_view, hash_row_key

_MAX_NAMED_TIMES = 3
_ESTIMATED_HOURS = (
    "Estimated hours were not recorded, for example because they are from before an upgrade. They were computed from "
    "the schedules later."
)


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
    unpaged = int(insights.tables["alerts"].totals[UNPAGED].value or 0)
    people = insights.tables["people"].rows if "people" in views else ()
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
            "Pages to several people about one incident count once here, and once for each person in the next table.",
        ),
        people_note=join_sentences(
            "This table counts only the services of your role." if reader.people_within != reader.within else "",
            _ESTIMATED_HOURS if any(row.tallies[ON_CALL.key].estimated for row in people) else "",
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


def find_figure(insights: TeamInsights, place: FigurePlace, reader: InsightsReader) -> ListedFigure | None:
    """Return a figure in one of the tables, or None if the reader's tables do not have it."""
    table = insights.tables.get(cast(TableName, place.table))
    if table is None:
        return None
    if place.column == UNPAGED and UNPAGED in table.totals:
        return ListedFigure("Urgent incidents that paged nobody", table.totals[place.column], "")
    return _find_row_figure(table, place, reader, insights.staff)


def _find_row_figure(
    table: InsightTable, place: FigurePlace, reader: InsightsReader, staff: Staff
) -> ListedFigure | None:
    def describe(facts: IncidentFacts) -> str:
        if (cause := get_cause(facts)) is None:
            return name_other_services(facts)
        title = get_cause_title(cause, may_read_all=reader.may_read_all)
        headline = add_full_stop(f"{cause.certainty.capitalize()}: {title}")
        return join_sentences(headline, "Found by the model." if cause.is_from_model else "")

    row = next((row for row in table.rows if hash_row_key(row.key) == place.row), None)
    if row is not None and row.basis is not None and place.column == BASIS:
        return ListedFigure(f"{table.remark}: {row.name}", row.basis, "page", describe)
    column = next((column for column in table.columns if column.key == place.column), None)
    if row is None or column is None:
        return None
    label = "Incidents while on call" if column.unit == "hours" else column.label
    title, tally = f"{label}: {row.name}", row.tallies[column.key]
    if place.table == "people" and column.unit == "page":
        describe_pages = partial(_describe_pages, row.name, staff, column == NIGHT_PAGES)
        return ListedFigure(title, tally, column.unit, describe_pages)
    return ListedFigure(title, tally, column.unit, describe, "postmortem" if row.item else "")


def _describe_pages(person: str, staff: Staff, only_nights: bool, facts: IncidentFacts) -> str:
    """Say when an incident paged a person, in that person's own time zone."""
    zone = staff.find_zone(person)
    moments = [page.at for page in facts.response.pages if staff.find_person(page.recipient) == person]
    counted = [moment for moment in moments if not only_nights or staff.is_night(moment, person)]
    times = format_shortened_list([f"{moment.astimezone(zone):%H:%M}" for moment in counted], _MAX_NAMED_TIMES)
    return f"{person} was paged at {times} local time ({zone})."
