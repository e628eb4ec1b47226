"""Generates the executive report of a period in Markdown. It depends only on stored data."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from incident_commander.core.base import Value
from incident_commander.core.impact import DEFAULT_SOURCE
from incident_commander.core.store import Database
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time, get_reader_zone, use_reader_zone
from incident_commander.core.times import TO_RESOLVE
from incident_commander.incidents.impact.facts import MAX_TRANSIENT_SECONDS
from incident_commander.incidents.impact.figures import describe_dismissed
from incident_commander.incidents.impact.model_record import ModelRecord
from incident_commander.incidents.impact.periods import Period
from incident_commander.incidents.impact.results import (
    EnvironmentResults,
    ErrorBudget,
    LedgerResults,
    ListedIncident,
    Trend,
)
from incident_commander.incidents.insights.alerts import ALL_NIGHT_PAGES, ALL_PAGES
from incident_commander.incidents.insights.staff import NIGHT
from incident_commander.incidents.insights.tables import InsightsReader, TableName, load_insights
from incident_commander.incidents.insights.tallies import INCIDENTS, NIGHT_PAGES, PAGES, InsightTable, TallyRow
from incident_commander.incidents.people.requests import PostmortemAsked
from incident_commander.incidents.people.versions import Version, get_version_text, read_report_versions, save_version
from incident_commander.incidents.postmortem import escape_markdown
from incident_commander.oncall.routes.routing import Routing

from ..insights.tables import format_tally_value
from ..model.record import RECORD_TITLE, WHAT_COUNTS, build_model_record_row
from ..results import (
    BUDGETS_COUNT,
    TrendRow,
    build_error_budget_row,
    build_risk_trend_rows,
    build_trend_rows,
    describe_reporting_period,
    drop_repeated_durations,
)
from ..trend_plots import TREND_HEADING, build_trend_table

_LABELS = {
    "handled": "Incidents handled",
    "mttr": "Mean time to resolve (MTTR)",
    "mttr_all": "MTTR of outages",
    "mttd": "Mean time to detect (MTTD)",
    "mtta": "Mean time to acknowledge (MTTA)",
    "efficiency": "Fixed automatically",
    "cost": "Cost of incidents",
    "cost_avoided": "Cost saved (estimated)",
    "ai_spend": "AI spend",
    "infrastructure_spend": "Infrastructure spend",
}
"""The figures in the report, in display order."""
_LISTED, _LISTED_OPEN = 5, 3
_MINUTE = "%Y-%m-%d %H:%M"
_DEFINITIONS = (
    "An outage is an incident of high or critical severity that was not a false alarm or a duplicate. "
    "An alert that cleared by itself is not an outage, unless requests failed, or it fired for more than "
    f"{text.format_duration(MAX_TRANSIENT_SECONDS)} and a person responded. "
    "An incident belongs to the period in which it was "
    "opened. An incident starts when failures are first measured or, if none were measured, with its first alert. "
    "The time to detect and the time to resolve are measured from that start. The time to acknowledge is measured "
    "from detection."
)
_COST_DEFINITIONS = (
    "Costs cover only measured impact. The low end of a range counts only failed requests, at the low prices. The "
    "high end counts every request that may have been lost, at the high prices."
)


class ExecutiveReport(Value):
    """One version of a report, together with the report's edit history."""

    period: Period
    markdown: str
    version: int
    edits: tuple[Version, ...]


async def load_executive_report(
    database: Database, results: LedgerResults, period: Period, version: int | None = None, *, estimate: bool = False
) -> ExecutiveReport:
    """Return a version of a period's report, by default the newest. Raises NotPossible if there is no such version.

    If `estimate` is true, the generated text includes costs at default prices.
    """
    async with database.read() as unit:
        edits = await read_report_versions(unit, _name(period))
    await results.count_all()
    now, zone = datetime.now(UTC), period.time_zone
    trend = await results.trend(period, now, amounts="estimated" if estimate else "measured")
    # Visitors may read the report, and the command has no routes, so it has a visitor's tables from stored data.
    insights = await load_insights(database, results, Routing(()), period, now, InsightsReader(zone=zone))
    with use_reader_zone(zone):
        generated = executive_markdown(trend, insights.tables)
    markdown = get_version_text(generated, edits, version)
    return ExecutiveReport(
        period=period, markdown=markdown, version=len(edits) if version is None else version, edits=edits
    )


async def edit_executive_report(database: Database, period: Period, by: str, asked: PostmortemAsked) -> None:
    """Save a new version of the report. Raises NotPossible if someone else has edited it in the meantime."""
    async with database.write() as unit:
        await save_version(unit, _name(period), by, asked)


def executive_markdown(trend: Trend, tables: Mapping[TableName, InsightTable]) -> str:
    """Return the report of a period, including a comparison with the previous period."""
    results, rows = trend.results, build_trend_rows(trend)
    live, noisiest = results.live, next(iter(tables["alerts"].rows), None)
    parts = [f"# Executive report: {results.period.text}", describe_reporting_period(trend), "## Summary"]
    if live.incidents:
        points, distinct = (*_summary(trend, rows), *_describe_noisiest(noisiest, live)), drop_repeated_durations(rows)
        parts += ["\n".join(f"- {point}" for point in points), "## Key figures", _figures(distinct)]
        parts.append(_counted_in_mttr(live, distinct))
    else:
        parts.append("No incident was opened in this period.")
    if scored := build_risk_trend_rows(rows):
        parts += ["## Prevented outages", f"Outages prevented (estimated): **{scored[0].text}**. {scored[0].note}"]
    if live.most_expensive:
        parts += ["## Most expensive incidents", _incidents(live.most_expensive)]
    elif live.longest_outages:
        parts += ["## Longest outages", _incidents(live.longest_outages)]
    if live.oldest_open:
        parts += ["## Still open", _open(live)]
    parts += _describe_night_pages(tables["alerts"])
    if tables["causes"].rows:
        parts += ["## Causes that repeat", _format_first_rows(tables["causes"])]
    if tables["follow-ups"].rows:
        note = "These follow-ups are open today. They come from incidents of any period."
        parts += [
            "## Open follow-ups",
            note,
            _format_first_rows(tables["follow-ups"], has_remarks=bool(tables["follow-ups"].remark)),
        ]
    if results.error_budgets:
        parts += ["## Error budgets", _budgets(results.error_budgets), BUDGETS_COUNT]
    parts += _model_records(results.models)
    if results.practice.incidents:
        parts += [
            "## Demo",
            " ".join(_demo(results.practice.incidents, build_trend_rows(trend, is_demo=True))),
        ]
    if live.incidents:
        parts += ["## Definitions", f"{_DEFINITIONS} {_COST_DEFINITIONS if rows['cost'].known else ''}".strip()]
        parts += [TREND_HEADING, _table(*build_trend_table(trend.live))]
    return "\n\n".join(part for part in parts if part) + "\n"


def _name(period: Period) -> str:
    return f"executive/{period.name}"


def _summary(trend: Trend, rows: Mapping[str, TrendRow]) -> Iterator[str]:
    live, before = trend.results.live, trend.before.live if trend.before else None
    earlier = f" The previous period had {_counts(before)}." if before and before.incidents else ""
    yield f"There {'was' if live.incidents == 1 else 'were'} **{_counts(live)}**.{earlier}"
    if live.cleared_alerts == 1:
        yield "1 urgent incident cleared by itself, and does not count as an outage."
    elif live.cleared_alerts:
        yield f"{live.cleared_alerts:,} urgent incidents cleared by themselves, and do not count as outages."
    key, what = ("mttr_all", "Outages") if rows["mttr_all"].known else ("mttr", "Incidents")
    if rows[key].known:
        yield f"{what} were resolved in **{rows[key].text}** on average{_against(rows[key])}."
    if rows["efficiency"].value:
        yield f"The agents fixed **{rows['efficiency'].text}** of the handled incidents without a person."
    yield _cost(live, rows["cost"], rows["cost_avoided"])
    if missed := [escape_markdown(each.service) for each in trend.results.error_budgets if each.used.low > 1]:
        yield f"The error budget is used up for **{', '.join(missed)}**."
    if live.open:
        are, they = ("is", "Its") if live.open == 1 else ("are", "Their")
        yield (
            f"**{text.format_count(live.open, 'incident')} {are} still open.** {they} duration "
            "and cost are not known yet."
        )


def _describe_noisiest(alert: TallyRow | None, live: EnvironmentResults) -> Iterator[str]:
    """Name the alert that paged most often, unless it opened only one incident."""
    if alert is None or (count := int(alert.tallies[INCIDENTS.key].value or 0)) < 2:
        return
    pages = int(alert.tallies[PAGES.key].value or 0)
    yield text.join_sentences(
        f"The noisiest alert was **{escape_markdown(alert.name, 120)}**.",
        f"It opened {count:,} of {text.format_count(live.incidents, 'incident')}"
        + (f", and sent {text.format_count(pages, 'page')}." if pages else "."),
        alert.remark,
    )


def _describe_night_pages(alerts: InsightTable) -> Iterator[str]:
    """Yield the section with the alerts that paged at night, or nothing if no page was sent."""
    pages, nights = (int(alerts.totals[key].value or 0) for key in (ALL_PAGES, ALL_NIGHT_PAGES))
    if not pages:
        return
    yield "## Night pages"
    yield (
        f"**{nights:,} of {text.format_count(pages, 'page')}** went out at night. Night is {NIGHT} in the time zone of "
        f"the person paged, or else in {get_reader_zone()}. Pages to several people about one incident count once."
    )
    rows = [row for row in alerts.rows if row.tallies[NIGHT_PAGES.key].value]
    rows.sort(key=lambda row: row.tallies[NIGHT_PAGES.key].value or 0, reverse=True)
    if rows:
        yield _format_first_rows(replace(alerts, columns=(NIGHT_PAGES, PAGES), rows=rows, detail=""))


def _format_first_rows(table: InsightTable, *, has_remarks: bool = False) -> str:
    """Return the first rows of a table of Insights, and say how many more it has."""
    lines = []
    for row in table.rows[:_LISTED]:
        detail = [escape_markdown(row.detail, 120)] if table.detail else []
        figures = (format_tally_value(row.tallies[column.key].value, column.unit) for column in table.columns)
        lines.append(
            [escape_markdown(row.name, 200), *detail, *figures, *([escape_markdown(row.remark)] if has_remarks else [])]
        )
    more = f"\n\nInsights lists {len(table.rows) - _LISTED:,} more." if len(table.rows) > _LISTED else ""
    headings = (
        table.subject,
        table.detail,
        *(column.label for column in table.columns),
        table.remark if has_remarks else "",
    )
    return _table(list(filter(None, headings)), lines) + more


def _counts(found: EnvironmentResults) -> str:
    outages = f"including {text.format_count(found.outages, 'outage')}" if found.outages else "but no outage"
    return f"{text.format_count(found.incidents, 'incident')}, {outages}"


def _against(row: TrendRow) -> str:
    return f", {row.change.lower()} from {row.before}" if row.tone != "neutral" else ""


def _cost(live: EnvironmentResults, cost: TrendRow, saved: TrendRow) -> str:
    if not cost.known:
        if live.estimable:
            return "No cost is shown, because no prices are set."
        return "No cost is shown, because no impact on customers was measured."
    said = f"Incidents with measured impact cost **{cost.text}**."
    if DEFAULT_SOURCE in cost.source:
        said = f"Incidents with measured impact cost an estimated **{cost.text}**, using industry default prices."
    return f"{said} Automatic fixes saved an estimated {saved.text}." if saved.known else said


def _figures(rows: Mapping[str, TrendRow]) -> str:
    """Return a table of the figures that are known. Spending is left out if there was none."""
    known = {
        label + " (estimated)" * (key == "cost" and DEFAULT_SOURCE in rows[key].source): rows[key]
        for key, label in _LABELS.items()
        if key in rows and rows[key].known and (rows[key].value or not key.endswith("_spend"))
    }
    if not any(row.before for row in known.values()):
        return _table(["Figure", "This period"], ([label, row.text] for label, row in known.items()))
    cells = (
        [label, row.text, row.before or "-", f"{row.change or '-'}{'' if row.tone == 'neutral' else f' ({row.tone})'}"]
        for label, row in known.items()
    )
    return _table(["Figure", "This period", "Period before", "Change"], cells)


def _counted_in_mttr(live: EnvironmentResults, rows: Mapping[str, TrendRow]) -> str:
    incidents, outages = (live.figures[key].sample_size for key in ("mttr", "mttr_all"))
    counted = f"MTTR counts {text.format_count(incidents, 'ended incident')} of any severity." if incidents else ""
    return text.join_sentences(
        counted,
        describe_dismissed(live.dismissed) if incidents else "",
        f"MTTR of outages counts {text.format_count(outages, 'outage')}." if outages and "mttr_all" in rows else "",
    )


def _demo(count: int, rows: Mapping[str, TrendRow]) -> Iterator[str]:
    yield f"The figures above do not include {text.format_count(count, 'simulated demo incident')}."
    if rows["mttr"].known:
        yield f"For demo incidents, the mean time to resolve was {rows['mttr'].text}."


def _model_records(records: Sequence[ModelRecord]) -> Iterator[str]:
    """Yield the section with each model's record, or nothing if no model investigated."""
    if records:
        yield from (f"## {RECORD_TITLE}", WHAT_COUNTS)
    for row in map(build_model_record_row, records):
        yield f"### {escape_markdown(row.model)} ({escape_markdown(row.source)})"
        yield _table(["Figure", "This period", "Basis"], ([each.name, each.text, each.note] for each in row.figures))
        if row.corrected:
            cells = ([each.opened, escape_markdown(each.title, 120)] for each in row.corrected[:_LISTED])
            yield _table(["Detected", "Newest corrected incidents"], cells)


def _budgets(budgets: Iterable[ErrorBudget]) -> str:
    rows = (
        [escape_markdown(r.service), r.objective, r.allowed, r.lost, r.used, r.state_text]
        for r in map(build_error_budget_row, budgets)
    )
    return _table(["Service", "Objective", "Allowed", "Lost", "Used", "State"], rows)


def _incidents(incidents: Sequence[ListedIncident]) -> str:
    priced = all(each.cost_usd for each in incidents)
    rows = (
        [
            format_local_time(each.opened_at, _MINUTE),
            escape_markdown(each.title, 120),
            text.format_as_label(each.severity),
            text.format_duration(each.seconds or 0),
            *([text.format_whole_usd(*each.cost_usd)] if priced and each.cost_usd else []),
        ]
        for each in incidents[:_LISTED]
    )
    return _table(["Detected", "Incident", "Severity", TO_RESOLVE, *["Cost"] * priced], rows)


def _open(live: EnvironmentResults) -> str:
    rows = [
        [
            format_local_time(each.opened_at, _MINUTE),
            escape_markdown(each.title, 120),
            text.format_as_label(each.severity),
        ]
        for each in live.oldest_open[:_LISTED_OPEN]
    ]
    more = f"\n\nOther open incidents: {live.open - len(rows):,}." if live.open > len(rows) else ""
    return _table(["Detected", "Incident", "Severity"], rows) + more


def _table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (headings, ["---"] * len(headings), *rows))
