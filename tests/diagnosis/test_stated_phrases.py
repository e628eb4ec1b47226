"""The messages of common pools, runtimes and databases identify the kind of fault, and routine lines do not."""

import re
from datetime import timedelta

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.telemetry import Observations, Service, Topology, Window
from incident_commander.diagnosis.meaning.errors import find_stated_fault
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.log_parsing.search_words import PATTERN

from .series import EPOCH

NOW = EPOCH + timedelta(minutes=20)
WEB, CART, DATABASE, CACHE = (ServiceName(name) for name in ("web", "cart", "cart-db", "cart-cache"))
TOPOLOGY = Topology(
    services=(Service(name=DATABASE, kind="database"), Service(name=CACHE, kind="cache")),
    calls=((WEB, CART), (CART, DATABASE), (CART, CACHE)),
)
LINES: dict[FaultKind, tuple[str, ...]] = {
    "connection_pool_exhaustion": (
        "java.sql.SQLException: Acquisition timeout while waiting for new connection",
        "com.alibaba.druid.pool.GetConnectionTimeoutException: wait millis 900, active 8, maxActive 8",
        "java.sql.SQLException: All connections in the Universal Connection Pool are in use",
        "Sequel::PoolTimeout: timeout: 5.0, elapsed: 5.01",
        "(DBConnection.ConnectionError) connection not available and request was dropped from queue after 812ms",
        "ConnectionPool::TimeoutError: Waited 1 sec",
        "carts - Connection is not available, request timed out after 250ms.",
        "sqlalchemy.exc.TimeoutError: QueuePool limit of size 3 overflow 1 reached, connection timed out",
        "psycopg_pool.PoolTimeout: couldn't get a connection after 4.00 sec",
        "Cannot get a connection, pool error Timeout waiting for idle object",
        "Error: timeout exceeded when trying to connect",
        "Timed out fetching a new connection from the connection pool.",
        "could not obtain a connection from the pool within 2.000 seconds",
        "The timeout period elapsed prior to obtaining a connection from the pool.",
        "get cart: redis: connection pool timeout",
    ),
    "memory_leak": (
        "fatal error: runtime: out of memory",
        "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory",
        "MemoryError",
        "Exception of type 'System.OutOfMemoryException' was thrown.",
        "memory allocation of 4096 bytes failed",
    ),
    "resource_leak": (
        "accept tcp [::]:80: accept4: too many open files",
        "java.lang.OutOfMemoryError: unable to create native thread",
    ),
    "lock_contention": (
        "(1205, 'Lock wait timeout exceeded; try restarting transaction')",
        "deadlock detected",
        "psycopg.errors.DeadlockDetected: deadlock detected",
        "pq: deadlock detected",
    ),
    "slow_queries": ("canceling statement due to statement timeout",),
    "out_of_memory": ("OOM command not allowed when used memory > 'maxmemory'.",),
    "queue_backlog": ("consumer poll timeout has expired.",),
    "disk_full": ("OSError: [Errno 28] No space left on device",),
    "authentication_failure": ("ACCESS_REFUSED - Login was refused using authentication mechanism PLAIN.",),
    "clock_skew": ("ImmatureSignatureError: The token is not yet valid (iat)",),
    "certificate_expiry": ("java.security.cert.CertificateExpiredException",),
    "bad_config": ("Failed to bind properties under 'cart.limit' to int",),
}


@pytest.mark.parametrize(("fault", "line"), [(fault, line) for fault, lines in LINES.items() for line in lines])
def test_a_message_identifies_its_kind(fault: FaultKind, line: str) -> None:
    assert find_stated_fault(line) == fault


def test_log_stores_are_asked_for_these_messages_even_without_a_level() -> None:
    assert [line for lines in LINES.values() for line in lines if not re.search(PATTERN, line)] == []


@pytest.mark.parametrize("fault", LINES)
def test_a_repeated_message_is_diagnosed_at_the_service_whose_fault_it_is(fault: FaultKind) -> None:
    times = (NOW - timedelta(seconds=seconds) for seconds in range(120, 0, -5))
    logs = tuple(read_line(f"ERROR {LINES[fault][0]}", at, CART) for at in times)
    seen = Observations(Window(start=EPOCH, end=NOW), NOW, topology=TOPOLOGY, logs=logs)
    first = diagnose_from_telemetry(seen, {WEB: NOW}).diagnosis.hypotheses[0]
    at_fault = {"lock_contention": DATABASE, "slow_queries": DATABASE, "out_of_memory": CACHE}.get(fault, CART)
    assert (first.service, first.fault) == (at_fault, fault)


@pytest.mark.parametrize(
    "line",
    [
        "carts - Pool stats (total=10, active=1, idle=9, waiting=0)",
        "parameter query_wait_timeout = 120",
        "Picked up JAVA_TOOL_OPTIONS: -XX:+HeapDumpOnOutOfMemoryError -XX:+ExitOnOutOfMemoryError",
        "fatal error: all goroutines are asleep - deadlock!",
        "authentication failed for customer 17: wrong password",
        "the certificate expires in 80 days",
    ],
)
def test_a_line_that_only_has_similar_words_identifies_nothing(line: str) -> None:
    assert find_stated_fault(line) is None


@pytest.mark.parametrize(
    ("line", "is_stated"),
    [
        ("INFO an OutOfMemoryError handler is installed", False),
        ("DEBUG jobs are retried after a MemoryError in a worker", False),
        ("INFO java.lang.OutOfMemoryError thrown from the handler in thread main", True),
        ("INFO worker ended with MemoryError", True),
        ("ERROR caught OutOfMemoryError while reading the cart", True),
    ],
)
def test_a_routine_line_states_an_exception_only_if_it_was_thrown(line: str, is_stated: bool) -> None:
    logs = tuple(read_line(line, NOW - timedelta(seconds=seconds), CART) for seconds in range(120, 0, -5))
    seen = Observations(Window(start=EPOCH, end=NOW), NOW, topology=TOPOLOGY, logs=logs)
    faults = {each.fault for each in diagnose_from_telemetry(seen, {WEB: NOW}).diagnosis.hypotheses}
    assert ("memory_leak" in faults) == is_stated
