"""Measures the CPU and the memory that the server's process uses."""

import time
from dataclasses import dataclass, field

from prometheus_client import ProcessCollector

from incident_commander.core.base import Value
from incident_commander.core.texts.wording import format_quantity

MIN_INTERVAL_SECONDS, MAX_INTERVAL_SECONDS = 1.0, 60.0
"""The limits of the interval over which CPU use is averaged. A shorter one is noisy, and a longer one is outdated."""


class ServerLoad(Value):
    """The CPU use and the resident memory of the server's process. A field says so if it has no measurement."""

    cpu: str = "being measured"
    memory: str = "not available"


@dataclass(slots=True)
class LoadMeter:
    """Measures this process. Its CPU use is the average since the previous measurement."""

    _measured_at: float = field(default_factory=time.monotonic)
    _cpu_seconds: float = field(default_factory=time.process_time)
    _load: ServerLoad = field(default_factory=ServerLoad)

    def measure(self) -> ServerLoad:
        """Return the current load. Memory is available only on Linux."""
        now, cpu_seconds = time.monotonic(), time.process_time()
        interval_seconds = now - self._measured_at
        if interval_seconds >= MIN_INTERVAL_SECONDS:
            share = (cpu_seconds - self._cpu_seconds) / interval_seconds
            is_recent = interval_seconds <= MAX_INTERVAL_SECONDS
            self._load = ServerLoad(cpu=f"{share:.0%} of one core") if is_recent else ServerLoad()
            self._measured_at, self._cpu_seconds = now, cpu_seconds
        for metric in ProcessCollector(registry=None).collect():
            if metric.name == "process_resident_memory_bytes":
                return self._load.updated({"memory": format_quantity(metric.samples[0].value, "bytes")})
        return self._load
