"""The link that signs in whoever runs the server."""

import asyncio
from datetime import timedelta

from incident_commander.core.access import KeptToken, sign_in_links
from incident_commander.core.access.sign_in_links import create_sign_in_code
from incident_commander.server.process import remember_port
from tests.forked import run_command

from .team import name_of, team_in


async def follow(team, code):
    browser = team.visitor()
    return browser, await browser.post("/api/session/link", json={"code": code})


async def test_a_link_signs_in_an_admin_once_even_without_an_operator_token(tmp_path):
    async with team_in(tmp_path, operator_token=None, anonymous="demo") as team:
        code, other = [await create_sign_in_code(team.commander.database, name) for name in ("ana", "ben")]
        attempts = await asyncio.gather(follow(team, code), follow(team, code))
        (browser, accepted), (_, refused) = sorted(attempts, key=lambda attempt: attempt[1].status_code)

        assert (accepted.status_code, refused.status_code) == (204, 401)
        assert "incident-commander sign-in" in refused.json()["error"]["remedy"]
        assert await name_of(browser) == "ana"
        assert (await browser.get("/api/people")).status_code == 200
        assert await name_of((await follow(team, other))[0]) == "ben"
        assert not any(code.encode() in file.read_bytes() for file in tmp_path.rglob("*") if file.is_file())


async def test_an_expired_or_made_up_link_is_refused(tmp_path, monkeypatch):
    assert timedelta(minutes=15) == sign_in_links.LINK_LIFE
    monkeypatch.setattr(sign_in_links, "LINK_LIFE", timedelta())
    async with team_in(tmp_path) as team:
        for code in (await create_sign_in_code(team.commander.database, "ana"), "icl_made-up", ""):
            browser, answer = await follow(team, code)
            assert (answer.status_code, await name_of(browser)) == (401, "")


async def test_a_new_operator_token_ends_the_session_of_a_link(tmp_path):
    async with team_in(tmp_path, operator_token=None) as team:
        for _ in ("without a token", "with one"):
            browser, _ = await follow(team, await create_sign_in_code(team.commander.database, "ana"))
            assert await name_of(browser) == "ana"
            KeptToken(team.commander.settings.keys_dir).make()
            assert await name_of(browser) == ""


async def test_a_new_operator_token_ends_the_unused_links(tmp_path):
    async with team_in(tmp_path, operator_token=None) as team:
        earlier = await create_sign_in_code(team.commander.database, "ana")
        KeptToken(team.commander.settings.keys_dir).make()
        later = await create_sign_in_code(team.commander.database, "ana")
        assert [(await follow(team, code))[1].status_code for code in (earlier, later)] == [401, 204]


async def test_the_command_prints_a_link_to_the_servers_port_and_only_to_a_terminal(tmp_path, processes):
    async with team_in(tmp_path) as team:
        remember_port(tmp_path, 9123)
        env = {"IC_DATA_DIR": str(tmp_path)}
        logged = await asyncio.to_thread(run_command, ["sign-in", "Ana"], env, tmp_path)
        assert (logged.returncode, logged.stdout) == (2, "")
        assert "only to a terminal" in logged.stderr
        printed = await asyncio.to_thread(run_command, ["sign-in", "Ana"], env, tmp_path, terminal=True)
        address, _, code = printed.stdout.strip().partition("#sign-in=")

        assert address == "http://127.0.0.1:9123/ops/account"
        assert await name_of((await follow(team, code))[0]) == "Ana"
        invite = ["people", "invite", "Ben", "viewer"]
        invited = await asyncio.to_thread(run_command, invite, env, tmp_path)
        assert invited.stdout.startswith(f"{address}#invitation=")
