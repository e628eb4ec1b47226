"""The whole API over a real database, with people who are signed in to it. No investigation runs."""

import contextlib
from dataclasses import dataclass
from unittest.mock import AsyncMock, patch

import httpx

from incident_commander.core.settings import Settings
from incident_commander.incidents.ledger_verifier import LedgerVerifier
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.server.composition import Commander, build_commander
from incident_commander.web.ui.hosting.proxy import BehindProxy
from tests.core.store.databases import migrate_from_template
from tests.web.api.acting import ACTING, TOKEN
from tests.web.api.operations import InThread
from tests.web.api.served import webhook

PASSWORD = "four unrelated words here"
URL = "http://127.0.0.1:8000"


@dataclass
class Team:
    commander: Commander

    def visitor(self, address="127.0.0.1", url=URL, **headers):
        transport = httpx.ASGITransport(BehindProxy(self.commander.api, self.commander.settings), client=(address, 1))
        return httpx.AsyncClient(
            transport=transport, base_url=url, headers={"Content-Type": "application/json"} | headers
        )

    @property
    def operator(self):
        return self.visitor(**ACTING)

    async def invitation(self, name, roles):
        invited = await self.operator.post("/api/people", json={"name": name, "roles": [roles], "reset": True})
        return invited.raise_for_status().json()["url"].partition("#invitation=")[2]

    async def member(self, roles, name="Grace"):
        client, accepted = self.visitor(), {"invitation": await self.invitation(name, roles), "password": PASSWORD}
        (await client.post("/api/session/invitation", json=accepted)).raise_for_status()
        return client

    async def incident(self, service):
        alert = webhook({"alertname": f"{service}Down", "service": service, "severity": "critical", "env": service})
        return (await self.visitor().post("/api/alerts/alertmanager", json=alert)).json()["outcomes"][0]["incident_id"]


@contextlib.asynccontextmanager
async def team_in(folder, operator_token=TOKEN, **settings):
    """Yield a team on a trusted network, unless the settings have alert secrets or say who may send alerts."""
    if "alert_secrets" not in settings:
        settings.setdefault("alert_access", "anybody")
    settings.setdefault("anonymous", "viewer")
    with patch.multiple(Lifecycle, respond=AsyncMock(), practise=AsyncMock()):
        commander = build_commander(Settings(data_dir=folder, operator_token=operator_token, **settings))
        commander.operations.ledger_verifier = LedgerVerifier(commander.database, InThread(1))
        migrate_from_template(commander.settings.resolved_database_url())
        await commander.database.open()
        try:
            yield Team(commander)
        finally:
            await commander.company.close()
            commander.judges.close()
            await commander.database.close()


async def name_of(client):
    return (await client.get("/api/session")).json()["name"]
