"""The series of common exporters, typed from their documentation or recorded, and what is to be read from them."""

import json
import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from pydantic import BaseModel, ConfigDict

from incident_commander.core.telemetry import MetricSeries

from .past import Past

RECORDING = Path(__file__).with_name("recorded_exporters.toml")
BUCKETS = ((0.1, 0.8), (0.5, 1.0), (float("inf"), 1.0))
"""The bounds of a histogram in seconds, and the share of the observations up to each."""
MEAN_SECONDS = 0.2


class Exporter(BaseModel):
    """An exporter in exporters.toml, where the keys are explained."""

    model_config = ConfigDict(extra="forbid")

    name: str
    page: str = ""
    target: dict[str, str]
    counters: list[str] = []
    gauges: list[str] = []
    durations: list[str] = []
    summaries: list[str] = []
    in_seconds: bool | None = None
    reads: dict[str, dict[str, float]] = {}

    def write(self, past: Past) -> None:
        """Write its series, in an environment of its own."""
        for line in self.gauges:
            name, labels, value = self._series(line)
            past.gauge(name, self.name, value, **labels)
        for line in self.counters:
            name, labels, value = self._series(line)
            past.counter(name, self.name, value, **labels)
        for line in (*self.durations, *self.summaries):
            name, labels, value = self._series(line)
            in_seconds = "_seconds" in name if self.in_seconds is None else self.in_seconds
            factor = 1 if in_seconds else 1000
            past.counter(f"{name}_sum", self.name, value * MEAN_SECONDS * factor, **labels)
            past.counter(f"{name}_count", self.name, value, **labels)
            if line in self.durations:
                for bound, share in BUCKETS:
                    le = "+Inf" if bound == float("inf") else f"{bound * factor:g}"
                    past.counter(f"{name}_bucket", self.name, value * share, le=le, **labels)

    @property
    def shape(self) -> set[tuple[str, frozenset[tuple[str, str]]]]:
        """The names and labels of its series, without the exporter's version."""
        series = map(self._series, (*self.counters, *self.gauges))
        return {(name, frozenset(() if name.endswith("_build_info") else labels.items())) for name, labels, _ in series}

    def _series(self, line: str) -> tuple[str, dict[str, str], float]:
        found = re.fullmatch(r"(\w+)\{(.*)\} (\S+)", line)
        assert found, line
        labels = {key: json.loads(value) for key, value in re.findall(r'(\w+)=("[^"]*")', found[2])}
        return found[1], {**self.target, **labels}, float(found[3])


@dataclass(frozen=True, eq=False)
class Between:
    """Equal to every number in a range: an exporter's own connections and requests count too."""

    low: float
    high: float

    def __eq__(self, value: object) -> bool:
        return isinstance(value, float) and self.low <= value <= self.high


_REDIS = {
    "instances": 1,
    "request_rate": Between(200, 260),
    "latency_mean_ms": Between(0.00001, 5),
    "cache_hit_ratio": 0.75,
    "connections_in_use": Between(10, 11),
    "memory_utilization": Between(90, 101),
    "rejected_connections_rate": 5,
}
_HAPROXY = {
    "instances": 1,
    "request_rate": Between(200, 230),
    "error_ratio": Between(0.21, 0.25),
    "client_error_ratio": Between(0.08, 0.1),
    "latency_mean_ms": Between(19, 5000),
    "queue_depth": 4,
    "connections_in_use": Between(6, 9),
    "connection_pool_utilization": 50,
}
READS = {
    "orders-db": {
        "instances": 1,
        "request_rate": Between(200, 260),
        "cache_hit_ratio": 1,
        "connections_in_use": 15,
        "connection_pool_utilization": 75,
        "rejected_connections_rate": 5,
    },
    "accounts-db": {
        "instances": 1,
        "request_rate": Between(200, 280),
        "cache_hit_ratio": Between(0.8, 1),
        "connections_in_use": Between(25, 28),
        "connection_pool_utilization": Between(25, 28),
    },
    "cache": _REDIS | {"connection_pool_utilization": Between(50, 55)},
    "managed-cache": _REDIS,  # Debian's exporter knows the limit only from CONFIG; exporters.toml has a newer one
    "nginx": {
        "instances": 1,
        "request_rate": Between(200, 240),
        "connections_in_use": 10,
        "rejected_connections_rate": 5,
    },
    "haproxy": _HAPROXY,
    "balancer": _HAPROXY,
}
"""Every metric of each recorded server, for one burst of tests/loopback/exporters/servers.py a second."""


def exporters_in(text: str) -> list[Exporter]:
    """The exporters in the text of a TOML file."""
    return [Exporter.model_validate(each) for each in tomllib.loads(text)["exporters"]]


def expected_of(exporter: Exporter) -> dict[str, dict[str, object]]:
    """Every metric that is to be read from an exporter, by service."""
    return exporter.reads or {exporter.name: READS[exporter.name]}


def steady_values(read: Iterable[MetricSeries]) -> dict[str, dict[str, float]]:
    """The one value of each metric, by service."""
    found: dict[str, dict[str, float]] = {}
    for series in read:
        assert np.allclose(series.values, series.values[0], rtol=1e-6), series.metric
        found.setdefault(series.service, {})[series.metric] = round(float(series.values[0]), 6)
    return found


def all_exporters() -> list[Exporter]:
    """The typed exporters and the recorded ones."""
    return [
        each for file in (RECORDING.with_name("exporters.toml"), RECORDING) for each in exporters_in(file.read_text())
    ]
