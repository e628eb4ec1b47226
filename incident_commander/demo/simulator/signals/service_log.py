"""Writes the application log of one simulated service for one scrape.

All services draw from one random stream, so a change to the order or number of draws changes every later line. The
probabilities and thresholds here only make the logs look plausible. They do not affect the simulated state.
"""

from typing import Literal

import numpy as np

from ..archive import COLUMN, SampleArchive

_ROUTES = {
    "gateway": "GET /", "storefront": "GET /home", "search": "GET /search", "accounts": "GET /me",
    "checkout": "POST /checkout", "catalog": "GET /items", "orders": "POST /orders", "payments": "POST /charges",
}  # fmt: skip
_INNOCENT = (
    "deprecated header x-client-version from client {client}",
    "slow consumer of the metrics endpoint, answered in {odd} ms",
    "clock skew of {odd} ms against the time server",
    "retrying DNS lookup for telemetry collector, attempt 2",
    "cookie of session {client} was malformed, ignored",
)
LevelName = Literal["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]
_SAMPLED_SHARE = 0.05
"""The share of affected requests that is logged."""
_MIN_AFFECTED_SHARE = 0.002
"""A problem that affects a smaller share of the requests is not logged."""
_MAX_EXPECTED_LINES = 50.0
"""The largest mean of the Poisson draw. It is far above `_MAX_LINES_PER_PROBLEM`, so more would make no difference."""
_MAX_LINES_PER_PROBLEM = 4
"""The limit for one scrape, which keeps the log of a long outage small."""
_MIN_FAILING_CALL_SHARE = 0.004
"""Calls to a dependency that fail less often are not logged."""
_NEAR_TIMEOUT_SHARE = 0.8
"""Failed calls are logged as timeouts if the dependency's p99 latency is above this share of the timeout."""
_SLOW_REQUEST_MS = 900.0
"""The p99 latency above which a service warns of slow requests."""
_POOL_EXHAUSTED_PERCENT = 97
"""The utilisation above which requests time out while they wait for a connection."""
_MIN_POOL_TIMEOUT_SHARE = 0.05
"""The share of requests that an exhausted pool logs as timed out, even if it refuses fewer."""
_POOL_WARNING_PERCENT = 85
"""The utilisation above which a service warns that its pool is nearly exhausted."""
_GC_WARNING_PERCENT = 86
"""The memory use above which a service logs garbage collection pauses."""
_LAG_WARNING_SECONDS = 60
"""The age of the oldest message above which a queue warns of consumer lag."""
_CHANCE = {
    "order_event": 0.6,
    "checkpoint": 0.25,
    "request_count": 0.1,
    "harmless_warning": 0.012,
    "validation_error": 0.004,
    "pool_warning": 0.3,
    "gc_pause": 0.6,
    "slow_request": 0.35,
    "consumer_lag": 0.4,
}
"""The probability that a scrape has each kind of line, if the line applies. For a GC pause, it is the maximum."""


class ServiceLog:
    """The log of the service at `position` during the scrape `row`."""

    def __init__(self, archive: SampleArchive, row: int, position: int, draw: np.random.Generator) -> None:
        self._archive = archive
        self._row = row
        self._position = position
        self._draw = draw
        self._spec = archive.services[position]
        self._sample: list[float] = archive.rows[row, position].tolist()
        self._request = self._new_request_id()
        self._lines: list[tuple[LevelName, str]] = []

    def write(self) -> list[tuple[LevelName, str]]:
        """Return the level and the message of each line."""
        self._log_routine_work()
        self._log_noise()
        if self._spec.pool is not None:
            self._log_connection_pool()
        self._log_requests(self._value("refused"), "503 refused: the accept queue is full")
        self._log_requests(self._value("shed"), "429 refused by the rate limit, Retry-After: 30", "WARN")
        self._log_memory()
        self._log_failing_calls()
        self._log_delays()
        return self._lines

    def _log_routine_work(self) -> None:
        kind, draw = self._spec.kind, self._draw
        if kind in ("edge", "api"):
            route = _ROUTES.get(self._spec.role, "GET /")
            message = f"{route} 200 in {self._typical_latency_ms():.0f} ms request={self._request}"
        elif kind == "worker" and draw.random() < _CHANCE["order_event"]:
            message = f"handled order event {self._request} in {self._typical_latency_ms():.0f} ms"
        elif kind == "database" and draw.random() < _CHANCE["checkpoint"]:
            message = f"checkpoint complete: wrote {int(draw.integers(80, 900))} buffers"
        elif draw.random() < _CHANCE["request_count"]:
            interval = self._archive.interval
            message = f"served {self._value('request_rate') * interval:.0f} requests in the last {interval:.0f} s"
        else:
            return
        self._lines.append(("INFO", message))

    def _log_noise(self) -> None:
        """Add the occasional warnings and errors that have nothing to do with a fault."""
        draw, request = self._draw, self._request
        if draw.random() < _CHANCE["harmless_warning"]:
            text = _INNOCENT[int(draw.integers(len(_INNOCENT)))]
            self._lines.append(("WARN", text.format(client=request[:6], odd=int(draw.integers(120, 700)))))
        if draw.random() < _CHANCE["validation_error"] and self._spec.kind == "api":
            self._lines.append(("ERROR", f"request {request} failed validation: field 'quantity' must be positive"))

    def _log_connection_pool(self) -> None:
        in_use = self._value("connections_in_use")
        refused = self._value("pool_refused")
        utilisation = self._value("connection_pool_utilization")
        if self._spec.kind == "database":
            size = self._value("pool_size")
            self._log_requests(refused, f"too many connections: {in_use:.0f} of {size:.0f} in use, refusing")
        elif utilisation > _POOL_EXHAUSTED_PERCENT:
            share = max(refused, _MIN_POOL_TIMEOUT_SHARE)
            self._log_requests(share, f"timed out waiting for a connection from the pool ({in_use:.0f} in use)")
        elif utilisation > _POOL_WARNING_PERCENT and self._draw.random() < _CHANCE["pool_warning"]:
            self._lines.append(("WARN", f"connection pool is nearly used up: {in_use:.0f} in use"))

    def _log_memory(self) -> None:
        memory = self._value("memory_utilization")
        if memory > _GC_WARNING_PERCENT and self._spec.kind != "cache":
            self._log_gc_pause(memory)
        for _ in range(int(self._value("oom_kills"))):
            self._lines.append(("FATAL", "out of memory: killed by the kernel (exit code 137), restarting"))

    def _log_gc_pause(self, memory_percent: float) -> None:
        """Perhaps add a pause. Pauses become more frequent and longer as the heap fills."""
        pressure = memory_percent - 84
        if self._draw.random() < min(_CHANCE["gc_pause"], pressure / 20) and self._value("latency_p99_ms") > 0:
            pause_ms = 40 + 900 * (pressure / 16) * self._draw.uniform(0.5, 1.5)
            self._lines.append(("WARN", f"gc pause of {pause_ms:.0f} ms, heap {memory_percent:.0f}% full"))

    def _log_failing_calls(self) -> None:
        archive, position = self._archive, self._position
        for edge, (caller, callee, weight) in enumerate(archive.edges):
            if caller != position:
                continue
            failing = float(archive.failing[self._row, edge])
            if failing > _MIN_FAILING_CALL_SHARE:
                message = f"call to {archive.services[callee].name} {self._failure_of(callee)}"
                self._log_requests(failing * min(1.0, weight), message)

    def _failure_of(self, callee: int) -> str:
        timeout_ms = self._spec.timeout_ms
        p99 = float(self._archive.rows[self._row, callee, COLUMN["latency_p99_ms"]])
        return f"timed out after {timeout_ms:.0f} ms" if p99 > _NEAR_TIMEOUT_SHARE * timeout_ms else "answered 503"

    def _log_delays(self) -> None:
        kind, draw = self._spec.kind, self._draw
        if kind in ("edge", "api"):
            p99 = self._value("latency_p99_ms")
            if p99 > _SLOW_REQUEST_MS and draw.random() < _CHANCE["slow_request"]:
                latency_ms = p99 * draw.uniform(0.8, 1.1)
                self._lines.append(("WARN", f"slow request: {latency_ms:.0f} ms request={self._request}"))
        elif kind == "queue":
            age = self._value("oldest_message_age_seconds")
            if age > _LAG_WARNING_SECONDS and draw.random() < _CHANCE["consumer_lag"]:
                depth = self._value("queue_depth")
                self._lines.append(("WARN", f"consumer lag: {depth:.0f} messages, oldest {age:.0f} s"))

    def _log_requests(self, share: float, message: str, level: LevelName = "ERROR") -> None:
        """Add lines for a sample of the requests that a problem affects."""
        if share > _MIN_AFFECTED_SHARE:
            expected = share * self._value("request_rate") * self._archive.interval * _SAMPLED_SHARE
            count = int(self._draw.poisson(min(expected, _MAX_EXPECTED_LINES)))
            for _ in range(min(_MAX_LINES_PER_PROBLEM, count)):
                self._lines.append((level, f"{message} request={self._new_request_id()}"))

    def _typical_latency_ms(self) -> float:
        return self._value("latency_p50_ms") * self._draw.uniform(0.7, 1.4)

    def _new_request_id(self) -> str:
        return f"{int(self._draw.integers(16**8)):08x}"

    def _value(self, column: str) -> float:
        return self._sample[COLUMN[column]]
