"""Loads a tab of /ops/insights for the period and the team in its address."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.incidents.impact.periods import ALL, BadPeriod, Period, parse_reporting_period
from incident_commander.incidents.impact.selection import TeamScope
from incident_commander.incidents.insights.staff import list_team_names, load_team
from incident_commander.incidents.insights.tables import InsightsReader, load_insights

from ..operations import Operations
from ..ops import OpsView
from ..pages.address import PageAddress
from ..results import ChoiceLink, PeriodView
from .listing import CountedIncidentsView, build_missing_figure, build_sign_in_request, load_counted_incidents
from .overview import build_tables_view, find_figure
from .results import load_report_tab, load_results_tab
from .tables import FigurePlace

DEFAULT_PERIODS = {"overview": "30d", "results": ALL, "report": "month"}
"""The default period of each tab."""
_PRESETS = {
    "7d": "7 days", "30d": "30 days", "month": "This month", "last-month": "Last month", "quarter": "This quarter",
    ALL: "All time",
}  # fmt: skip
_REPORT_PRESETS = {
    "week": "This week", "last-week": "Last week", "month": "This month", "last-month": "Last month",
    "quarter": "This quarter", "last-quarter": "Last quarter",
}  # fmt: skip


async def load_insights_page(operations: Operations, address: PageAddress) -> OpsView:
    """Return the content of the tab, or the incidents of one of its figures."""
    now, written = datetime.now(UTC), address.get("window") or DEFAULT_PERIODS[address.tab]
    page = OpsView(tab=address.tab, counted=CountedIncidentsView())
    choices = _build_choices(operations, address, written)
    try:
        period = parse_reporting_period(written, now, get_reader_zone())
        team = await _load_team(operations, address, period, now)
        choices = _describe_period(choices, period)
        if (share := await operations.results.measure_progress()) < 1:
            progress = f"Earlier incidents are still being counted: {int(100 * share)}% of the history is done."
            return page | OpsView(period=choices.updated({"progress": progress}))
        if address.tab == "report":
            return page | await load_report_tab(operations, address, period, choices)
    except (BadPeriod, NotPossible) as error:
        return page | OpsView(period=choices.updated({"problem": text.format_clause_as_sentence(str(error))}))
    reader = InsightsReader(address.within, address.is_signed_in, address.log_access, get_reader_zone())
    if address.tab == "results":
        limited = replace(address, within=reader.limit_services(team))
        return page | await load_results_tab(operations, limited, period, team, choices)
    return page | OpsView(period=choices) | await _load_overview(operations, address, period, team, reader)


async def _load_overview(
    operations: Operations, address: PageAddress, period: Period, team: TeamScope | None, reader: InsightsReader
) -> OpsView:
    routing = operations.notifications.routing
    insights = await load_insights(
        operations.database, operations.results, routing, period, datetime.now(UTC), reader, team
    )
    if not address.get("figure"):
        return OpsView(insight_tables=build_tables_view(insights, routing, address, period.name, reader))
    place = FigurePlace(*address.get("figure").split("."))
    if place.table == "people" and not reader.is_signed_in:
        return OpsView(counted=build_sign_in_request(address))
    if (figure := find_figure(insights, place, reader)) is None:
        return OpsView(counted=build_missing_figure(address))
    return OpsView(counted=await load_counted_incidents(operations.results, figure, address))


async def _load_team(operations: Operations, address: PageAddress, period: Period, now: datetime) -> TeamScope | None:
    if not (name := address.get("team")):
        return None
    # A team of the routes selects incidents by who was paged, which is a figure about people.
    routing = operations.notifications.routing if address.is_signed_in else None
    team = await load_team(operations.database, name, operations.teams, routing, period, now)
    if team is None:
        raise NotPossible(f"there is no team {name!r}" + ("" if address.is_signed_in else ", or it needs a sign-in"))
    return team


def _build_choices(operations: Operations, address: PageAddress, written: str) -> PeriodView:
    """Return the links and the options with which a reader chooses the tab, the period and the team."""
    is_report = address.tab == "report"
    presets = _REPORT_PRESETS if is_report else _PRESETS
    teams = list_team_names(operations.teams, operations.notifications.routing if address.is_signed_in else None)
    with_window = address.replace_insights(window=written)
    return PeriodView(
        written=written,
        presets=tuple(
            ChoiceLink(label=label, href=address.replace_insights(window=name).href, shown=name == written)
            for name, label in presets.items()
        ),
        team=address.get("team"),
        teams=() if is_report else tuple(teams),
        note="The report covers all teams." if is_report and teams else "",
        estimate=address.get("estimate"),
        overview_href=with_window.replace_insights(tab="overview").href,
        results_href=with_window.replace_insights(tab="results").href,
        # A report is about a calendar period, unless the reader has chosen another one.
        report_href=address.replace_insights(tab="report").href if address.within is None else "",
    )


def _describe_period(choices: PeriodView, period: Period) -> PeriodView:
    return choices.updated(
        {
            "name": period.name,
            "text": text.format_as_label(period.text),
            "first_day": f"{period.localise(period.start):%Y-%m-%d}" if period.start else "",
            "last_day": f"{period.localise(period.end) - timedelta(seconds=1):%Y-%m-%d}",
        }
    )
