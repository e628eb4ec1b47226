"""Merging an organisation into the routes: names, contacts, steps, and importing again."""

import copy
import json
from datetime import UTC, datetime, timedelta
from unittest.mock import ANY

import pytest

from incident_commander.core.access.rights import Rights
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.model import (
    ImportedCondition,
    ImportedContact,
    ImportedEscalation,
    ImportedPerson,
    ImportedRotation,
    ImportedRule,
    ImportedSchedule,
    ImportedStep,
    ImportedTarget,
    ImportedTeam,
    Organisation,
    WeeklyWindow,
)
from incident_commander.oncall.routes.directory import Directory, PagingAccount
from incident_commander.oncall.routes.documents import parse_routes_document, replace_urls
from incident_commander.oncall.routes.routing_file import RoutingError

NOW = datetime(2027, 1, 4, 12, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
SHOP = (ImportedCondition(label="team", operator="=", value="shop"),)
PEOPLE = tuple(ImportedPerson(id=name, name=name.title(), email=f"{name}@example.com") for name in ("ana", "ben", "cy"))


def step(minutes, *targets):
    pairs = (each.split() for each in targets)
    return ImportedStep(
        after=minutes * MINUTE, targets=tuple(ImportedTarget(kind=kind, id=old_id) for kind, old_id in pairs)
    )


def organisation(**changes):
    weekly = ImportedRotation(
        name="Weekly", turns=(("ana",), ("ben",)), turn_length=timedelta(weeks=1), first_turn_at=NOW, time_zone="UTC"
    )
    steps = (step(0, "schedule s"), step(5, "next_on_call s"), step(20, "team t", "person cy", "person deleted"))
    return Organisation(
        tool="Opsgenie",
        compared_from=NOW,
        compared_until=NOW,
        people=PEOPLE,
        teams=(ImportedTeam(id="t", name="Shop", members=("ana", "ben")),),
        schedules=(ImportedSchedule(id="s", name="Primary", time_zone="UTC", rotations=(weekly,)),),
        escalations=(ImportedEscalation(id="e", name="Shop", steps=steps, repeats=2, repeats_after=30 * MINUTE),),
        rules=(ImportedRule(name="Shop", scope=SHOP, escalation="e"),),
    ).updated(changes)


def problems(plan):
    return " ".join(each.problem for each in plan.findings)


def test_an_escalation_becomes_steps_with_their_own_waits():
    plan = plan_import(organisation(), None, NOW)

    assert plan.routes["routes"][0] == {
        "imported_from": ANY,
        "name": "Shop",
        "matchers": ['team="shop"'],
        "notify": ["Primary"],
        "then": ["Primary backup", ["Shop", "Cy"]],
        "take_within_minutes": [5, 15, 30],
        "repeat": 2,
    }
    assert list(plan.routes["teams"]) == ["Shop"]
    assert plan.routes["schedules"]["Primary backup"]["backup_of"] == "Primary"
    assert "was deleted" in problems(plan)
    assert "Alerts that match no other route page Primary." in problems(plan)
    assert plan.overwrites == ()


@pytest.mark.parametrize(("repeats", "when"), [(0, "after its last step"), (2, "after 3 rounds")])
def test_the_report_says_when_an_escalation_stops(repeats, when):
    escalation = organisation().escalations[0].updated({"repeats": repeats})
    plan = plan_import(organisation(escalations=(escalation,)), None, NOW)

    (finding,) = (finding for finding in plan.findings if f"stops {when}" in finding.problem)
    assert (finding.subject, finding.affects_paging) == ("Shop", not repeats)


def test_an_alert_that_names_no_team_pages_the_first_step_of_every_escalation():
    people = tuple(ImportedPerson(id=f"p{number}", name=f"p{number}") for number in range(12))
    escalations = tuple(
        ImportedEscalation(id=each.id, name=each.id, steps=(step(0, f"person {each.id}"),)) for each in people
    )
    rules = tuple(
        ImportedRule(name=each.id, scope=(SHOP[0].updated({"value": each.id}),), escalation=each.id) for each in people
    )
    plan = plan_import(organisation(people=people, escalations=escalations, rules=rules), None, NOW)

    last = plan.routes["routes"][-1]
    assert (last["notify"], last["then"]) == ([each.name for each in people[:10]], [["p10", "p11"]])
    assert [each.affects_paging for each in plan.findings if each.subject == "All other alerts"] == [True]


def test_hours_that_span_the_end_of_the_week_are_kept():
    weekend = WeeklyWindow(start_minute=4 * 1440 + 1080, end_minute=7 * 1440 + 540, time_zone="Europe/Berlin")
    plan = plan_import(
        organisation(rules=(ImportedRule(name="Weekend", windows=(weekend,), escalation="e"),)), None, NOW
    )

    assert plan.routes["routes"][0]["hours"] == ["Fri 18:00-Mon 09:00 Europe/Berlin"]


def test_names_are_readable_valid_and_distinct():
    names = ("José", "Jose", "Shop", "x" * 99, "x" * 99, "https://evil/a,b\n<b>", "***")
    people = (*PEOPLE, *(ImportedPerson(id=str(number), name=name) for number, name in enumerate(names)))
    plan = plan_import(organisation(people=people), None, NOW)

    expected = ["José", "Jose 2", "Shop", "x" * 64, "x" * 62 + " 2", "https evil a b <b>", "Person"]
    assert list(plan.routes["people"])[3:] == expected
    assert "Shop team" in plan.routes["teams"]


def test_a_phone_takes_the_place_of_a_push_and_the_report_says_so_once():
    contacts = (
        ImportedContact(method="call", address="+14155550123", after=5 * MINUTE),
        ImportedContact(method="push"),
        ImportedContact(method="sms", address="+1 415 555 0123", after=2 * MINUTE),
        ImportedContact(method="sms", address="0123"),
    )
    plan = plan_import(organisation(people=tuple(each.updated({"contacts": contacts}) for each in PEOPLE)), None, NOW)

    ana = plan.routes["people"]["Ana"]
    assert (ana["notify"], ana["then"]) == (
        ["sms:+14155550123"],
        [{"after_minutes": 5, "notify": ["call:+14155550123"]}],
    )
    assert problems(plan).count("Push notifications") == problems(plan).count("is not valid") == 1


def test_an_imported_alias_gives_no_rights():
    people = (
        *PEOPLE,
        ImportedPerson(id="m", name="Mallory", aliases=("root", "U123")),
        ImportedPerson(id="b", name="boss"),
    )
    plan = plan_import(organisation(people=people), None, NOW, accounts=["boss"])
    accounts = [PagingAccount(name, Rights()) for name in ("root", "boss")]
    directory = Directory(parse_routes_document(replace_urls(plan.routes, lambda *_: "json://example.com")), accounts)

    assert [directory.account_of(name) for name in ("U123", "Mallory", plan.people["b"])] == [None] * 3
    assert directory.person("root") is None
    assert directory.account_of("root") == accounts[0]


def existing():
    ana = {"notify": ["saved:ntfys:1"], "names": ["ana@example.com"], "account": "admin"}
    return {
        "people": {"a.lopez": ana},
        "schedules": {"primary": {"ical": "saved:https:2"}},
        "routes": [{"services": ["db"], "notify": ["primary"]}, {"notify": ["a.lopez"]}],
    }


def test_existing_entries_are_kept_and_the_plan_says_which_route_loses_alerts():
    current = existing()
    people = (PEOPLE[0].updated({"aliases": ("U123",)}), *PEOPLE[1:])
    plan = plan_import(organisation(people=people), current, NOW)

    assert current == existing()
    assert plan.routes["people"]["a.lopez"] == current["people"]["a.lopez"] | {"imported_from": "Opsgenie person ana"}
    assert plan.routes["schedules"]["primary"] == current["schedules"]["primary"]
    assert [each["notify"] for each in plan.routes["routes"]] == [["primary"], ["Primary schedule"], ["a.lopez"]]
    assert plan.overwrites == (
        "Route 2 (all other alerts), which notifies a.lopez, would no longer get the alerts that match the route Shop.",
    )


@pytest.mark.parametrize("current", [None, existing()])
def test_importing_again_changes_nothing_even_after_renames_on_either_side(current):
    first = plan_import(organisation(), current, NOW).routes
    renamed_here = json.loads(json.dumps(first).replace('"Ben"', '"benjamin"').replace('"Shop"', '"sellers"'))
    renamed_there = organisation(
        people=tuple(each.updated({"name": f"Dr {each.name}", "email": f"{each.id}@example.org"}) for each in PEOPLE),
        schedules=(organisation().schedules[0].updated({"name": "First line"}),),
    )

    for source, routes in ((organisation(), first), (organisation(), renamed_here), (renamed_there, first)):
        again = plan_import(source, routes, NOW)
        assert (again.routes, again.overwrites) == (routes, ())


def test_without_a_memory_of_the_last_import_each_difference_needs_a_confirmation():
    first = plan_import(organisation(), None, NOW).routes
    edited = copy.deepcopy(first)
    edited["routes"][0]["repeat"] = 9
    edited["teams"]["Shop"]["members"] = ["Cy"]
    edited["schedules"]["Primary"]["layers"][0]["people"] = ["Cy", "Ana"]
    again = plan_import(organisation(), edited, NOW)

    assert again.routes == first
    assert [each.split()[4] for each in again.overwrites] == ["schedule", "team", "route"]


def test_an_organisation_without_people_is_refused():
    with pytest.raises(RoutingError, match="returned no users"):
        plan_import(organisation(people=()), None, NOW)
