"""The executive report of a period in Markdown. It depends on nothing but the ledger."""

from collections.abc import Iterable, Iterator, Sequence

from ...agents.postmortem import plain
from ...business.periods import Period
from ...business.results import EnvironmentResults, ErrorBudget, LedgerResults, ListedIncident, Results
from ...domain.base import Value
from ...domain.provenance import Figure
from ...domain.texts import wording as text
from ...response.people.requests import PostmortemAsked
from ...response.people.versions import Version, save_version, text_of, versions_of
from ...store import Database
from ..board import figure_row
from ..results import ARCHIVED, BUDGETS_COUNT, budget_row


class ExecutiveReport(Value):
    """One version of a report, and all its edits."""

    period: Period
    markdown: str
    version: int
    edits: tuple[Version, ...]


async def executive_report(
    database: Database, results: LedgerResults, period: Period, version: int | None = None
) -> ExecutiveReport:
    """Return a version of a period's report, by default the newest. Raises NotPossible if there is none such."""
    async with database.read() as unit:
        edits = await versions_of(unit, _name(period))
    earlier = period.before()
    generated = executive_markdown(await results.of(period), await results.of(earlier) if earlier else None)
    markdown = text_of(generated, edits, version)
    return ExecutiveReport(
        period=period, markdown=markdown, version=len(edits) if version is None else version, edits=edits
    )


async def edit_executive_report(database: Database, period: Period, by: str, asked: PostmortemAsked) -> None:
    """Add a version. Raises NotPossible if somebody has edited the report meanwhile."""
    async with database.write() as unit:
        await save_version(unit, _name(period), by, asked)


def executive_markdown(results: Results, before: Results | None) -> str:
    """Return the report of some results, next to those of the period before."""
    live, period = results.live, results.period
    parts = [f"# Executive report: {period.text}", *_caveats(results), "## Summary", " ".join(_summary(results))]
    parts += ["## Figures", _figures(live, before.live if before else None)]
    if results.error_budgets:
        parts += ["## Error budgets", _budgets(results.error_budgets), BUDGETS_COUNT]
    if live.most_expensive:
        parts += ["## Most expensive incidents", _incidents(live.most_expensive)]
    if live.oldest_open:
        parts += ["## Still open", _open(live)]
    if results.practice.incidents:
        note = "These incidents were simulated. They are not part of any figure above."
        parts += ["## Practice", note, _figures(results.practice, before.practice if before else None)]
        parts += [_incidents(results.practice.most_expensive)] if results.practice.most_expensive else []
    parts += [
        "## How to read this",
        "An incident belongs to the period in which it was opened. Its cost is the share of requests that were lost, "
        "at the prices that applied when it ended. A range runs from the failures that were measured, at the low "
        "prices, to all that may have been lost, at the high ones. Cost avoided is an estimate: what an engineer "
        "would have done cannot be measured. Durations run from the onset of the trouble where that is known, which "
        "can be long before the first alert.",
    ]
    return "\n\n".join(parts) + "\n"


def _name(period: Period) -> str:
    return f"executive/{period.name}"


def _caveats(results: Results) -> Iterator[str]:
    if still := results.live.open:
        are, they = ("is", "It has") if still == 1 else ("are", "They have")
        yield f"**{text.counted(still, 'incident')} {are} still open.** {they} no duration and no cost here yet."
    if not results.passed:
        yield "The period may not be over: no incident has been recorded after it."
    if results.archived:
        yield ARCHIVED


def _summary(results: Results) -> Iterator[str]:
    live = results.live
    shown = {key: figure_row(figure).text for key, figure in live.figures.items() if figure.value is not None}
    if not live.incidents:
        yield "There was no real incident."
        return
    yield live.figures["noise_reduction"].detail
    sentences = {
        "mttr_all": "An outage lasted {} on average.",
        "cost": "Outages cost {}" + (", at an industry default." if _by_default(live.figures["cost"]) else "."),
        "cost_avoided": "Automatic fixes avoided an estimated {}.",
    }
    yield from (sentence.format(shown[key]) for key, sentence in sentences.items() if key in shown)
    if missed := sum(each.used.low > 1 for each in results.error_budgets):
        yield f"{text.counted(missed, 'service')} used up the error budget."


def _by_default(cost: Figure) -> bool:
    return "cost file" not in cost.provenance.source


def _figures(now: EnvironmentResults, before: EnvironmentResults | None) -> str:
    compared = before if before and before.incidents else None
    rows = []
    for key, figure in now.figures.items():
        row = figure_row(figure)
        earlier = [figure_row(compared.figures[key]).text] if compared else []
        rows.append([row.name, row.text, *earlier, f"{row.kind}: {row.note}"])
    return _table(["Figure", "This period", *(["Period before"] if compared else []), "Basis"], rows)


def _budgets(budgets: Iterable[ErrorBudget]) -> str:
    rows = ([plain(r.service), r.objective, r.allowed, r.lost, r.used, r.state_text] for r in map(budget_row, budgets))
    return _table(["Service", "Objective", "Allowed", "Lost", "Used", "State"], rows)


def _incidents(incidents: Iterable[ListedIncident]) -> str:
    rows = (
        [
            f"{each.opened_at:%Y-%m-%d %H:%M}",
            plain(each.title, 120),
            text.duration(each.seconds or 0),
            *(text.between(*amount, "USD") if amount else "-" for amount in (each.cost_usd, each.avoided_usd)),
        ]
        for each in incidents
    )
    return _table(["Opened (UTC)", "Incident", "Onset to end", "Cost", "Avoided"], rows)


def _open(live: EnvironmentResults) -> str:
    lines = [f"- Since {each.opened_at:%Y-%m-%d %H:%M} UTC: {plain(each.title, 120)}" for each in live.oldest_open]
    more = live.open - len(lines)
    return "\n".join([*lines, f"- and {more:,} more"] if more else lines)


def _table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (headings, ["---"] * len(headings), *rows))
