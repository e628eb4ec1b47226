"""Loads the Results and Report tabs of /ops/insights."""

from datetime import UTC, datetime
from urllib.parse import urlencode

from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.texts import wording as text
from incident_commander.incidents.impact.periods import ALL, BadPeriod, Period, parse_reporting_period

from ..markdown import render_html_around_figure
from ..model.record import build_model_record_row
from ..operations import Operations
from ..ops import OpsView
from ..pages.address import PageAddress
from ..reports.executive import load_executive_report
from ..results import (
    ExecutiveView,
    PeriodView,
    VersionLink,
    build_error_budget_row,
    build_risk_trend_rows,
    build_trend_rows,
    describe_reporting_period,
)
from ..trend_plots import draw_trend_plots, split_trend

DEFAULT_PERIODS = {"results": ALL, "report": "month"}
"""The default period of each tab."""


async def load_period_tab(operations: Operations, address: PageAddress) -> OpsView:
    """Return the content of the Results or Report tab for the period in the address."""
    written, estimate = address.get("window") or DEFAULT_PERIODS[address.tab], address.get("estimate")
    now = datetime.now(UTC)
    try:
        period = parse_reporting_period(written, now)
        report = await _report(operations, address, period) if address.tab == "report" else None
    except (BadPeriod, NotPossible) as error:
        return OpsView(period=PeriodView(written=written, problem=f"{text.format_as_label(str(error))}."))
    trend = await operations.results.trend(period, now, amounts="estimated" if estimate else "measured")
    results = trend.results
    other = _query(tab=address.tab, window=written, version=address.get("version"), estimate="" if estimate else "1")
    shown = PeriodView(
        written=written,
        name=period.name,
        text=text.format_as_label(period.text),
        estimate=estimate,
        estimate_href=f"?{other}" if results.live.estimable and not (report and report.is_edited) else "",
    )
    if report:
        return OpsView(period=shown, executive=report)
    real = build_trend_rows(trend)
    return OpsView(
        period=shown.updated({"note": describe_reporting_period(trend)}),
        figures=tuple(real.values()) if results.live.incidents else tuple(build_risk_trend_rows(real)),
        demo_figures=tuple(build_trend_rows(trend, is_demo=True, at=now).values())
        if results.practice.incidents
        else (),
        trend_plots=draw_trend_plots(trend.live),
        budgets=tuple(map(build_error_budget_row, results.error_budgets)),
        model_records=tuple(map(build_model_record_row, results.models)),
    )


async def _report(operations: Operations, address: PageAddress, period: Period) -> ExecutiveView:
    asked, estimate = int(number) if (number := address.get("version")) else None, address.get("estimate")
    report = await load_executive_report(
        operations.database, operations.results, period, asked, estimate=bool(estimate)
    )
    labels = ["Generated", *(f"{each.number}: {each.by}, {each.at:%d %b %H:%M} UTC" for each in report.edits)]

    def query(version: int) -> str:
        return _query(window=period.name, version=str(version), estimate=estimate)

    markdown, plots = split_trend(report.markdown)
    above, below = render_html_around_figure(markdown)
    return ExecutiveView(
        markdown=report.markdown,
        html=above,
        plots=plots,
        html_below=below,
        query=query(report.version),
        revision=len(report.edits),
        is_edited=report.version > 0 and bool(report.edits[report.version - 1].markdown),
        versions=tuple(
            VersionLink(label=label, href=f"?tab=report&{query(number)}", shown=number == report.version)
            for number, label in enumerate(labels if report.edits else ())
        ),
    )


def _query(**parameters: str) -> str:
    return urlencode({name: value for name, value in parameters.items() if value})
