"""Starts Incident Commander as a user would, so that it can be measured from outside.

The server gets its own process group and data folder.
"""

import asyncio
import contextlib
import os
import secrets
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import httpx

from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import Settings
from incident_commander.core.store import Unit, upgrade_schema

from ..chaos import servers
from ..process_group import ProcessGroup, find_free_port

SERVED_SECONDS = 300.0
"""The time limit for starting the server. The first start installs and builds the frontend."""
WITHOUT_PAGES = {"IC_CACHE_DIR": os.devnull}
"""The setting with which a server builds neither its pages nor its manual, because it has nowhere to put them."""
_PREFIX = "incident-commander-bench-"


@dataclass(frozen=True, slots=True)
class Product:
    """A running Incident Commander server. `url` is its address, without a trailing slash."""

    url: str
    group: ProcessGroup


def find_program(checkout: Path | None = None) -> Path:
    """Return the `incident-commander` program of this version, or the one in another checkout's `.venv`."""
    return (checkout.resolve() / ".venv/bin" if checkout else Path(sys.executable).parent) / "incident-commander"


@contextlib.contextmanager
def open_temporary_server(
    prepare: Callable[[Path], None] | None = None,
    *,
    postgresql: bool = False,
    settings: Mapping[str, str] | None = None,
    checkout: Path | None = None,
) -> Iterator[Product]:
    """Start a server on a free port with a temporary data folder, and stop it when the `with` block ends.

    Args:
        prepare: A function that fills the data folder before the server starts.
        postgresql: Whether to store the data in a temporary PostgreSQL server instead of SQLite.
        settings: Additional environment variables.
        checkout: A checkout of another version to start, which has its own `.venv`.

    Raises:
        NotInstalled: PostgreSQL is needed but is not installed.
        EndedTooSoon, NeverHappened: the server did not start. The message contains the end of its log.
    """
    with tempfile.TemporaryDirectory(prefix=_PREFIX) as name, contextlib.ExitStack() as stack:
        folder = Path(name)
        if prepare is not None:
            prepare(folder / "data")
        env = {**os.environ, **(settings or {})}
        if postgresql:
            env["IC_DATABASE_URL"] = stack.enter_context(servers.open_temporary_postgresql()).url
        yield stack.enter_context(_up(folder, env, is_ops_page_served, checkout))


@contextlib.contextmanager
def open_temporary_workers(
    count: int, *, postgresql: bool, settings: Mapping[str, str] | None = None, checkout: Path | None = None
) -> Iterator[list[Product]]:
    """Start servers without pages that share a temporary database. The first one is the leader.

    More than one server needs PostgreSQL. The other arguments and the errors are those of `open_temporary_server`.
    """
    with contextlib.ExitStack() as stack:
        env = {**os.environ, **WITHOUT_PAGES, **(settings or {})}
        if postgresql:
            env["IC_DATABASE_URL"] = stack.enter_context(servers.open_temporary_postgresql()).url
            env["IC_SECRET_KEY"] = secrets.token_hex(32)
        folders = [stack.enter_context(tempfile.TemporaryDirectory(prefix=_PREFIX)) for _ in range(count)]
        yield [stack.enter_context(_up(Path(folder), env, _is_ready, checkout)) for folder in folders]


@contextlib.asynccontextmanager
async def fill_new_database(data_dir: Path) -> AsyncIterator[Unit]:
    """Create a SQLite database in a new data folder, and yield a transaction that writes to it."""
    settings = Settings(data_dir=data_dir, database_url="")
    await asyncio.to_thread(data_dir.mkdir, parents=True)
    upgrade_schema(settings.resolved_database_url())
    database = build_database(settings)
    async with database.keep_open(), database.write() as unit:
        yield unit


def is_ops_page_served(url: str) -> bool:
    """Return whether the /ops page and its backend both respond."""
    return all(
        httpx.get(f"{url}{path}", timeout=2, follow_redirects=True).status_code == 200 for path in ("/health", "/ops")
    )


def _is_ready(url: str) -> bool:
    return httpx.get(f"{url}/health/ready", timeout=2).is_success


@contextlib.contextmanager
def _up(
    folder: Path, env: Mapping[str, str], is_ready: Callable[[str], bool], checkout: Path | None
) -> Iterator[Product]:
    port = find_free_port()
    command: list[str | Path] = [find_program(checkout), "up", "--port", str(port)]
    # The load generators send no credentials, and only this machine can reach the temporary server.
    variables = {"IC_ALERT_ACCESS": "anybody", "IC_ANONYMOUS": "viewer", **env, "IC_DATA_DIR": str(folder / "data")}
    with ProcessGroup(command, log=folder / "log", env=variables) as group:
        url = f"http://127.0.0.1:{port}"
        group.wait_until(lambda: is_ready(url), SERVED_SECONDS, "a server that answers")
        yield Product(url, group)
