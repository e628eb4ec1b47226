"""Who may change the saved sections, and what a change leaves behind."""

import asyncio
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import pytest
from sqlalchemy import text
from starlette.requests import HTTPConnection

from incident_commander.core.access import Operator
from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.configuration.permission import SignInNotFresh, has_fresh_sign_in
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.entries import NotSaved
from incident_commander.core.event import INSTALLATION
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.core.store.dialect import create_migration_engine
from incident_commander.web.ui import operator
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.ops.controls_state import ControlState
from incident_commander.web.views.setup.origins import SAVED, list_value_origins
from tests.web.ui.test_operator import call
from tests.web.ui.test_states import entered

from .team import PASSWORD, team_in

ANA = Operator("Ana", "")


def signed_in(minutes_ago=0):
    return replace(ANA, signed_in_at=datetime.now(UTC) - timedelta(minutes=minutes_ago))


def allow(service, decision="needs_approval", **options):
    def edit(policy):
        rule = {"id": service, "decision": decision, "actions": ["restart"], "services": [service]}
        policy.update(name="ours", rules=[*policy.get("rules", []), rule])

    return SectionChange(f"allowed restarts of {service}", {"policy": edit}, **options)


async def is_fresh(team, client):
    headers = [(name.lower(), value) for name, value in client.build_request("POST", "/").headers.raw]
    who = await team.commander.permission.identity.of(HTTPConnection({"type": "http", "headers": headers}))
    assert who.rights.has("administer")
    return has_fresh_sign_in(who)


async def list_changes(team):
    async with team.commander.database.read() as unit:
        events = await unit.ledger.of_incident(INSTALLATION)
    return [(event.actor, event.payload["change"]) for event in events if event.kind == "settings.changed"]


def list_queued_messages(team):
    with create_migration_engine(team.commander.settings.resolved_database_url()).connect() as connection:
        return [str(tuple(row)) for row in connection.execute(text("SELECT * FROM outbox"))]


async def test_more_access_needs_a_fresh_sign_in_and_is_recorded_and_announced(tmp_path):
    async with team_in(tmp_path, notify_urls=["json://127.0.0.1:9/admins"]) as team:
        editor = team.commander.operations.setup.sections
        for stale in (ANA, signed_in(minutes_ago=16)):
            with pytest.raises(SignInNotFresh):
                await editor.save(stale, allow("cart"))
        await editor.save(ANA, allow("search", "deny", widens=False))
        assert list_queued_messages(team) == []

        await editor.save(signed_in(), allow("cart"))
        assert await list_changes(team) == [("Ana", "allowed restarts of search"), ("Ana", "allowed restarts of cart")]
        (announcement,) = list_queued_messages(team)
        assert "Ana allowed restarts of cart." in announcement


async def test_admins_are_not_told_of_their_own_changes_only_during_the_first_setup(tmp_path, monkeypatch):
    async with team_in(tmp_path) as team:
        announce = AsyncMock()
        editor = replace(team.commander.operations.setup.sections, announce=announce)
        await team.member("admin", "Ana")
        await editor.save(signed_in(), allow("cart"))
        monkeypatch.setattr("incident_commander.core.configuration.editor.MAX_FIRST_SETUP_AGE", timedelta(0))
        await editor.save(signed_in(), allow("search"))
        assert [sent.args[-1] for sent in announce.await_args_list] == ["Ana", ""]


async def test_the_configuration_leaves_out_the_defaults_that_the_server_fills_in(tmp_path):
    async with team_in(tmp_path, host="127.0.0.1", port=8123, allowed_origins=[]) as team:
        origins = {row.name: row.origin for row in await list_value_origins(team.commander.operations)}
    assert not origins.keys() & {"IC_HOST", "IC_ALLOWED_ORIGINS"}
    assert origins["IC_PORT"] == "The option --port of the command up, or IC_PORT"


async def test_raising_trust_is_announced_and_needs_a_fresh_sign_in_only_on_the_page(tmp_path, monkeypatch):
    async def set_on_page(who, level, world="live"):
        CALLER.set(who)
        await call(page, "set_trust", action="scale_out", level=level, world=world)
        rows = await team.commander.operations.trust.rows()
        return next(row.level for row in rows if (row.action, row.world) == ("scale_out", world))

    page = await entered(ControlState, "/ops")
    async with team_in(tmp_path, notify_urls=["json://127.0.0.1:9/admins"]) as team:
        monkeypatch.setattr(operator, "get_running_services", lambda: team.commander)
        assert [await set_on_page(ANA, "observe", "practice"), await set_on_page(ANA, "auto", "practice")] == [
            "observe",
            "auto",
        ]
        assert [await set_on_page(ANA, "advise"), await set_on_page(ANA, "auto")] == ["advise", "advise"]
        assert (page.sign_in_requests, list_queued_messages(team)) == (1, [])
        assert await set_on_page(signed_in(), "approve") == "approve"

        raised = await team.operator.put("/api/trust/scale_out", json={"level": "auto", "reason": "it works"})
        assert raised.is_success, raised.text
        on_page, through_api = list_queued_messages(team)
        assert "Ana raised the level of scale_out from Advise to Ask me." in on_page
        assert "raised the level of scale_out from Ask me to Automatic." in through_api


async def test_a_session_and_the_operator_token_are_fresh_but_a_personal_token_is_not(tmp_path):
    async with team_in(tmp_path) as team:
        admin = await team.member("admin")
        asked = {"label": "ci", "scopes": ["read", "administer"]}
        token = (await admin.post("/api/account/tokens", json=asked)).raise_for_status().json()["token"]
        script = team.visitor(Authorization=f"Bearer {token}")
        assert [await is_fresh(team, client) for client in (admin, team.operator, script)] == [True, True, False]

        # Nor can it obtain a fresh sign-in by making another admin, until somebody confirms that.
        invited = (await script.post("/api/people", json={"name": "Eve", "roles": ["admin"]})).json()["url"]
        eve = team.visitor()
        await eve.post("/api/session/invitation", json={"invitation": invited.split("=")[1], "password": PASSWORD})
        promoted = await team.member("viewer", "Ben")
        for client in (script, eve):
            for name in ("Eve", "Ben"):
                (await client.put(f"/api/people/{name}/roles", json={"roles": ["admin"]})).raise_for_status()
        assert [await is_fresh(team, client) for client in (eve, promoted, admin)] == [False, False, True]
        await admin.put("/api/people/Eve/roles", json={"roles": ["admin"]})
        assert await is_fresh(team, eve)


async def test_an_invalid_or_interrupted_change_saves_nothing(tmp_path):
    async def fail(unit):
        raise ConnectionError

    async with team_in(tmp_path) as team:
        editor = team.commander.operations.setup.sections
        with pytest.raises(NotSaved, match=r"the saved policy: rules\.0\.decision"):
            await editor.save(signed_in(), allow("cart", "maybe", keys={"read": "secret"}))
        with pytest.raises(ConnectionError):
            await editor.save(signed_in(), allow("cart", also=fail))
        saved = await editor.read()
        assert (saved.revision, saved.texts, saved.keys, await list_changes(team)) == (0, {}, {}, [])


async def test_changes_of_several_admins_at_once_are_all_kept(tmp_path):
    async with team_in(tmp_path) as team:
        editor = team.commander.operations.setup.sections
        await asyncio.gather(*(editor.save(signed_in(), allow(service)) for service in "abc"))
        assert sorted(rule["id"] for rule in (await editor.read()).parse("policy")["rules"]) == ["a", "b", "c"]


async def test_a_section_that_a_file_defines_cannot_be_changed_and_settings_names_the_file(tmp_path, monkeypatch):
    async with team_in(tmp_path) as team:
        await team.commander.operations.setup.sections.save(signed_in(), allow("cart"))
        assert (await list_value_origins(team.commander.operations))[0].origin == SAVED
    (policy := tmp_path / "policy.toml").write_text('name = "from git"')
    monkeypatch.setenv("IC_POLICY_FILE", str(policy))
    async with team_in(tmp_path, loki_token="hunter2", ai_base_url="http://127.0.0.1/?key=hunter2") as team:
        with pytest.raises(NotSaved, match="set by IC_POLICY_FILE in the environment"):
            await team.commander.operations.setup.sections.save(signed_in(), allow("search"))
        async with team.commander.database.write() as unit:
            await SAVED_VARIABLES.write(team.commander.database, unit, {"anonymous": "none"})
        origins = {row.name: row for row in await list_value_origins(team.commander.operations)}
    assert (origins["Policy"].origin, origins["Policy"].value) == ("IC_POLICY_FILE in the environment", str(policy))
    assert "takes precedence" in origins["Policy"].note
    assert "waits for a restart" in origins["IC_ANONYMOUS"].note
    assert "IC_LOKI_TOKEN" in origins
    assert "hunter2" not in str(origins)


async def test_an_upgraded_installation_keeps_its_fixes_in_files_until_the_operator_decides(tmp_path):
    upgrade_schema(Settings(data_dir=tmp_path).resolved_database_url(), "0019")
    async with team_in(tmp_path) as team:
        editor = team.commander.operations.setup.sections
        with pytest.raises(NotSaved, match="set IC_BROWSER_EDITING=all"):
            await editor.save(signed_in(), allow("cart"))
        assert await editor.explain_locked("status") == ""
    async with team_in(tmp_path, browser_editing="all") as team:
        await team.commander.operations.setup.sections.save(signed_in(), allow("cart"))
        assert len(await list_changes(team)) == 1


async def test_one_setting_turns_all_editing_off_but_leaves_the_kill_switch(tmp_path):
    async with team_in(tmp_path, browser_editing="off") as team:
        with pytest.raises(NotSaved, match="only on the server"):
            await team.commander.operations.setup.sections.save(signed_in(), allow("cart", widens=False))
        for path in ("/api/on-call/routes", "/api/trust/restart", "/api/risks/sources"):
            refused = await team.operator.put(path, json={})
            assert (refused.status_code, "IC_BROWSER_EDITING" in refused.text) == (403, True)
        stopped = await team.operator.put("/api/kill-switch", json={"on": True, "reason": "a bad night"})
        assert stopped.is_success, stopped.text
