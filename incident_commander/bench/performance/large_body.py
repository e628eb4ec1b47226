"""Measures the time and memory that a running server needs for request bodies just below the size limit."""

import json
import os
import re
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

import httpx

from .served import Product

BODY_BYTES = 63 * 2**20
PROBE_PAUSE_SECONDS = 0.02
ANSWER_SECONDS = 600.0


@dataclass(frozen=True, slots=True)
class LargeBodyCost:
    """The server's responses to large request bodies, and the resources used to process them.

    Attributes:
        statuses: The status of each request.
        problem: The error in the first response. Empty if the request was accepted.
        wall_seconds: The time from the first byte sent to the last response.
        cpu_seconds: The CPU time of all processes of the server.
        memory_before_mb: The resident memory of the server's largest process, before the requests.
        peak_memory_mb: The highest resident memory of that process.
        slowest_probe_seconds: The longest response time of `/health/live` during the requests.
    """

    statuses: tuple[int, ...]
    problem: str
    wall_seconds: float
    cpu_seconds: float
    memory_before_mb: float
    peak_memory_mb: float
    slowest_probe_seconds: float


def measure_large_body(
    product: Product, shape: str = "empty alerts", path: str = "/api/alerts/alertmanager", at_once: int = 1
) -> LargeBodyCost:
    """Post `at_once` copies of a body from SHAPES in parallel. This needs Linux, because memory is read from /proc."""
    body = SHAPES[shape]()
    processes = [Path(f"/proc/{pid}") for pid in product.group.members()]
    for process in processes:
        (process / "clear_refs").write_text("5")  # resets the peak
    before = {process: _peak_mb(process) for process in processes}
    slowest = 0.0
    with httpx.Client(base_url=product.url, timeout=ANSWER_SECONDS) as client, ThreadPoolExecutor(at_once) as senders:
        cpu_before, began = read_cpu_seconds(processes), time.perf_counter()
        sent = [senders.submit(client.post, path, content=body) for _ in range(at_once)]
        while wait(sent, PROBE_PAUSE_SECONDS).not_done:
            slowest = max(slowest, client.get("/health/live").elapsed.total_seconds())
        wall_seconds = time.perf_counter() - began
    answers = [each.result() for each in sent]
    largest = max(processes, key=_peak_mb)
    return LargeBodyCost(
        statuses=tuple(answer.status_code for answer in answers),
        problem="" if answers[0].is_success else answers[0].json().get("fault", answers[0].json()["error"])["problem"],
        wall_seconds=wall_seconds,
        cpu_seconds=read_cpu_seconds(processes) - cpu_before,
        memory_before_mb=before[largest],
        peak_memory_mb=_peak_mb(largest),
        slowest_probe_seconds=slowest,
    )


def read_cpu_seconds(processes: list[Path]) -> float:
    """Return the CPU time that some processes, given as folders in /proc, have used."""
    fields = [(process / "stat").read_text().rpartition(") ")[2].split() for process in processes]
    return sum(int(each[11]) + int(each[12]) for each in fields) / os.sysconf("SC_CLK_TCK")


def _peak_mb(process: Path) -> float:
    (kib,) = re.findall(r"VmHWM:\s*(\d+)", (process / "status").read_text())
    return int(kib) * 1024 / 1e6


def _build_repeated_body(start: bytes, entry: bytes, end: bytes) -> bytes:
    return start + (entry + b",") * (BODY_BYTES // (len(entry) + 1)) + entry + end


def _labels(count: int) -> bytes:
    return b'{"labels":{%s}}' % b",".join(b'"label_%07d":"value-%07d"' % (each, each) for each in range(count))


def _valid_alerts() -> bytes:
    labels = {"alertname": "PodDown", "service": "shop", "severity": "warning"}
    labels |= {f"label_{number}": f"value-{number}" for number in range(20)}
    annotations = {"description": 'The pod is "down", see [the runbook], {now}. ' * 51}
    alerts = [{"labels": labels | {"pod": f"shop-{number}"}, "annotations": annotations} for number in range(20_000)]
    return json.dumps({"status": "firing", "alerts": alerts}).encode()


SHAPES: dict[str, Callable[[], bytes]] = {
    "empty alerts": lambda: _build_repeated_body(b'{"alerts":[', b"{}", b"]}"),
    "a list": lambda: _build_repeated_body(b"[", b"{}", b"]"),
    "another key": lambda: _build_repeated_body(b'{"alerts":[],"other":{"inner":[', b"1.5", b"]}}"),
    "one alert's labels": lambda: b'{"alerts":[%s]}' % _labels(2_000_000),
    "many alerts' labels": lambda: _build_repeated_body(b'{"alerts":[', _labels(1_000), b"]}"),
    "short lists": lambda: _build_repeated_body(
        b"[", b"[%s]" % b",".join([b"[%s]" % b",".join([b'"ab"'] * 190)] * 190), b"]"
    ),
    "deep nesting": lambda: b"[" * BODY_BYTES,
    "UTF-16": lambda: ('{"alerts":[' + "{}," * (BODY_BYTES // 6) + "{}]}").encode("utf-16"),
    "valid alerts": _valid_alerts,
}
"""The request bodies by name. Only the last one, with 20,000 alerts in 60 MB, should be accepted."""
