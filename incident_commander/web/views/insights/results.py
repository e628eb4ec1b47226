"""Loads the Results and Report tabs of /ops/insights."""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime

from incident_commander.incidents.impact.facts import Amounts
from incident_commander.incidents.impact.groups import BY_FIGURES, FIGURES_OF_INCIDENTS, FigureProfile, IncidentGroup
from incident_commander.incidents.impact.periods import Period
from incident_commander.incidents.impact.results import Trend
from incident_commander.incidents.impact.selection import TeamScope
from incident_commander.incidents.impact.totals import DURATIONS
from incident_commander.incidents.insights.tallies import IncidentTally, count_incidents

from ..markdown import render_html_around_figure
from ..model.record import build_model_record_row
from ..operations import Operations
from ..ops import OpsView
from ..pages.address import PageAddress, format_query
from ..reports.executive import load_executive_report
from ..results import (
    ChoiceLink,
    ExecutiveView,
    PeriodView,
    TrendRow,
    build_error_budget_row,
    build_risk_trend_rows,
    build_trend_rows,
    describe_reporting_period,
    drop_repeated_durations,
)
from ..trend_plots import draw_trend_plots, split_trend
from .listing import CountedIncidentsView, ListedFigure, build_missing_figure, load_counted_incidents
from .tables import FigurePlace, hash_row_key

_REAL, _DEMO, _BUDGETS = "real", "demo", "budgets"
"""The names in an address for the groups of figures."""


async def load_results_tab(
    operations: Operations, address: PageAddress, period: Period, team: TeamScope | None, choices: PeriodView
) -> OpsView:
    """Return the business figures of a period, or the incidents of one of them."""
    now, amounts = datetime.now(UTC), _choose_amounts(address)
    trend = await operations.results.trend(period, now, within=address.within, amounts=amounts, team=team)
    results = trend.results
    if address.get("figure"):
        return OpsView(period=choices, counted=await _list_incidents(operations, address, trend, team))
    real, demo = build_trend_rows(trend), build_trend_rows(trend, is_demo=True, at=now)
    # Demo incidents and the records of models do not belong to any service.
    has_all = address.within is None
    budgets = (
        row.updated({"href": FigurePlace(_BUDGETS, hash_row_key(row.service), "lost").build_href(address)})
        for row in map(build_error_budget_row, results.error_budgets)
    )
    return OpsView(
        period=_offer_estimate(choices, address, trend).updated({"note": describe_reporting_period(trend)}),
        figures=_link(drop_repeated_durations(real).values(), _REAL, address)
        if results.live.incidents
        else tuple(build_risk_trend_rows(real)),
        demo_figures=_link(demo.values(), _DEMO, address) if results.practice.incidents and has_all else (),
        trend_plots=draw_trend_plots(trend.live),
        budgets=tuple(budgets),
        model_records=tuple(map(build_model_record_row, results.models)) if has_all else (),
    )


async def load_report_tab(operations: Operations, address: PageAddress, period: Period, choices: PeriodView) -> OpsView:
    """Return the executive report of a period. Raises NotPossible if it does not have the version in the address."""
    report = await _report(operations, address, period)
    trend = await operations.results.trend(period, datetime.now(UTC), amounts=_choose_amounts(address))
    return OpsView(period=choices if report.is_edited else _offer_estimate(choices, address, trend), executive=report)


def _choose_amounts(address: PageAddress) -> Amounts:
    return "estimated" if address.get("estimate") else "measured"


def _offer_estimate(choices: PeriodView, address: PageAddress, trend: Trend) -> PeriodView:
    other = address.replace_insights(estimate="" if address.get("estimate") else "1", version=address.get("version"))
    return choices.updated({"estimate_href": other.href if trend.results.live.estimable else ""})


def _link(rows: Iterable[TrendRow], group: str, address: PageAddress) -> tuple[TrendRow, ...]:
    return tuple(
        row.updated({"href": FigurePlace(group, "", row.key).build_href(address)})
        if row.known and row.key in FIGURES_OF_INCIDENTS
        else row
        for row in rows
    )


async def _list_incidents(
    operations: Operations, address: PageAddress, trend: Trend, team: TeamScope | None
) -> CountedIncidentsView:
    place, amounts = FigurePlace(*address.get("figure").split(".")), _choose_amounts(address)
    is_demo = place.table == _DEMO and address.within is None
    services = {hash_row_key(budget.service): budget.service for budget in trend.results.error_budgets}
    service = services.get(place.row, "") if place.table == _BUDGETS else ""
    row = build_trend_rows(trend, is_demo=is_demo).get(place.column) if place.column in FIGURES_OF_INCIDENTS else None
    if not service and row is None:
        return build_missing_figure(address)

    def is_counted(profile: FigureProfile) -> bool:
        is_in_figure = profile.is_counted_in(place.column, amounts) if row else service in profile.budgets
        return profile.is_demo == is_demo and is_in_figure

    def compute(groups: Sequence[IncidentGroup[FigureProfile]]) -> IncidentTally:
        return count_incidents(group for group in groups if is_counted(group.profile))

    key, period = (place, is_demo, amounts), trend.results.period
    tally = await operations.results.summarise(key, BY_FIGURES, compute, period, within=address.within, team=team)
    title = f"{row.name}{' of demo incidents' if is_demo else ''}: {row.text}" if row else f"Error budget: {service}"
    figure = ListedFigure(title, tally, "seconds", measure=DURATIONS.get(place.column) if row else None)
    return await load_counted_incidents(operations.results, figure, address)


async def _report(operations: Operations, address: PageAddress, period: Period) -> ExecutiveView:
    asked, estimate = int(number) if (number := address.get("version")) else None, address.get("estimate")
    report = await load_executive_report(
        operations.database, operations.results, period, asked, estimate=bool(estimate)
    )
    labels = ["Generated", *(f"{each.number}: {each.by}, {each.at:%d %b %H:%M} UTC" for each in report.edits)]

    def query(version: int) -> str:
        return format_query({"window": period.name, "version": str(version), "estimate": estimate})

    markdown, plots = split_trend(report.markdown)
    above, below = render_html_around_figure(markdown)
    return ExecutiveView(
        markdown=report.markdown,
        html=above,
        plots=plots,
        html_below=below,
        query=f"{query(report.version)}&{format_query({'zone': period.zone})}",
        revision=len(report.edits),
        is_edited=report.version > 0 and bool(report.edits[report.version - 1].markdown),
        versions=tuple(
            ChoiceLink(label=label, href=f"?tab=report&{query(number)}", shown=number == report.version)
            for number, label in enumerate(labels if report.edits else ())
        ),
    )
