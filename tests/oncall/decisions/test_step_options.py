"""Steps wait for minutes, hours or more alerts, and take turns. A route can page at any severity."""

from datetime import datetime

import pytest

from incident_commander.core.utilities.hours import parse_weekly_hours
from incident_commander.oncall.steps.holds import find_start_of_hours

from ..team import PEOPLE, team

CREW = PEOPLE + 'people.una.notify = []\nteams.crew = ["ana", "una", "ben", "cy"]\n'


def route(*steps, keys='notify = "ana"\nthen = "ben"'):
    return f"[[routes]]\n{keys}\ntake_within_minutes = 5\nsteps = [{', '.join(steps)}]\n"


def names(sent):
    return [message.split(":")[0] for message in sent]


async def test_steps_wait_for_their_minutes_and_hours_across_a_restart(tmp_path):
    routes = route("{ number = 1, wait_minutes = 30 }", '{ number = 2, wait_for_hours = "Mon 14:00-15:00 UTC" }')
    async with team(tmp_path, routes) as shop:
        assert await shop.fire("Errors") == await shop.wait(1799) == []
        shop.start()
        assert [names(await shop.wait(seconds)) for seconds in (1, 5399, 1)] == [["ana"], [], ["ben"]]
        assert [names(await shop.wait(seconds)) for seconds in (2099, 1)] == [[], ["ana"]]


@pytest.mark.parametrize("end", ["resolve", "acknowledge"])
async def test_an_alert_that_is_dealt_with_during_the_wait_wakes_nobody(tmp_path, end):
    async with team(tmp_path, route("{ number = 1, wait_minutes = 30 }", keys='notify = "ben"')) as shop:
        await shop.fire("Errors")
        await getattr(shop, end)("Errors")
        await shop.wait(3600)
        assert shop.attempts == []


@pytest.mark.parametrize("worse", ["Errors", "Outage"])
async def test_no_step_holds_an_alert_that_became_more_severe(tmp_path, worse):
    async with team(tmp_path, route("{ number = 1, wait_minutes = 30 }", "{ number = 2, min_alerts = 9 }")) as shop:
        assert await shop.fire("Errors", "medium") == []
        assert names(await shop.fire(worse) + await shop.wait(2)) == ["ana"]
        assert names(await shop.wait(300)) == ["ben"]


async def test_a_step_does_not_wait_if_the_one_before_it_reached_nobody(tmp_path):
    async with team(tmp_path, route("{ number = 2, min_alerts = 9 }")) as shop:
        shop.down = {"ana"}
        assert names(await shop.fire("Errors")) == ["ben"]


@pytest.mark.parametrize("keys", ["AAAAA", "ABCDE"])
async def test_a_step_counts_alerts_and_their_repeats_within_its_time(tmp_path, keys):
    async with team(tmp_path, route("{ number = 1, min_alerts = 3, min_alerts_within_minutes = 10 }")) as shop:
        paged = []
        for key, seconds in zip(keys, (400, 400, 400, 60, 5), strict=True):
            paged.append(names(await shop.fire(key) + await shop.wait(5)))
            await shop.wait(seconds)
        assert paged == [[], [], [], [], ["ana"]]


async def test_turns_go_on_after_a_restart_and_skip_people_who_cannot_be_reached(tmp_path):
    async with team(tmp_path, route("{ number = 1, take_turns = true }", keys='notify = "crew"'), people=CREW) as shop:
        for key in "AB":
            await shop.post(key, service=key, cluster=key)
        assert names(await shop.settle()) == ["ana", "ben"]
        for key in "AB":
            await shop.acknowledge(key)
        shop.start()
        assert names(await shop.fire("C", service="C", cluster="C")) == ["cy"]
        assert names(await shop.wait(300)) == ["ana"]
        shop.down = {"ben"}
        assert names(await shop.wait(300)) == ["cy"]


async def test_the_next_step_pages_at_once_if_everybody_is_skipped(tmp_path):
    routes = route("{ number = 1, take_turns = true }", keys='notify = "crew"\nthen = "dba"')
    async with team(tmp_path, routes, people=CREW) as shop:
        shop.down = {"ana", "ben", "cy"}
        assert names(await shop.fire("Errors")) == ["dba"]


async def test_a_route_that_says_so_pages_and_escalates_at_low_severity(tmp_path):
    async with team(tmp_path, route(keys='notify = "ana"\nthen = "ben"\npage_any_severity = true')) as shop:
        assert names(await shop.fire("Info", "low")) == ["ana"]
        assert shop.attempts[-1].message.urgent
        assert [names(await shop.wait(300)) for _ in range(2)] == [["ben"], ["ana"]]
        assert await shop.acknowledge("Info") == await shop.wait(3600) == []


@pytest.mark.parametrize(
    ("hours", "start"),
    [
        ("Mon-Fri 08:00-18:00", "2027-03-29T08:00+02:00"),
        ("Sun 02:30-09:00", "2027-03-28T03:30+02:00"),  # the clocks skip 02:30
        ("Fri 18:00-Mon 09:00", "2027-03-27T12:00+01:00"),
    ],
)
def test_hours_begin_by_the_local_clock(hours, start):
    saturday = datetime.fromisoformat("2027-03-27T12:00+01:00")
    begins = find_start_of_hours([parse_weekly_hours(f"{hours} Europe/Berlin")], saturday)
    assert begins == datetime.fromisoformat(start)
