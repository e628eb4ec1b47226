"""Builds the rows for a reporting period: its figures with their trends, its error budgets and the period selector."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Annotated, Literal

from incident_commander.core.base import Value
from incident_commander.core.provenance import Figure
from incident_commander.core.texts import wording as text
from incident_commander.incidents.impact.periods import NAMED_KINDS
from incident_commander.incidents.impact.results import EnvironmentResults, ErrorBudget, Trend

from .board import FigureRow, build_figure_row
from .local_times import VERBATIM, Verbatim
from .trend_plots import BarPlot

MEASURING = "Being measured"
COUNTING = "Earlier incidents are still being counted"
ARCHIVED = "Archived incidents are not included."
BUDGETS_COUNT = "Error budgets are measured in minutes of total outage. Open incidents are not included."
_BETTER_IF_HIGHER = frozenset(("efficiency", "prevented", "cost_avoided"))
_ONLY_IN_API = frozenset(("mtbf", "noise_reduction"))
"""Released figures that say more about the alert rules than about the team, so that no page or report shows them."""
_NEITHER_BETTER = frozenset(("handled", "came_true", "ai_spend", "infrastructure_spend"))
_REPEATS = {"mttr_all": ("mttr",), "recovery": ("mttr", "mttr_all"), "time_to_person": ("mtta",)}
"""The durations that often equal others, because they differ only in which incidents or which moments they count."""
_MEASURED_LATER = frozenset(("recovery", "mttd", "mttr", "mttr_all"))
MAX_MEASUREMENT_TIME = timedelta(minutes=2)
"""How long the durations are held back after an incident ends, while its start and its recovery are measured."""


class TrendRow(FigureRow):
    """A figure, and how it has changed since the previous period.

    Attributes:
        measuring: Whether the value is held back, because it is not final yet.
        before: The formatted value in the previous period. It is empty if that value is unknown.
        change: `Down 25%`, `Up 4 points` or `No change`; empty if there is nothing to compare.
        history: The figure's value in each step of the period, oldest first.
        href: Opens the incidents that the figure counts. It is empty if the figure is not about incidents.
    """

    key: str
    measuring: bool = False
    before: str = ""
    change: str = ""
    tone: Literal["better", "worse", "neutral"] = "neutral"
    history: tuple[float | None, ...] = ()
    href: str = ""


class BudgetRow(Value):
    """The error budget of one service.

    The state `unknown` means that the upper estimate of the loss would exhaust the budget, but the lower estimate would
    not.
    """

    service: str
    objective: str
    allowed: str
    lost: str
    used: str
    state: Literal["met", "unmet", "unknown"]
    state_text: str
    href: str = ""


class ChoiceLink(Value):
    """A period, or a version of a report, that can be chosen with one click."""

    label: str
    href: str
    shown: bool


class PeriodView(Value):
    """The reporting period and the team that Insights shows, and the ways to choose others.

    Attributes:
        written: The period as it is written in the URL.
        name: An absolute name for the period, which does not depend on the current date.
        problem: Why the URL's period or team is invalid. If it is set, nothing else is shown.
        progress: How far the counting of old incidents is. While it is set, no figures are shown.
        note: A caveat about the period's figures.
        estimate: `1` if the reader asked for costs based on default prices, and otherwise empty.
        estimate_href: The URL of the same page with `estimate` toggled. It is empty if that would change nothing.
        report_href: The link to the Report tab. It is empty if the reader's role covers only some services.
    """

    written: Verbatim = ""
    name: str = ""
    text: str = ""
    problem: str = ""
    note: str = ""
    estimate: str = ""
    estimate_href: str = ""
    progress: str = ""
    first_day: str = ""
    last_day: str = ""
    presets: tuple[ChoiceLink, ...] = ()
    team: Verbatim = ""
    teams: Annotated[tuple[str, ...], VERBATIM] = ()
    overview_href: str = ""
    results_href: str = ""
    report_href: str = ""


class ExecutiveView(Value):
    """An executive report, as HTML for reading and as Markdown for editing.

    All untrusted text in the HTML is escaped. The plots are shown between `html` and `html_below`. `revision` is the
    number of edits.
    """

    markdown: Verbatim = ""
    html: Verbatim = ""
    plots: Annotated[tuple[BarPlot, ...], VERBATIM] = ()
    html_below: Verbatim = ""
    query: str = ""
    revision: int = 0
    is_edited: bool = False
    versions: tuple[ChoiceLink, ...] = ()


def describe_reporting_period(trend: Trend) -> str:
    """Describe whether a period has ended, and which period it is compared with."""
    period = trend.results.period
    kind = next((kind for kind, form in NAMED_KINDS.items() if re.fullmatch(form, period.name)), None)
    said = f"{text.format_as_label(kind)} to date." if kind and trend.to_date else ""
    if trend.before and trend.before.live.incidents:
        said += f" Changes are compared with {trend.before.period.text}."
    return f"{said} {ARCHIVED if trend.results.archived else ''}".strip()


def build_trend_rows(trend: Trend, *, is_demo: bool = False, at: datetime | None = None) -> dict[str, TrendRow]:
    """Return the figures for real or demo incidents by key. Durations that are not final `at` have no value."""
    now, steps = (trend.results.practice, trend.practice) if is_demo else (trend.results.live, trend.live)
    before = trend.before and (trend.before.practice if is_demo else trend.before.live)
    measuring = at and now.measuring_since and abs(at - now.measuring_since) < MAX_MEASUREMENT_TIME
    rows = {}
    for key, figure in _select_shown_figures(now).items():
        row = TrendRow(**dict(build_figure_row(figure)), key=key, history=tuple(step.values.get(key) for step in steps))
        # A period without any incident may be one from before the installation.
        earlier = before.figures.get(key) if before and before.incidents else None
        rows[key] = _add_period_comparison(row, figure, earlier) if earlier else row
        if measuring and key in _MEASURED_LATER:
            rows[key] = _hold_back(row, MEASURING)
    rows["efficiency"] = _name_efficiency(rows["efficiency"], now)
    return rows if trend.is_complete else {key: _hold_back(row, COUNTING) for key, row in rows.items()}


def drop_repeated_durations(rows: Mapping[str, TrendRow]) -> dict[str, TrendRow]:
    """Return the figures without the durations that only repeat another one under a different name."""
    return {
        key: row
        for key, row in rows.items()
        if not (row.known and any(rows[other].text == row.text for other in _REPEATS.get(key, ())))
    }


def _select_shown_figures(results: EnvironmentResults) -> dict[str, Figure]:
    return {key: figure for key, figure in results.figures.items() if key not in _ONLY_IN_API}


def _hold_back(row: TrendRow, reason: str) -> TrendRow:
    return row.updated({"measuring": True, "known": False, "value": None, "text": "", "change": "", "note": reason})


def _name_efficiency(row: TrendRow, results: EnvironmentResults) -> TrendRow:
    """Give the figure a plain name. It is unknown if no fix has run, because 0% would read as fixes that failed."""
    row = row.updated({"name": "Fixed automatically"})
    if results.has_run_fix or not row.known:
        return row
    unknown = {"known": False, "value": None, "text": "No data", "change": "", "tone": "neutral"}
    return row.updated({**unknown, "note": "No fix has run in this period."})


def build_risk_trend_rows(rows: Mapping[str, TrendRow]) -> list[TrendRow]:
    """Return the prevented outages and the share of warnings that came true, if any forecast has been scored."""
    return [rows["prevented"], rows["came_true"]] if "came_true" in rows else []


def _add_period_comparison(row: TrendRow, figure: Figure, earlier: Figure) -> TrendRow:
    """Add the change since the previous period to a row.

    Ranges are compared by their lower bounds, which are the measured values.
    """
    if earlier.value is None:
        return row
    row = row.updated({"before": build_figure_row(earlier).text})
    if figure.value is None:
        return row
    difference = figure.value - earlier.value
    if row.text == row.before or not difference:
        return row.updated({"change": "No change"})
    if figure.unit == "ratio":
        size = text.format_count(max(1, round(abs(difference) * 100)), "point")
    elif figure.unit == "count" or earlier.value <= 0 or difference > 3 * earlier.value:  # 2,000% is hard to read
        size = (
            text.format_whole_usd(abs(difference))
            if figure.unit == "USD"
            else text.format_quantity(abs(difference), figure.unit)
        )
    else:
        size = f"{max(0.01, abs(difference) / earlier.value):,.0%}"
    better = (difference > 0) == (row.key in _BETTER_IF_HIGHER)
    tone = "neutral" if row.key in _NEITHER_BETTER else "better" if better else "worse"
    return row.updated({"change": f"{'Up' if difference > 0 else 'Down'} {size}", "tone": tone})


def build_error_budget_row(budget: ErrorBudget) -> BudgetRow:
    state: Literal["met", "unmet", "unknown"] = (
        "unmet" if budget.used.low > 1 else "unknown" if budget.used.high > 1 else "met"
    )
    return BudgetRow(
        service=budget.service,
        objective=f"{budget.slo_percent:.8g}%",
        allowed=text.format_quantity(budget.allowed_minutes, "min"),
        lost=budget.lost_minutes.text("min"),
        used=budget.used.text("ratio"),
        state=state,
        state_text={"met": "Within budget", "unmet": "Used up", "unknown": "May be used up"}[state],
    )
