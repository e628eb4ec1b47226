import copy
import dataclasses
from datetime import timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.policy.policy import DenyAll

from . import archive, scoring
from .connected import connected
from .discovery_scores import score_discovery
from .prometheus import over_time
from .prometheus.promql import _compiled
from .prometheus.vectors import Unsupported
from .replay import ReplayFailed, replay
from .reports import replay_text
from .toy import ALERTED, LOG, OFF, ON, START, toy_recording, toy_system

pytestmark = pytest.mark.usefixtures("long_computation")


async def test_the_sources_see_only_what_had_happened_by_their_moment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("IC_PROMETHEUS_MATCH", 'job="none"')
    async with connected(toy_system(tmp_path), toy_recording(), ON - 1) as (sources, scene):
        live, log = sources.live(DenyAll()), scene.folder / LOG.lstrip("/")
        window = Window(start=scene.now() - timedelta(hours=1), end=scene.now() + timedelta(hours=1))

        async def worst_errors() -> float:
            return max(each.values.max() for each in await live.metrics.metrics(window) if each.metric == "error_ratio")

        assert (await worst_errors(), log.exists()) == (0, False)
        scene.move_to(ON + 100)
        assert await worst_errors() == 1
        assert (len(log.read_text().splitlines()), log.stat().st_mtime) == (20, ON + 96)
        assert max(line.at for line in await live.logs.logs(window)).timestamp() == ON + 96


async def test_the_caches_of_the_sources_expire_by_the_simulated_clock(tmp_path: Path) -> None:
    async with connected(toy_system(tmp_path), toy_recording(), START + 120) as (sources, scene):
        topology, asked = sources.live(DenyAll()).topology, []
        for moment in (START + 120, START + 121, START + 900):
            scene.move_to(moment)
            assert ("web", "stock") in (await topology.topology()).calls
            asked.append(len(scene.prometheus.requests))
    assert asked[0] == asked[1] < asked[2]


async def test_an_alert_is_diagnosed_when_it_arrives_and_at_the_end_of_the_replay(tmp_path: Path) -> None:
    system = toy_system(tmp_path)
    replayed = await replay(system, toy_recording(), until=ALERTED + 20)
    assert [(answer.at, answer.diagnosis.cause.service) for answer in replayed.answers] == [
        (ALERTED, "stock"),
        (ALERTED + 20, "stock"),
    ]
    assert [record.incident.ended_at for record in replayed.incidents] == [None]
    assert "web -> stock" in replay_text(system, replayed)
    assert replayed.answers[0].explanation in replay_text(system, replayed)


async def test_a_failing_agent_fails_the_replay(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(diagnosis, "examine", lambda case: 1 / 0)
    with pytest.raises(ReplayFailed, match="agent failed"):
        await replay(toy_system(tmp_path), toy_recording(), until=ALERTED)


async def test_a_query_that_cannot_be_answered_fails_the_replay_even_if_the_error_is_caught(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def read_and_go_on() -> None:
        async with connected(toy_system(tmp_path), toy_recording(), OFF) as (sources, scene):
            with pytest.raises(Unsupported):
                await sources.metrics[0].metrics(Window(start=scene.now() - timedelta(hours=1), end=scene.now()))

    _compiled.cache_clear()
    monkeypatch.delitem(over_time.FUNCTIONS, "rate")
    with pytest.raises(Unsupported, match="the function rate"):
        await read_and_go_on()


def test_discovery_is_scored_without_a_diagnosis(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    system = toy_system(tmp_path)
    archive.pack(system, [toy_recording()])
    monkeypatch.delattr(diagnosis, "examine")
    totals = scoring.discover(system)["totals"]
    graph = {"strangers": [], "found": 0.5, "observed": 0.5, "false": 0, "services_per_program": 1}
    assert totals == graph | {"incidents_per_fault": 1, "with_several_faults": 0, "faults_merged": 0}


@pytest.mark.parametrize(("second_job", "merged"), [("stock", 1), ("db", 0)])
async def test_an_incident_with_alerts_of_two_faults_is_counted_and_does_not_lower_the_incidents_per_fault(
    tmp_path: Path, second_job: str, merged: int
) -> None:
    system, crash = toy_system(tmp_path), toy_recording()
    request = copy.deepcopy(crash.requests[0])
    request["body"]["alerts"][0]["labels"] = {"alertname": "SlowQueries", "job": second_job, "severity": "critical"}
    lock = dataclasses.replace(crash, faults=[crash.faults[0] | {"name": "lock"}], requests=[request])
    both = dataclasses.replace(crash, faults=[*crash.faults, *lock.faults], requests=[*crash.requests, request])
    alone = {"crash": crash, "lock": lock}
    score = score_discovery(system, await replay(system, both, diagnose=False), lambda _, name: alone[name])
    totals = scoring.discovery_totals([dataclasses.asdict(score)])
    assert (totals["faults_merged"], totals["incidents_per_fault"]) == (merged, 1)
