"""Compares a server that has a year of incidents with one that has few."""

import asyncio
import contextlib
import shutil
import sqlite3
import time
from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from statistics import median

from incident_commander.core.base import get_utc_now

from ..chaos.installation import Installation, Worker, open_installation
from ..figures import BenchmarkFigure, build_figure
from ..pauses.timing import GIVE_UP_SECONDS, TimeSpent, measure_longest_pause
from ..performance.browser_tab import Tab
from ..performance.served import WITHOUT_PAGES
from ..process_group import wait_until
from .copying import DATABASE_FILE, copy_incidents, list_even_times
from .originals import ALERT_ENDPOINT, SEVERITIES, build_alert_request, record_originals

FEW_INCIDENTS = 200
MAX_RATIO = 1.5
MIN_DUE_INCIDENTS = 100
"""How many incidents retention archives while the pauses are measured. They are then missing from a reused store."""
_YEAR = timedelta(days=365)
_QUIET = timedelta(hours=2)
"""The minimum age of the newest incident. A returning alert would reopen a younger one."""
_BUSY_SHARE, _LOOK_SECONDS = 0.15, 0.5
"""A server has finished its work when it uses less than this share of a core for this time."""
_START, _OPS, _ALERT = "start until ready", "first /ops", "returning alert"


_Costs = defaultdict[str, list[TimeSpent]]


def measure_history(incidents: int, folder: Path, runs: int) -> list[BenchmarkFigure]:
    """Measure a store of `incidents` against one of FEW_INCIDENTS. Stores that `folder` already has are reused.

    Raises:
        NotInstalled: Prometheus is needed to build a store, but is not installed.
    """
    few, many = (_ensure_store(folder, count) for count in (FEW_INCIDENTS, incidents))
    costs: dict[Path, _Costs] = {few: defaultdict(list), many: defaultdict(list)}
    for store in costs:
        with _serve(store) as (_, worker):  # to fill the disk's cache, and finish what an earlier run left open
            _wait_until_idle(worker)
    for run in range(runs):
        for store, own in costs.items():
            _measure_once(store, own, with_alerts=run == runs - 1)
    figures = [_compare(name, costs[few][name], costs[many][name], incidents) for name in (_START, _OPS, _ALERT)]
    return [*figures, *_measure_retention(many)]


def _ensure_store(folder: Path, incidents: int) -> Path:
    originals, store, unfinished = folder / "originals", folder / f"{incidents}-incidents", folder / "unfinished"
    shutil.rmtree(unfinished, ignore_errors=True)
    if not originals.exists():
        asyncio.run(record_originals(unfinished))
        unfinished.rename(originals)
    if not store.exists():
        now = get_utc_now()
        asyncio.run(copy_incidents(originals, unfinished, list_even_times(incidents, now - _YEAR, now - _QUIET)))
        unfinished.rename(store)
    return store.resolve()


@contextlib.contextmanager
def _serve(store: Path, **variables: str) -> Iterator[tuple[Installation, Worker]]:
    with open_installation(short=False) as site:
        # A simulated tab needs no JavaScript.
        worker = site.start(pages=True, variables={"IC_DATA_DIR": str(store), **WITHOUT_PAGES, **variables})
        site.stack.callback(worker.group.stop)
        yield site, worker


def _measure_once(store: Path, costs: _Costs, *, with_alerts: bool) -> None:
    began = time.perf_counter()
    with _serve(store) as (site, worker):
        costs[_START].append(TimeSpent(1000 * (time.perf_counter() - began), _read_cpu_ms(worker)))
        with _measure(worker, costs[_OPS]):
            asyncio.run(_open_ops(site, worker))
        for number in range(len(SEVERITIES) if with_alerts else 0):
            _wait_until_idle(worker)
            starts_at = get_utc_now()
            with _measure(worker, costs[_ALERT]):
                site.post(ALERT_ENDPOINT, build_alert_request([number], starts_at))
            site.post(ALERT_ENDPOINT, build_alert_request([number], starts_at, get_utc_now()))


async def _open_ops(site: Installation, worker: Worker) -> None:
    headers = {name: site.client.headers[name] for name in ("Authorization", "Incident-Commander-Operator")}
    async with Tab(worker.url, "/ops", headers, GIVE_UP_SECONDS):
        pass


@contextlib.contextmanager
def _measure(worker: Worker, costs: list[TimeSpent]) -> Iterator[None]:
    cpu_before, began = _read_cpu_ms(worker), time.perf_counter()
    yield
    costs.append(TimeSpent(1000 * (time.perf_counter() - began), _read_cpu_ms(worker) - cpu_before))


def _compare(name: str, few: list[TimeSpent], many: list[TimeSpent], incidents: int) -> BenchmarkFigure:
    before, after = (TimeSpent(*map(median, zip(*costs, strict=True))) for costs in (few, many))
    detail = (
        f"{after.wall_ms:,.0f} ms against {before.wall_ms:,.0f}; "
        f"{after.cpu_ms:,.0f} ms of CPU against {before.cpu_ms:,.0f}"
    )
    title, ratio = f"{name}, {incidents:,} against {FEW_INCIDENTS} incidents", after.wall_ms / before.wall_ms
    return build_figure(title, "median", [ratio], "times", MAX_RATIO, detail).updated({"samples": len(many)})


def _measure_retention(store: Path) -> list[BenchmarkFigure]:
    """Measure the pauses until the first incident has been archived, while the server is still starting, and then."""
    stages = {
        "longest pause from the start until retention deletes": _find_end(store, 1),
        "longest pause while incidents are archived": _find_end(store, MIN_DUE_INCIDENTS),
    }

    def wait_for_removal(ended_at: datetime) -> None:
        wait_until(lambda: _find_end(store, 1) > ended_at, GIVE_UP_SECONDS, "the archiving")

    days = (get_utc_now() - max(stages.values()) - _QUIET).days
    with _serve(store, IC_RETENTION_DAYS=str(days)) as (_, worker):
        return [
            asyncio.run(measure_longest_pause(worker, name, partial(asyncio.to_thread, wait_for_removal, ended_at)))
            for name, ended_at in stages.items()
        ]


def _find_end(store: Path, place: int) -> datetime:
    """Return when the incident at a place ended. The oldest has place 1."""
    query = "SELECT ended_at FROM incidents WHERE ended_at IS NOT NULL ORDER BY ended_at LIMIT 1 OFFSET ?"
    with contextlib.closing(sqlite3.connect(store / DATABASE_FILE)) as connection:
        (ended_at,) = connection.execute(query, (place - 1,)).fetchone()
    return datetime.fromisoformat(f"{ended_at}Z")


def _wait_until_idle(worker: Worker) -> None:
    def is_idle() -> bool:
        before = _read_cpu_ms(worker)
        time.sleep(_LOOK_SECONDS)
        return 0 <= _read_cpu_ms(worker) - before < 1000 * _BUSY_SHARE * _LOOK_SECONDS

    worker.group.wait_until(is_idle, GIVE_UP_SECONDS, "an idle server")


def _read_cpu_ms(worker: Worker) -> float:
    """Return the CPU time of the server's threads. Unlike a process's statistics, it is exact to a millisecond."""
    nanoseconds = 0
    for pid in worker.group.members():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
            nanoseconds += sum(
                int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat")
            )
    return nanoseconds / 1e6
