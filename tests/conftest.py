"""What every test may use, and the order they run in."""

import gc
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from xdist.scheduler import LoadFileScheduling

from incident_commander.llm.endpoints import retries
from incident_commander.telemetry.log_files import scanning

from . import shortcuts
from .core.store.databases import Home, sqlite_home
from .defect_titles import built_titles, checked_titles
from .forked import use_fork_server
from .postgres import POSTGRESQL, PostgresServer, postgres_server
from .real_run import real_run, stored_recording
from .running import REPOSITORY, free_port
from .suites import unit_of

__all__ = ["built_titles", "checked_titles", "real_run", "shortcuts", "stored_recording"]

LONG = (
    "tests/accuracy/test_aws.py",
    "tests/accuracy/test_lab.py",
    "tests/web/api/test_sweep.py",
    "tests/demo/replay/test_stored_results.py",
    "tests/demo/simulator/test_answers.py",
    "tests/fixes/consensus/test_under_attack.py",
    "tests/oncall/test_invariants.py",
    "tests/server/operating/test_chaos.py",
    "tests/loopback",
    "tests/incidents",
    "tests/server/cli",
)

# The suite imports millions of objects, which the collector would otherwise scan again and again.
gc.set_threshold(100_000)
# Without credentials, the AWS client would ask the instance metadata service of the machine that runs the tests.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
use_fork_server()
# A model that keeps failing would otherwise be retried for more than a minute.
retries.FIRST_WAIT_SECONDS = 0.001
# This process has started before any test, whichever clock the test has.
scanning._LOADED_AT = datetime.fromtimestamp(0, UTC)

# The same examples each time, on a slow machine too.
settings.register_profile("seeded", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("seeded")


class ByFile(LoadFileScheduling):
    """Gives each file to one worker, and all browser tests to the same, which then builds the pages once."""

    def _split_scope(self, nodeid: str) -> str:
        if nodeid.startswith("tests/loopback/kubernetes"):
            return "kubernetes"  # they share one cluster
        if nodeid.removeprefix("tests/e2e/test_").startswith(("shop_", "first_fix", "every_control", "bad_night")):
            return unit_of(nodeid)  # it waits for minutes, during which the other browser tests can run
        return "e2e" if nodeid.startswith("tests/e2e") else unit_of(nodeid)


def pytest_xdist_make_scheduler(config, log) -> ByFile:
    return ByFile(config, log)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the long files and end with tests that any worker can take, so that the workers finish together."""

    def position(item: pytest.Item) -> int:
        if item.get_closest_marker("e2e"):
            return -1
        return next((at for at, path in enumerate(LONG) if item.nodeid.startswith(path)), len(LONG))

    assert len({item.nodeid for item in items}) == len(items), "of tests that share an id, only one would run"
    items.sort(key=position)


def pytest_collection_finish() -> None:
    gc.freeze()


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish() -> None:
    """Collect the garbage once, for its warnings. Pytest would otherwise scan the whole heap five times."""
    gc.collect()
    gc.freeze()


@pytest.fixture
def port() -> int:
    """A free TCP port of 127.0.0.1."""
    return free_port()


@pytest.fixture(scope="session")
def postgres(external_programs: None) -> Iterator[PostgresServer]:
    """A PostgreSQL server for the whole session; skips where none is installed."""
    with postgres_server() as server:
        yield server


@pytest.fixture(scope="session")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with a release's wheel, requirements and systemd unit. RELEASE_FOLDER names an existing one."""
    if made := os.environ.get("RELEASE_FOLDER"):
        return Path(made)
    folder = tmp_path_factory.mktemp("release")
    variables = {name: value for name, value in os.environ.items() if not name.startswith(("IC_", "REFLEX_"))}
    subprocess.run([sys.executable, "packaging/build_wheel.py", folder], cwd=REPOSITORY, env=variables, check=True)
    shutil.copy(REPOSITORY / "packaging/incident-commander.service", folder)
    return folder


def homes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], Home]:
    """Makes databases of the kind that the fixture's parameter names."""
    if request.param == "sqlite":
        return lambda: sqlite_home(tmp_path_factory.mktemp("home"))
    server: PostgresServer = request.getfixturevalue("postgres")
    return lambda: Home(server.database(), tmp_path_factory.mktemp("home") / "ledger.key")


@pytest.fixture(scope="session", params=["sqlite", POSTGRESQL])
def new_home(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], Home]:
    """Makes a migrated, empty database with each call: what uses this runs once on each kind."""
    return homes(request, tmp_path_factory)


@pytest.fixture
def home(new_home: Callable[[], Home]) -> Home:
    """A migrated, empty database, once on each kind."""
    return new_home()
