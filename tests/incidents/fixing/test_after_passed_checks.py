"""An alert that outlasts a fix whose checks have passed keeps neither a person nor the agents from acting."""

from datetime import timedelta

import pytest

from incident_commander.core.fixes.setbacks import find_last_setback
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.incidents.fixing.verification import ALERTS_CLEAR_WITHIN
from incident_commander.incidents.follow_up import open_round_for_order
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.requests import OrderAsked

from .night import open_night

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.fixture
async def night(tmp_path, monkeypatch):
    async with open_night(tmp_path) as night:
        happen = night._happen

        async def happen_too(event):
            match event:
                case "order":
                    await night.orders.give(night.id, "ana", OrderAsked(plan=night.fix.digest, reason="once more"))
                case "refused order":
                    with pytest.raises(NotPossible, match="another action is pending"):
                        await happen_too("order")
                case "new alert":
                    await night.shop.fire("Down", "critical", "orders")
                case "investigate":
                    await ManualControl(night.database, night.orders.answer).investigate(night.id, "ana", "it is down")
                case _:
                    await happen(event)

        monkeypatch.setattr(night, "_happen", happen_too)
        yield night


async def test_an_order_is_taken_once_the_checks_have_passed(night):
    began = night.shop.now
    pages = await night.apply((30, "refused order"), (300, "order"), (301, "refused order"))
    run = await night.last_run()
    assert (pages, run.verdict.result, night.undos) == ([], "passed", [])
    assert night.shop.now - began < timedelta(minutes=6)
    assert await open_round_for_order(night.database, night.id) == 2


async def test_a_fix_that_may_be_relapsing_does_not_pass_because_of_an_order(night):
    await night.apply((300, "relapse"), (330, "order"))
    assert ((await night.last_run()).verdict.result, night.undos) == ("unknown", [])
    assert await open_round_for_order(night.database, night.id) == 2


@pytest.mark.parametrize("event", ["new alert", "investigate"])
async def test_a_new_problem_is_investigated_without_waiting_for_the_old_alert(night, event):
    began = night.shop.now
    await night.apply((300, event))
    record = await night.record()
    assert night.shop.now - began < timedelta(minutes=8)
    assert find_last_setback(record).payload["reason"] == "The checks passed, but alerts are still firing."
    assert (record.latest("investigation.requested").actor, night.undos) == ("response", [])


async def test_an_old_alert_alone_has_its_whole_time_to_clear(night):
    began = night.shop.now
    await night.apply()
    assert night.shop.now - began > ALERTS_CLEAR_WITHIN
