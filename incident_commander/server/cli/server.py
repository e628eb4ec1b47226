"""Runs the server of `up`. It is like `reflex run --env prod`, but works in any folder and builds only once.

Granian's parent process only waits for its workers, and analysis processes import this module again. It therefore
imports almost nothing until a worker starts.
"""

import contextlib
import gc
import logging
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable
from functools import partial
from importlib import import_module
from multiprocessing.connection import Connection
from pathlib import Path
from typing import TYPE_CHECKING

from incident_commander.core.files.ownership import keep_owner

from ..process import KEEP_ALIVE_SECONDS, MAX_CONNECTIONS, STOP_SECONDS

if TYPE_CHECKING:
    from starlette.types import ASGIApp

ANNOUNCE = "--announce"
"""The argument with which the server prints its address when it is ready, and then builds the manual."""
CHECK = "--check"
"""The argument with which the only worker runs the checks of `up` before it loads the application."""
_UNUSED_EXTRAS = {
    "httpx": ("httpx._main",),
    "mako.exceptions": ("pygments",),
    "redis": ("opentelemetry",),
    "socketio": ("aiohttp", "websocket"),
}
"""Modules that import optional packages if those are installed, for features that the server does not use."""


def count_workers() -> int:
    """Return the number of worker processes that the server starts."""
    return int(os.environ.get("GRANIAN_WORKERS", "1"))


def serve(host: str, port: int, *, announces: bool = False, checks: bool = False) -> None:
    """Run the server with the current folder's settings until a signal stops it. Missing pages are built meanwhile."""
    from granian.constants import Interfaces, RuntimeModes
    from granian.http import HTTP1Settings
    from granian.log import LogLevels
    from granian.server import Server
    from granian.server.mp import WorkerProcess

    if sys.platform == "linux":
        # Spawning would start a resource tracker, which outlives this process. systemd would then have to kill it.
        WorkerProcess._spawn_method = "fork"

    os.environ.update(
        REFLEX_BACKEND_HOST=host,
        REFLEX_BACKEND_PORT=str(port),
        REFLEX_ENV_MODE="prod",
    )
    server = Server(
        "incident_commander",
        address=host,
        port=port,
        interface=Interfaces.ASGI,
        log_level=LogLevels(os.environ.get("GRANIAN_LOG_LEVEL", "warning")),
        workers=count_workers(),
        # Granian has no limit for idle time of its own: it waits this long for the next request's headers.
        http1_settings=HTTP1Settings(header_read_timeout=KEEP_ALIVE_SECONDS * 1000),
        backpressure=MAX_CONNECTIONS,
        # In Granian 2.8, the multi-threaded runtime can deadlock on the GIL if it stops while a WebSocket is closing.
        runtime_mode=RuntimeModes.st,
        # A stopping worker waits for every unfinished request, and freezes at its third stop signal.
        workers_kill_timeout=STOP_SECONDS,
    )
    # Granian would restart its workers at SIGHUP, so the server would outlive its terminal.
    server.on_startup(partial(signal.signal, signal.SIGHUP, signal.getsignal(signal.SIGHUP)))
    worker_end, parent_end = multiprocessing.Pipe()
    with worker_end, parent_end:
        if announces:
            os.write(parent_end.fileno(), b"!")
        # Two of Granian's threads wait for a worker. On a busy machine, the slower one warns that the worker which has
        # refused to start had to be killed, although it has already ended.
        logging.getLogger("_granian").addFilter(lambda _: parent_end.closed or not parent_end.poll())
        check = partial(_check_or_stop_parent, host, port, worker_end, os.getpid()) if checks else None
        server.serve(target_loader=partial(_start_worker, worker_end, parent_end, check), wrap_loader=False)
        if parent_end.poll():
            sys.exit(parent_end.recv())


def _start_worker(worker_end: Connection, parent_end: Connection, check: Callable[[], None] | None) -> ASGIApp:
    """Return a worker's application. The first arguments are the ends of a pipe between the parent and all workers."""
    gc.set_threshold(3_000_000)  # no collection during the imports; the app sets its own when it has started
    _handle_worker_signals()
    parent_end.close()
    is_loaded = threading.Event()
    threading.Thread(target=_follow_parent, args=(worker_end, is_loaded), name="parent", daemon=True).start()
    import_without_unused_extras()
    if check is not None:
        check()

    from incident_commander.core.settings import read_valid_settings
    from incident_commander.web.ui.hosting.build import BASE_PLACEHOLDER, find_built_pages
    from incident_commander.web.ui.hosting.cache import get_cache_folder
    from incident_commander.web.ui.hosting.pending import open_empty_build

    cache = get_cache_folder(read_valid_settings()[0])
    built = find_built_pages(cache, os.environ)
    with contextlib.ExitStack() as stack:
        pages = built or stack.enter_context(open_empty_build())
        os.environ.update(REFLEX_FRONTEND_PATH=BASE_PLACEHOLDER, REFLEX_WEB_WORKDIR=str(pages))
        application = _load_application(None if built else cache)
    is_loaded.set()
    return application


def _check_or_stop_parent(host: str, port: int, pipe: Connection, parent_pid: int) -> None:
    """Run the checks of `up`. If one fails, make the parent stop this worker and exit with the check's status."""
    from . import exit_on_mistake
    from .start_checks import check_start

    try:
        with exit_on_mistake():
            check_start(host, port)
    except SystemExit as refusal:
        pipe.send(refusal.code)
        os.kill(parent_pid, signal.SIGTERM)
        threading.Event().wait()  # If the worker ended by itself, Granian would report a crash.


def _handle_worker_signals() -> None:
    """Stop this worker only at SIGTERM. A terminal's signals also reach the parent, whose stop causes one SIGTERM."""
    # Granian sets its handlers only after the application has loaded. The parent's handler would lose the signal.
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    for number in (signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda *_: None)

    import asyncio

    # This runs after Granian has set its handlers. With its handler, a repeated Ctrl-C would freeze the worker.
    loop = asyncio.get_event_loop()
    loop.call_soon(loop.add_signal_handler, signal.SIGINT, lambda: None)


def import_without_unused_extras() -> None:
    """Import some modules as if their extras were not installed. Other modules can still import those afterwards."""
    for module, extras in _UNUSED_EXTRAS.items():
        hidden = [name for name in extras if name not in sys.modules]
        sys.modules.update(dict.fromkeys(hidden))  # type: ignore[arg-type]  # None makes an import fail.
        try:
            import_module(module)
        finally:
            for name in hidden:
                del sys.modules[name]


def _load_application(build_into: Path | None) -> ASGIApp:
    from incident_commander.web.ui.hosting.pending import PendingPages

    # The build starts in the worker, because a process that is forked during a build would keep its lock.
    pending = PendingPages(build_into) if build_into else None

    from reflex.config import get_config

    from incident_commander.web.ui.hosting.config import enter_project_folder
    from incident_commander.web.ui.reflex_internals import use_built_pages

    use_built_pages()
    with enter_project_folder():
        get_config()
    from incident_commander.incident_commander import app

    app.pending = pending
    with enter_project_folder():
        return app()


def _follow_parent(pipe: Connection, is_loaded: threading.Event) -> None:
    """Announce the server if this worker receives the parent's one byte, and shut down when the parent has ended.

    A worker that outlived a killed parent would hold the port and block the next start.
    """
    while os.read(pipe.fileno(), 1):
        threading.Thread(target=_announce, args=(is_loaded,), name="announcement", daemon=True).start()
    signal.alarm(STOP_SECONDS)  # the kernel ends the process then, even if it is frozen or is still loading
    os.kill(os.getpid(), signal.SIGTERM)


def _announce(is_loaded: threading.Event) -> None:
    is_loaded.wait()
    from incident_commander.incident_commander import settings

    from .announcement import announce_when_ready

    announce_when_ready(settings)


if __name__ == "__main__":
    try:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])  # `up` has blocked it
        with keep_owner(Path(os.environ.get("IC_DATA_DIR", ".data"))):
            serve(
                os.environ["IC_HOST"],
                int(os.environ["IC_PORT"]),
                announces=ANNOUNCE in sys.argv,
                checks=CHECK in sys.argv,
            )
    except KeyboardInterrupt:
        sys.exit(130)
