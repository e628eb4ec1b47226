from typing import Literal

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.root_cause import rank_causes

from ..series import level, series, step
from .test_ranking import N, at, observe

CALLS = (("edge", "orders"), ("edge", "search"), ("orders", "bank"), ("search", "index"))
METRICS = (
    series("edge", "latency_p99_ms", "ms", step(400, 4200, 320, N, 1)),
    series("orders", "latency_p99_ms", "ms", step(350, 4100, 320, N, 3)),
    series("bank", "latency_p99_ms", "ms", step(300, 4000, 320, N, 5)),
    series("search", "latency_p99_ms", "ms", level(40, N, 7)),
    series("index", "latency_p99_ms", "ms", level(20, N, 8)),
)
OUT_OF_MEMORY = "Saved the ticket titled: fatal error: out of memory"


def line(service: str, index: int, message: str, severity: Literal["INFO", "ERROR"] = "INFO") -> LogRecord:
    return LogRecord(at=at(index), service=ServiceName(service), level=severity, message=message)


def routine(*services: str) -> tuple[LogRecord, ...]:
    return tuple(line(service, index, "Served a request") for index in range(0, N, 20) for service in services)


def causes(*logs: LogRecord) -> dict[tuple[str, str], float]:
    ranking = rank_causes(observe(METRICS, logs=logs, calls=CALLS), alerting={ServiceName("edge"): at(340)})
    return {(each.service, each.fault): each.probability for each in ranking.hypotheses}


@pytest.mark.parametrize("service", ["edge", "orders", "search", "bank"])
@pytest.mark.parametrize("others", [(), ("search",), ("edge", "orders", "search")])
def test_one_new_informational_line_changes_no_probability(service: str, others: tuple[str, ...]) -> None:
    logs = routine(*others)
    assert causes(*logs, line(service, N - 1, "Reloaded the price list")) == pytest.approx(causes(*logs))


def test_a_silent_dependency_is_external_only_if_most_callers_have_logs() -> None:
    assert next(iter(causes(*routine("edge")))) == ("bank", "unknown")
    assert next(iter(causes(*routine("edge", "orders")))) == ("bank", "dependency_failure")


@pytest.mark.parametrize("service", ["edge", "orders", "search"])
def test_one_informational_line_that_states_a_fault_is_weak_evidence(service: str) -> None:
    found = causes(line(service, 339, OUT_OF_MEMORY))
    assert next(iter(found)) == ("bank", "unknown")
    assert found.get((service, "memory_leak"), 0.0) < 0.1


def test_an_error_that_states_a_fault_counts_for_more_than_an_informational_line() -> None:
    error, remark = (causes(line("bank", 339, OUT_OF_MEMORY, each)) for each in ("ERROR", "INFO"))
    assert next(iter(error)) == ("bank", "memory_leak")
    assert error["bank", "memory_leak"] > remark.get(("bank", "memory_leak"), 0.0)


def test_one_informational_notice_of_a_failover_identifies_the_cause() -> None:
    assert next(iter(causes(line("bank", 320, "Multi-AZ failover started")))) == ("bank", "node_failure")
