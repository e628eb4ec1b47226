"""The leader's choice of a worker, the terms that a follower must meet, and the reuse of its answers."""

import asyncio
import gc
from dataclasses import replace
from types import SimpleNamespace

from pydantic import SecretStr

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import Settings
from incident_commander.incidents.readings import SharedReading, obtain_agent_answer
from incident_commander.incidents.spreading.terms import Terms, find_worker_objection
from incident_commander.incidents.workers import Timed
from incident_commander.incidents.workflows.engine import create_workflow_pool
from incident_commander.incidents.workflows.queue import InvestigationQueue, Rank
from incident_commander.telemetry.source import LastSeen

from .test_queue import WARNING, desk, until


def terms(**settings):
    return Terms.of(Settings.model_construct().model_copy(update=settings))


async def test_the_leader_uses_its_own_slot_first_and_hands_out_only_free_slots_by_severity():
    queue, began = InvestigationQueue(1), []
    queue.offered = {"follower": 2}

    async def work(incident_id):
        began.append((incident_id, queue.turn_of(incident_id).worker))
        await asyncio.Future()

    queue.add("minor", Rank(3, False))
    for name in "abcd":
        queue.add(name, Rank(0, False))
    running = asyncio.create_task(queue.run(work))
    for _ in range(5):
        await asyncio.sleep(0)
    running.cancel()
    await asyncio.wait([running])
    assert began == [("a", ""), ("b", "follower"), ("c", "follower")]


async def test_work_that_was_taken_back_from_a_follower_occupies_a_slot_of_the_leader():
    async with desk(1) as at:
        at.queue.offered = {"follower": 1}
        await at.add(a=WARNING, b=WARNING, c=WARNING)
        at.queue.offered, at.queue.turn_of("b").taken_back = {}, True
        await at.finish("a")
        assert at.begun == ["a", "b"]
        await at.finish("b")
        assert at.begun == ["a", "b", "c"]


def test_a_follower_may_have_its_own_token_but_not_another_source_or_version():
    leader = terms(loki_url="http://a", loki_token=SecretStr("one"))
    assert find_worker_objection(terms(loki_url="http://a", loki_token=SecretStr("two")), (), leader) == ""
    assert "IC_LOKI_URL" in find_worker_objection(terms(loki_url="http://b"), (), leader)
    assert "different version" in find_worker_objection(leader.updated({"code": "other"}), (), leader)


def test_a_partly_readable_source_is_accepted_only_if_the_leader_misses_the_same_part():
    def missing(file):
        return LastSeen("log files").note("degraded", f"{file} is missing")

    leader = terms().with_sources([replace(missing("a.log"), detail="This was checked at another time.")])
    assert find_worker_objection(terms(), [missing("a.log")], leader) == ""
    assert "b.log is missing" in find_worker_objection(terms(), [missing("b.log")], leader)


def test_a_follower_takes_no_work_while_a_source_is_down_or_is_not_connected():
    source = LastSeen("Prometheus")
    leader = terms().with_sources([source.note("ok", "it answers")])
    assert find_worker_objection(terms(), [source.state], leader) == ""
    assert "cannot read Prometheus: it refused" in find_worker_objection(
        terms(), [source.note("down", "it refused")], leader
    )
    assert "only one of this worker and the leader: Prometheus" in find_worker_objection(terms(), [], leader)


async def test_the_answer_of_a_follower_is_reused_until_a_person_adds_a_hint():
    async def run(agent, case):
        asked.append(case.hints)
        return Timed(len(asked), get_utc_now(), 0.0)

    def case(*hints):
        incident = SimpleNamespace(services=("shop",), severity="high")
        return SimpleNamespace(incident=incident, alerts=(), recalled=None, hints=hints, weights=(), earlier=None)

    asked, reading, analysts = [], SharedReading(None, None, None), SimpleNamespace(examine=run)
    answers = [await obtain_agent_answer(analysts, len, each, reading) for each in (case(), case(), case("database"))]
    assert [answer.value for answer in answers] == [1, 1, 2]


async def test_a_leader_that_cannot_read_a_source_uses_only_followers_and_still_puts_urgent_incidents_first():
    async with desk(1) as at:
        at.queue.offered, at.queue.followers_only = {"follower": 1}, True
        await at.add(a=WARNING, b=WARNING)
        assert at.begun == ["a"]
        await at.add(urgent=Rank(0, False))
        assert [(name, at.queue.turn_of(name).worker) for name in at.begun] == [
            ("a", "follower"),
            ("urgent", "follower"),
        ]


def test_a_connection_that_is_in_use_when_the_leader_stops_is_closed_afterwards(postgres):
    connections = create_workflow_pool(postgres.database(), 1)
    with connections.connect() as connection:
        driver = connection.connection.driver_connection
        connections.dispose()
    del connection
    gc.collect()
    assert driver.closed


async def test_a_follower_gets_its_next_incident_while_the_leader_finishes_the_previous_one():
    async with desk(1) as at:
        at.queue.offered = {"follower": 1}
        await at.add(a=WARNING, b=WARNING)
        at.queue.turn_of("b").slot = "freed"
        await at.add(c=WARNING)
        at.queue.turn_of("c").slot = "freed"
        await at.add(d=WARNING)
        assert at.begun == ["a", "b", "c"]
        await at.finish("b")
        assert at.begun == ["a", "b", "c", "d"]


async def test_a_second_reading_waits_for_the_slot_of_its_follower_and_gets_it_before_a_new_incident():
    async with desk(1) as at:
        at.queue.offered = {"follower": 1}
        await at.add(a=WARNING, b=WARNING)
        rechecked = at.queue.turn_of("b")
        rechecked.slot = "freed"
        await at.add(c=WARNING, d=WARNING)
        second_reading = asyncio.create_task(at.queue.hold_slot(rechecked))
        await until(lambda: rechecked.slot == "wanted")
        await at.finish("c")
        await second_reading
        assert rechecked.slot == "held"
        assert at.begun == ["a", "b", "c"]
