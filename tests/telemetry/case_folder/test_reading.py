"""A case folder carries all that a live diagnosis sees: alerts with their signals, instances, units and gaps."""

import gzip
from dataclasses import replace
from datetime import timedelta
from decimal import Decimal
from pathlib import Path

import numpy as np
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import AlertSignal, Gap, Window
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.telemetry.case_folder import CaseFolder, documents, metrics, read_case, write_case
from incident_commander.web.views.terminal.case_report import diagnose_folder

from .cases import small_case
from .test_writing import assert_same

ORDERS, FRONTEND = ServiceName("orders"), ServiceName("frontend")


def live_case(folder: Path) -> CaseFolder:
    """The small case with everything that only a live reading has, and without a log source."""
    case = read_case(small_case(folder))
    seen, fired = case.observations, case.alert.fired_at
    pool = replace(seen.metrics[2], unit="count", reach=60.0, source="Prometheus", help="Connections in use.")
    uneven = replace(pool, metric='queue_depth{queue="mail"}', timestamps=pool.timestamps + np.arange(90) % 3 / 10)
    observed = replace(
        seen,
        window=Window(start=fired - timedelta(hours=2), end=fired + timedelta(minutes=30)),
        onset_hint=fired - timedelta(minutes=1),
        metrics=(pool, seen.metrics[3], *seen.metrics[:2]),
        logs=(),
        changes=tuple(
            change.updated({"source": "CI", "failure": "Its pods crash." if change.kind == "deploy" else ""})
            for change in seen.changes
        ),
        gaps=(Gap(signal="logs", reason="no logs are connected", remedy="connect a log source"),),
        sources=(("metrics", ORDERS, "Prometheus"),),
        alerts=(
            AlertSignal("PoolFull", ORDERS, fired, "Full.", (("a", "b"),), "used > 45", ("used",), pool, 45, "above"),
            AlertSignal("Slow", FRONTEND, fired + timedelta(minutes=1), is_trusted=True),
            AlertSignal("Slow", ORDERS, fired + timedelta(minutes=2)),
        ),
        instances=(replace(pool, instance="orders-1"), replace(pool, instance="orders-2")),
        discovered=(uneven,),
    )
    assumed = Provenance(kind="assumed", source="business.toml")
    impact = Impact(failed_share=0.4, requests_per_second=300, usd_per_minute=Decimal("1.5"), provenance=assumed)
    return CaseFolder(case.alert, observed, impact, observed.window.end)


@pytest.mark.parametrize("compress", [False, True])
def test_a_written_case_is_the_same_and_has_the_same_diagnosis(tmp_path: Path, compress: bool) -> None:
    case = live_case(tmp_path / "one")
    write_case(tmp_path / "other", case, compress=not compress)
    write_case(tmp_path / "other", case, compress=compress)
    again = diagnose_folder(tmp_path / "other")
    assert_same(case.observations, again.case.observations)
    assert (again.case.impact, again.case.diagnosed_at) == (case.impact, case.diagnosed_at)
    assert again.case.alerting == {ORDERS: case.alert.fired_at, FRONTEND: case.alert.fired_at + timedelta(minutes=1)}
    assert again.findings == diagnose_from_telemetry(case.observations, case.alerting, case.impact)
    assert (tmp_path / "other" / "metrics.csv").exists() is not compress


def test_a_plain_alert_has_the_series_of_its_metric_as_its_signal(tmp_path: Path) -> None:
    case = read_case(small_case(tmp_path))
    (alert,) = case.observations.alerts
    assert (alert.name, alert.metrics, alert.text) == ("orders-pool", ("db_pool_in_use",), case.alert.summary)
    assert (alert.threshold, alert.direction, alert.is_trusted) == (45, "above", False)
    assert alert.series is not None
    assert (alert.series.service, alert.series.metric) == ("orders", "db_pool_in_use")
    assert (case.alerting, case.impact, case.diagnosed_at) == ({ORDERS: case.alert.fired_at}, None, None)


@pytest.mark.parametrize("small_bytes", [0, 2**20])
def test_an_instance_column_keeps_instances_apart_and_gives_the_service_one_series(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, small_bytes: int
) -> None:
    monkeypatch.setattr(metrics, "SMALL_BYTES", small_bytes)
    rows = ("cpu,10,a", "cpu,30,b", "rps,1,a", "rps,2,b", "latency,1,a", "latency,9,b", "latency,8,", "disk,5,a")
    lines = [f"2026-03-02T09:5{minute}:00Z,orders,{row}\n" for minute in range(3) for row in rows]
    (small_case(tmp_path) / "metrics.csv").write_text("timestamp,service,metric,value,pod\n" + "".join(lines))
    seen = read_case(tmp_path).observations
    whole = {(each.metric, each.instance): each.values.tolist() for each in seen.metrics}
    assert whole == {("cpu", ""): [20] * 3, ("rps", ""): [3] * 3, ("latency", ""): [8] * 3, ("disk", ""): [5] * 3}
    assert [(each.metric, each.instance, each.values[0]) for each in seen.instances] == [
        ("cpu", "a", 10), ("cpu", "b", 30), ("latency", "a", 1), ("latency", "b", 9), ("rps", "a", 1), ("rps", "b", 2),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("name", "content", "reason"),
    [
        ("metrics.csv.gz", b"plain", "the file cannot be unpacked"),
        ("series.ndjson.gz", gzip.compress(b"{}\n" * 99)[:-12], "the file cannot be unpacked"),
        ("series.ndjson.gz", gzip.compress(b" " * 200_000), "it unpacks to more than 100,000 bytes"),
        ("series.ndjson", b'{"service": "a", "metric": "m", "values": [1, 2]}', "each value needs one time"),
        ("alert_signals.ndjson", b'{"name": "Slow", "fired_at": "soon"}', "'fired_at' is not valid"),
        ("reading.json", b"{}", "'window' is not valid"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_broken_file_of_an_export_is_a_gap(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, content: bytes, reason: str
) -> None:
    monkeypatch.setattr(documents, "MAX_UNPACKED_BYTES", 100_000)
    write_case(tmp_path / "other", live_case(tmp_path / "one"), compress=True)
    (tmp_path / "other" / name).write_bytes(content)
    gaps = diagnose_folder(tmp_path / "other").findings.diagnosis.gaps
    assert any(gap.reason.startswith(name) and reason in gap.reason for gap in gaps)
