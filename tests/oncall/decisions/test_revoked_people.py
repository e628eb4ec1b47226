"""Pages skip a person whose account was revoked, on all their channels."""

from datetime import timedelta

import pytest

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.settings import Settings
from incident_commander.incidents.people.revocations import RevokedHolders
from incident_commander.oncall.links import BadLink
from incident_commander.oncall.personal.service import PersonalChannels

from ..team import team

CHAIN = 'routes = [{ notify = "ana", then = ["ben", "cy"], take_within_minutes = 5 }]'


async def apply_accounts(shop):
    await PersonalChannels(shop.database, shop.notifications.routing, Settings()).load()


async def invite(shop, name, role="responder"):
    await Accounts(shop.database).invite(name, role, "setup")
    await apply_accounts(shop)


async def revoke(shop, name):
    await invite(shop, name)
    await Accounts(shop.database).revoke(name, "setup")
    await apply_accounts(shop)


def recipients(messages):
    return [message.partition(":")[0] for message in messages]


async def test_the_next_step_is_paged_at_once_until_the_person_is_invited_again(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        await revoke(shop, "Ana")
        assert recipients(await shop.fire("Errors")) == ["ben"]
        row = next(row for row in await shop.notifications.state() if row.name == "on call")
        assert (row.state, "The access of ana was revoked" in row.detail) == ("degraded", True)
        await shop.acknowledge("Errors")
        await invite(shop, "Ana")
        assert "ana" in recipients(await shop.fire("Other", service="search", cluster="other"))


@pytest.mark.parametrize(("seconds", "revoked", "paged"), [(10, "ana", "ben"), (310, "ben", "cy")])
async def test_a_running_escalation_moves_on_at_once(tmp_path, seconds, revoked, paged):
    async with team(tmp_path, CHAIN) as shop:
        await shop.fire("Errors")
        await shop.wait(seconds)
        await revoke(shop, revoked)
        assert recipients(await shop.wait(1)) == [paged]
        assert revoked not in recipients(await shop.wait(3600))


async def test_an_incident_escalates_again_if_the_person_who_acknowledged_it_is_revoked(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        holders = RevokedHolders(shop.database, shop.notifications.routing)
        await shop.fire("Errors")
        await shop.acknowledge_for_team("Errors", "ana")
        for name, paged in (("cy", []), ("ana", ["ben"])):
            await revoke(shop, name)
            await holders.release()
            assert recipients(await shop.wait(60)) == paged


async def test_a_chat_in_the_step_of_a_revoked_person_does_not_delay_the_next_person(tmp_path):
    routes = 'teams.night.members = ["ben", "chat"]\n' + CHAIN.replace('"ben"', '"night"')
    async with team(tmp_path, routes) as shop:
        await revoke(shop, "ben")
        await shop.fire("Errors")
        assert sorted(recipients(await shop.wait(310))) == ["chat", "cy"]


async def test_messages_in_the_outbox_are_not_sent_and_private_ones_go_to_nobody_else(tmp_path):
    async with team(tmp_path, 'routes = [{ notify = ["ana", "chat"] }]') as shop:
        await invite(shop, "cy", "admin")
        shop.down = {"ana"}
        await shop.fire("Errors")
        async with shop.database.write() as unit:
            await shop.notifications.tell(unit, ["ana"], "Only for Ana", "Your shifts have changed.")
        await revoke(shop, "ana")
        shop.down, earlier = set(), len(shop.attempts)
        assert "cy" in recipients(await shop.wait(1))
        await shop.wait(600)
        later = shop.attempts[earlier:]
        assert not [attempt for attempt in later if attempt.to == "ana" or "Only for Ana" in str(attempt.message)]


async def test_a_person_who_also_has_an_active_account_is_still_paged(tmp_path):
    people = 'people.ana = { notify = "json://ana.example", names = ["ana@example.com"] }\n'
    async with team(tmp_path, 'routes = [{ notify = "ana" }]', people=people) as shop:
        await invite(shop, "ana@example.com")
        await revoke(shop, "ana")
        assert recipients(await shop.fire("Errors")) == ["ana"]


async def test_signed_links_end_for_good(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        links, people = shop.notifications.links, ["ana", "ben"]

        def create_tokens():
            urls = links.link("inc-1", "ana", shop.now), links.cover_link("away", "ana", shop.now + timedelta(days=9))
            return [url.rpartition("/")[2] for url in urls]

        page, cover = create_tokens()
        for change in (revoke, invite):
            await change(shop, "ana")
            with pytest.raises(BadLink):
                links.person("inc-1", page, people, shop.now)
            with pytest.raises(BadLink):
                links.colleague("away", cover, people, shop.now)
        assert links.person("inc-1", create_tokens()[0], people, shop.now) == "ana"


async def test_health_is_down_when_a_revocation_takes_the_last_channel(tmp_path):
    only_ana = 'people.ana.notify = "json://127.0.0.1:1/ana"\n'
    async with team(tmp_path, 'routes = [{ notify = "ana" }]', people=only_ana) as shop:
        await revoke(shop, "ana")
        row, *_ = await shop.notifications.state()
        assert (row.state, "nobody on route 1 has a working channel" in row.detail) == ("down", True)
