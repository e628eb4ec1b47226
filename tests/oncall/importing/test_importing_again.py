"""Importing again keeps what was changed here, applies what was changed there, and asks if both have changed."""

import copy
from datetime import timedelta

import pytest

from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.model import ImportedContact, ImportedRule, ImportedTeam, ImportFinding

from .test_plan import NOW, PEOPLE, SHOP, organisation, problems

OWN = {"name": "Mine", "services": ["db"], "notify": ["Ana"]}


class Again:
    """The routes after a first import, which a test can edit before it imports again."""

    def __init__(self, source):
        self.first = plan_import(source, None, NOW)
        self.routes = copy.deepcopy(self.first.routes)

    def plan(self, source, now=NOW, **options):
        return plan_import(source, self.routes, now, memory=self.first.memory, **options)


def with_rules(*names):
    """Return an organisation with a rule for each name. The rule `a=b` is called `a`, and matches the team `b`."""
    scopes = ((name[0], SHOP[0].updated({"value": name[-1]})) for name in names)
    return organisation(rules=tuple(ImportedRule(name=name, scope=(scope,), escalation="e") for name, scope in scopes))


def order(plan):
    return " ".join(each["name"] for each in plan.routes["routes"][:-1])


def with_phone(number):
    return organisation(
        people=(PEOPLE[0].updated({"contacts": (ImportedContact(method="sms", address=number),)}), *PEOPLE[1:])
    )


@pytest.mark.parametrize(
    ("rules", "expected", "effects"),
    [
        ("a b c", "a b Mine c", []),
        ("a b c d", "a b Mine c d", []),
        ("a b d c", "a b Mine d c", []),
        ("a b c=x", "a b Mine c", []),
        ("d a b c", "d a b Mine c", ["would no longer get the alerts that match the route d."]),
        ("a c", "a Mine c", ["could get alerts that now take the route b."]),
        ("c a b", "c a b Mine", ["would no longer get the alerts that match the route c."]),
        (
            "a b=x c",
            "a b Mine c",
            ["would no longer get the alerts that match the route b.", "could get alerts that now take the route b."],
        ),
    ],
)
def test_an_own_route_keeps_its_place_and_any_change_in_its_alerts_needs_a_confirmation(rules, expected, effects):
    again = Again(with_rules("a", "b", "c"))
    again.routes["routes"].insert(2, OWN)
    plan = again.plan(with_rules(*rules.split()))

    assert order(plan) == expected
    assert plan.overwrites == tuple(f"Route 3 (Mine), which notifies Ana, {each}" for each in effects)


def test_moved_and_removed_routes_stay_that_way():
    again = Again(with_rules("a", "b", "c"))
    a, _, c, last = again.routes["routes"]
    again.routes["routes"] = [c, a, last]
    plan = again.plan(with_rules("a", "b", "c", "d"))

    assert (order(plan), plan.overwrites) == ("c a d", ())


def test_local_edits_stay_while_the_old_tool_is_unchanged():
    again = Again(organisation())
    again.routes["routes"][0]["repeat"] = 9
    again.routes["teams"]["Shop"]["members"] = ["Cy"]
    again.routes["people"]["Ana"]["notify"] = ["sms:+14155550199"]
    again.routes["schedules"]["Primary"]["layers"][0]["people"] = ["Cy", "Ana"]
    del again.routes["people"]["Ben"]
    plan = again.plan(organisation())

    assert (plan.routes, plan.overwrites) == (again.routes, ())


def test_a_filled_turn_stays_even_after_another_rotation_has_ended():
    (schedule,) = organisation().schedules
    weekly = schedule.rotations[0].updated({"turns": (("ana",), ("deleted",))})
    ending = weekly.updated({"name": "Holidays", "ends_at": NOW + timedelta(days=2)})
    source = organisation(schedules=(schedule.updated({"rotations": (weekly, ending)}),))
    again = Again(source)
    again.routes["schedules"]["Primary"]["layers"][0]["people"] = ["Ana", "Cy"]
    plan = again.plan(source, NOW + timedelta(days=5))

    assert (plan.routes, plan.overwrites) == (again.routes, ())
    assert "still has turns" in problems(again.first)
    assert "still has turns" not in problems(plan)


def test_a_new_phone_number_applies_and_needs_a_confirmation_only_after_a_local_edit():
    again = Again(with_phone("+14155550101"))
    plan = again.plan(with_phone("+14155550102"))
    assert (plan.routes["people"]["Ana"]["notify"], plan.overwrites) == (["sms:+14155550102"], ())

    again.routes["people"]["Ana"]["notify"] = ["sms:+14155550199"]
    assert again.plan(with_phone("+14155550102")).overwrites == (
        "Your edit of the contact details of Ana would be lost, because there is a newer version in Opsgenie.",
    )


def test_a_blocked_user_is_removed_unless_something_here_still_uses_them():
    left_out = ImportFinding(kind="person", subject="Ben", problem="Not imported.", advice="Add them.", left_out="ben")
    blocked, again = organisation(people=PEOPLE[::2], findings=(left_out,)), Again(organisation())
    plan = again.plan(blocked)
    assert (list(plan.routes["people"]), plan.overwrites) == (["Ana", "Cy"], ())
    assert "removed here too" in problems(plan)

    plan = again.plan(blocked, in_overrides={"Ben"})
    assert ("Ben" in plan.routes["people"], "kept here" in problems(plan)) == (True, True)
    assert left_out not in plan.findings


def test_a_removed_person_returns_only_with_a_confirmation():
    again = Again(organisation(teams=()))
    again.routes["schedules"]["Primary"]["layers"][0]["people"] = ["Ana", "Cy"]
    del again.routes["people"]["Ben"]
    plan = again.plan(organisation())

    assert "Ben" in plan.routes["people"]
    assert plan.overwrites == (
        "You removed the person Ben. The import would restore it, because a change in Opsgenie needs it.",
    )


def test_teams_and_routes_follow_a_rename_and_people_and_schedules_keep_their_names():
    source, again = organisation(), Again(organisation())
    again.routes["routes"][0]["repeat"] = 9
    plan = again.plan(
        organisation(
            people=(PEOPLE[0].updated({"name": "Ana Lopez"}), *PEOPLE[1:]),
            teams=(ImportedTeam(id="t", name="Store", members=("ana", "ben")),),
            schedules=(source.schedules[0].updated({"name": "First line"}),),
            escalations=(source.escalations[0].updated({"name": "Store"}),),
            rules=(source.rules[0].updated({"name": "Store"}),),
        )
    )

    route = plan.routes["routes"][0]
    assert (route["name"], route["then"][-1], route["repeat"], plan.overwrites) == ("Store", ["Store", "Cy"], 9, ())
    assert list(plan.routes["teams"]) == ["Store"]
    assert all(f"The name in Opsgenie is now {each}." in problems(plan) for each in ("Ana Lopez", "First line"))
