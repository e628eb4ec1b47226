"""Defines the faults that `bench chaos` injects.

Each fault starts the workers that it needs, and returns a function that injects the fault and then ends it. The faults
affect only processes that the benchmark started, and never the machine's disk or clock.
"""

import contextlib
import os
import resource
import signal
import sqlite3
import time
from collections.abc import Callable
from email.utils import parsedate_to_datetime
from functools import partial
from pathlib import Path

from sqlalchemy import make_url

from incident_commander.core.store.migrations import downgrade_schema

from ..process_group import wait_until
from .installation import Installation, Worker
from .proxy import TcpProxy
from .servers import NotInstalled, open_temporary_redis

Inject = Callable[[], float]
"""A function that injects a fault.

The function returns the monotonic time from which recovery is measured, such as the moment at which a process was
killed or an outage ended.
"""

OUTAGE_SECONDS = 20.0
"""The length of an injected outage.

The outage is longer than both the retry period of a response stage and the lock timeout of a database writer.
"""


def _kill_server(site: Installation) -> Inject:
    server = site.start(pages=True)
    return lambda: _replace(server, lambda: site.start(pages=True))


def _kill_worker(site: Installation) -> Inject:
    site.use_postgresql()
    leader, _ = site.start(), site.start()
    return lambda: _replace(leader, lambda: None)


def _freeze_worker(site: Installation) -> Inject:
    site.use_postgresql()
    leader, _ = site.start(), site.start()

    def inject() -> float:
        began = time.monotonic()
        os.killpg(leader.group.pid, signal.SIGSTOP)
        wait_until(lambda: site.get("/health/ready").json()["leader"], 120, "another leader")
        os.killpg(leader.group.pid, signal.SIGCONT)
        wait_until(lambda: not site.client.get(f"{leader.url}/health/ready").json()["leader"], 120, "its resignation")
        return began

    return inject


def _rolling_restart(site: Installation) -> Inject:
    site.use_postgresql()
    old = site.start(), site.start()

    def inject() -> float:
        old[0].group.stop()
        site.start()
        began = time.monotonic()
        old[1].group.stop()
        return began

    return inject


def _kill_postgresql(site: Installation) -> Inject:
    server = site.use_postgresql()
    for _ in range(1 if site.short else 2):
        site.start()

    def inject() -> float:
        server.kill()
        _endure(site, ready=False)
        server.start()
        return time.monotonic()

    return inject


def _connections_vanish(site: Installation, *, acknowledged: bool = False) -> Inject:
    url = make_url(site.use_postgresql().url)
    proxy = site.stack.enter_context(contextlib.closing(TcpProxy(url.port or 0)))
    site.settings["IC_DATABASE_URL"] = url.set(port=proxy.port).render_as_string(hide_password=False)
    site.start()
    site.start()

    def inject() -> float:
        proxy.drop_connections(acknowledged=acknowledged)
        return time.monotonic()

    return inject


def _kill_redis(site: Installation) -> Inject:
    server = site.stack.enter_context(open_temporary_redis(site.folder))
    site.start(pages=True, variables={"REFLEX_REDIS_URL": server.url, "GRANIAN_WORKERS": "1"})

    def inject() -> float:
        server.kill()
        _endure(site, ready=True)
        server.start()
        return time.monotonic()

    return inject


def _disk_full(site: Installation) -> Inject:
    pid = site.start().group.pid

    def inject() -> float:
        # Every write of this process to a file fails: both databases and the log.
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, limits[1]))
        _endure(site, ready=False)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
        return time.monotonic()

    return inject


def _database_locked(site: Installation) -> Inject:
    site.start()

    def inject() -> float:
        with contextlib.closing(sqlite3.connect(site.database_file, timeout=60)) as other:
            other.execute("BEGIN IMMEDIATE")
            _endure(site, ready=False)
        return time.monotonic()

    return inject


def _clock_jumps(site: Installation) -> Inject:
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        raise NotInstalled("install libfaketime")
    offset = site.folder / "clock"
    offset.write_text("+0")
    faked = {"TIMESTAMP_FILE": str(offset), "CACHE_DURATION": "1", "DONT_FAKE_MONOTONIC": "1"}
    variables = {"LD_PRELOAD": str(library), **{f"FAKETIME_{name}": value for name, value in faked.items()}}
    site.start(altered="fake-time", variables=variables)

    def jump(hours: int) -> None:
        def shown_hours() -> int:
            return round((parsedate_to_datetime(site.get("/health").headers["Date"]).timestamp() - time.time()) / 3600)

        offset.with_suffix(".new").write_text(f"{hours:+}h")
        offset.with_suffix(".new").replace(offset)
        wait_until(lambda: shown_hours() == hours, 120, "the worker's clock to jump")

    def inject() -> float:
        jump(2)
        _endure(site, ready=True)
        jump(-2)
        return time.monotonic()

    return inject


def _upgrade(site: Installation) -> Inject:
    if site.previous is None:
        old = site.start(altered="other-steps")
    else:
        old = site.start(altered="no", variables={"PYTHONPATH": str(site.previous.resolve())})

    def start_new() -> None:
        if site.previous is None:
            downgrade_schema(site.database_url, "-1")
        site.start()

    return lambda: _replace(old, start_new)


def _replace(worker: Worker, start: Callable[[], object]) -> float:
    began = time.monotonic()
    worker.group.kill()
    start()
    return began


def _endure(site: Installation, *, ready: bool) -> None:
    """Wait for an outage to end, and check that the worker stays alive and reports its readiness correctly."""
    time.sleep(0 if site.short else OUTAGE_SECONDS)
    status = 200 if ready else 503
    wait_until(lambda: site.get("/health/ready").status_code == status, 120, f"/health/ready to answer {status}")
    site.get("/health/live").raise_for_status()


FAULTS: dict[str, Callable[[Installation], Inject]] = {
    "kill-server": _kill_server,
    "kill-worker": _kill_worker,
    "freeze-worker": _freeze_worker,
    "rolling-restart": _rolling_restart,
    "kill-postgresql": _kill_postgresql,
    "connections-vanish": _connections_vanish,
    "proxy-hangs": partial(_connections_vanish, acknowledged=True),
    "kill-redis": _kill_redis,
    "disk-full": _disk_full,
    "database-locked": _database_locked,
    "clock-jumps": _clock_jumps,
    "upgrade": _upgrade,
}
ABRUPT = (
    "kill-server",
    "kill-worker",
    "freeze-worker",
    "kill-postgresql",
    "connections-vanish",
    "proxy-hangs",
    "upgrade",
)
"""The faults that can cause a notification to be sent twice.

These faults can occur after a notification has been sent but before it has been recorded.
"""
