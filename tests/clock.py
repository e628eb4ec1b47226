"""Starts each in-process test at the same instant, with a running clock, so that no result depends on the date.

Other processes and the file system cannot follow, so a test that shares its time with them keeps the real clock.
Modules are imported with the real clock too: call `get_start_time` instead of keeping the time in a constant.
"""

import time
from argparse import ArgumentTypeError
from datetime import UTC, datetime

import pytest
import time_machine

from .suites import fixtures_of

INSTANTS = {
    "weekday": "2026-12-09T10:20:10+00:00",
    "weekend": "2026-12-12T15:20:10+00:00",
    # These are just before the change, so that it happens during the test.
    "midnight": "2026-12-31T23:59:59.900+00:00",
    "spring": "2026-03-29T00:59:59.900+00:00",  # Europe's daylight saving time begins
    "autumn": "2026-10-25T00:59:59.900+00:00",  # and ends
}
REAL_CLOCK_FIXTURES = {
    "real_clock",
    "processes",
    "smoke_test",
    "external_programs",
    "web_pages",
    "accuracy_run",
    "fuzz_run",
}

_HAS_REAL_CLOCK = pytest.StashKey[bool]()
_REACHED_AT = pytest.StashKey[float]()
_start_times = [datetime.now(UTC)]


def get_start_time():
    """Return the fixed instant or, with the real clock, the start of the test run. It is in whole seconds."""
    return _start_times[-1].astimezone(UTC).replace(microsecond=0)


@pytest.fixture(scope="session")
def real_clock():
    """Keeps the real clock for a test that compares it with the time of a file or a certificate."""


def parse_instant(text):
    instant = datetime.fromisoformat(INSTANTS.get(text, text))
    if instant.tzinfo is None:
        raise ArgumentTypeError(f"{text} has no time zone. Add one, as in {INSTANTS['weekday']}.")
    return instant


def list_file_fixtures(item):
    """Return the fixtures whose values a test shares with other tests of its file."""
    used = (definitions[-1] for definitions in item._fixtureinfo.name2fixturedefs.values())
    return {(item.path, fixture.argname) for fixture in used if fixture.scope in ("class", "module")}


def pytest_addoption(parser):
    explanation = f"Start in-process tests at this time: one in ISO 8601, or {', '.join(INSTANTS)}."
    parser.addoption("--instant", type=parse_instant, default="weekday", help=explanation)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Choose each test's clock before any is deselected. Tests that share a fixture's value get the same clock."""
    real = {item for item in items if fixtures_of(item) & REAL_CLOCK_FIXTURES}
    shared = {fixture for item in real for fixture in list_file_fixtures(item)}
    for item in items:
        item.stash[_HAS_REAL_CLOCK] = item in real or not shared.isdisjoint(list_file_fixtures(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    """Set the clock for a test and its fixtures. It is never set back for a fixture that several tests share."""
    if item.stash[_HAS_REAL_CLOCK]:
        return (yield)
    owner = item.getparent(pytest.Module) if list_file_fixtures(item) else item
    instant = item.config.getoption("instant")
    _start_times.append(instant)
    with time_machine.travel(owner.stash.get(_REACHED_AT, instant.timestamp())):
        try:
            return (yield)
        finally:
            owner.stash[_REACHED_AT] = time.time()
            _start_times.pop()
