"""Measures how many investigations one and three workers finish in a minute, and what a killed worker loses.

The telemetry comes from a real Prometheus server, behind a proxy that delays every query.
"""

import contextlib
import os
import tempfile
import time
from collections.abc import Iterator
from datetime import datetime, timedelta
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import httpx
import psycopg

from incident_commander.core.base import get_utc_now
from incident_commander.core.texts.wording import format_count

from ..chaos.installation import open_installation
from ..chaos.servers import open_http_server
from ..figures import BenchmarkFigure, build_figure
from ..process_group import NeverHappened, wait_until
from .growth import open_growth_prometheus
from .large_body import read_cpu_seconds

QUERY_SECONDS = 0.2
SERVICES = tuple(f"service-{number}" for number in range(20))
_STUCK_SECONDS = 120.0
"""If no investigation finishes for this long, the remaining ones count as lost."""
_WARM_UP_SECONDS = 15.0
"""The time that the workers get to start their analysis processes and offer their slots."""

FINISHED_QUERY = "SELECT count(*) FROM ledger_events WHERE key = incident_id || '/communicate/stage.finished/1'"
_DOUBLED = """
    SELECT count(*) FROM (
        SELECT 1 FROM ledger_events GROUP BY incident_id
        HAVING count(*) FILTER (WHERE kind = 'diagnosis.made')
            > 1 + count(*) FILTER (WHERE key LIKE incident_id || '/investigation/%')
    ) AS doubled
"""


def measure_investigations(incidents: int, *, kill_leader: bool = False) -> list[BenchmarkFigure]:
    """Open `incidents` for each worker at once, and measure their first investigations.

    Raises:
        NotInstalled: PostgreSQL or Prometheus is missing.
    """
    began = get_utc_now() - timedelta(minutes=15)
    with (
        tempfile.TemporaryDirectory(prefix="incident-commander-bench-") as name,
        open_growth_prometheus(Path(name), SERVICES, began, timedelta(hours=1)) as prometheus,
        open_delaying_proxy(prometheus) as url,
    ):
        one = _measure(url, began, 1, incidents, victim=None)
        return one + _measure(url, began, 3, 3 * incidents, victim=0 if kill_leader else 1)


def _measure(url: str, began: datetime, workers: int, incidents: int, victim: int | None) -> list[BenchmarkFigure]:
    with open_installation(short=True) as site:
        site.use_postgresql()
        site.settings |= {"IC_PROMETHEUS_URL": url, "IC_RISK_SCAN_MINUTES": "0"}
        groups = [site.start().group for _ in range(workers)]
        time.sleep(_WARM_UP_SECONDS)
        database = site.stack.enter_context(psycopg.connect(site.database_url, autocommit=True))

        def count(query: str) -> int:
            return int(database.execute(query.encode()).fetchall()[0][0])

        def finished(wanted: int) -> tuple[int, float]:
            with contextlib.suppress(NeverHappened):
                while (done := count(FINISHED_QUERY)) < wanted:
                    wait_until(lambda: count(FINISHED_QUERY) > done, _STUCK_SECONDS, "another investigation")
            return count(FINISHED_QUERY), time.monotonic()

        def used() -> list[float]:
            return [read_cpu_seconds([Path(f"/proc/{pid}") for pid in group.members()]) for group in groups]

        site.post("/api/alerts/alertmanager", {"alerts": [build_alert(number, began) for number in range(incidents)]})
        # The rates leave out the first eighth, which discovers the metrics, and the last, which leaves slots empty.
        (first, start), cpu_before, machine_before = finished(incidents // 8), used(), _machine_ticks()
        last, end = finished(incidents * (7 if victim is None else 4) // 8)
        cpu = [after - before for before, after in zip(cpu_before, used(), strict=True)]
        idle, ticks = (after - before for before, after in zip(machine_before, _machine_ticks(), strict=True))
        done, name = max(1, last - first), format_count(workers, "worker")
        rate, busy = 60 * (last - first) / (end - start), 100 * (1 - idle / max(1, ticks))
        figures = [
            build_figure(
                f"{name}: investigations", "value", [rate], "a minute", None, f"{done} in {end - start:.0f} s"
            ),
            build_figure(f"{name}: leader's CPU", "value", [cpu[0] / done], "s", None, "per investigation"),
            build_figure(f"{name}: all workers' CPU", "value", [sum(cpu) / done], "s", None, "per investigation"),
            build_figure(
                f"{name}: machine busy", "value", [busy], "%", None, f"of {os.cpu_count()} cores, all programs"
            ),
        ]
        if victim is not None:
            groups[victim].kill()
            (most, then), (total, over) = finished(incidents * 7 // 8), finished(incidents)
            rate, killed = 60 * (most - last) / (then - end), "a follower" if victim else "the leader"
            detail = f"{most - last} in {then - end:.0f} s; the last one after {over - end:.0f} s"
            figures.append(build_figure(f"after kill -9 of {killed}", "value", [rate], "a minute", None, detail))
        else:
            total, _ = finished(incidents)
        return [
            *figures,
            build_figure(f"{name}: lost", "value", [incidents - total], "", 0, f"of {incidents} investigations"),
            build_figure(f"{name}: doubled", "value", [count(_DOUBLED)], "", 0),
        ]


def build_alert(number: int, began: datetime) -> dict[str, object]:
    """Return an alert that opens its own incident. The start times differ, so that few queries can be shared."""
    service, place = SERVICES[number % len(SERVICES)], f"place-{number}"
    labels = {"alertname": f"Errors{number}", "service": service, "cluster": place, "env": place, "severity": "warning"}
    starts_at = began + timedelta(seconds=30 * (number % len(SERVICES)))
    return {"status": "firing", "labels": labels, "startsAt": starts_at.isoformat()}


@contextlib.contextmanager
def open_delaying_proxy(url: str) -> Iterator[str]:
    """Start a proxy that passes each request on to `url` after QUERY_SECONDS, and yield its URL."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"] or 0))
            time.sleep(QUERY_SECONDS)
            headers = {"Content-Type": self.headers["Content-Type"] or "text/plain", "Accept-Encoding": "identity"}
            answer = client.request(self.command, url + self.path, content=body, headers=headers)
            self.send_response_only(answer.status_code)
            self.send_header("Content-Type", answer.headers.get("Content-Type", "text/plain"))
            self.send_header("Content-Length", str(len(answer.content)))
            self.end_headers()
            self.wfile.write(answer.content)

        def do_POST(self) -> None:
            self.do_GET()

        def handle(self) -> None:
            with contextlib.suppress(ConnectionError):  # its worker was killed
                super().handle()

    with httpx.Client(trust_env=False, timeout=60) as client, open_http_server(Handler) as port:
        yield f"http://127.0.0.1:{port}"


def _machine_ticks() -> tuple[int, int]:
    """Return the idle and the total clock ticks of all cores."""
    ticks = [int(each) for each in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)
