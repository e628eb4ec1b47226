"""A push device never stops getting pages in silence, whether an admin resets the account or the browser loses it."""

import asyncio

import pytest
from typer.testing import CliRunner

from incident_commander.oncall.channels.web_push import Subscription
from incident_commander.server.cli import build_command_line, people
from tests.oncall.push_service import PushService

from .team import PASSWORD, team_in

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = """
people.ana = { notify = [], account = "Ana" }
people.ben = { notify = "json://ben.example", account = "Ben" }
routes = [{ notify = "ana", then = "ben" }]
"""
PUSH = PushService(url="http://127.0.0.1:9")
"""It only creates subscriptions. These tests send nothing."""
OLD, NEW = PUSH.subscription("/send/old"), PUSH.subscription("/send/new")
UNREACHABLE = "Pages cannot reach ana until they accept the invitation and add a device again."


@pytest.fixture
async def team(tmp_path):
    """A team in which Ana's only channel is her phone."""
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", push_services=[PUSH.url]) as team:
        team.ana, team.channels = await team.member("responder", "Ana"), team.commander.operations.personal_channels
        await team.channels.public_key()
        await team.channels.add_device("Ana", "Phone", Subscription(**OLD))
        yield team


async def invite(team, name):
    return (await team.operator.post("/api/people", json={"name": name, "roles": ["responder"], "reset": True})).json()


async def check(client, subscription, known=OLD):
    report = {"account": "Ana", "name": "Phone", "endpoint": known["endpoint"], "subscription": subscription}
    return (await client.post("/api/account/devices/check", json=report)).raise_for_status().json()["state"]


def devices(team):
    return [(each.name, each.subscription.endpoint) for each in team.channels.entries("Ana")]


def is_reachable(team):
    return team.commander.notifications.routing.by_name["ana"].is_reachable


async def test_the_api_warns_before_and_after_an_invitation_takes_the_last_channel(team):
    (before,) = (await team.operator.get("/api/people/ana/warnings")).json()["invite"]
    assert before.startswith(f"A new invitation disables the push devices of Ana (Phone). {UNREACHABLE}")
    (after,) = (await invite(team, "ana"))["warnings"]
    assert after.startswith(f"The invitation disabled the push devices of Ana (Phone). {UNREACHABLE}")
    assert (await invite(team, "ana")).keys() == (await invite(team, "Newcomer")).keys() == {"url"}


async def test_somebody_who_keeps_a_channel_is_not_reported_as_unreachable(team):
    await team.channels.put_template("SMS", "json://sms.example/{phone}", "admin")
    await team.channels.add_address("Ana", "SMS", "+14155550123")
    await team.member("responder", "Ben")
    await team.channels.add_device("Ben", "Phone", Subscription(**NEW))
    (before,) = (await team.operator.get("/api/people/Ben/warnings")).json()["revoke"]
    assert before.startswith("After the revocation, pages will no longer reach ben")
    for name in ("Ana", "Ben"):
        assert (await invite(team, name))["warnings"][0].endswith("(Phone). They must add each device again.")
    assert (await team.operator.delete("/api/people/Ben")).json()["warnings"][0].count("no longer reach ben")
    assert "pages no longer reach ana" in (await team.operator.delete("/api/people/Ana")).json()["warnings"][0]


async def test_a_revocation_warns_only_about_a_person_whom_the_routes_list(team):
    await team.member("responder", "Cy")
    (warning,) = (await team.operator.delete("/api/people/Ana")).json()["warnings"]
    assert "Replace them in the schedules and routes" in warning
    assert "warnings" not in (await team.operator.delete("/api/people/Cy")).json()


@pytest.mark.parametrize(
    ("line", "before", "after"),
    [
        ("invite Ana responder --reset", "A new invitation disables", "The invitation disabled"),
        ("revoke Ana", "pages will no longer reach ana", "pages no longer reach ana"),
    ],
)
@pytest.mark.parametrize("in_terminal", [True, False])
async def test_the_command_asks_in_a_terminal_and_always_warns(
    team, tmp_path, monkeypatch, line, before, after, in_terminal
):
    async def run(answer):
        env = {"IC_DATA_DIR": str(tmp_path), "IC_NOTIFY_FILE": str(tmp_path / "routes.toml")}
        result = await asyncio.to_thread(
            CliRunner().invoke, build_command_line(["people"]), f"people {line}", answer, env
        )
        await team.channels.load()
        return result

    monkeypatch.setattr(people, "is_interactive", lambda: in_terminal)
    if in_terminal:
        declined = await run("n\n")
        assert (declined.exit_code, before in declined.stderr, is_reachable(team)) == (1, True, True)
    done = await run("y\n" if in_terminal else "")
    assert (done.exit_code, after in done.stderr, is_reachable(team)) == (0, True, False)
    assert "Warning" not in done.stdout


async def test_a_changed_subscription_replaces_the_stored_one(team):
    assert await check(team.ana, OLD) == await check(team.visitor(), OLD) == "working"
    assert await check(team.ana, NEW) == "repaired"
    assert await check(team.ana, NEW) == "working"
    assert (devices(team), is_reachable(team)) == ([("Phone", NEW["endpoint"])], True)


@pytest.mark.parametrize("subscription", [None, NEW | {"auth": "not a key"}])
async def test_a_device_without_a_usable_subscription_stops_counting_until_it_has_a_new_one(team, subscription):
    assert await check(team.ana, subscription) == "lost"
    assert ([each.name for each in team.channels.list_expired_devices("Ana")], is_reachable(team)) == (["Phone"], False)
    assert await check(team.ana, OLD) == "lost"
    assert await check(team.ana, NEW) == "repaired"
    assert (team.channels.list_expired_devices("Ana"), is_reachable(team)) == ([], True)


async def test_only_the_owner_repairs_a_device_and_only_the_device_disables_it(team):
    ben = await team.member("admin", "Ben")
    for client in (team.visitor(), ben):
        await check(client, None, known=NEW)
    assert devices(team) == [("Phone", OLD["endpoint"])]
    for client in (team.visitor(), ben):
        assert (await check(client, NEW), devices(team)) == ("lost", [])
    assert await check(team.ana, NEW) == "repaired"


async def test_a_device_from_before_an_invitation_comes_back_only_with_the_new_password(team):
    accepted = {"invitation": await team.invitation("Ana", "responder"), "password": PASSWORD}
    await team.channels.load()
    assert (await check(team.ana, NEW), devices(team)) == ("lost", [])
    (await team.ana.post("/api/session/invitation", json=accepted)).raise_for_status()
    assert await check(team.ana, NEW) == "repaired"


async def test_a_device_that_its_owner_removed_stays_removed(team):
    await team.channels.remove("Ana", team.channels.entries("Ana")[0].id, confirmed=True)
    assert (await check(team.ana, NEW), devices(team)) == ("removed", [])
