"""Reads the tabs Results and Report of /ops/automation."""

from datetime import UTC, datetime
from urllib.parse import urlencode

from ...business.periods import ALL, BadPeriod, Period, period_of
from ...domain.texts import wording as text
from ...response.people.events import NotPossible
from ..board import figure_row
from ..markdown import as_html
from ..operations import Operations
from ..ops import OpsView
from ..reports.executive import executive_report
from ..results import ARCHIVED, ExecutiveView, PeriodView, VersionLink, budget_row
from .address import Address

DEFAULT_PERIODS = {"results": ALL, "report": "month"}
"""By tab."""


async def period_tab(operations: Operations, address: Address) -> OpsView:
    """What one of the two tabs shows for the period in the address."""
    written = address.get("window") or DEFAULT_PERIODS[address.tab]
    try:
        period = period_of(written, datetime.now(UTC))
        shown = PeriodView(written=written, name=period.name, text=text.sentence(period.text))
        if address.tab == "report":
            return OpsView(period=shown, executive=await _report(operations, address, period))
    except (BadPeriod, NotPossible) as error:
        return OpsView(period=PeriodView(written=written, problem=f"{text.sentence(str(error))}."))
    results = await operations.results.of(period)
    return OpsView(
        period=shown.updated({"note": ARCHIVED if results.archived else ""}),
        figures=tuple(map(figure_row, results.live.figures.values())),
        practice_figures=tuple(map(figure_row, results.practice.figures.values()))
        if results.practice.incidents
        else (),
        budgets=tuple(map(budget_row, results.error_budgets)),
    )


async def _report(operations: Operations, address: Address, period: Period) -> ExecutiveView:
    asked = int(number) if (number := address.get("version")) else None
    report = await executive_report(operations.database, operations.results, period, asked)
    labels = ["Generated", *(f"{each.number}: {each.by}, {each.at:%d %b %H:%M} UTC" for each in report.edits)]

    def query(version: int) -> str:
        return urlencode({"window": period.name, "version": version})

    return ExecutiveView(
        markdown=report.markdown,
        html=as_html(report.markdown),
        query=query(report.version),
        revision=len(report.edits),
        versions=tuple(
            VersionLink(label=label, href=f"?tab=report&{query(number)}", shown=number == report.version)
            for number, label in enumerate(labels if report.edits else ())
        ),
    )
