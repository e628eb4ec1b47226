"""Only the server's topology file connects log files, and they work beside a log server."""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Topology
from incident_commander.diagnosis.logs.patterns import find_rising_patterns
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.server.health import build_telemetry_rows
from incident_commander.telemetry.case_folder import read_case
from incident_commander.telemetry.prometheus.queries import load_queries
from incident_commander.telemetry.source import SourceMisconfigured
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.setup.starter_files import build_starter_files
from tests.running import REPOSITORY

from ..loki.server import fake_loki
from ..loki.test_logs import ago
from ..test_topology_file import file
from .logs import AT, line

LISTED = '[services.web]\nlogs = "web.log"\n'


async def test_a_past_incident_is_observed_with_its_counts_and_without_secrets(tmp_path: Path) -> None:
    error = "ERROR cannot reach postgres://shop:hunter22@db/shop"
    (tmp_path / "web.log").write_bytes(b"".join(line(error, at) for at in (-9000, -600, *range(20), 900)))
    sources = create_telemetry_sources(Settings(topology_file=file(tmp_path, LISTED)), NoTelemetry())
    seen, _ = await collect_telemetry(sources.live(DenyAll()), AT, AT + timedelta(minutes=5))
    (pattern,) = find_rising_patterns(seen.logs, seen.window.start, AT, seen.window.end)
    assert (pattern.service, pattern.before, pattern.after) == ("web", 1, 20)
    assert "hunter22" not in pattern.sentence
    assert not [gap for gap in seen.gaps if gap.signal == "logs"]
    assert {row.name: row.state for row in build_telemetry_rows(await sources.check())}["log files"] == "ok"


async def test_files_are_read_beside_a_log_server(tmp_path: Path) -> None:
    now = datetime.now(UTC)
    (tmp_path / "web.log").write_text(f"{(now - timedelta(minutes=4)).isoformat()} ERROR from the file")
    with fake_loki() as loki:
        loki.push(ago(5), "error: from Loki", app="cart")
        sources = create_telemetry_sources(
            Settings(loki_url=loki.url, topology_file=file(tmp_path, LISTED)), NoTelemetry()
        )
        seen, _ = await collect_telemetry(sources.live(DenyAll()), now - timedelta(minutes=6), now)
        await sources.close()
    assert [each.message for each in seen.logs] == ["error: from Loki", "ERROR from the file"]


def test_the_example_in_the_manual_connects_logs(tmp_path: Path) -> None:
    example = (REPOSITORY / "docs/integrations/log-files.md").read_text().split("```toml")[1].split("```")[0]
    assert len(create_telemetry_sources(Settings(topology_file=file(tmp_path, example)), NoTelemetry()).logs) == 1


@pytest.mark.parametrize("key", ["logs", "journal"])
def test_the_prometheus_queries_file_cannot_list_logs(tmp_path: Path, key: str) -> None:
    with pytest.raises(SourceMisconfigured, match=f"{key}: unknown key"):
        load_queries(file(tmp_path, f'[services.web]\n{key} = ["web"]'))


def test_a_discovered_name_cannot_add_logs_to_the_starter_topology(tmp_path: Path) -> None:
    name = 'web"]\nlogs = "web.log"\n[services."other'
    (text,) = (each.text for each in build_starter_files([name], Topology()) if each.setting == "topology_file")
    assert create_telemetry_sources(Settings(topology_file=file(tmp_path, text)), NoTelemetry()).logs == ()


def test_a_case_folder_cannot_list_logs(tmp_path: Path) -> None:
    (tmp_path / "context").mkdir()
    (tmp_path / "web.log").write_bytes(line("ERROR private"))
    (tmp_path / "alert.json").write_text(json.dumps({"service": "web", "fired_at": AT.isoformat()}))
    services = [{"name": "web", "logs": [str(tmp_path / "web.log")]}]
    (tmp_path / "context/topology.json").write_text(json.dumps({"services": services, "calls": []}))
    file(tmp_path, LISTED)
    seen = read_case(tmp_path).observations
    assert ([each.name for each in seen.topology.services], seen.logs) == (["web"], ())
