"""A handover pages the new holder, and one team's acknowledgement does not stop another team's escalation."""

import pytest

from incident_commander.incidents.people.assignment import acknowledge_own_share, record_acknowledgement
from incident_commander.incidents.people.edits import edit_incident
from incident_commander.incidents.people.requests import EditAsked
from incident_commander.oncall.decisions.teams import Responder
from incident_commander.oncall.routes.routing_file import load_routing

from ..team import team

pytestmark = pytest.mark.usefixtures("long_computation")

CHAIN = '[[routes]]\nnotify = "ana"\nthen = ["ben", "cy"]\ntake_within_minutes = 1\n'
TWO_TEAMS = f'[[routes]]\nlabels.team = "db"\nnotify = "dba"\nthen = "cy"\ntake_within_minutes = 1\n{CHAIN}'
HANDED = ["ben: CRITICAL, handed over to ben"]


def repeated(*people):
    return [f"{name}: CRITICAL, not acknowledged" for name in people]


async def both_teams_are_paged(shop):
    await shop.fire("Errors")
    await shop.fire("Locks", service="orders-db", team="db")
    if await shop.incident("Errors") != await shop.incident("Locks"):
        await shop.merge("Errors", "Locks")


async def test_a_handover_pages_the_new_holder_and_escalates_until_somebody_acknowledges(tmp_path, home):
    async with team(tmp_path, CHAIN + "repeat = false", home=home) as shop:
        await shop.fire("Errors")
        await shop.acknowledge("Errors")
        await shop.wait(3600)
        assert await shop.hand_over("Errors", "ben", "ana") == HANDED
        assert "ana handed this incident over to ben" in shop.attempts[-1].message.body
        assert (await shop.incident("Errors")).taken_by == ""
        shop.start()
        assert await shop.wait(59) == []
        assert [await shop.wait(60) for _ in range(3)] == [repeated("cy"), repeated("ana"), repeated("ben")]
        assert await shop.acknowledge_for_team("Errors", "ben") == await shop.wait(3600) == []
        assert (await shop.incident("Errors")).taken_by == "ben"


async def test_the_next_person_is_paged_at_once_if_the_new_holder_cannot_be_reached(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        shop.down = {"ben"}
        assert await shop.hand_over("Errors", "ben", "ana") == repeated("cy")


async def test_the_new_holder_is_paged_even_for_a_low_or_silenced_incident(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Note", "low", "wiki", cluster="other")
        assert await shop.hand_over("Note", "ben", "ana") == ["ben: LOW, handed over to ben"]
        await shop.silence(60, service="checkout")
        await shop.fire("Errors")
        assert await shop.hand_over("Errors", "ben", "ana") == HANDED
        assert await shop.wait(600) == []


async def test_a_person_is_notified_once_when_somebody_acknowledges_in_their_name(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await record_acknowledgement(shop.database, (await shop.incident("Errors")).id, "ben", "ana", "I must leave")
        assert await shop.settle() == ["ben: CRITICAL, assigned to ben"]
        assert (shop.attempts[-1].message.urgent, "I must leave" in shop.attempts[-1].message.body) == (True, True)
        shop.start()
        assert (await shop.wait(3600), (await shop.incident("Errors")).taken_by) == ([], "ben")


async def test_a_paged_person_acknowledges_for_their_own_team_only(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        assert await shop.acknowledge_for_team("Errors", "Ana") == []
        assert [await shop.wait(60) for _ in range(2)] == [repeated("cy"), repeated("dba")]
        assert (await shop.incident("Errors")).taken_by == ""
        assert await shop.acknowledge_for_team("Locks", "cy") == await shop.wait(3600) == []
        assert (await shop.incident("Errors")).taken_by == "cy"
        assert await shop.release("Locks", "cy") == repeated("cy")
        assert await shop.wait(60) == repeated("dba")


async def test_anybody_else_acknowledges_for_the_services_of_their_role(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        arguments = shop.database, shop.notifications.routing, (await shop.incident("Errors")).id
        assert (await acknowledge_own_share(*arguments, Responder("bot", services=("orders-db",)))).others == ("ana",)
        assert await shop.wait(60) == repeated("ben")
        assert await shop.acknowledge_for_team("Errors", "manager") == await shop.wait(3600) == []


async def test_a_team_s_acknowledgement_survives_a_change_of_its_route(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        await shop.acknowledge_for_team("Errors", "ana")
        shop.file.write_text(shop.file.read_text().replace('["ben", "cy"]', '"ben"'))
        await shop.notifications.routing.replace(load_routing(shop.file))
        assert await shop.wait(60) == repeated("cy")


async def test_a_handover_within_one_team_leaves_the_other_team_s_acknowledgement(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        await shop.acknowledge("Errors", "dba")
        assert await shop.hand_over("Errors", "ben", "ana") == HANDED
        assert [await shop.wait(60) for _ in range(2)] == [repeated("cy"), repeated("ana")]
        assert await shop.acknowledge_for_team("Errors", "ben") == await shop.wait(3600) == []


async def test_only_the_pager_of_the_team_that_has_acknowledged_is_acknowledged(tmp_path):
    routes = 'channels.pager = "pagerduty://key@api"\n' + TWO_TEAMS.replace(
        'notify = "dba"', 'notify = ["dba", "pager"]'
    )
    async with team(tmp_path, routes) as shop:
        await both_teams_are_paged(shop)
        await shop.acknowledge_for_team("Errors", "ana")
        assert not any(each.message.acknowledging for each in shop.attempts)
        await shop.release("Errors", "ana")
        await shop.acknowledge_for_team("Locks", "dba")
        assert [each.to for each in shop.attempts if each.message.acknowledging] == ["pagerduty"]


async def test_the_person_who_hands_over_is_paged_last_even_if_their_step_has_a_shared_channel(tmp_path):
    async with team(tmp_path, CHAIN.replace('"ana"', '["ana", "chat"]')) as shop:
        await shop.fire("Errors")
        await shop.hand_over("Errors", "ben", "ana")
        assert [await shop.wait(60) for _ in range(2)] == [repeated("cy"), repeated("ana", "chat")]


async def test_the_route_is_paged_again_when_the_new_holder_withdraws_their_acknowledgement(tmp_path):
    async with team(tmp_path, '[[routes]]\nnotify = "dba"\nthen = "cy"\ntake_within_minutes = 1') as shop:
        await shop.fire("Errors")
        await shop.hand_over("Errors", "ben", "ana")
        await shop.wait(60)
        await shop.acknowledge_for_team("Errors", "ben")
        await shop.wait(600)
        assert await shop.release("Errors", "ben")


async def test_a_handover_does_not_cover_a_team_whose_alert_joins_later(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await shop.fire("Errors")
        assert await shop.hand_over("Errors", "ben", "ana") == HANDED
        assert "dba: CRITICAL, needs you" in await shop.fire("Locks", team="db")
        assert await shop.incident("Errors") == await shop.incident("Locks")
        await shop.acknowledge_for_team("Errors", "ben")
        assert [await shop.wait(60) for _ in range(2)] == [repeated("cy"), repeated("dba")]


async def test_a_handover_for_all_teams_goes_on_for_those_that_have_not_acknowledged(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        await shop.hand_over("Errors", "ben", "manager")
        await shop.acknowledge_within_role("Locks", Responder("bot", services=("orders-db",)))
        assert [await shop.wait(60) for _ in range(3)] == [repeated("ana"), repeated("cy"), repeated("ben")]


async def test_changing_the_severity_does_not_extend_an_acknowledgement_to_another_team(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await shop.fire("Errors", "high")
        await shop.acknowledge_for_team("Errors", "ana")
        await shop.fire("Locks", "high", team="db")
        await edit_incident(shop.database, (await shop.incident("Errors")).id, "ana", EditAsked(severity="critical"))
        await shop.settle()
        assert [await shop.wait(60) for _ in range(2)] == [repeated("cy"), repeated("dba")]


async def test_a_limited_role_does_not_acknowledge_the_silenced_alert_of_another_team(tmp_path):
    async with team(tmp_path, TWO_TEAMS) as shop:
        await both_teams_are_paged(shop)
        await shop.silence(10, alert="Errors")
        await shop.silence(10, alert="Locks")
        await shop.acknowledge_within_role("Errors", Responder("walt", services=("checkout",)))
        assert [each for each in await shop.wait(600) if "needs you" in each] == ["dba: CRITICAL, needs you"]
