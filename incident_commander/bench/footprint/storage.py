"""Measures how much of the database a resolved incident with telemetry occupies.

A real server reads a real Prometheus and the log files of 25 services. Each incident is investigated, summarised and
resolved before the next one begins.
"""

import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path

import httpx

from incident_commander.core.base import get_utc_now

from ..figures import BenchmarkFigure, build_figure
from ..performance.large_window import FAILING, SERIES_PER_SERVICE, LargeWindow
from ..performance.prometheus import open_preloaded_prometheus
from ..performance.served import Product, open_temporary_workers

SERVICES, LINES_PER_SERVICE = 25, 1000
MAX_RATIO_TO_PREVIOUS = 1.1
_MAX_WAIT_SECONDS = 600.0
_USED_BYTES = (
    "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"
)
_SUMMARY_BYTES = "SELECT total(length(document)) FROM named_values WHERE name LIKE 'summary/' || ? || '%'"
_HAS_POSTMORTEM = "SELECT count(*) FROM ledger_events WHERE kind LIKE 'postmortem.%' AND incident_id = ?"


def measure_storage(previous: Path | None, incidents: int) -> list[BenchmarkFigure]:
    """Measure this version, and the checkout `previous` if there is one. Raises NotInstalled without Prometheus."""
    telemetry = LargeWindow(
        SERVICES * SERIES_PER_SERVICE, SERVICES * LINES_PER_SERVICE, get_utc_now(), LINES_PER_SERVICE
    )
    with (
        tempfile.TemporaryDirectory(prefix="incident-commander-bench-") as name,
        open_preloaded_prometheus(Path(name), telemetry.open_metrics()) as prometheus,
    ):
        settings = {
            "IC_PROMETHEUS_URL": prometheus,
            "IC_TOPOLOGY_FILE": str(telemetry.write_logs(Path(name))),
            "IC_RISK_SCAN_MINUTES": "0",
        }
        size_kb, detail = _measure_version(None, settings, Path(name, "current.db"), telemetry, incidents)
        figures = [build_figure("an incident with telemetry", "value", [size_kb], "kB", None, detail)]
        if previous is None:
            return figures
        previous_kb, detail = _measure_version(previous, settings, Path(name, "previous.db"), telemetry, incidents)
    return [
        *figures,
        build_figure("the same in the other version", "value", [previous_kb], "kB", None, detail),
        build_figure("against the other version", "value", [size_kb / previous_kb], "times", MAX_RATIO_TO_PREVIOUS),
    ]


def _measure_version(
    checkout: Path | None, settings: dict[str, str], file: Path, telemetry: LargeWindow, incidents: int
) -> tuple[float, str]:
    """Return the kilobytes that an incident adds, with its indexes, and a remark on the summary's part of them."""
    settings = {**settings, "IC_DATABASE_URL": f"sqlite:///{file}"}
    with open_temporary_workers(1, postgresql=False, checkout=checkout, settings=settings) as (product,):
        empty_bytes = _query(file, _USED_BYTES)
        resolved = [_run_incident(product, file, telemetry, number) for number in range(incidents)]
        used_bytes = _query(file, _USED_BYTES) - empty_bytes
        summary_bytes = sum(_query(file, _SUMMARY_BYTES, incident) for incident in resolved)
    return used_bytes / incidents / 1000, f"of which the summary takes {summary_bytes / incidents / 1000:.0f} kB"


def _run_incident(product: Product, file: Path, telemetry: LargeWindow, number: int) -> str:
    """Open an incident, resolve it when it has a summary, and return its ID when it has a postmortem."""
    labels = {
        "alertname": f"HighErrorRatio{number}",
        "service": FAILING,
        "cluster": f"c{number}",
        "severity": "critical",
    }
    alert = {"status": "firing", "labels": labels, "startsAt": telemetry.onset.isoformat()}
    incident = str(_send_alert(product, alert).json()["outcomes"][0]["incident_id"])
    product.group.wait_until(lambda: _query(file, _SUMMARY_BYTES, incident) > 0, _MAX_WAIT_SECONDS, "a summary")
    _send_alert(product, {**alert, "status": "resolved", "endsAt": get_utc_now().isoformat()})
    product.group.wait_until(lambda: _query(file, _HAS_POSTMORTEM, incident) > 0, _MAX_WAIT_SECONDS, "a postmortem")
    return incident


def _send_alert(product: Product, alert: object) -> httpx.Response:
    url = f"{product.url}/api/alerts/alertmanager"
    return httpx.post(url, json={"alerts": [alert]}, timeout=_MAX_WAIT_SECONDS).raise_for_status()


def _query(file: Path, statement: str, *parameters: str) -> float:
    with closing(sqlite3.connect(file)) as connection:
        return float(connection.execute(statement, parameters).fetchone()[0])
