"""A synonym, a new name for a service or an assumed severity never takes a page away."""

import pytest

from incident_commander.alerts import parse_alertmanager
from incident_commander.alerts.opsgenie.alerts import read_alert
from incident_commander.alerts.sources.generic import parse_generic
from incident_commander.alerts.sources.pagerduty import parse_pagerduty
from incident_commander.alerts.words.severity import has_assumed_severity
from incident_commander.core.oncall.matchers import compile_full_match
from incident_commander.oncall.decisions.histories import load_paging_state
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.renamed import check_renamed_services
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.silenced import covers_alert
from incident_commander.oncall.silences import SilencedAlerts

from ..team import MONDAY_NOON, team

PEOPLE = {name: {"notify": []} for name in ("first", "second", "third", "default")}


def routing_with(*conditions):
    """Return routes that notify `first`, `second` and so on, unless they say otherwise, and then `default`."""
    routes = [{"notify": name} | each for name, each in zip(PEOPLE, conditions, strict=False)]
    return Routing((), RoutingFile(people=PEOPLE, routes=[*routes, {"notify": "default"}]))


def alert(written):
    labels = {"alertname": "Errors"} | dict(each.split("=") for each in written.split())
    (parsed,) = parse_alertmanager({"alerts": [{"status": "firing", "labels": labels}]}, MONDAY_NOON).alerts
    return parsed


def paged(routing, written):
    routes = routing.routes_for(RouteCriteria.of(alert(written)), MONDAY_NOON)
    return " ".join(name for each in routes for name in each.notify)


UAT, STAGING, MUTE = {"matchers": "env=uat"}, {"matchers": "env=staging"}, {"notify": []}


@pytest.mark.parametrize(
    ("routes", "labels", "expected"),
    [
        ([UAT, STAGING], "env=staging", "first second"),
        ([UAT, STAGING], "env=uat", "first"),
        ([STAGING, UAT], "env=uat", "first second"),
        ([UAT | MUTE, STAGING], "env=staging", "second"),
        ([UAT, STAGING | MUTE], "env=staging", "first"),
        ([UAT], "env=staging", "first"),
        ([{"matchers": 'team=~"data|ml"'}, {"matchers": "team=DATA"}], "team=DATA", "first second"),
        ([{"environments": "staging"}, {"environments": "uat"}], "env=uat", "first second"),
        ([{"environments": "production"}, {"services": "shop"}], "env=prod service=shop", "first"),
        ([{"environments": "prod"}], "env=prod", "first"),
        ([{"services": "Batch*"}], "service=batch-old", "first default"),
    ],
)
def test_the_first_exact_match_pages_too(routes, labels, expected):
    assert paged(routing_with(*routes), f"{labels} severity=critical") == expected


@pytest.mark.parametrize(
    ("routes", "severity", "expected"),
    [
        ([{"services": "*-jobs"}, {"services": "web"}], "critical", "first second"),
        ([{"services": "web"}, {"services": "*-jobs"}], "high", "first second"),
        ([{"services": "*-jobs"}, {"services": "web"}], "warning", "first"),
        ([{"services": "*-jobs"}], "critical", "first default"),
        ([{"services": "web"}], "critical", "first"),
        ([{"services": "web"} | MUTE, {"services": "*-jobs"}], "critical", ""),
        ([{"services": "*-jobs"}, {"services": "web"} | MUTE], "critical", "first"),
    ],
)
def test_an_urgent_alert_takes_the_routes_of_both_names_of_its_service(routes, severity, expected):
    routing, labels = routing_with(*routes), f"service=mail-jobs former_service=web severity={severity}"
    assert paged(routing, labels) == expected
    if severity != "warning":
        assert bool(check_renamed_services(routing, [alert(labels)], MONDAY_NOON)) == (" " in expected)


async def test_the_two_routes_of_one_alert_escalate_until_each_team_acknowledges(tmp_path):
    routes = 'routes = [{ services = "*-db", notify = "dba" }, { services = "web", notify = "ana" }, { notify = "cy" }]'
    async with team(tmp_path, routes) as shop:
        sent = await shop.fire("Locks", service="orders-db", former_service="web")
        assert sent == ["ana: CRITICAL, needs you", "dba: CRITICAL, needs you"]
        await shop.acknowledge_for_team("Locks", "dba")
        assert await shop.wait(600) == ["ana: CRITICAL, not acknowledged"]
        assert await shop.acknowledge_for_team("Locks", "ana") == await shop.wait(600) == []


@pytest.mark.parametrize(
    "condition",
    [
        {"matchers": "severity=warning"},
        {"matchers": "severity!=critical"},
        {"labels": {"severity": "med*"}},
        {"severities": "medium"},
    ],
)
def test_a_mute_does_not_cover_an_assumed_severity(condition):
    routing = routing_with(condition | MUTE)
    stated, *assumed = (
        paged(routing, each) for each in ("severity=warning", "severity=wakeup", "", "severity=unknown")
    )
    assert (stated, set(assumed)) == ("", {"default"})


def test_the_word_that_was_sent_can_still_be_muted_and_a_silence_follows_the_same_rule():
    assert paged(routing_with({"matchers": "severity=wakeup"} | MUTE), "severity=wakeup") == ""
    assert paged(routing_with({"services": "wiki"} | MUTE), "service=wiki") == ""
    silence = SilencedAlerts(matchers="severity=warning").draft()
    assert [covers_alert(silence, RouteCriteria.of(alert(each))) for each in ("severity=warning", "")] == [True, False]


@pytest.mark.parametrize(("word", "is_assumed"), [("P3", False), ("wakeup", True), ("", True), ("P1", False)])
def test_formats_with_a_field_for_the_severity_say_whether_it_was_assumed(word, is_assumed):
    event = {
        "routing_key": "k" * 32,
        "event_action": "trigger",
        "payload": {"summary": "Slow", "source": "web", "severity": word},
    }
    alerts = (
        *parse_generic({"name": "Slow", "severity": word}, MONDAY_NOON).alerts,
        parse_pagerduty(event, MONDAY_NOON).alert,
        read_alert({"message": "Slow", "priority": word}, "0" * 64, MONDAY_NOON, []),
    )
    assert [has_assumed_severity(each) for each in alerts] == [is_assumed] * 3


async def test_a_warning_waits_for_working_hours_unless_its_severity_was_assumed(tmp_path):
    routes = 'routes = [{ severities = "medium", hours = "Mon 00:00-13:00 UTC", notify = [] }, { notify = "ana" }]'
    async with team(tmp_path, routes) as shop:
        assert await shop.fire("Slow", "medium") == []
        assert await shop.fire("Odd", None, "wiki", cluster="other") == ["ana: HIGH, needs you"]
        assert await shop.wait(3600) == ["ana: HIGH, not acknowledged", "ana: MEDIUM, needs you"]


async def test_an_assumed_severity_does_not_begin_to_wait_when_its_alert_is_moved(tmp_path):
    routes = 'routes = [{ severities = "medium", hours = "Mon 00:00-13:00 UTC", notify = [] }, { notify = "ana" }]'
    async with team(tmp_path, routes) as shop:
        await shop.fire("Slow", "medium")
        (odd,) = parse_generic({"name": "Odd", "service": "wiki", "env": "other"}, shop.now).alerts
        await shop.intake.accept([odd])
        assert await shop.settle() == ["ana: HIGH, needs you"]
        await shop.merge("Slow", odd.fingerprint)
        _, plan, _ = await load_paging_state(
            shop.database, shop.notifications.routing, (await shop.incident("Slow")).id
        )
        assert plan.unanswered_channels == {"ana: json://ana.example"}


@pytest.mark.parametrize(
    ("routes", "warning"),
    [
        ([UAT, STAGING], "Routes 1 and 2 differ only in a synonym"),
        ([UAT, UAT], "Route 2 can never match, because route 1 matches all its alerts"),
        ([{}], "Route 2 can never match"),
        ([{"services": "pay-*"}, {"services": "pay-eu"}], "Route 2 can never match"),
        ([{"services": "shop"}, {"services": "shop", "severities": "critical"}], "Route 2 can never match"),
    ],
)
def test_a_route_that_cannot_match_on_its_own_gets_a_warning(routes, warning):
    (found,) = routing_with(*routes).file.warnings
    assert found.startswith(warning)


@pytest.mark.parametrize(
    ("pattern", "matching", "other"),
    [
        ("/orders/{id}.*", "/orders/{id}/items", "/orders/7"),
        (r"{a}\d{2}\p{L}", "{a}12x", "{a}1x"),
        ("a{,3}", "a{,3}", "aa"),
        (r"\Qa.b*\E-[0-9]+", "a.b*-1", "axb-1"),
        ("[[{]x[[:digit:]]", "[x1", "x1"),
    ],
)
def test_an_expression_that_only_re2_accepts_means_what_it_means_there(pattern, matching, other):
    assert (compile_full_match(pattern)(matching), compile_full_match(pattern)(other)) == (True, False)


@pytest.mark.parametrize("word", ["", "wakeup", "Not classified"])
async def test_an_alert_without_a_known_severity_escalates_like_a_high_one(tmp_path, word):
    routes = 'routes = [{ severities = "high", notify = "ana", then = ["ben"] }, { notify = "chat" }]'
    async with team(tmp_path, routes) as shop:
        await shop.intake.accept(parse_generic({"name": "Odd", "severity": word}, shop.now).alerts)
        assert await shop.settle() == ["ana: HIGH, needs you"]
        assert [sent.partition(":")[0] for sent in await shop.wait(15 * 60)] == ["ben"]
