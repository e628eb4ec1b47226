"""Neither a waiting step, flapping, another route nor a program keeps a critical alert from paging."""

from datetime import timedelta

import pytest

from incident_commander.oncall.predictions.explaining import simulate_alert_paging
from incident_commander.oncall.predictions.upcoming import UpcomingPage, predict_next_page
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..team import MONDAY_NOON, team
from .test_step_options import names, route

CLOSING_SOON = route('{ number = 1, wait_for_hours = "Mon 08:00-12:02 UTC" }')


async def list_pages(shop, *minutes):
    return [" ".join(names(await shop.wait(60 * wait))) for wait in minutes]


async def test_the_earlier_steps_repeat_without_delaying_the_step_that_waits(tmp_path):
    routes = route("{ number = 3, wait_minutes = 12 }", keys='notify = "ana"\nthen = ["ben", "cy"]')
    async with team(tmp_path, routes) as shop:
        await shop.fire("Errors")
        assert await list_pages(shop, 5, 5) == ["ben", "ana"]
        shop.start()
        assert await list_pages(shop, 4, 1, 5, 2, 3, 2) == ["", "ben", "ana", "cy", "", "ana"]


@pytest.mark.parametrize(
    ("severity", "repeat", "pages"),
    [("critical", "true", 3), ("critical", "2", 2), ("critical", "false", 0), ("medium", "true", 0)],
)
async def test_only_urgent_alerts_are_repeated_and_only_as_often_as_allowed(tmp_path, severity, repeat, pages):
    async with team(tmp_path, route("{ number = 2, min_alerts = 2 }") + f"repeat = {repeat}") as shop:
        await shop.fire("Errors", severity)
        assert await list_pages(shop, 5, 5, 5) == ["ana"] * pages + [""] * (3 - pages)
        assert names(await shop.fire("Errors", severity) + await shop.wait(5)) == ["ben"]


async def test_a_reminder_that_fails_ends_the_wait(tmp_path):
    async with team(tmp_path, route("{ number = 2, min_alerts = 5 }")) as shop:
        await shop.fire("Errors")
        shop.down = {"ana"}
        assert await list_pages(shop, 5) == ["ben"]


async def test_a_last_step_that_adds_nobody_does_not_hold_the_next_round(tmp_path):
    async with team(tmp_path, route("{ number = 2, min_alerts = 5 }", keys='notify = "ana"\nthen = "ana"')) as shop:
        await shop.fire("Errors")
        assert await list_pages(shop, 5, 5) == ["ana", "ana"]


async def test_predictions_include_the_reminders_and_the_step_that_waits_for_days(tmp_path):
    async with team(tmp_path, route('{ number = 2, wait_for_hours = "Thu 12:00-18:00 UTC" }')) as shop:
        await shop.fire("Errors")
        routing, thursday = shop.notifications.routing, MONDAY_NOON + timedelta(days=3)
        asked = shop.database, routing, (await shop.incident("Errors")).id
        assert await predict_next_page(*asked) == UpcomingPage(("ana",), MONDAY_NOON + timedelta(minutes=5))
        assert await predict_next_page(*asked, "ana") == UpcomingPage(("ben",), thursday)
        _, (period,) = simulate_alert_paging(shop.alerts["Errors"], routing, (), MONDAY_NOON)
        assert (period.is_reminded, [at for at, _ in period.pages]) == (True, [MONDAY_NOON, thursday])


@pytest.mark.parametrize(
    "routes",
    [route("{ number = 1, wait_minutes = 5 }"), route(keys='notify = []\nthen = "ana"')],
    ids=["wait", "nobody"],
)
@pytest.mark.parametrize(("quiet_seconds", "paged"), [(5, ["ana"]), (599, ["ana"]), (600, [])])
async def test_a_wait_continues_if_the_alert_returns_within_ten_minutes(tmp_path, routes, quiet_seconds, paged):
    async with team(tmp_path, routes) as shop:
        assert await shop.fire("Errors") == await shop.wait(200) == await shop.resolve("Errors") == []
        await shop.wait(quiet_seconds)
        shop.start()
        assert names(await shop.fire("Errors") + await shop.wait(200)) == paged


@pytest.mark.parametrize(("clears", "pages"), [(False, ["", "ana"]), (True, ["", ""])])
async def test_a_wait_continues_while_an_alert_fires_in_a_closed_incident(tmp_path, clears, pages):
    async with team(tmp_path, route("{ number = 1, wait_minutes = 5 }")) as shop:
        await shop.fire("Errors")
        await shop.wait(60)
        await shop.close("Errors", silence=timedelta(minutes=1))
        if clears:
            await shop.resolve("Errors")
            await shop.fire("Errors")
        assert await shop.wait(60) == []
        assert [" ".join(names(await shop.wait(seconds))) for seconds in (179, 1)] == pages


async def test_routes_with_the_same_steps_escalate_at_the_pace_of_the_fastest_one_that_fires(tmp_path):
    routes = """routes = [
      { labels.alertname = "Slow", notify = "ana", then = "ben", take_within_minutes = 60, repeat = false },
      { notify = "ana", then = "ben", take_within_minutes = 1 },
    ]"""
    async with team(tmp_path, routes) as shop:
        await shop.fire("Slow")
        await shop.fire("Fast")
        assert await list_pages(shop, 0.5, 0.5, 1) == ["ana", "ben", "ana"]  # the first one names the new alert
        await shop.resolve("Fast")
        assert await list_pages(shop, 59, 1, 60) == ["", "ben", ""]


@pytest.mark.parametrize(("approver", "paged"), [("auto-approver", "ben"), ("ana", "")])
async def test_an_approval_with_a_token_stops_the_escalation_only_if_its_owner_can_be_paged(tmp_path, approver, paged):
    async with team(tmp_path, route()) as shop:
        await shop.fire("Errors")
        await shop.approve_with_token("Errors", approver)
        assert await list_pages(shop, 5) == [paged]


async def recur_as(shop, before, after):
    """Resolve one alert, fire another one a moment later, and return what is sent in the next two minutes."""
    return await shop.resolve(before) + await shop.wait(5) + await shop.fire(after) + await shop.wait(115)


async def test_an_incident_that_recurs_through_other_rules_goes_on_escalating(tmp_path):
    async with team(tmp_path, route(keys='notify = "ana"\nthen = ["ben", "cy"]')) as shop:
        await shop.fire("A")
        await recur_as(shop, "A", "B")  # the first resolution is announced, so this starts at the first step
        assert names(await recur_as(shop, "B", "C")) == ["ana"]
        assert not shop.attempts[-1].message.urgent
        assert "C on checkout" in shop.attempts[-1].message.subject
        assert "ben" in names(await recur_as(shop, "C", "D"))
        for before, after in ("DE", "EF"):
            assert "cy" not in names(await recur_as(shop, before, after))
        assert "cy" in names(await recur_as(shop, "F", "G"))


async def test_another_rule_pages_again_if_the_escalation_has_no_step_left(tmp_path):
    async with team(tmp_path, route() + "repeat = false") as shop:
        await shop.fire("A")
        await recur_as(shop, "A", "B")
        assert await list_pages(shop, 5, 5) == ["ben", ""]
        assert await recur_as(shop, "B", "C") == ["ana: CRITICAL, needs you"]
        assert await list_pages(shop, 5) == ["ben"]


@pytest.mark.parametrize(
    ("quiet_seconds", "is_acknowledged", "paged"), [(599, False, []), (600, False, ["ana"]), (5, True, ["ana"])]
)
async def test_without_repeats_a_second_recurrence_pages_only_after_an_announced_end_or_an_acknowledgement(
    tmp_path, quiet_seconds, is_acknowledged, paged
):
    async with team(tmp_path, route(keys='notify = "ana"\nrepeat = false')) as shop:
        await shop.fire("A")
        assert await recur_as(shop, "A", "A") == ["ana: CRITICAL, closed", "ana: CRITICAL, back, needs you"]
        if is_acknowledged:
            await shop.acknowledge("A")
        await shop.resolve("A")
        await shop.wait(quiet_seconds)
        assert names(await shop.fire("A") + await shop.wait(3600)) == paged
        assert shop.attempts[-1].message.subject.startswith("CRITICAL, back, needs you")


async def test_a_second_recurrence_pages_the_fallback_if_the_page_about_the_first_one_failed(tmp_path):
    async with team(tmp_path, route(keys='notify = "ana"\nrepeat = false')) as shop:
        await shop.fire("A")
        await shop.resolve("A")
        shop.down = {"ana"}
        assert await shop.fire("A") == await shop.resolve("A") == await shop.wait(30) == []
        shop.down = set()
        assert "ben" in names(await shop.fire("A"))


@pytest.mark.parametrize(("exact_times", "pages"), [("false", ["ben", "ana", "ben"]), ("true", ["ben", "", ""])])
async def test_the_steps_repeat_after_the_first_one_has_closed_unless_times_are_exact(tmp_path, exact_times, pages):
    async with team(tmp_path, f"{CLOSING_SOON}exact_times = {exact_times}") as shop:
        await shop.fire("Errors")
        assert await list_pages(shop, 5, 5, 5) == pages


@pytest.mark.parametrize("pause", ["acknowledgement", "snooze", "silence"])
@pytest.mark.parametrize(("fires_after_minutes", "pages"), [(0, ["ana", "ben"]), (3, ["", ""])])
async def test_paging_resumes_after_hours_only_if_it_had_begun(tmp_path, pause, fires_after_minutes, pages):
    async with team(tmp_path, f"{CLOSING_SOON}page_again_after_minutes = 30") as shop:
        await shop.wait(60 * fires_after_minutes)
        await shop.fire("Errors")
        await (shop.acknowledge("Errors") if pause == "acknowledgement" else shop.pause("Errors", pause, "ana", 30))
        await shop.wait(60)
        shop.start()
        assert await list_pages(shop, 29, 5) == pages


@pytest.mark.parametrize("pause", ["trial", "silence"])
@pytest.mark.parametrize("has_paged", [False, True])
async def test_an_alert_that_began_while_paging_was_off_waits_for_the_hours(tmp_path, pause, has_paged):
    async with team(tmp_path, CLOSING_SOON) as shop:
        if has_paged:
            await shop.fire("Errors")
        if pause == "trial":
            await TrialModeSwitch(shop.database, shop.notifications).turn_on(timedelta(minutes=30), "cy")
            await shop.settle()
        else:
            await shop.silence(30, services=("checkout",))
        assert await shop.fire("Errors") == []
        assert await list_pages(shop, 30) == ["ana" if has_paged else ""]
        if not has_paged:
            next_opening = MONDAY_NOON + timedelta(days=7, hours=-4)
            assert names(await shop.wait((next_opening - shop.now).total_seconds())) == ["ana"]


@pytest.mark.parametrize("is_acknowledged", [False, True])
@pytest.mark.parametrize(("clears", "pages"), [(False, ["ana", "ben"]), (True, [])])
async def test_a_closed_incident_pages_after_hours_if_its_alert_never_stopped(tmp_path, is_acknowledged, clears, pages):
    async with team(tmp_path, CLOSING_SOON) as shop:
        await shop.fire("Errors")
        if is_acknowledged:
            await shop.acknowledge("Errors")
        await shop.close("Errors", silence=timedelta(minutes=15))
        if clears:
            await shop.resolve("Errors")
            await shop.wait(180)
            await shop.fire("Errors")
        shop.start()
        before = len(shop.attempts)
        await list_pages(shop, 15, 5)
        assert [attempt.to for attempt in shop.attempts[before:] if attempt.message.urgent] == pages


@pytest.mark.parametrize("first", ["medium", "resolved"])
async def test_the_hours_still_hold_a_warning_and_a_new_outage(tmp_path, first):
    async with team(tmp_path, CLOSING_SOON) as shop:
        severity = "medium" if first == "medium" else "critical"
        assert names(await shop.fire("Errors", severity)) == ["ana"]
        await (shop.pause("Errors", "snooze", "ana", 3) if first == "medium" else shop.resolve("Errors"))
        assert await shop.wait(180) == []
        sent = await shop.fire("Errors", severity) + await shop.wait(600)
        assert sent == ([] if first == "medium" else ["ana: CRITICAL, back, needs you"])
        assert not shop.attempts[-1].message.urgent


@pytest.mark.parametrize("into", ["Errors", "Slow"])
async def test_a_merge_does_not_let_the_hours_hold_an_alert_that_has_paged(tmp_path, into):
    async with team(tmp_path, f'[[routes]]\nservices = "db"\nnotify = []\n{CLOSING_SOON}') as shop:
        await shop.fire("Errors")
        await shop.fire("Slow", service="db", cluster="db")
        assert await list_pages(shop, 5) == ["ben"]
        await shop.merge(into, "Slow" if into == "Errors" else "Errors")
        await shop.wait(30)
        before = len(shop.attempts)
        await list_pages(shop, 5, 5)
        assert {attempt.to for attempt in shop.attempts[before:]} == {"ana", "ben"}


@pytest.mark.parametrize("flaps", [False, True])
async def test_the_time_that_an_alert_has_waited_survives_merges(tmp_path, flaps):
    routes = '[[routes]]\nservices = "db-*"\nnotify = []\n' + route("{ number = 1, wait_minutes = 10 }")
    async with team(tmp_path, routes) as shop:
        await shop.fire("Errors")
        await shop.wait(180)
        if flaps:
            assert await shop.resolve("Errors") == await shop.fire("Errors") == []
        for other in ("db-1", "db-2"):
            await shop.fire(other, service=other, cluster=other)
            assert await shop.merge(other, "Errors") == await shop.wait(180) == []
        shop.start()
        assert [names(await shop.wait(seconds)) for seconds in (59, 1)] == [[], ["ana"]]


@pytest.mark.parametrize(
    ("second", "exact_times", "paged"), [("nights", "false", "cy"), ("nights", "true", "ana"), ("ana", "false", "ana")]
)
async def test_a_step_does_not_wait_if_nobody_is_on_call_in_the_one_before(tmp_path, second, exact_times, paged):
    nights = """
        schedules.nights.time_zone = "UTC"
        schedules.nights.layers = [{ people = ["ben"], start = 2079-01-01, hours = "Mon-Sun 00:00-06:00 UTC" }]
    """
    keys = f'notify = "ana"\nthen = ["{second}", "cy"]\nexact_times = {exact_times}'
    async with team(tmp_path, nights + route("{ number = 3, min_alerts = 5 }", keys=keys)) as shop:
        await shop.fire("Errors")
        assert await list_pages(shop, 4, 1) == ["", paged]
