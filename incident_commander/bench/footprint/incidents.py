"""Measures a server's memory while incidents are opened, paged, diagnosed and resolved.

The server has SQLite, one notification URL and no telemetry. Every incident has a service and an alert of its own, so
a cache that is keyed by either of them grows until it reaches its limit.
"""

import json
from collections.abc import Sequence
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from statistics import linear_regression

import httpx

from ..chaos.servers import open_http_receiver
from ..figures import BenchmarkFigure, build_figure
from ..performance.ingest import ENDPOINT
from ..performance.served import SERVED_SECONDS, Product, open_temporary_server

AT_ONCE = 10
"""How many incidents are open at the same time."""
MAX_GROWTH_KIB = 10
"""The growth per incident that counts as level. At 100 incidents a day, it is 30 MiB a month."""
_QUARTERS = 4


def measure_memory_growth(incidents: int, checkout: Path | None = None) -> list[BenchmarkFigure]:
    """Return the memory at the end of each quarter of the run, and its growth per incident in the second half.

    `checkout` is a checkout of another version to measure instead of this one. This works only on Linux.
    """
    counts = [*range(0, incidents, AT_ONCE), incidents]
    with open_http_receiver([]) as port:
        settings = {"IC_NOTIFY_URLS": json.dumps([f"json://127.0.0.1:{port}"])}
        with (
            open_temporary_server(settings=settings, checkout=checkout) as server,
            httpx.Client(base_url=server.url, timeout=SERVED_SECONDS) as client,
        ):
            mebibytes = [server.group.proportional_memory_mib()]
            for first, end in pairwise(counts):
                _run_incidents(server, client, range(first, end))
                mebibytes.append(server.group.proportional_memory_mib())
    version, last = ", previous version" if checkout else "", len(counts) - 1
    quarters = [last * quarter // _QUARTERS for quarter in range(_QUARTERS + 1)]
    growth_kib = 1024 * linear_regression(counts[last // 2 :], mebibytes[last // 2 :]).slope
    return [
        *(
            build_figure(f"memory (PSS) after {counts[index]:,} incidents{version}", "value", [mebibytes[index]], "MiB")
            for index in quarters
        ),
        build_figure(f"growth per incident{version}", "value", [growth_kib], "KiB", MAX_GROWTH_KIB, "the second half"),
    ]


def _run_incidents(server: Product, client: httpx.Client, numbers: Sequence[int]) -> None:
    """Open an incident for each number, wait until all are diagnosed, and then resolve them."""
    began = datetime.now(UTC).isoformat()
    services = [f"service-{number}" for number in numbers]
    labels = [{"alertname": name, "service": name, "cluster": name, "severity": "critical"} for name in services]

    def post(status: str) -> None:
        alerts = [{"status": status, "labels": alert_labels, "startsAt": began} for alert_labels in labels]
        client.post(ENDPOINT, json={"alerts": alerts}).raise_for_status()

    def count_incidents(status: str) -> int:
        answer = client.get("/api/incidents", params={"status": status, "limit": 1})
        return int(answer.raise_for_status().json()["total"])

    post("firing")
    server.group.wait_until(lambda: not count_incidents("open"), SERVED_SECONDS, "the diagnoses")
    post("resolved")
    server.group.wait_until(lambda: not count_incidents("escalated"), SERVED_SECONDS, "the end of the incidents")
