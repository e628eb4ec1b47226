"""Sorts the tests into suites by the fixtures that they use, and selects the suites that `scripts/test` asks for.

A test asks for an expensive resource by using one of the fixtures below, directly or through another fixture. If it
starts a process or needs another program without asking, it fails, so that it cannot drift into a faster suite.
"""

import multiprocessing.process
import re
import subprocess
from collections import Counter
from functools import wraps
from pathlib import Path

import pytest

TESTS = Path(__file__).parent
SUITES = ("quick", "system", "integration", "browser", "accuracy", "fuzz")

SUITE_OF_FIXTURE = {
    "fuzz_run": "fuzz",
    "accuracy_run": "accuracy",
    "web_pages": "browser",
    "external_programs": "integration",
    "smoke_test": "quick",
    "processes": "system",
    "long_computation": "system",
}
"""The first of these fixtures that a test uses decides its suite."""


@pytest.fixture(scope="session")
def processes():
    """Lets a test start Python, Git or a shell. Whole incidents need this, because agents run in worker processes."""


@pytest.fixture(scope="session")
def long_computation():
    """For a test, or a file of tests, that computes for seconds, for example by simulating a whole incident."""


@pytest.fixture(scope="session")
def smoke_test():
    """Lets a test of the quick suite start processes. Only `tests/test_smoke.py` uses this."""


@pytest.fixture(scope="session")
def external_programs():
    """Lets a test start other people's programs, such as PostgreSQL, Prometheus and the emulators of AWS."""


@pytest.fixture(scope="session")
def web_pages():
    """Lets a test build the web pages and open them in Chromium."""


@pytest.fixture(scope="session")
def accuracy_run():
    """For a test that scores the diagnosis on many cases."""


@pytest.fixture(scope="session")
def fuzz_run():
    """For a test that tries very many generated inputs."""


def fixtures_of(item):
    """Return the names of the fixtures that a test uses, including those that only one of its parameters needs."""
    return {*item.fixturenames, *(name for mark in item.iter_markers("needs") for name in mark.args)}


def suite_of(item):
    fixtures = fixtures_of(item)
    for fixture, suite in SUITE_OF_FIXTURE.items():
        if fixture in fixtures:
            return suite
    return "system" if item.get_closest_marker("full") else "quick"


def unit_of(test_id):
    """Return the name of the tests that share expensive set-up with this one, and so stay together."""
    file, _, name = test_id.partition("::")
    if file == "tests/web/api/test_sweep.py" and name.startswith("test_many"):
        return test_id  # together they take half an hour
    if file == "tests/accuracy/test_aws.py":
        return test_id  # each account takes minutes
    if file == "tests/accuracy/test_lab.py":
        system = re.search(r"\[(\w+)", name)[1]
        return f"{file}[{system}]"  # the tests of a system share its replays
    return file


class Guard:
    """Fails a test that takes a resource without using the fixture for it."""

    def __init__(self):
        self.test = None
        self.complaints = []

    def starting_process(self):
        if self.test and suite_of(self.test) == "quick" and "smoke_test" not in self.test.fixturenames:
            self._complain("starts a process", "processes")

    def using_program(self, name):
        if self.test and suite_of(self.test) in ("quick", "system"):
            self._complain(f"needs the program {name}", "external_programs")

    def _complain(self, what, fixture):
        advice = f'Use the fixture "{fixture}", which moves it to the {SUITE_OF_FIXTURE[fixture]} suite.'
        self.complaints.append(f"This test {what}, but is in the {suite_of(self.test)} suite. {advice}")

    def watch(self, item):
        """Run a phase of a test. It fails afterwards, because the code under test might catch an exception."""
        self.test, self.complaints = item, []
        try:
            return (yield)
        finally:
            self.test = None
            if self.complaints:
                pytest.fail(self.complaints[0], pytrace=False)


guard = Guard()


def _reported(start):
    @wraps(start)
    def report_and_start(*arguments, **options):
        guard.starting_process()
        return start(*arguments, **options)

    return report_and_start


def _part(text):
    numbers = re.fullmatch(r"(\d+)/(\d+)", text)
    if not numbers or not 1 <= int(numbers[1]) <= int(numbers[2]):
        raise pytest.UsageError(f"--part {text} is not a part. Use --part 2/3 to run the second of three parts.")
    return int(numbers[1]), int(numbers[2])


def _in_part(items, number, count):
    """Return the tests of one part. The largest units are dealt out first, each to the smallest part so far."""
    part_sizes, part_of_unit = [0] * count, {}
    for unit, size in Counter(unit_of(item.nodeid) for item in items).most_common():
        smallest = part_sizes.index(min(part_sizes))
        part_sizes[smallest] += size
        part_of_unit[unit] = smallest + 1
    return [item for item in items if part_of_unit[unit_of(item.nodeid)] == number]


def pytest_addoption(parser):
    parser.addoption("--suite", action="append", choices=SUITES, help="Run this suite. By default, all suites run.")
    parser.addoption("--part", type=_part, metavar="N/M", help="Run only part N of M parts of the selected tests.")


def pytest_configure(config):
    config.addinivalue_line("markers", "needs(fixture): this parameter of a test needs what the fixture allows")
    patch = pytest.MonkeyPatch()
    patch.setattr(subprocess.Popen, "__init__", _reported(subprocess.Popen.__init__))
    patch.setattr(multiprocessing.process.BaseProcess, "start", _reported(multiprocessing.process.BaseProcess.start))
    config.add_cleanup(patch.undo)


def pytest_ignore_collect(collection_path, config):
    """Save the time for importing folders that have no quick or system tests."""
    is_unused = collection_path in (TESTS / "e2e", TESTS / "loopback")
    return True if is_unused and set(config.getoption("suite") or SUITES) <= {"quick", "system"} else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    suites = config.getoption("suite") or SUITES
    selected = [item for item in items if suite_of(item) in suites]
    if part := config.getoption("part"):
        selected = _in_part(selected, *part)
    config.hook.pytest_deselected(items=list(set(items) - set(selected)))
    items[:] = selected


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    return (yield from guard.watch(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    return (yield from guard.watch(item))
