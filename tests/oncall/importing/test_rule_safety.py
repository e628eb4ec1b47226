"""Compares the routes of random organisations with a naive evaluation of their rules."""

import itertools
import random
import re
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.oncall.importing.conversion.plan import plan_import
from incident_commander.oncall.importing.model import (
    ImportedCondition,
    ImportedEscalation,
    ImportedPerson,
    ImportedRule,
    ImportedStep,
    ImportedTarget,
    Organisation,
    WeeklyWindow,
)
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.choosing import choose_routes
from incident_commander.oncall.routes.documents import parse_routes_document

pytestmark = pytest.mark.usefixtures("long_computation")

MONDAY = datetime(2027, 1, 4, 12, tzinfo=UTC)
ON_MONDAYS = (WeeklyWindow(start_minute=0, end_minute=1440, time_zone="UTC"),)
PEOPLE = tuple(ImportedPerson(id=f"p{number}", name=f"p{number}") for number in range(12))
ALERTS = [
    (RouteCriteria(severity, labels={"team": team, "tier": tier}), MONDAY + timedelta(days=day))
    for severity, team, tier, day in itertools.product(("critical", "high"), ("a", "b", ""), ("a", "b", ""), (0, 1))
]


def organisation(rules, escalations):
    return Organisation(
        tool="PagerDuty",
        compared_from=MONDAY,
        compared_until=MONDAY,
        people=PEOPLE,
        escalations=escalations,
        rules=rules,
    )


def random_organisation(chance):
    def conditions():
        operators = ("=", "=", "=", "!=", "=~", "!~")
        return tuple(
            ImportedCondition(
                label=chance.choice(("team", "tier")), operator=chance.choice(operators), value=chance.choice("ab")
            )
            for _ in range(chance.randrange(2))
        )

    def steps():
        ids = chance.sample([*(each.id for each in PEOPLE), "deleted"], chance.randrange(4))
        return tuple(
            ImportedStep(
                after=timedelta(minutes=chance.choice((0, 5, 10))), targets=(ImportedTarget(kind="person", id=each),)
            )
            for each in ids
        )

    escalations = tuple(
        ImportedEscalation(id=str(number), name="Policy", steps=steps(), is_complete=chance.random() < 0.7)
        for number in range(8)
    )
    rules = tuple(
        ImportedRule(
            name=str(number),
            scope=conditions(),
            conditions=conditions(),
            unknown_conditions=("a script",) * (chance.random() < 0.4),
            severities=chance.choice((None, None, ("critical",), ("high",))),
            windows=ON_MONDAYS * (chance.random() < 0.2),
            escalation=chance.choice((None, "deleted", *(each.id for each in escalations))),
        )
        for number in range(chance.randrange(1, 9))
    )
    return organisation(rules, escalations)


def possible_rules(rules, alert, at):
    """Every rule that the old tool would choose for some meaning of the unknown conditions. None is no rule."""
    for rule in rules:
        holds = all(
            bool(re.fullmatch(each.value, alert.labels[each.label])) != each.operator.startswith("!")
            for each in (*rule.scope, *rule.conditions)
        )
        if holds and alert.severity in (rule.severities or (alert.severity,)) and (not rule.windows or at == MONDAY):
            yield rule
            if not rule.unknown_conditions:
                return
    yield None


@pytest.mark.parametrize("seed", range(5))
def test_everybody_whom_the_old_tool_might_page_is_paged_and_only_a_certain_mute_is_silent(seed):
    chance = random.Random(seed)
    for _ in range(60):
        old = random_organisation(chance)
        plan = plan_import(old, None, MONDAY)
        file, escalations = parse_routes_document(plan.routes), {each.id: each for each in old.escalations}
        mutes = {None, *(each.id for each in old.escalations if each.is_complete and not each.steps)}
        assert file.routes[-1].notify
        assert plan_import(old, plan.routes, MONDAY).routes == plan.routes
        for alert, at in ALERTS:
            route = choose_routes(file.routes, alert, at)[0]
            for rule in possible_rules(old.rules, alert, at):
                assert not route.mutes or (rule and rule.escalation in mutes), (old, alert)
                steps = escalations[rule.escalation].steps if rule and rule.escalation in escalations else ()
                times = {step.targets[0].id: step.after for step in steps if step.targets[0].id != "deleted"}
                first = {person for person, after in times.items() if after == min(times.values())}
                assert first <= set(file.members(*route.notify)), (old, alert)
                assert times.keys() <= set(file.members(*route.names)), (old, alert)


@pytest.mark.parametrize(("team", "is_muted"), [("Lab (old)", True), ("lab (old)", False), ("shop", False)])
def test_a_mute_applies_only_to_its_own_spelling(team, is_muted):
    mute = ImportedRule(
        name="Lab", scope=(ImportedCondition(label="team", operator="=", value="Lab (old)"),), escalation=None
    )
    file = parse_routes_document(plan_import(organisation((mute,), ()), None, MONDAY).routes)

    assert choose_routes(file.routes, RouteCriteria("high", labels={"team": team}), MONDAY)[0].mutes == is_muted


def test_a_mute_with_an_invalid_expression_is_left_out_and_reported():
    mute = ImportedRule(
        name="Lab", conditions=(ImportedCondition(label="team", operator="=~", value="(?<=a)b"),), escalation=None
    )
    plan = plan_import(organisation((mute,), ()), None, MONDAY)

    assert [each["notify"] for each in plan.routes["routes"]] == [["p0"]]
    assert any("could not be converted" in each.problem for each in plan.findings)
