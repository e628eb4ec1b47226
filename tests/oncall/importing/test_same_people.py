"""An import joins two people only if a contact detail agrees, or an admin confirms it."""

import pytest

from incident_commander.oncall.importing.conversion.memory import ImportMemory, compute_entry_digest
from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.model import ImportedContact, ImportedPerson
from incident_commander.oncall.routes.routing_file import RoutingError

from .test_plan import NOW, PEOPLE, organisation

SMITH = ImportedPerson(
    id="ana",
    name="Alex Smith",
    email="alex@example.com",
    aliases=("asmith",),
    contacts=(ImportedContact(method="sms", address="+442079460123"),),
)
"""Has the first turn of the imported schedule."""
WITH_SMITH = organisation(people=(SMITH, *PEOPLE[1:]))
OTHER_TOOL = {"imported_from": "PagerDuty person P1", "link_by_name": False}


def routes_with(name="alex", **fields):
    return {"people": {name: {"notify": ["sms:+14155550123"], **fields}}, "routes": [{"notify": [name]}]}


def first_on_call(plan):
    return plan.routing_file().schedules["Primary"].layers[0].people[0][0]


def namesake_findings(plan):
    return [finding for finding in plan.findings if "same person" in finding.problem]


def assert_stable(plan):
    again = plan_import(WITH_SMITH, plan.routes, NOW, memory=plan.memory)
    assert (again.routes, again.overwrites, again.people) == (plan.routes, (), plan.people)
    return again


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("alex", {}),
        ("smith", {"names": ["Alex Smith"]}),
        ("smith", {"account": "ASmith"}),
        ("alex", {"notify": ["saved:ntfys:1"]}),
        ("alex", {"notify": []}),
        ("alex", {"notify": ["alex@example.org"]}),
        ("alex", OTHER_TOOL),
        ("desk", {"notify": ["sms:+442079460123", "desk@example.com"]}),
    ],
)
def test_people_who_only_resemble_each_other_stay_apart_and_the_report_names_both(name, fields):
    current = routes_with(name, **fields)
    plan = plan_import(WITH_SMITH, current, NOW)

    assert first_on_call(plan).startswith("Alex Smith")
    assert plan.routes["people"][name] == current["people"][name]
    (finding,) = namesake_findings(plan)
    assert (finding.affects_paging, finding.subject) == (True, first_on_call(plan))
    assert f"alex@example.com={name}" in finding.problem
    assert_stable(plan)


@pytest.mark.parametrize(
    "fields",
    [{"notify": ["call:+44 020 7946 0123"]}, {"notify": ["Alex@Example.com"]}, {"names": ["alex@example.com"]}],
)
def test_a_contact_detail_joins_people_whatever_their_names(fields):
    plan = plan_import(WITH_SMITH, routes_with("smithy", **fields), NOW)
    assert (first_on_call(plan), namesake_findings(plan)) == ("smithy", [])


@pytest.mark.parametrize("fields", [{}, OTHER_TOOL])
@pytest.mark.parametrize("pair", ["alex@example.com=smithy", "Alex Smith = Smithy", "ana=smithy"])
def test_a_confirmed_pair_stays_one_person_in_later_imports(pair, fields):
    plan = plan_import(WITH_SMITH, routes_with("smithy", **fields), NOW, same_people=[pair])
    assert (first_on_call(plan), list(plan.routes["people"])) == ("smithy", ["smithy", "Ben", "Cy"])
    assert_stable(assert_stable(plan))


@pytest.mark.parametrize("fields", [{}, OTHER_TOOL])
def test_confirming_a_pair_after_saving_replaces_the_second_entry(fields):
    first = plan_import(WITH_SMITH, routes_with(**fields), NOW)
    first.routes["routes"].insert(0, {"services": ["db"], "notify": ["Alex Smith"]})
    plan = plan_import(WITH_SMITH, first.routes, NOW, memory=first.memory, same_people=["alex@example.com=alex"])

    assert (first_on_call(plan), list(plan.routes["people"])) == ("alex", ["alex", "Ben", "Cy"])
    assert (plan.routes["routes"][0]["notify"], plan.routes["people"]["alex"]["notify"]) == (
        ["alex"],
        ["sms:+14155550123"],
    )
    assert plan.overwrites == ("Alex Smith would be removed, and alex would be paged in their place.",)
    assert_stable(plan)


@pytest.mark.parametrize("origin", [{"imported_from": "Opsgenie person ana"}, OTHER_TOOL])
def test_people_whom_version_0_5_joined_by_name_are_not_duplicated(origin):
    key = "name of Opsgenie person ana"
    memory = ImportMemory(entries={compute_entry_digest(key): compute_entry_digest([key, "Alex Smith"])})
    plan = plan_import(WITH_SMITH, routes_with(**origin), NOW, memory=memory)
    assert (first_on_call(plan), list(plan.routes["people"])) == ("alex", ["alex", "Ben", "Cy"])
    assert_stable(plan)


@pytest.mark.parametrize(
    ("pairs", "problem"),
    [
        (["alex"], "is not a pair"),
        (["nobody@example.com=alex"], "does not identify one user in Opsgenie"),
        (["ana=alexx"], "there is no person 'alexx'"),
        (["ana=alex", "ben=alex"], "alex cannot be the same person as two users"),
        (["ana=alex", "Alex Smith=alex"], "is in two pairs"),
    ],
)
def test_a_pair_that_is_not_clear_is_refused(pairs, problem):
    with pytest.raises(RoutingError, match=problem):
        plan_import(WITH_SMITH, routes_with(), NOW, same_people=pairs)
