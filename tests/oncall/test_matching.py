"""Routes, mutes and silences match alerts by the same rules, and say so when a pattern cannot match."""

from datetime import timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pydantic import ValidationError

from incident_commander.alerts import parse_alertmanager
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.oncall.matchers import LabelMatcher, compile_full_match, parse_matchers
from incident_commander.oncall.health import build_notification_health_rows
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.route import Route
from incident_commander.oncall.routes.routing_file import RoutingError, load_routing
from incident_commander.oncall.silenced import check_legacy_silence, covers_alert
from incident_commander.oncall.silences import BadPattern, SilencedAlerts, is_silenced
from incident_commander.web.views.pages.silence_preview import preview_silence

from .team import MONDAY_NOON, PEOPLE, team

EVERYTHING_ELSE = '[[routes]]\nnotify = "ana"\n'
ANA, BEN = ["ana: CRITICAL, needs you"], ["ben: CRITICAL, needs you"]


def alert(written):
    labels = {"alertname": "Errors", "severity": "critical"} | dict(each.split("=") for each in written.split())
    (parsed,) = parse_alertmanager({"alerts": [{"status": "firing", "labels": labels}]}, MONDAY_NOON).alerts
    return RouteCriteria.of(parsed)


@pytest.mark.parametrize(
    ("matchers", "matching", "others"),
    [
        ("team=data", ["team=data", "Team=DATA", "tag_team=data"], ["team=database", "owner=data"]),
        ('team=~"da.*|ml"', ["team=data", "team=ml"], ["team=html", "team=ml2", ""]),
        ('{team="data", tier!="3"}', ["team=data", "team=data tier=1"], ["team=data tier=3"]),
        ('team="data", pod!~"canary-[0-9]{1,2}"', ["team=data pod=web-1"], ["team=data pod=canary-12"]),
        ('team="data", owner=""', ["team=data"], ["team=data owner=ana"]),
        ("env=prod", ["env=prod", "environment=Production", "cluster=prd-eu"], ["env=preprod", ""]),
        ("team=a, env!=production", ["team=a env=dev", "team=a"], ["team=a env=prod", "team=a env=prod-eu"]),
        ("severity=warning", ["severity=warning", "severity=P3"], ["severity=critical"]),
        ("alertname=~'Disk.*'", ["alertname=DiskFull"], ["alertname=NoDisk"]),
        ("service=orders", ["service=orders", "app=orders"], ["service=orders-db"]),
        (
            "instance=db-3",
            ["job=node instance=db-3:9100", "host=db-3.example.com", "service=shop instance=db-3:9187"],
            ["job=node instance=db-30:9100"],
        ),
    ],
)
def test_a_matcher_means_the_same_in_routes_mutes_and_silences(matchers, matching, others):
    silence = SilencedAlerts(matchers=matchers).draft()
    for written in (*matching, *others):
        routes = (Route(matchers=matchers, notify=notify).covers(alert(written), MONDAY_NOON) for notify in ("ana", ()))
        assert {*routes, covers_alert(silence, alert(written))} == {written in matching}, written


@pytest.mark.parametrize(
    ("pattern", "namespace"),
    [
        ("dev*", "devices"),
        ("test*", "testimonials"),
        ("*-dev*", "iot-devices"),
        ("stag*", "stagecoach"),
        ("demo", "demo"),
    ],
)
def test_a_pattern_for_another_environment_never_mutes_a_production_alert(pattern, namespace):
    mute, silence = Route(environments=pattern, notify=()), SilencedAlerts(environment=pattern).draft()
    for labels, is_muted in ((f"namespace={namespace} env=prod", False), (f"namespace={namespace}", True)):
        assert mute.covers(alert(labels), MONDAY_NOON) == covers_alert(silence, alert(labels)) == is_muted


def test_a_production_alert_can_still_be_muted_by_its_own_cluster_or_namespace():
    production = alert("env=prod cluster=lon1 namespace=devices")
    for conditions in ({"environments": "lon*"}, {"environments": "devices"}, {"matchers": "namespace=devices"}):
        assert Route(**conditions, notify=()).covers(production, MONDAY_NOON)
    assert not Route(matchers='namespace=~"dev.*"', notify=()).covers(production, MONDAY_NOON)


@pytest.mark.parametrize(
    ("conditions", "labels"),
    [
        ({"service": "wiki", "environment": "prod"}, "service=wiki env=prod"),
        ({"service": "Pay-*"}, "service=pay-api"),
        ({"service": "db-3"}, "job=node instance=db-3:9100"),
        ({"environment": "lon1"}, "cluster=lon1 env=prod"),
    ],
)
def test_a_new_silence_is_read_like_a_route_and_a_stored_one_covers_no_more_than_before(conditions, labels):
    stored = Silence(id="old", starts_at=MONDAY_NOON, ends_at=MONDAY_NOON, by="Ada", reason="work", **conditions)
    assert covers_alert(SilencedAlerts(**conditions).draft(), alert(labels))
    assert not covers_alert(stored, alert(labels))
    assert bool(check_legacy_silence(stored)) == (labels.startswith("service="))


@pytest.mark.parametrize(("key", "pattern"), [("services", "Checkout"), ("environments", "prod")])
def test_another_spelling_matches_in_a_route_but_only_gets_a_warning_in_a_mute(tmp_path, key, pattern):
    path = tmp_path / "routes.toml"
    path.write_text(
        PEOPLE
        + "".join(f'[[routes]]\n{key} = "{pattern}"\nnotify = {to}\n' for to in ("[]", '"ben"'))
        + EVERYTHING_ELSE
    )
    file = load_routing(path)
    assert [each.covers(alert("service=checkout env=prod"), MONDAY_NOON) for each in file.routes] == [False, True, True]
    (warning,) = file.warnings
    assert warning.startswith(f"In route 1, {pattern!r} does not mute an alert with the label")


def test_a_mute_gets_a_warning_if_it_also_covers_alerts_without_the_label_or_misspells_a_severity():
    assert "without the label env" in Route(matchers='env!="production"', notify=()).warnings[0]
    assert Route(matchers='env!="production", env!=""', notify=()).warnings == []
    assert "not a known severity" in Route(matchers="severity=critcal", notify=()).warnings[0]


def test_a_better_service_name_is_routed_under_both_names_but_widens_no_mute():
    renamed = alert("service=basket former_service=shop/Deployment/basket")
    for name, notify, expected in (
        ("basket", "ana", True),
        ("shop/*", "ana", True),
        ("shop/*", (), True),
        ("basket", (), False),
    ):
        assert Route(services=name, notify=notify).covers(renamed, MONDAY_NOON) == expected


@pytest.mark.parametrize(
    ("condition", "advice"),
    [
        ('services = "pay-.*|checkout"', 'service=~"pay-.*|checkout"'),
        ('services = "search, check*"', 'service=~"search|check.*"'),
        ('services = "{auth,login}"', 'service=~"auth|login"'),
        ('labels = { team = "!infra" }', 'team!~"infra"'),
        ("matchers = 'team=~\"/a | b/\"'", 'team=~"a|b"'),
        ('labels = { team = "data|ml" }', 'team=~"data|ml"'),
        ("matchers = 'team=\"data-*\"'", 'team=~"data-.*"'),
        ("matchers = 'team=~\"data-*\"'", 'team=~"data-.*"'),
    ],
)
async def test_a_pattern_that_cannot_match_gets_a_warning_that_says_what_to_write(tmp_path, condition, advice):
    async with team(tmp_path, f'[[routes]]\n{condition}\nnotify = "ben"\n{EVERYTHING_ELSE}') as shop:
        (row,) = (
            each for each in build_notification_health_rows(shop.notifications.routing, {}) if each.state == "degraded"
        )
        assert f"replace it with matchers = '{advice}'" in row.detail


@pytest.mark.parametrize(
    ("written", "message"),
    [
        ("team", "is not a matcher"),
        ("team==data", "is not a matcher"),
        ("team=data env=prod", "put a comma"),
        ("team=~*db", r"use \.\* to match any text"),
        ("team=~a)|(b", "not a valid regular expression"),
        ("team=~(?!a)b", "look-around"),
        pytest.param("a=b," * 21, "the limit is 20", id="too many"),
        ("a=" + "b" * 2000, "the limit is 2,000"),
    ],
)
def test_an_invalid_matcher_is_refused_with_its_line(tmp_path, written, message):
    (tmp_path / "routes.toml").write_text(f"{PEOPLE}[[routes]]\nnotify = []\nmatchers = '{written}'\n{EVERYTHING_ELSE}")
    with pytest.raises(RoutingError, match=f":9: .*{message}"):
        load_routing(tmp_path / "routes.toml")


def test_an_expression_that_would_backtrack_for_years_is_answered():
    assert not compile_full_match("(a+)+b")("a" * 10_000)


@settings(derandomize=True, max_examples=150, deadline=None)
@given(st.text("a. \"\\',={}ü", min_size=1, max_size=6), st.text("a. \"\\',={}!~“ü", max_size=10))
def test_a_stored_matcher_is_read_back_unchanged(label, value):
    assert parse_matchers([str(LabelMatcher(label, "=", value))]) == (LabelMatcher(label, "=", value),)


@pytest.mark.parametrize("conditions", [{}, {"service": "*"}, {"matchers": "team!=data"}, {"matchers": 'team=~".*"'}])
def test_a_silence_needs_a_positive_condition(conditions):
    with pytest.raises(ValidationError, match="requires a label"):
        SilencedAlerts(**conditions)


async def test_alerts_that_differ_only_in_a_label_page_their_own_teams(tmp_path):
    async with team(tmp_path, f'[[routes]]\nlabels = {{ team = "data" }}\nnotify = "ben"\n{EVERYTHING_ELSE}') as shop:
        assert await shop.fire("web", alertname="Errors", team="web") == ANA
        assert await shop.fire("data", alertname="Errors", team="data") == BEN
        assert await shop.incident("web") == await shop.incident("data")


async def test_a_later_silence_or_route_tells_apart_alerts_that_were_paged_together(tmp_path, home):
    async with team(tmp_path, EVERYTHING_ELSE, home=home) as shop:

        async def is_quiet():
            async with shop.database.read() as unit:
                return await is_silenced(unit, incident, shop.now)

        incident = await shop.post("one", alertname="Errors", disk="a")
        await shop.fire("two", alertname="Errors", disk="b")
        await shop.silence(60, matchers=('disk="a"',))
        assert (await shop.wait(600), await is_quiet()) == (["ana: CRITICAL, not acknowledged"], False)
        await shop.silence(30, matchers=('disk="b"',))
        assert (await shop.wait(600), await is_quiet()) == ([], True)
        assert await shop.fire("three", alertname="Errors", disk="c") == ANA
        shop.file.write_text(f'{PEOPLE}[[routes]]\nlabels.pod = "x"\nnotify = "ben"\n{EVERYTHING_ELSE}')
        await shop.fire("four", alertname="Errors", disk="c", pod="x")
        await shop.notifications.routing.replace(load_routing(shop.file))
        assert await shop.settle() == BEN


async def test_a_silence_that_looks_wrong_is_refused_unless_it_covers_a_firing_alert(tmp_path):
    async with team(tmp_path, EVERYTHING_ELSE) as shop:
        await shop.fire("Down", service="Shop, EU")
        with pytest.raises(BadPattern, match=r'service=~"wiki\|blog"'):
            await shop.silence(60, service="wiki, blog")
        await shop.silence(60, service="Shop, EU")
        assert await shop.wait(1200) == []


async def test_the_preview_lists_the_firing_alerts_that_the_viewer_may_see(tmp_path):
    async with team(tmp_path, EVERYTHING_ELSE) as shop:
        for key, service in (("a", "pay-api"), ("b", "pay-api"), ("c", "pay-db"), ("d", "wiki"), ("e", "pay-db")):
            await shop.post(key, service=service, alertname="Errors", pod=key)
        await shop.resolve("e")
        assert await preview_silence(shop.database, {"service": "pay-*"}, None) == (
            "This silence covers 3 firing alerts:",
            ["Errors on pay-api (2)", "Errors on pay-db"],
        )
        assert (await preview_silence(shop.database, {"matchers": "alertname=Errors"}, ("wiki",)))[1] == [
            "Errors on wiki"
        ]
        assert "is not a matcher" in (await preview_silence(shop.database, {"matchers": "team"}, None))[0]


OFFICE_HOURS = """
[schedules.office]
time_zone = "UTC"
warn_of_gaps = false
layers = [{ people = ["ben"], start = 2079-01-02, hours = "Mon-Fri 14:00-17:00 UTC" }]
[[routes]]
notify = ["office", "chat"]
then = "cy"
"""


async def test_a_warning_waits_for_the_next_shift_and_a_high_alert_does_not(tmp_path):
    async with team(tmp_path, OFFICE_HOURS) as shop:
        assert await shop.fire("Slow", "medium") == ["chat: MEDIUM, needs you"]
        await shop.fire("Blip", "medium", "wiki", cluster="other")
        assert await shop.resolve("Blip") == ["chat: MEDIUM, closed"]
        assert await shop.wait(timedelta(hours=1).seconds) == []
        assert await shop.wait(timedelta(hours=1).seconds) == ["ben: MEDIUM, needs you"]
        await shop.acknowledge("Slow", "ben")
        await shop.wait(timedelta(hours=6).seconds)
        assert "cy: HIGH, needs you" in await shop.fire("Errors", "high", "search", cluster="third")


async def test_a_warning_does_not_wait_in_a_gap_that_is_not_planned(tmp_path):
    async with team(tmp_path, OFFICE_HOURS.replace("warn_of_gaps = false", "")) as shop:
        assert await shop.fire("Slow", "medium") == ["chat: MEDIUM, needs you", "cy: MEDIUM, needs you"]
