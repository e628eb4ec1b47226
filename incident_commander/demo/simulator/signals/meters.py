"""Converts the simulated state into one archive row of exported metrics, adding small measurement errors."""

import numpy as np

from incident_commander.core.telemetry import FloatArray

from ..archive import COLUMN, WIDTH
from ..state import Influence, SimulationState
from ..topology import Company

NOISES = 14
"""The number of independent measurement errors that are drawn for each service in each scrape."""
_NEW_OF_HOSTILE, _NEW_OF_BUSY = 0.93, 0.3
_BUSIEST_OF_HOSTILE, _BUSIEST_OF_BUSY = 0.02, 0.97
_CLIENT_ERRORS_OF_HOSTILE = 0.25
_EGRESS, _IO_LATENCY, _WRITE_ERRORS = (
    COLUMN[name] for name in ("egress_bytes_per_second", "io_latency_ms", "write_error_rate")
)
_EXACT = [
    COLUMN[name]
    for name in (
        "refused", "pool_refused", "oom_kills", "shed", "pool_size", "turned_away", "logs_growth", "spool_growth",
        "intruder_reads", "export_reads", "stolen_cpu", "denied", "probes", "pentest",
    )
]  # fmt: skip
"""The columns without a measurement error."""


def _between(least: float, values: FloatArray, most: float) -> FloatArray:
    """Clip values like `np.clip`, but several times faster for small arrays."""
    limited: FloatArray = np.minimum(np.maximum(values, least), most)
    return limited


class Meters:
    """The metric exporters of the simulated company. This class has no state of its own."""

    def __init__(self, company: Company) -> None:
        specs = company.services
        self._company = company
        self._queues = [company.index[s.consumes] if s.consumes is not None else -1 for s in specs]
        self._io_ms = np.array([s.io_ms for s in specs])
        self._writes = np.array([s.write_share for s in specs])
        self._response_bytes = np.array([1000 * (s.response_kb or 0.0) for s in specs])

    def read(self, state: SimulationState, influence: Influence, kills: list[float], noise: FloatArray) -> FloatArray:
        """Return every column of every service.

        Args:
            kills: Instances that ran out of memory since the previous scrape.
            noise: The relative measurement errors, float64[n_services, NOISES].

        Returns:
            The measured values, float64[n_services, WIDTH].
        """
        n = len(self._company.services)
        row = np.zeros((n, WIDTH))
        offered, reported, p50, p99, rho, in_use, pool_size, pool_rho, disk, hit_ratio, stolen = np.array(
            (
                state.offered, state.reported_error, state.p50, state.p99, state.rho, state.in_use, state.pool_size,
                state.pool_rho, state.disk, state.hit_ratio, influence.stolen_cpu,
            )
        )  # fmt: skip
        busy = np.minimum(rho, 1.0)
        background = 0.0006 * np.exp(noise[:, 4] * 12)
        row[:, 0] = offered * (1 + noise[:, 0])
        row[:, 1] = _between(0, reported * (1 + noise[:, 1]) + background, 1)
        row[:, 2] = p50 * (1 + noise[:, 2])
        row[:, 3] = p99 * (1 + 1.6 * noise[:, 3])
        row[:, 4] = _between(0, 100 * (stolen + (1 - stolen) * rho * 0.92) * (1 + noise[:, 4]) + 3, 99.9)
        memory = np.array([max(m) for m in state.memory])
        row[:, 5] = _between(0, memory + 7 * busy + 8 * noise[:, 5], 99.5)
        row[:, 6] = [
            k - sum(1 for b in booting if b > 0) if any(booting) else k
            for k, booting in zip(state.instances, state.booting, strict=True)
        ]
        row[:, 7] = _between(0, 100 * np.minimum(pool_rho, 1.0) * (1 + noise[:, 6]), 100)
        row[:, 8] = np.minimum(np.round(in_use * (1 + noise[:, 6])), pool_size)
        row[:, 9] = _between(0, disk + noise[:, 7], 100)
        for i, queue in enumerate(self._queues):
            if queue >= 0:
                row[queue, 10] += state.depth[i]
                row[queue, 11] = max(row[queue, 11], state.age[i])
        row[:, 10] = np.round(row[:, 10])
        row[:, 11] += 0.4
        row[:, 12] = _between(0, hit_ratio * (1 + 0.3 * noise[:, 7]), 1)
        self._read_edge(row, state, noise)
        self._read_stores(row, state, noise, offered, busy)
        self._read_identities(row, state, noise)
        row[:, _EXACT] = np.array(
            (
                state.refused, state.pool_refused, kills, state.shed, state.pool_size, state.turned_away,
                influence.fill_logs, influence.fill_spool, influence.intruder_reads, influence.export_reads,
                influence.stolen_cpu, influence.denied, influence.probes, influence.pentest,
            )
        ).T  # fmt: skip
        return row

    def _read_edge(self, row: FloatArray, state: SimulationState, noise: FloatArray) -> None:
        """Compute the metrics that the edge service reports about its clients.

        The edge service knows clients only by their addresses, and does not count requests that a block list rejects.
        """
        of = self._company.company
        edge = 0
        total = max(state.offered[edge], 1e-9)
        bots, hostile = state.bots, state.hostile
        people = max(0.0, total - bots - hostile)
        new = (of.new_sources * people + _NEW_OF_HOSTILE * hostile + _NEW_OF_BUSY * bots) / total
        busiest = (of.busiest_sources * people + _BUSIEST_OF_HOSTILE * hostile + _BUSIEST_OF_BUSY * bots) / total
        refused = of.client_errors * people + state.shed[edge] * total + _CLIENT_ERRORS_OF_HOSTILE * hostile
        row[edge, COLUMN["new_source_ratio"]] = min(1.0, new * (1 + 2 * noise[edge, 8]))
        row[edge, COLUMN["top_sources_ratio"]] = min(1.0, busiest * (1 + 2 * noise[edge, 9]))
        row[edge, COLUMN["checkout_ratio"]] = min(1.0, state.converting / total * (1 + noise[edge, 10]))
        row[edge, COLUMN["client_error_ratio"]] = min(1.0, refused / total * (1 + noise[edge, 11]))
        row[edge, COLUMN["hostile_rate"]] = hostile
        row[edge, COLUMN["bot_rate"]] = bots
        row[1:, COLUMN["hostile_rate"]] = np.array(state.offered[1:]) * np.array(state.hostile_share[1:])

    def _read_stores(
        self, row: FloatArray, state: SimulationState, noise: FloatArray, offered: FloatArray, busy: FloatArray
    ) -> None:
        bulk, io, write_failing = np.array((state.bulk, state.io, state.write_failing))
        ordinary = np.maximum(0.0, offered - bulk) * self._response_bytes
        sent = ordinary + bulk * 1000 * self._company.company.bulk_read_kb
        row[:, _EGRESS] = sent * (1 + noise[:, 12])
        row[:, _IO_LATENCY] = self._io_ms * (io * (1 + 0.6 * busy)) * (1 + noise[:, 8])
        row[:, _WRITE_ERRORS] = self._writes * write_failing * offered * (1 + noise[:, 9])

    def _read_identities(self, row: FloatArray, state: SimulationState, noise: FloatArray) -> None:
        row[:, COLUMN["identity_call_rate"]] = np.array(state.identity_calls) * (1 + noise[:, 13])
        ordinary = 0.04 * np.exp(noise[:, 10] * 12)
        row[:, COLUMN["auth_failure_rate"]] = np.array(state.denials) * (1 + noise[:, 11]) + ordinary
