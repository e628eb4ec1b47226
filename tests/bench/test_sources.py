"""`bench sources` measures a whole scan, and says so if it cannot."""

import pytest

from incident_commander.bench.performance.sources import FLEET_SERVICES, measure_telemetry_sources, scan_fleet
from incident_commander.core.base import get_utc_now
from incident_commander.diagnosis.risks import assess_capacity_risk

from ..running import require_program


def test_without_prometheus_only_the_scan_is_not_measured(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    long_line, busy_loki, scan = measure_telemetry_sources()
    assert (long_line.samples, busy_loki.samples) == (1, 1)
    assert (scan.measured, scan.detail) == (None, "install prometheus")


@pytest.mark.full
@pytest.mark.usefixtures("external_programs")
def test_one_scan_reads_a_thousand_services(tmp_path):
    require_program("prometheus")
    read, _ = scan_fleet(tmp_path)
    assert (len(read.found), read.cursor, read.gaps) == (6 * FLEET_SERVICES, "", ())
    assert min(each.series.values.size for each in read.found) > 250
    assert not any(assess_capacity_risk(each, get_utc_now()) for each in read.found)
