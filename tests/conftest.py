"""What every test may use, and the order they run in."""

import gc
import multiprocessing
import os
from collections.abc import Callable, Iterator
from functools import cache

import httpx
import pytest
from hypothesis import HealthCheck, settings
from xdist.scheduler import LoadFileScheduling

from .postgres import PostgresServer, postgres_server
from .real_run import real_run
from .running import free_port
from .store.databases import Home, sqlite_home

__all__ = ["real_run"]

LONG = ("tests/loopback", "tests/response", "tests/cli")

# The suite imports millions of objects, which the collector would otherwise scan again and again.
gc.set_threshold(100_000)

# The same examples each time, on a slow machine too.
settings.register_profile("seeded", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("seeded")


class ByFile(LoadFileScheduling):
    """Gives each file to one worker, and all browser tests to the same, which then builds the pages once."""

    def _split_scope(self, nodeid: str) -> str:
        if nodeid.startswith("tests/loopback/kubernetes"):
            return "kubernetes"  # they share one cluster
        return "e2e" if nodeid.startswith("tests/e2e") else super()._split_scope(nodeid)


def pytest_xdist_make_scheduler(config, log) -> ByFile:
    return ByFile(config, log)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the long tests, so that the workers finish together."""
    assert len({item.nodeid for item in items}) == len(items), "of tests that share an id, only one would run"
    items.sort(key=lambda item: (not item.get_closest_marker("e2e"), not item.nodeid.startswith(LONG)))


def pytest_collection_finish() -> None:
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def certificates_read_once() -> Iterator[None]:
    """Every `httpx.get` would read all root certificates again, which keeps a core busy while a test polls."""
    create = cache(lambda _places, **options: httpx.create_ssl_context(**options))

    def context(**options):
        return create((os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR")), **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("httpx._transports.default.create_ssl_context", context)
        yield


@pytest.fixture(scope="session", autouse=True)
def workers_import_once() -> Iterator[None]:
    """Fork workers and commands from one process, since their imports would take longer than their work."""
    modules = ("composition", "cli.doctor", "replay.counterfactuals")
    multiprocessing.set_forkserver_preload(["pytest", *(f"incident_commander.{name}" for name in modules)])
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("incident_commander.response.workers.START_METHOD", "forkserver")
        yield


@pytest.fixture
def port() -> int:
    """A free TCP port of 127.0.0.1."""
    return free_port()


@pytest.fixture(scope="session")
def postgres() -> Iterator[PostgresServer]:
    """A PostgreSQL server for the whole session; skips where none is installed."""
    with postgres_server() as server:
        yield server


def homes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], Home]:
    """Makes databases of the kind that the fixture's parameter names."""
    if request.param == "sqlite":
        return lambda: sqlite_home(tmp_path_factory.mktemp("home"))
    server: PostgresServer = request.getfixturevalue("postgres")
    return lambda: Home(server.database(), tmp_path_factory.mktemp("home") / "ledger.key")


@pytest.fixture(scope="session", params=["sqlite", "postgresql"])
def new_home(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], Home]:
    """Makes a migrated, empty database with each call: what uses this runs once on each kind."""
    return homes(request, tmp_path_factory)


@pytest.fixture
def home(new_home: Callable[[], Home]) -> Home:
    """A migrated, empty database, once on each kind."""
    return new_home()
