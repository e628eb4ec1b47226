"""A fix returns a resource to its last healthy state, and leaves alone what responders did after the problem began."""

import pytest

from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.catalogue import load_catalogue
from tests.fixes.agents.cases import case_of

from .reading import diagnosed

pytestmark = [pytest.mark.loopback, pytest.mark.full]


def plans_for(seen, diagnosis):
    return [each for each in propose_plans(case_of(seen), diagnosis, load_catalogue()).plans if each.action]


async def test_the_value_from_before_the_outage_is_restored_with_both_warnings(lab, monkeypatch):
    def attempted_fix(shop):
        lab.faults["function-timeout"].apply(shop)
        shop.configure_function(shop.onset + 100, "jonas", "fulfilment", Timeout=4)
        arn = shop.arn("lambda", f"function:{shop.name('fulfilment')}")
        shop.tagged[arn]["aws:cloudformation:stack-name"] = "shop"

    seen, diagnosis = await diagnosed(lab.built(attempted_fix), monkeypatch)
    assert "changed Timeout from 30 to 3" in diagnosis.defect.what
    assert "--timeout 30 " in diagnosis.defect.command
    (plan,) = plans_for(seen, diagnosis)
    assert (plan.cure.previous, plan.cure.current) == ("30", "4")
    assert "This overwrites a later change by jonas at" in describe_plan_reason(plan, diagnosis)
    assert "CloudFormation manages fulfilment through stack shop" in describe_plan_reason(plan, diagnosis)


async def test_a_trigger_that_was_disabled_to_contain_a_bad_release_stays_disabled(lab, monkeypatch):
    def contained(shop):
        shop.release_function(shop.onset - 10, "fulfilment")
        shop.change(shop.onset + 170, "jonas", "lambda", "UpdateEventSourceMapping", UUID=shop.mapping, Enabled=False)

        @shop.effect
        def _(s, minutes):
            if minutes >= 0:
                s.fulfilment_failed = 0.9
            if minutes >= 3:
                s.fulfilment_calls = s.fulfilment_concurrency = s.queue_in_flight = 0
                s.queue_depth, s.queue_age = 180 * (minutes - 2), 250 * (minutes - 2)

    seen, diagnosis = await diagnosed(lab.built(contained), monkeypatch)
    (note,) = [each for each in diagnosis.side_notes if "trigger" in each.what]
    assert "jonas" in note.what
    assert (note.cures, "--enabled" in note.command) == ((), False)
    assert note.change not in [each.change for each in diagnosis.hypotheses]
    assert [(each.action.name, each.action.target) for each in plans_for(seen, diagnosis)] == [
        ("rollback", "fulfilment")
    ]
