"""Where requests leave their usual path, read from log lines that have a trace id."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import LogRecord, Observations, Window
from incident_commander.diagnosis.root_cause.traces.request_changes import find_request_changes
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry

START = datetime(2026, 5, 4, 12, tzinfo=UTC)
CHANGED = START + timedelta(minutes=3)
ORDER = (
    "shop INFO received an order from a customer",
    "stock INFO looking up the stock of an item",
    "prices INFO reading the price of an item",
    "stock INFO reserved the item in the warehouse, city: Oslo",
    "shop INFO confirmed the order to the customer",
)
SEARCH = ("shop INFO received a search from a customer", ORDER[1], "shop INFO returned the results of a search")


def requests_logged(later: Callable[[int], Sequence[str]], field: str = "trace_id") -> tuple[LogRecord, ...]:
    """The lines of 60 ordinary orders, and then of 60 requests that log `later(number)`."""
    return tuple(
        LogRecord(at + timedelta(milliseconds=place), ServiceName(service), level, text, ((field, f"t{number}"),))
        for number in range(120)
        for at in [START + timedelta(seconds=3 * number)]
        for place, line in enumerate(later(number) if at >= CHANGED else ORDER)
        for service, level, text in [line.split(" ", 2)]
    )


def diverted(later: Callable[[int], Sequence[str]], onset: datetime = CHANGED, field: str = "trace_id"):
    return find_request_changes((), onset.timestamp(), requests_logged(later, field)).diverted


@pytest.mark.parametrize("seconds_off", [-60, 0, 60])
def test_the_first_missing_line_names_the_service_and_its_callers_are_not_blamed(seconds_off):
    failed = (*ORDER[:3], "stock ERROR no such item, password=hunter2", "shop ERROR the order could not be placed")
    found = diverted(lambda _: failed, CHANGED + timedelta(seconds=seconds_off))
    assert found.keys() == {"stock"}
    assert found["stock"].strength > 0.9
    assert found["stock"].sentence == (
        '58 of 58 comparable requests skipped a log line like "reserved the item in the warehouse, city: Oslo" in '
        'stock (0 of 60 before the problem); stock logged "no such item, password=[hidden]" instead.'
    )


@pytest.mark.parametrize("field", ["trace_id", "traceId", "dd.trace_id"])
def test_a_service_that_falls_silent_while_its_caller_goes_on_is_blamed(field):
    assert diverted(lambda _: (*ORDER[:2], *ORDER[3:]), field=field).keys() == {"prices"}


def test_a_request_that_ends_between_two_services_makes_neither_certain():
    found = diverted(lambda _: (*ORDER[:2], "stock ERROR connection to prices refused"))
    assert found.keys() == {"stock", "prices"}
    assert all(each.strength <= 0.5 for each in found.values())


def test_another_mix_of_requests_accuses_nobody():
    assert not diverted(lambda number: SEARCH if number % 10 else ORDER)


def test_other_values_in_a_line_accuse_nobody():
    assert not diverted(lambda _: [line.replace("Oslo", "Lima") for line in ORDER])


def test_a_few_requests_that_end_early_accuse_nobody():
    early = np.random.default_rng(1).random(120) < 0.05
    assert not diverted(lambda number: ORDER[:3] if early[number] else ORDER)


def test_lines_without_a_trace_id_are_not_requests():
    assert not diverted(lambda _: ORDER[:3], field="thread")


def test_the_diagnosis_names_the_service_where_requests_leave_their_path():
    logs = requests_logged(lambda _: (*ORDER[:2], *ORDER[3:]))
    alerted = CHANGED + timedelta(minutes=2)
    observations = Observations(
        window=Window(start=START, end=logs[-1].at),
        onset_hint=alerted,
        logs=logs,
        provenance=Provenance(kind="recorded", source="local"),
    )
    first = diagnose_from_telemetry(observations, {ServiceName("shop"): alerted}).diagnosis.hypotheses[0]
    assert first.service == "prices"
    assert 'skipped a log line like "reading the price of an item" in prices' in first.evidence[0].what
