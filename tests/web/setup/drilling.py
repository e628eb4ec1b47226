"""An installation in which Ada runs drills. The test does the leader's work, so that it decides what happens when."""

import asyncio
import re
from contextlib import asynccontextmanager
from dataclasses import dataclass
from html import unescape

import httpx

from incident_commander.core.access import Operator
from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.server.composition import Commander, build_commander
from tests.loopback.receiver import Receiver

TOKEN = "a-made-up-operator-token-for-drills"
PUBLIC_URL = "https://pager.example"
ADA = Operator("Ada", "")
PHONE = {"User-Agent": "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) Mobile/15E148 Safari/604.1"}
POLICY = 'name = "test"\n[[rules]]\nid = "ask"\ndecision = "needs_approval"\nactions = ["restart"]\n'


@dataclass
class Drilling:
    commander: Commander
    client: httpx.AsyncClient
    receiver: Receiver

    @property
    def drills(self):
        return self.commander.operations.drills

    def pages(self, person="ada"):
        return self.receiver.posted(f"/{person}")

    async def start(self, who=ADA, **choices):
        await self.drills.start(who, **choices)
        return await self.advance()

    async def advance(self):
        await self.commander.notifications.courier.deliver()
        await self.drills.advance()
        return await self.drills.read_latest()

    def link(self, person="ada"):
        return re.search(r"https?://\S+", self.pages(person)[-1]["message"])[0]

    async def open(self, link, name="Ada", device=PHONE):
        return await self.client.get(link, headers=device | (sign_in(name) if name else {}))

    async def approve_on_card(self, link="", device=PHONE):
        """Open the card, and send what its script sends."""
        card = await self.open(link or f"{self.link()}?review=true", device=device)
        data = dict(re.findall(r'data-(incident|plan)="([^"]*)"', unescape(card.text)))
        answer = await self.answer(data["incident"], data["plan"], device=device)
        assert answer.status_code == 202, answer.text

    async def answer(self, drill_id, plan, answer="approved", device=PHONE, headers=None):
        body = {"plan": plan, "answer": answer, "reason": "Drill"}
        path = f"/api/incidents/{drill_id}/approval"
        return await self.client.post(
            path, json=body, headers=device | (sign_in("Ada") if headers is None else headers)
        )

    async def run(self, **choices):
        """Run a drill as far as it goes."""
        if (drill := await self.start(**choices)).is_running:
            await self.approve_on_card()
            return await self.advance()
        return drill


def sign_in(name):
    return {"Authorization": f"Bearer {TOKEN}", NAME_HEADER: name}


def failure_of(drill):
    return drill.failed_link, drill.get_link(drill.failed_link).detail


def write_team_files(folder, receiver, policy=POLICY):
    """Write the routes and the policy, and return their settings. Ben is on call, and must never be paged."""
    webhook = receiver.url.replace("http://", "json://")
    people = "".join(f'[people.{name}]\nnotify = ["{webhook}/{name.lower()}"]\n' for name in ("Ada", "Ben"))
    (folder / "routes.toml").write_text(f'{people}[[routes]]\nnotify = ["Ben"]\n')
    (folder / "policy.toml").write_text(policy)
    return {"notify_file": folder / "routes.toml", "policy_file": folder / "policy.toml"}


@asynccontextmanager
async def drilling(folder, receiver, policy=POLICY, **settings):
    """Start a worker whose configuration is in files."""
    files = write_team_files(folder, receiver, policy)
    given = {"operator_token": TOKEN, "public_url": PUBLIC_URL, **files, **settings}
    configured = Settings(data_dir=folder, database_url=f"sqlite+aiosqlite:///{folder}/drill.db", **given)
    await asyncio.to_thread(upgrade_schema, configured.resolved_database_url())
    commander = build_commander(configured)
    await commander.database.open()
    try:
        transport = httpx.ASGITransport(commander.api)
        async with httpx.AsyncClient(transport=transport, base_url=configured.resolved_public_url()) as client:
            yield Drilling(commander, client, receiver)
    finally:
        await commander.sources.close()
        await commander.database.close()
