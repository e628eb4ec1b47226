"""`doctor --services` shows the graph, what is read of each service, and what each gap costs."""

import json

import pytest
from typer.testing import CliRunner

from incident_commander.core.telemetry import Inference, Observations, Service, Topology, Window
from incident_commander.server.cli import build_command_line
from incident_commander.web.setup.coverage import coverage_of
from incident_commander.web.views.setup.coverage import format_coverage
from tests.diagnosis.series import EPOCH, level, series

from ..setup.discovered import SHOP


def covered(topology, *metrics):
    read = tuple(series(service, metric, unit, level(9, 20, 1)) for service, metric, unit in metrics)
    return coverage_of(Observations(Window(start=EPOCH, end=EPOCH), EPOCH, read, topology=topology))


def test_a_service_that_only_the_topology_names_lacks_everything_else():
    coverage = covered(Topology(calls=(("web", "db"),)), ("web", "p90latency", "ms"), ("web", "CPUUtilization", ""))
    assert {each.service: each.read for each in coverage.services} == {
        "db": ("calls",),
        "web": ("latency", "cpu", "calls"),
    }
    assert "Without traces: a slow network" in format_coverage(coverage)
    assert "calls" not in coverage.costs


@pytest.mark.parametrize(
    ("metric", "read"),
    [
        ("error_ratio", ("errors",)),
        ("HTTPCode_Target_5XX_Count", ("errors",)),
        ("restarts", ()),
        ("unavailable_replicas", ()),
        ("rejected_connections_rate", ()),
        ("failed_status_checks", ()),
        ("client_error_ratio", ()),
    ],
)
def test_only_failed_requests_count_as_errors(metric, read):
    assert covered(Topology(), ("web", metric, "")).services[0].read == read


def test_a_probe_is_not_reported_as_latency():
    coverage = covered(Topology(), ("web", "probe_duration_ms", "ms"), ("web", "probe_failure_ratio", "ratio"))
    assert (coverage.services[0].read, coverage.services[0].is_probed) == ((), True)
    assert "Measured: only a probe" in format_coverage(coverage)


def test_the_graph_is_shown_with_its_reasons_and_without_machines_or_tools_as_services():
    metrics = [(name, "node_cpu_utilization", "ratio") for name in ("host-1", "host-2")]
    coverage = covered(SHOP, *metrics, ("blackbox", "cpu_cores", ""))
    printed = json.loads(coverage.model_dump_json())
    assert [each["service"] for each in printed["services"]] == ["cache", "db", "proxy", "web"]
    assert {each["name"] for each in printed["machines"]} == {"host-1", "host-2"}
    assert printed["ignored"] == {"blackbox": "It is an exporter."}
    text = format_coverage(coverage)
    assert "web (api on host-1)\n  Calls: db, cache (assumed).\n  Called by: proxy." in text
    assert "- web calls cache (assumed). It is the only cache." in text


def test_the_text_is_bounded_and_has_no_control_characters():
    names = [f"s{number}\x1b[2J\x9b" for number in range(1000)]
    topology = Topology(
        services=tuple(Service(name=name, kind="api", runs_on=(name,), aliases=(f"{name}!",)) for name in names),
        calls=tuple((names[0], name) for name in names[1:]),
        inferred=tuple(Inference(service=names[0], about="call", value=name, reason=name) for name in names[1:]),
    )
    coverage = covered(topology)
    lines = format_coverage(coverage).split("\n")
    assert (len(coverage.services), len(lines) < 400, all(map(str.isprintable, lines))) == (1000, True, True)
    assert any(line.startswith("Only 50 of 1,000 services are shown") for line in lines)


def test_without_sources_it_says_how_to_connect_one():
    done = CliRunner().invoke(build_command_line(["doctor"]), ["doctor", "--services"])
    assert done.exit_code == 1
    assert "No service was found" in done.output
    assert "Setup page" in done.output
