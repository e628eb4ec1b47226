"""Rates, rounds and the kill switch hold across incidents, restarts and workers, on every kind of database."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.ports import ActionFailed
from incident_commander.fixes.policy.gate import Unauthorised
from incident_commander.fixes.policy.kill_switch import read_kill_switch, set_kill_switch
from incident_commander.fixes.policy.register import StoredRegister
from tests.core.store.databases import Home, opened
from tests.running import REPOSITORY
from tests.trial_mode import set_trial_mode

from ..consensus.ballot_box import NOW
from ..sites import incident, plan_to
from ..worker import attempt, decided, ladder, place, stored_gate


@contextmanager
def another_worker(home: Home) -> Iterator[subprocess.Popen[str]]:
    """A process that passes the gate when it is told to."""
    command = [sys.executable, "-m", "tests.fixes.worker", home.url, str(home.key)]
    worker = subprocess.Popen(command, cwd=REPOSITORY, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        yield worker
    finally:
        worker.communicate(timeout=180)


def told(worker: subprocess.Popen[str], order: str) -> str:
    """What came of an order."""
    assert worker.stdin is not None
    assert worker.stdout is not None
    worker.stdin.write(order + "\n")
    worker.stdin.flush()
    return worker.stdout.readline().strip()


async def test_of_many_workers_at_once_one_takes_the_last_slot(home: Home) -> None:
    async with opened(home) as one, opened(home) as other, opened(home) as third:
        site = place()
        outcomes = await asyncio.gather(
            *(
                attempt(database, site, f"inc-{worker}-{number}", "scale_out" if number % 2 else "raise_pool")
                for number in range(4)
                for worker, database in enumerate((one, other, third))
            )
        )
    assert outcomes.count("done") == 1
    assert len(site.executor.done) == 1
    refusals = [outcome for outcome in outcomes if outcome != "done"]
    assert all("actions on orders to 1 per hour, and 1 already ran" in refusal for refusal in refusals)


async def test_the_slot_stays_taken_after_a_restart_until_its_hour_has_passed(home: Home) -> None:
    site = place()
    async with opened(home) as database:
        assert await attempt(database, site, "inc-1", "scale_out") == "done"
    site.clock.at = NOW + timedelta(minutes=59)
    async with opened(home) as database:
        assert "per hour" in await attempt(database, site, "inc-2", "raise_pool")
        site.clock.at = NOW + timedelta(minutes=60)
        assert await attempt(database, site, "inc-2", "raise_pool") == "done"


async def test_a_step_that_is_repeated_after_a_crash_takes_no_second_slot(home: Home) -> None:
    site = place()
    async with opened(home) as database:
        for _ in range(2):
            assert await attempt(database, site, "inc-1", "scale_out") == "done"
    assert len(site.executor.done) == 1


async def test_what_the_world_refused_for_certain_gives_its_slot_back(home: Home) -> None:
    site = place()
    site.executor.failures = 1
    async with opened(home) as database:
        with pytest.raises(ActionFailed):
            await attempt(database, site, "inc-1", "scale_out")
        assert await attempt(database, site, "inc-2", "raise_pool") == "done"


async def test_a_round_stays_bound_to_its_plan_after_a_restart(home: Home) -> None:
    site = place()
    async with opened(home) as database:
        assert await attempt(database, site, "inc-1", "scale_out") == "done"
    async with opened(home) as database:
        refusal = await attempt(database, site, "inc-1", "raise_pool")
        assert refusal.startswith("Uncertified: this certificate was not issued here in round 1 of incident 'inc-1'")
        async with StoredRegister(database, ladder()).writing() as entry:
            other = plan_to("raise_pool").digest
            assert await entry.claim(incident("inc-1").id, 1, other) == plan_to("scale_out").digest


async def test_practice_runs_are_counted_apart_from_each_other_and_from_real_incidents(home: Home) -> None:
    site, plan = place(), plan_to("scale_out")
    async with opened(home) as database:
        assert await attempt(database, site, "inc-1", "scale_out") == "done"
        practice = incident("inc-2", practice=True)
        certificate = await decided(database, practice, plan)
        await stored_gate(database).execute(plan, certificate, practice, site, "k2")
    assert len(site.executor.done) == 2


@pytest.mark.usefixtures("processes")
async def test_a_switch_thrown_in_one_process_refuses_the_next_passage_in_another(home: Home) -> None:
    with another_worker(home) as worker:
        assert told(worker, "inc-1 scale_out") == "done"
        async with opened(home) as database, database.write() as unit:
            await set_kill_switch(unit, True, "ana", "the region is failing over", datetime.now(UTC))
        stopped = "StoppedByKillSwitch: the kill switch is on (ana: the region is failing over)"
        assert told(worker, "inc-2 raise_pool").startswith(stopped)
        assert told(worker, "inc-1 scale_out undo").startswith(stopped)
        async with opened(home) as database, database.write() as unit:
            await set_kill_switch(unit, False, "ana", "the region is back", datetime.now(UTC))
        assert told(worker, "inc-1 scale_out undo") == "done"


async def test_who_throws_the_switch_and_why_is_in_the_ledger_once(home: Home) -> None:
    async with opened(home) as database:
        async with database.write() as unit:
            assert not (await read_kill_switch(unit)).on
            thrown = await set_kill_switch(unit, True, " ana ", "a test", NOW)
            again = await set_kill_switch(unit, True, "ben", "me too", NOW + timedelta(seconds=1))
            assert (thrown.by, again) == ("ana", thrown)
        async with database.read() as unit:
            events = await unit.ledger.of_incident(INSTALLATION)
            assert (await unit.ledger.verify()).valid
    assert [(event.kind, event.actor, event.payload["reason"]) for event in events] == [
        ("kill_switch.thrown", "ana", "a test")
    ]


@pytest.mark.parametrize(("by", "reason"), [("", "why"), ("ana", " ")])
async def test_nobody_throws_the_switch_without_a_name_and_a_reason(home: Home, by: str, reason: str) -> None:
    async with opened(home) as database:
        with pytest.raises(ValueError, match="give a name and a reason for the kill switch"):
            async with database.write() as unit:
                await set_kill_switch(unit, True, by, reason, NOW)
        async with database.read() as unit:
            assert not (await read_kill_switch(unit)).on


async def test_a_switch_that_cannot_be_read_is_on(home: Home) -> None:
    site = place()
    async with opened(home) as database:
        async with database.write() as unit:
            await unit.values.put("kill-switch", {"on": "perhaps"})
        assert "its stored state cannot be read" in await attempt(database, site, "inc-1", "scale_out")
        async with database.write() as unit:
            await set_kill_switch(unit, False, "ana", "mended", NOW)
        assert await attempt(database, site, "inc-1", "scale_out") == "done"


async def test_trial_mode_holds_real_actions_until_it_ends_but_not_rollbacks_or_practice(home: Home) -> None:
    site, plan, real = place(), plan_to("scale_out"), incident("inc-2")
    async with opened(home) as database:
        gate, first = stored_gate(database), incident("inc-1")
        earlier = await decided(database, first, plan_to("raise_pool"))
        await gate.execute(plan_to("raise_pool"), earlier, first, site, "k1")
        await set_trial_mode(database, NOW)
        await gate.undo(plan_to("raise_pool"), earlier, first, site, "k1/undo")
        assert (await gate.decide(incident("inc-3", practice=True), plan, site)).decision == "allow"

        site.clock.at = NOW + timedelta(minutes=61)
        assert (await gate.decide(real, plan, site)).decision == "needs_approval"
        site.clock.at = NOW + timedelta(days=1)
        assert (await gate.decide(real, plan, site)).decision == "allow"


async def test_in_trial_mode_only_an_approval_of_the_plan_itself_runs_it(home: Home) -> None:
    site, plan, real = place(), plan_to("scale_out"), incident("inc-1")
    given = ApprovalAnswer(answer="approved", by="ana", reason="", answered_at=NOW, plan=plan.digest)
    of_class = given.updated({"plan": plan_to("raise_pool").digest, "scope": "class", "action": "scale_out"})
    async with opened(home) as database:
        gate, certificate = stored_gate(database), await decided(database, real, plan)
        await set_trial_mode(database, NOW)
        for approval in (None, of_class, given.updated({"answer": "expired"})):
            with pytest.raises(Unauthorised, match="Trial mode is on"):
                await gate.execute(plan, certificate, real, site, "k", approval=approval)
        assert site.executor.done == []
        await gate.execute(plan, certificate, real, site, "k", approval=given)
    assert site.executor.done == [plan.action]
