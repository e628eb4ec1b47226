"""Connects a backtest to the configured sources, and runs it with a progress bar."""

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from datetime import timedelta
from functools import partial
from pathlib import Path

import typer

from incident_commander.core.alert import Alert
from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.core.telemetry import Window
from incident_commander.demo.backtest.history import build_demo_subject
from incident_commander.demo.backtest.past import PERIOD, DemoPast
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.incidents.backtest.exports import read_export
from incident_commander.incidents.backtest.folder import BacktestRequest, Backtests, Folder
from incident_commander.incidents.backtest.history import read_connected
from incident_commander.incidents.backtest.outcomes import Outcomes
from incident_commander.incidents.backtest.past import Patience
from incident_commander.incidents.backtest.running import (
    ASK_FIRST,
    BacktestSubject,
    Progress,
    add_progress_recording,
    run_backtest,
)
from incident_commander.incidents.backtest.sheet import parse_outcome_sheet
from incident_commander.incidents.workers import Workers
from incident_commander.server.connections import (
    create_live_environment,
    create_telemetry_sources,
    load_service_names,
)
from incident_commander.server.operating.backup.lost_database import require_database
from incident_commander.server.operating.data_folder import prepare_data_folder
from incident_commander.server.operating.logs import log_to_stderr
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.web.setup.saved import load_saved

from ..installed import open_database


def run_or_resume_backtest(settings: Settings, request: BacktestRequest, sheet: bytes | None, fresh: bool) -> Folder:
    """Run a backtest to completion, or resume an unfinished backtest of the same request.

    Raises:
        Stopped, BadSheet: the backtest cannot continue, or a file cannot be read.
    """
    log_to_stderr()
    stated = None if sheet is None else Outcomes(outcomes=parse_outcome_sheet(sheet))
    prepare_data_folder(settings)
    backtests, now = Backtests(settings.data_dir), get_utc_now().replace(microsecond=0)
    with backtests.hold_lock(), _progress_bar() as shown:
        folder = None if fresh else backtests.find_unfinished(request)
        exported = [] if folder else [alert for name in request.exports for alert in read_export(Path(name), now)]
        if folder is None:
            window = PERIOD if request.practice else Window(start=now - timedelta(days=request.days), end=now)
            folder = backtests.create(request, window)
        if stated is not None:
            folder.save(stated)
        asyncio.run(_run(settings, folder, exported, add_progress_recording(folder, shown)))
    return folder


async def _run(settings: Settings, folder: Folder, exported: Sequence[Alert], progress: Progress) -> None:
    request = folder.backtest().request
    async with contextlib.AsyncExitStack() as stack:
        analysts = stack.enter_context(contextlib.closing(Workers(1, patient=True)))
        if request.practice:
            subject = build_demo_subject(DemoPast(request.practice, request.seed, partial(progress, "Simulating")))
        else:
            subject = await stack.enter_async_context(_open_subject(settings, exported if request.exports else None))
        await run_backtest(folder, subject, analysts, load_installed_ladder(load_catalogue()), progress)


@contextlib.asynccontextmanager
async def _open_subject(settings: Settings, exported: Sequence[Alert] | None) -> AsyncIterator[BacktestSubject]:
    """Connect a backtest to the real system.

    The backtest cannot run actions. The action configuration is used only to find out which targets have a resource.
    """
    url = settings.resolved_database_url()
    await asyncio.to_thread(require_database, settings)
    if (file := find_sqlite_file(url)) is not None and not file.exists():  # needed to read the reported changes
        await asyncio.to_thread(upgrade_schema, url)
    async with open_database(settings) as database, contextlib.AsyncExitStack() as stack:
        reported, patience = RecordedChanges(database), Patience()
        sources = create_telemetry_sources(await load_saved(database, settings), reported, reported.deploys_before)
        stack.push_async_callback(sources.close)
        environment, executor = create_live_environment(settings, sources, load_catalogue(), database, ASK_FIRST)
        if executor is not None:
            await executor.close()

        async def firings(window: Window, progress: Callable[[float], None]) -> Sequence[Alert]:
            return await read_connected(sources.every, window, patience, progress) if exported is None else exported

        notes = {
            "Without a policy, every action counts as allowed once a person approves.": not settings.find_file(
                "policy"
            ),
            "No language model was asked.": settings.ai != "off",
        }
        yield BacktestSubject(
            environment=environment,
            firings=firings,
            names=load_service_names(settings),
            memory=settings.memory,
            patience=patience,
            notes=tuple(note for note, holds in notes.items() if holds),
        )


@contextlib.contextmanager
def _progress_bar() -> Iterator[Progress]:
    """Show a progress bar on a terminal. Otherwise, print a line for every 10% of a step."""
    said = set[str]()
    hidden = not sys.stderr.isatty()
    with typer.progressbar(length=100, file=sys.stderr, hidden=hidden, show_eta=False, label="Starting") as bar:

        def show(step: str, done: float) -> None:
            bar.label, bar.pos = f"{step:22}", round(100 * done)  # `update` cannot go back for the next step
            bar.render_progress()
            if hidden and (line := f"{step}: {int(done * 10) * 10}%") not in said:
                said.add(line)
                typer.echo(line, err=True)

        yield show
        show("Finished", 1)
