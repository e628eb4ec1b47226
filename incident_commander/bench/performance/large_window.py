"""Generates the metrics and logs of an incident in a large system, for the benchmark of the Investigate tab.

The first service fails at the onset: its errors and latency rise, and it begins to log a new error. Everything else is
noise.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import groupby
from pathlib import Path

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord, MetricSeries, Observations, Window
from incident_commander.incidents.collecting.observe import LOOKBACK

SERIES_PER_SERVICE, LINES_PER_SERVICE = 100, 10_000
FAILING = ServiceName("service-0")
_SAMPLE_SECONDS = 60
_SINCE_ONSET = timedelta(minutes=10)
_STANDARD = {
    "request_rate": ("per_second", 50.0), "error_ratio": ("ratio", 0.002), "latency_p99_ms": ("ms", 120.0),
    "cpu_utilization": ("percent", 35.0), "memory_utilization": ("percent", 50.0),
}  # fmt: skip
_RISING, _RISE, _NOISE = ("error_ratio", "latency_p99_ms"), 20.0, 0.05
_THINGS = ("order", "cart", "invoice", "session", "parcel", "coupon", "review", "account", "refund", "basket")
_MESSAGES = (
    "GET /api/{thing}s/{number} answered 200 in {small} ms",
    "loaded the {thing} {number} from the cache",
    "saved the {thing} {number} for customer {small}",
    "queued a message about the {thing} {number} on partition {small}",
)
_WARNING, _FAULT = "the {thing} {number} was slow to load, retrying in {small} ms", "the ledger rejected batch {number}"
_WARNINGS_APART, _FAULTS_APART = 20, 3


@dataclass(frozen=True, slots=True)
class LargeWindow:
    """The telemetry of the window that ends at `end`, with about this many series and log lines."""

    series: int
    lines: int
    end: datetime
    lines_per_service: int = LINES_PER_SERVICE

    @property
    def onset(self) -> datetime:
        return self.end - _SINCE_ONSET

    @property
    def window(self) -> Window:
        return Window(start=self.onset - LOOKBACK, end=self.end)

    def observations(self) -> Observations:
        """Return all of the telemetry, as if no source had a limit."""
        series = list(self._metrics())
        return Observations(
            window=self.window,
            onset_hint=self.onset,
            metrics=tuple(each for each in series if each.metric in _STANDARD),
            discovered=tuple(each for each in series if each.metric not in _STANDARD),
            logs=tuple(sorted(self._logs(), key=lambda each: each.at)),
        )

    def open_metrics(self) -> Iterator[str]:
        """Yield the samples as OpenMetrics lines."""
        for each in self._metrics():
            name = f'{each.metric}{{service="{each.service}"}}'
            yield from (
                f"{name} {value:.5g} {at:.0f}\n" for at, value in zip(each.timestamps, each.values, strict=True)
            )

    def write_logs(self, folder: Path) -> Path:
        """Write a log file for each service, and return the topology file that lists them."""
        listed = []
        for service, lines in groupby(self._logs(), key=lambda each: each.service):
            path = folder / f"{service}.log"
            path.write_text("".join(f"{each.at.isoformat()} {each.level} {each.message}\n" for each in lines), "utf-8")
            listed.append(f'[services.{service}]\nlogs = "{path}"\n')
        topology = folder / "topology.toml"
        topology.write_text("".join(listed), "utf-8")
        return topology

    def _metrics(self) -> Iterator[MetricSeries]:
        random = np.random.default_rng(0)
        times = np.arange(self.window.start.timestamp(), self.end.timestamp(), _SAMPLE_SECONDS).round()
        others = {f"app_queue_{number}_depth": ("count", 20.0) for number in range(SERIES_PER_SERVICE - len(_STANDARD))}
        for service in _services(self.series // SERIES_PER_SERVICE):
            for metric, (unit, usual) in (_STANDARD | others).items():
                values = usual * random.normal(1.0, _NOISE, times.size)
                if service == FAILING and metric in _RISING:
                    values[times >= self.onset.timestamp()] *= _RISE
                yield MetricSeries(service, metric, unit, times, values)

    def _logs(self) -> Iterator[LogRecord]:
        random, start = np.random.default_rng(0), self.window.start
        apart = (self.end - start) / self.lines_per_service
        for service in _services(self.lines // self.lines_per_service):
            for place, number in enumerate(random.integers(10**6, size=self.lines_per_service).tolist()):
                at = start + place * apart
                fields = {"thing": _THINGS[number % len(_THINGS)], "number": number, "small": number % 97}
                if service == FAILING and at >= self.onset and not place % _FAULTS_APART:
                    yield LogRecord(at, service, "ERROR", _FAULT.format(**fields))
                elif not place % _WARNINGS_APART:
                    yield LogRecord(at, service, "WARN", _WARNING.format(**fields))
                else:
                    yield LogRecord(at, service, "INFO", _MESSAGES[place % len(_MESSAGES)].format(**fields))


def _services(count: int) -> list[ServiceName]:
    return [ServiceName(f"service-{number}") for number in range(max(1, count))]
