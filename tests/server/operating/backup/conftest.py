"""An installation in `data` with saved routes, an admin and a token, and servers that investigate nothing."""

import asyncio
import contextlib
import shutil
from pathlib import Path

import pytest

from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.core.access.alert_secret import AlertSecret
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import Settings
from incident_commander.oncall.routes.stored import RoutesVersion, encrypt_route_versions, write_routes
from incident_commander.server.composition import build_commander, open_worker
from incident_commander.server.operating.startup import prepare_start, recover_and_read_settings
from tests.core.store.databases import migrate_from_template
from tests.postgres import POSTGRESQL

from ..test_startup import folder, quick_looks  # noqa: F401 - fixtures

TOKEN = "an-operator-token-for-these-tests"


@pytest.fixture
def inbox():
    """The port of Ana's channel, and the bodies that it has received."""
    received = []
    with open_http_receiver(received) as port:
        yield port, received


@pytest.fixture(params=["sqlite", POSTGRESQL])
def new_url(request):
    """A function that returns the value of IC_DATABASE_URL for an empty database, once of each kind."""
    if request.param == "sqlite":
        return lambda: ""
    return lambda: request.getfixturevalue("postgres").database("template0")


@pytest.fixture
def installed(inbox, monkeypatch, quick_looks):  # noqa: F811
    monkeypatch.setenv("IC_OPERATOR_TOKEN", TOKEN)
    monkeypatch.setattr("incident_commander.server.operating.backup.copying.LOOK_SECONDS", 0.05)
    monkeypatch.setattr("incident_commander.server.operating.backup.copying.PAUSE_FACTOR", 0)
    asyncio.run(install(inbox[0]))


async def install(port):
    settings = Settings()
    migrate_from_template(settings.resolved_database_url())
    routes = {"people": {"ana": {"notify": f"json://127.0.0.1:{port}/hunter2"}}, "routes": [{"notify": "ana"}]}
    database = build_database(settings)
    async with database.keep_open():
        async with database.write() as unit:
            await write_routes(unit, 1, encrypt_route_versions(database, [RoutesVersion(), RoutesVersion(routes)]))
        accounts = build_accounts(settings, database)
        await accounts.invite("dan", "admin", "ada")
        await accounts.create_token("dan", "deploy script", ["administer"], 30)
        await AlertSecret(database).create("ada")


@contextlib.asynccontextmanager
async def server():
    settings = await asyncio.to_thread(lambda: prepare_start(*recover_and_read_settings()))
    async with open_worker(build_commander(settings)) as serving:
        yield serving


def start_and_stop():
    async def run():
        async with server():
            pass

    asyncio.run(run())


def remove_database():
    for file in Path("data").glob("*.db*"):
        file.unlink()


def lose_server():
    shutil.rmtree("data")
