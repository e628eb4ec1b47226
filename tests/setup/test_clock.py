"""In-process tests start at a fixed instant, and tests with other processes keep the real clock."""

import pytest

from .test_suites import run_pytest

pytestmark = pytest.mark.usefixtures("processes")

EXAMPLES = """
import time
from datetime import UTC, datetime
import pytest

IMPORTED_AT, START = time.time(), datetime.fromisoformat("%s").timestamp()

@pytest.fixture(scope="module")
def readings(): return []

@pytest.fixture(scope="module")
def shared_with_a_process(): ...

@pytest.mark.parametrize("turn", [1, 2])
def test_fixed_and_running(turn):
    first = datetime.now(UTC).timestamp()
    time.sleep(0.01)
    assert START <= first < time.time() < START + 600

@pytest.mark.parametrize("seconds", [0.1, 0])
def test_never_back(readings, seconds):
    time.sleep(seconds)
    readings.append(time.time())
    assert readings == sorted(readings) and START <= readings[-1] < START + 600

def test_real(processes, shared_with_a_process): assert 0 < time.time() - IMPORTED_AT < 600
def test_real_too(shared_with_a_process): assert 0 < time.time() - IMPORTED_AT < 600
"""


@pytest.mark.parametrize(
    ("options", "start"),
    [((), "2026-12-09T10:20:10Z"), (("--instant=2001-02-03T04:05+01:00",), "2001-02-03T03:05Z")],
)
def test_each_test_gets_its_clock(tmp_path, options, start):
    (tmp_path / "test_examples.py").write_text(EXAMPLES % start)
    outcomes, output = run_pytest(tmp_path, "-p", "tests.clock", *options)
    assert list(outcomes.values()) == ["PASSED"] * 6, output
