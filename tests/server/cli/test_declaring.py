"""Declaring an incident and adding a responder on the command line."""

import asyncio

import pytest

from incident_commander.core.configuration.secret_key import LEDGER_FILE
from incident_commander.core.settings import Settings
from incident_commander.oncall.routes.stored import RoutesVersion, encrypt_route_versions, write_routes
from incident_commander.server.operating.saved_settings import open_existing_database

from .test_mistakes import run

pytestmark = pytest.mark.usefixtures("processes")


def test_an_incident_is_declared_and_gets_a_responder(tmp_path):
    (tmp_path / "routes.toml").write_text('people.ana.notify = "json://127.0.0.1:9/ana"\nroutes = [{ notify = "ana" }]')
    (tmp_path / ".env").write_text("IC_NOTIFY_FILE=routes.toml")
    assert run(tmp_path, "migrate").returncode == 0
    declared = run(tmp_path, "incident", "declare", "Carts are empty", "--service", "cart", "--severity", "high")
    notice, link = declared.stdout.splitlines()
    assert notice == "Declared the incident “Carts are empty on cart”. This pages ana."
    assert "No server is running, so nobody is paged until one starts." in declared.stderr
    assert run(tmp_path, "incident", "add-responder", link, "ana").stdout == "Paging ana.\n"
    refused = run(tmp_path, "incident", "add-responder", link, "anna")
    assert refused.returncode == 2
    assert "the nearest name is 'ana'" in refused.stderr


def test_the_commands_use_the_routes_that_were_saved_in_the_browser(tmp_path):
    assert run(tmp_path, "migrate").returncode == 0
    unrouted = run(tmp_path, "incident", "declare", "Slow", "--service", "blog", "--severity", "high")
    assert "no routes or channels are set up" in unrouted.stdout
    routes = {"people": {"ben": {"notify": "json://127.0.0.1:9/ben"}}, "routes": [{"notify": "ben"}]}

    async def save():
        (keys,) = tmp_path.rglob(LEDGER_FILE)
        async with open_existing_database(Settings(data_dir=keys.parent.parent)) as database, database.write() as unit:
            await write_routes(unit, 1, encrypt_route_versions(database, [RoutesVersion(routes)]))

    asyncio.run(save())
    declared = run(tmp_path, "incident", "declare", "Carts are empty", "--service", "cart", "--severity", "high")
    notice, link = declared.stdout.splitlines()
    assert notice.endswith("This pages ben.")
    assert run(tmp_path, "incident", "add-responder", link, "ben").stdout == "Paging ben.\n"
