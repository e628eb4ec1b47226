"""A real Prometheus is read as it was hours ago: the alerts that fired, and metrics that it no longer gets."""

import time
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from tests.loopback.monitoring import prometheus

from .past import Past

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("external_programs")]


async def test_alerts_and_metrics_of_hours_ago_are_found(tmp_path: Path) -> None:
    past = Past(end=time.time() // 120 * 120 - 4 * 3600)
    past.gauge("process_resident_memory_bytes", "then", 1e8, job="orders")
    past.gauge("ALERTS", "then", lambda seconds: 1 if seconds >= 600 else "", alertname="Big", alertstate="firing")
    past.gauge("ALERTS", "then", 1, alertname="Almost", alertstate="pending")
    with prometheus(tmp_path / "prometheus", history=past.text()) as server:
        source = PrometheusSource(PrometheusAt(server.url, match='world="then"'))
        metrics = await source.metrics(past.window)
        (firing,) = await source.firings(Window(start=past.window.end - timedelta(days=1), end=past.window.end))
        await source.close()
    assert {each.service for each in metrics} == {"orders"}
    assert firing.labels == {"alertname": "Big", "world": "then"}
    assert (firing.start, firing.end) == (convert_epoch_to_utc(past.start + 600), past.window.end)
