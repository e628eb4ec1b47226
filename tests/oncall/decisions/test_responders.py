"""A responder is paged beside the routes' escalations, and their answer changes nothing but their own request."""

from datetime import timedelta

import pytest

from incident_commander.incidents.people.assignees import UnknownPerson
from incident_commander.incidents.people.assignment import acknowledge_own_share
from incident_commander.incidents.people.manual import NotPossible
from incident_commander.oncall.decisions.teams import Responder
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..team import PEOPLE, team

pytestmark = pytest.mark.usefixtures("long_computation")

MORE_PEOPLE = f"""{PEOPLE}
people.eve.notify = "json://eve.example"
people.eve.then = [{{ after_minutes = 2, notify = "json://eve-phone.example" }}]
people.new = {{ notify = [], account = "new@example.com" }}
schedules.database = {{ time_zone = "UTC", layers = [{{ people = ["dba"], start = 2079-01-02 }}] }}
teams.data.members = ["database", "cy", "new"]
schedules.later = {{ time_zone = "UTC", layers = [{{ people = ["dba"], start = 2090-01-02 }}] }}
"""
ROUTES = """
[[routes]]
notify = "ana"
then = ["ben"]
take_within_minutes = 60
"""
ASKED = "CRITICAL, ana asks for help"
PROMISE = "You will not take over the incident."


@pytest.fixture
async def on_call(tmp_path):
    async with team(tmp_path, ROUTES, people=MORE_PEOPLE) as made:
        yield made


async def test_a_responder_is_paged_through_their_contacts_for_three_rounds_across_restarts(on_call):
    await on_call.fire("errors")
    await on_call.acknowledge("errors")
    assert await on_call.add_responder("errors", "eve", message="Check the replica") == [f"eve: {ASKED}"]
    message = on_call.attempts[-1].message
    assert message.urgent
    assert message.body.startswith("ana added eve as a responder: Check the replica\n")
    assert await on_call.add_responder("errors", "Eve") == []
    for following in ([f"eve: {ASKED}"], [f"eve: {ASKED}"], []):
        on_call.start()
        assert await on_call.wait(120) == [f"eve-phone: {ASKED}"]
        assert await on_call.requests("errors") == {"eve": "waiting"}
        assert await on_call.wait(300) == following
    assert await on_call.requests("errors") == {"eve": "unanswered"}
    assert await on_call.wait(3600) == []
    await on_call.acknowledge_for_team("errors", "eve")
    assert await on_call.requests("errors") == {"eve": "answered"}
    assert (await on_call.incident("errors")).taken_by == "ana"


async def test_an_answer_stops_only_the_request_even_if_it_is_repeated(on_call):
    await on_call.fire("errors")
    assert await on_call.add_responder("errors", "database") == [f"dba: {ASKED}"]
    for _ in range(2):
        assert await on_call.acknowledge_for_team("errors", "dba") == []
    assert await on_call.requests("errors") == {"database": "answered"}
    assert (await on_call.incident("errors")).taken_by == ""
    assert await on_call.wait(3600) == ["ben: CRITICAL, not acknowledged"]
    await on_call.fire("slow", service="cart")
    assert "dba: CRITICAL, more services affected" in await on_call.merge("errors", "slow") + await on_call.wait(30)


async def test_the_holders_acknowledgement_does_not_answer_for_the_responder(on_call):
    await on_call.fire("errors")
    on_call.down.add("cy")
    await on_call.add_responder("errors", "cy")
    await on_call.acknowledge_for_team("errors", "ana")
    on_call.down.clear()
    assert await on_call.wait(30) == [f"cy: {ASKED}"]


async def test_somebody_who_was_paged_earlier_does_not_take_the_incident_by_answering(on_call):
    await on_call.fire("errors")
    await on_call.acknowledge("errors", by="ben")
    await on_call.add_responder("errors", "ana", by="ben")
    await on_call.acknowledge_for_team("errors", "ana")
    assert await on_call.requests("errors") == {"ana": "answered"}
    assert (await on_call.incident("errors")).taken_by == "ben"


async def test_a_responder_whom_the_route_is_paging_acknowledges_both(on_call):
    await on_call.fire("errors")
    await on_call.add_responder("errors", "ana", by="cy")
    await on_call.acknowledge_for_team("errors", "ana")
    assert await on_call.requests("errors") == {"ana": "answered"}
    assert (await on_call.incident("errors")).taken_by == "ana"
    assert await on_call.wait(3600) == []


async def test_only_those_whom_no_route_is_paging_are_told_that_they_will_not_take_over(on_call):
    await on_call.fire("errors")
    await on_call.hand_over("errors", "cy", by="ana")
    assert sorted(await on_call.add_responder("errors", "data")) == [f"cy: {ASKED}", f"dba: {ASKED}"]
    promised = {attempt.to: PROMISE in attempt.message.body for attempt in on_call.attempts[-2:]}
    assert promised == {"cy": False, "dba": True}


@pytest.mark.parametrize("has_escalated", [False, True])
async def test_a_responder_on_the_route_ends_a_handover_only_once_it_has_escalated_to_them(on_call, has_escalated):
    await on_call.fire("errors")
    await on_call.acknowledge("errors", by="cy")
    await on_call.hand_over("errors", "dba", by="cy")
    if has_escalated:
        await on_call.wait(3600)
    await on_call.add_responder("errors", "ana", by="cy")
    assert (PROMISE in on_call.attempts[-1].message.body) != has_escalated
    await on_call.acknowledge_for_team("errors", "ana")
    assert await on_call.requests("errors") == {"ana": "answered"}
    assert (await on_call.incident("errors")).taken_by == ("ana" if has_escalated else "")
    assert bool(await on_call.wait(3600)) != has_escalated


async def test_a_responder_can_choose_to_take_over(on_call):
    await on_call.fire("errors")
    await on_call.add_responder("errors", "cy")
    routing, incident = on_call.notifications.routing, await on_call.incident("errors")
    await acknowledge_own_share(
        on_call.database, routing, incident.id, Responder.person(routing, "cy"), takes_over=True
    )
    assert await on_call.wait(3600) == []
    assert (await on_call.incident("errors")).taken_by == "cy"


@pytest.mark.parametrize("severity", ["critical", "low"])
async def test_neither_a_silence_nor_a_low_severity_holds_the_page_back_and_closing_ends_it(on_call, severity):
    await on_call.silence(600, service="checkout")
    assert await on_call.fire("errors", severity) == []
    assert await on_call.add_responder("errors", "cy") == [f"cy: {severity.upper()}, ana asks for help"]
    assert on_call.attempts[-1].message.severity in ("critical", "high")
    assert await on_call.close("errors") == [f"cy: {severity.upper()}, closed, but still firing"]
    assert await on_call.wait(600) == []
    with pytest.raises(NotPossible, match="ended"):
        await on_call.add_responder("errors", "cy")
    await on_call.manual.reopen((await on_call.incident("errors")).id, "ana", "it is back")
    assert await on_call.settle() == []
    assert await on_call.requests("errors") == {}
    assert await on_call.add_responder("errors", "cy") == [f"cy: {severity.upper()}, ana asks for help"]


async def test_trial_mode_holds_back_neither_the_page_nor_the_news_that_the_incident_has_ended(on_call):
    await on_call.fire("errors")
    await on_call.acknowledge("errors")
    on_call.down.add("cy")
    await on_call.add_responder("errors", "cy")
    await TrialModeSwitch(on_call.database, on_call.notifications).turn_on(timedelta(days=1), "ana")
    await on_call.settle()
    on_call.down.clear()
    assert f"cy: {ASKED}" in await on_call.wait(30)
    assert await on_call.add_responder("errors", "dba") == [f"dba: {ASKED}"]
    assert await on_call.resolve("errors") == ["cy: CRITICAL, closed", "dba: CRITICAL, closed"]


async def test_a_merge_carries_the_requests_over(on_call):
    await on_call.fire("errors")
    await on_call.fire("slow", service="cart")
    await on_call.add_responder("slow", "cy")
    await on_call.add_responder("slow", "dba")
    await on_call.acknowledge_for_team("slow", "dba")
    sent = await on_call.merge("errors", "slow")
    assert [each for each in sent if each.endswith(ASKED)] == [f"cy: {ASKED}"]
    assert await on_call.requests("errors") == {"cy": "waiting", "dba": "answered"}


async def test_the_first_answer_from_a_team_stops_its_pages_and_a_later_one_takes_nothing(on_call):
    await on_call.fire("errors")
    assert await on_call.add_responder("errors", "data") == [f"cy: {ASKED}", f"dba: {ASKED}"]
    await on_call.acknowledge_for_team("errors", "cy")
    assert await on_call.wait(600) == []
    await on_call.acknowledge_for_team("errors", "dba")
    assert (await on_call.incident("errors")).taken_by == ""


async def test_a_shared_channel_gets_one_message(on_call):
    await on_call.fire("errors")
    await on_call.acknowledge("errors")
    assert await on_call.add_responder("errors", "chat") == [f"chat: {ASKED}"]
    assert await on_call.wait(3600) == []


async def test_somebody_who_cannot_be_paged_is_refused(on_call):
    await on_call.fire("errors")
    for name, why in {"new": "have no channel", "later": "nobody is on call", "bem": "nearest name is 'ben'"}.items():
        with pytest.raises(UnknownPerson, match=why):
            await on_call.add_responder("errors", name)
    assert await on_call.requests("errors") == {}
