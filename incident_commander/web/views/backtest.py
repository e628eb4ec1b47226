"""The dry runs in Settings: the report on the last seven days, and backtests."""

import asyncio
from functools import lru_cache
from urllib.parse import quote

from incident_commander.core.base import Value
from incident_commander.core.store import Database
from incident_commander.core.texts import wording as text
from incident_commander.core.traits import World
from incident_commander.incidents.backtest.confirming import collect_backtest_evidence, list_backtest_confirmations
from incident_commander.incidents.backtest.folder import Backtests, Folder, UnknownBacktest
from incident_commander.incidents.backtest.report import BacktestReport, EvaluatedEpisode
from incident_commander.incidents.backtest.service import load_backtest_report
from incident_commander.incidents.backtest.sheet import build_outcome_sheet
from incident_commander.incidents.backtest.wording import (
    Headline,
    RowText,
    build_backtest_headlines,
    describe_episode_row,
    describe_unmatched_outcome,
    format_backtest_period,
)

from .local_times import Verbatim
from .pages.address import BACKTEST, build_incident_href

MAX_ROWS = 200

_STATES = {
    "right": "met", "right service": "met", "agreed": "met", "wrong": "unmet", "harm": "unmet", "differed": "degraded",
}  # fmt: skip


class EpisodeRow(RowText):
    """One past incident of a backtest (an episode), with a link to its incident page."""

    href: str
    naming_state: str
    judgement_state: str


class BacktestReportView(Value):
    """A backtest or shadow report. `period` is empty if there is no report. `kind` and `source` give its provenance."""

    period: str = ""
    kind: str = ""
    source: str = ""
    figures: tuple[Headline, ...] = ()
    rows: tuple[EpisodeRow, ...] = ()
    notes: tuple[str, ...] = ()


class BacktestView(Value):
    """The latest finished backtest, and the progress of any newer one.

    Attributes:
        running: The current step of a running backtest.
        stopped: Why an unfinished backtest is not running.
        sheet: The CSV to fill in, as a data URL.
        evidence: The evidence that confirming the report would count. For a confirmed report, the evidence that was
            counted.
        confirmed: Who confirmed the report, and when.
    """

    running: str = ""
    percent: int = 0
    stopped: str = ""
    id: str = ""
    fingerprint: str = ""
    sheet: Verbatim = ""
    evidence: tuple[str, ...] = ()
    confirmed: Verbatim = ""


async def build_backtest_views(database: Database, backtests: Backtests) -> tuple[BacktestView, BacktestReportView]:
    view, finished = await asyncio.to_thread(_newest, backtests)
    if not finished:
        return view, BacktestReportView()
    folder = backtests.folder(finished)
    world, report, about, shown = await asyncio.to_thread(_load_finished_backtest, folder, folder.version())
    async with database.read() as unit:
        confirmed = next((each for each in await list_backtest_confirmations(unit) if each.backtest == finished), None)
        evidence = confirmed.evidence if confirmed else await collect_backtest_evidence(unit, report, world)
    trust = {
        "evidence": tuple(f"{text.format_as_label(each.action)}: {each.words}." for each in evidence),
        "confirmed": f"Confirmed by {confirmed.by}: {confirmed.reason}" if confirmed else "",
    }
    return view.updated({**about, **trust}), shown


def build_shadow_view(report: BacktestReport) -> BacktestReportView:
    return _report_view(report, ("live", "ledger"), "", ())


@lru_cache(maxsize=1)
def _load_finished_backtest(
    folder: Folder, version: tuple[int, ...]
) -> tuple[World, BacktestReport, dict[str, str], BacktestReportView]:
    backtest, report = load_backtest_report(folder)
    sheet = "data:text/csv;charset=utf-8," + quote(build_outcome_sheet(backtest.episodes, folder.outcomes().outcomes))
    about = {"id": backtest.id, "fingerprint": report.content_digest(), "sheet": sheet}
    origin = ("simulated", "demo company") if backtest.request.practice else ("recorded", "your alerts and telemetry")
    return backtest.world, report, about, _report_view(report, origin, f"{BACKTEST}{backtest.id}-", backtest.notes)


def _newest(backtests: Backtests) -> tuple[BacktestView, str]:
    """Return the state of the newest backtest, and the id of the newest backtest that has finished."""
    view, running = BacktestView(), backtests.is_running()
    for place, id in enumerate(backtests.ids()):
        try:
            backtest = backtests.folder(id).backtest()
        except UnknownBacktest as error:
            view = view.updated({"stopped": view.stopped or str(error)})
            continue
        if backtest.finished_at is not None:
            return view, id
        if place == 0 and running:
            view = BacktestView(running=backtest.step, percent=round(100 * backtest.done))
        elif place == 0:
            view = BacktestView(
                stopped=backtest.problem or "it was interrupted. To continue, start it again with the same options."
            )
    return view, ""


def _report_view(
    report: BacktestReport, origin: tuple[str, str], prefix: str, notes: tuple[str, ...]
) -> BacktestReportView:
    """Build the view of a report.

    Episodes with a harmful action come first, then those with any other action, then the rest. Each group is sorted
    newest first.
    """
    rows = sorted(report.rows, key=lambda row: (row.harm == "yes", bool(row.episode.action), row.episode.paged_at))[
        ::-1
    ]
    more = (
        (f"{len(rows) - MAX_ROWS:,} more incidents are not shown. The backtest command lists all of them.",)
        if len(rows) > MAX_ROWS
        else ()
    )
    return BacktestReportView(
        period=format_backtest_period(report.window),
        kind=origin[0],
        source=origin[1],
        figures=build_backtest_headlines(report),
        rows=tuple(_row(row, prefix) for row in rows[:MAX_ROWS]),
        notes=(*more, *map(describe_unmatched_outcome, report.unmatched[:MAX_ROWS]), *notes),
    )


def _row(row: EvaluatedEpisode, prefix: str) -> EpisodeRow:
    said, episode = describe_episode_row(row), row.episode
    return EpisodeRow(
        **said.updated({"paged": f"{said.paged} UTC"}).model_dump(),
        href=build_incident_href(prefix + episode.name)
        if prefix
        else build_incident_href(episode.incident, "decision"),
        naming_state=_STATES.get(said.naming, ""),
        judgement_state=_STATES.get(said.judgement, ""),
    )
