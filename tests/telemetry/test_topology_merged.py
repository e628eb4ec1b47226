"""The calls that a file names are merged with the measured ones."""

from pathlib import Path

import pytest

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Gap, Topology
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.telemetry.merging import MergedTopology
from incident_commander.telemetry.prometheus import PrometheusAt, PrometheusSource
from incident_commander.telemetry.topology_file import TopologyFile
from incident_commander.telemetry.unconfigured import NoTelemetry

from .json_server import Reply, Request, json_server
from .test_topology_file import WRITTEN, file


def no_calls(asked: Request) -> Reply:
    if asked.path.endswith("/values"):
        return Reply('{"status":"success","data":[]}')
    return Reply('{"status":"success","data":{"resultType":"vector","result":[]}}')


async def test_a_prometheus_without_a_service_graph_is_no_gap_if_the_file_has_the_calls(tmp_path: Path) -> None:
    with json_server() as server:
        server.answer = no_calls
        source = PrometheusSource(PrometheusAt(server.url))
        merged = await MergedTopology([source, TopologyFile(file(tmp_path, WRITTEN))]).topology()
        with pytest.raises(SourceUnavailable) as alone:
            await MergedTopology([source]).topology()
        await source.close()
    assert len(merged.calls) == 5
    assert merged.gaps == ()
    assert "IC_TOPOLOGY_FILE" in alone.value.gap.remedy


class Down:
    """A source of topology that does not answer."""

    async def topology(self) -> Topology:
        raise SourceUnavailable(Gap(signal="topology", reason="it is down", remedy="start it"))


async def test_a_source_that_is_down_stays_a_gap(tmp_path: Path) -> None:
    merged = await MergedTopology([Down(), TopologyFile(file(tmp_path, WRITTEN))]).topology()
    assert len(merged.calls) == 5
    assert [gap.reason for gap in merged.gaps] == ["it is down"]


async def test_the_setting_connects_the_file(tmp_path: Path) -> None:
    sources = create_telemetry_sources(Settings(topology_file=file(tmp_path, WRITTEN)), NoTelemetry())
    (state,) = await sources.check()
    assert (state.name, state.state) == ("topology file topology.toml", "ok")
    assert state.detail.startswith("5 calls between 6 services")
    await sources.close()
