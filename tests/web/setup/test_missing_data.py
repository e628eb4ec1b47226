"""`init`, `doctor` and the Setup page never present a failed reading as a system without services."""

import asyncio
from dataclasses import dataclass
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Topology
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.server.cli import build_command_line
from incident_commander.telemetry.sources import Sources
from incident_commander.web.setup.checks import discover_services
from incident_commander.web.setup.coverage import read_coverage
from incident_commander.web.views.setup import checklist as setup

from .discovered import SHOP, Discovered

REFUSAL = Gap(signal="topology", reason="the server answered 503", remedy="check its log")
EXPLANATION = "the server answered 503; check its log"


@dataclass
class Source(Discovered):
    """A source that passes its connection test. The reading of its topology then has the given outcome."""

    outcome: str

    async def topology(self):
        if self.outcome == "hangs":
            await asyncio.Event().wait()
        if self.outcome == "fails":
            raise SourceUnavailable(REFUSAL)
        return SHOP.updated({"gaps": (REFUSAL,)}) if self.outcome == "partial" else Topology()


def sources_that(outcome):
    return Sources(every=(Source(outcome),), topology=(Source(outcome),))


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)

    def with_source(outcome, *words):
        monkeypatch.setattr(
            "incident_commander.server.connections.create_configured_sources", lambda *_: sources_that(outcome)
        )
        if outcome == "hangs":
            monkeypatch.setattr("incident_commander.server.cli.init.SEARCH_SECONDS", 0.05)
        return CliRunner().invoke(build_command_line([words[0]]), words)

    return with_source


@pytest.mark.parametrize(("outcome", "reason"), [("hangs", "was stopped. Try again"), ("fails", EXPLANATION)])
def test_init_explains_a_failed_search_and_saves_no_empty_result(run, tmp_path, outcome, reason):
    (tmp_path / "topology.toml").write_text("mine")
    done = run(outcome, "init", "--no-input", "--overwrite")
    assert "No service was found" not in done.output
    assert reason.lower() in done.output.lower()
    assert "The services could not be read." in done.output
    assert (tmp_path / "topology.toml").read_text() == "mine"
    assert sorted(path.name for path in tmp_path.glob("*.toml")) == ["policy.toml", "topology.toml"]
    assert done.exit_code == 1


def test_init_writes_the_services_that_the_user_names_although_the_search_failed(run, tmp_path):
    done = run("fails", "init", "--no-input", "--service", "billing")
    assert EXPLANATION in done.output.lower()
    assert '[services."billing"]' in (tmp_path / "topology.toml").read_text()
    assert done.exit_code == 0


def test_init_says_what_to_do_if_there_really_are_no_services(run, tmp_path):
    done = run("empty", "init", "--no-input")
    assert "No service was found in the metrics of the last 10 minutes. Connect a Prometheus" in done.output
    assert (tmp_path / "topology.toml").exists()
    assert done.exit_code == 0


async def test_a_partial_answer_is_reported_with_its_reason():
    discovery = await discover_services(sources_that("partial"))
    assert "Found 4 services: cache, db, proxy, web. The list may be incomplete" in discovery.summary
    assert EXPLANATION in discovery.rows[-1].detail.lower()


def test_doctor_does_not_call_unreadable_telemetry_empty(run):
    done = run("fails", "doctor", "--services")
    assert done.output.startswith("The services could not be read.")
    assert EXPLANATION in done.output


async def test_the_setup_page_shows_unreadable_services_as_a_problem():
    coverage = await read_coverage(sources_that("fails").live(DenyAll()))
    latest = SimpleNamespace(coverage=coverage, refresh=lambda _: True)
    operations = SimpleNamespace(setup=SimpleNamespace(latest=latest, connections=SimpleNamespace(environment=None)))
    step = setup._services(operations)
    assert (step.state, step.status) == ("problem", "The services could not be read.")
    assert EXPLANATION in step.rows[0].detail.lower()
