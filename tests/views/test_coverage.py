"""`doctor --services` says what is read of each service, and what each gap costs."""

from typer.testing import CliRunner

from incident_commander.cli import command_line
from incident_commander.domain.telemetry import Observations, Topology, Window
from incident_commander.views.coverage import coverage_of, coverage_text

from ..analysis.series import EPOCH, level, series


def test_a_service_that_only_the_topology_names_lacks_everything_else():
    metrics = (series("web", "p90latency", "ms", level(9, 20, 1)), series("web", "CPUUtilization", "", level(9, 20, 1)))
    seen = Observations(Window(start=EPOCH, end=EPOCH), EPOCH, metrics, topology=Topology(calls=(("web", "db"),)))
    coverage = coverage_of(seen)
    assert {each.service: each.read for each in coverage.services} == {
        "db": ("calls",),
        "web": ("latency", "cpu", "calls"),
    }
    assert "Without traces: a slow network" in coverage_text(coverage)
    assert "calls" not in coverage.costs


def test_without_sources_it_says_how_to_connect_one():
    done = CliRunner().invoke(command_line(["doctor"]), ["doctor", "--services"])
    assert done.exit_code == 1
    assert "No service was found" in done.output
    assert "Setup page" in done.output
