"""An admin always remains, and an invitation replaces an account only on request."""

import asyncio

import pytest
from typer.testing import CliRunner

from incident_commander.server.cli import build_command_line

from .team import PASSWORD, name_of, team_in

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        team.ada = await team.member("admin", "Ada")
        yield team


async def run_people_command(folder, line):
    run = (CliRunner().invoke, build_command_line(["people"]), f"people {line}")
    return await asyncio.to_thread(*run, env={"IC_DATA_DIR": str(folder)})


async def is_admin(client):
    return (await client.get("/api/people")).is_success


async def test_no_request_takes_the_last_admin_away(team):
    await team.invitation("Newcomer", "admin")
    await team.member("admin:checkout", "Limited")
    for method, path, body in (
        ("DELETE", "/ada", None),
        ("PUT", "/Ada/roles", {"roles": ["approver"]}),
        ("PUT", "/Ada/roles", {"roles": ["admin:checkout"]}),
        ("POST", "", {"name": "ADA", "roles": ["viewer"], "reset": True}),
        ("POST", "", {"name": "Ada", "roles": ["admin"], "reset": True}),
    ):
        answer = await team.operator.request(method, f"/api/people{path}", json=body)
        assert (answer.status_code, "would leave no admin" in answer.text) == (422, True)
    assert await is_admin(team.ada)


async def test_two_admins_cannot_remove_each_other_at_the_same_time(team):
    ben = await team.member("admin", "Ben")
    await asyncio.gather(
        team.ada.delete("/api/people/Ben"), ben.put("/api/people/Ada/roles", json={"roles": ["viewer"]})
    )
    assert sorted([await is_admin(team.ada), await is_admin(ben)]) == [False, True]


async def test_the_command_keeps_the_last_admin_but_can_reset_their_password(team, tmp_path):
    for line in ("revoke Ada", "roles Ada viewer", "invite Ada viewer --reset"):
        assert "would leave no admin" in (await run_people_command(tmp_path, line)).output
    assert "with --reset" in (await run_people_command(tmp_path, "invite Ada admin")).output
    assert await is_admin(team.ada)
    secret = (await run_people_command(tmp_path, "invite ada admin --reset")).stdout.strip().rpartition("=")[2]
    assert await name_of(team.ada) == ""
    await team.ada.post("/api/session/invitation", json={"invitation": secret, "password": PASSWORD})
    assert (await name_of(team.ada), await is_admin(team.ada)) == ("Ada", True)


async def test_an_invitation_replaces_no_account_in_any_letter_case(team):
    ben = await team.member("responder", "Ben")
    await team.invitation("Strauß", "responder")
    for name, role in (("ben", "viewer"), (" Ben", "responder"), ("STRAUSS", "responder"), ("Strauß", "viewer")):
        answer = await team.ada.post("/api/people", json={"name": name, "roles": [role]})
        assert (answer.status_code, "This name is taken." in answer.text) == (422, True)
    assert await name_of(ben) == "Ben"
    assert (await team.ada.post("/api/people", json={"name": "Strauß", "roles": ["responder"]})).is_success
    assert (await team.ada.post("/api/people", json={"name": "ben", "roles": ["viewer"], "reset": True})).is_success
    assert await name_of(ben) == ""
