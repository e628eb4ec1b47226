"""An installation whose systems and policy are saved. Its hosts' probes are scripted, and nothing else is contacted."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime

from incident_commander.core.access import Operator
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.event import INSTALLATION
from incident_commander.core.files.toml import parse_toml
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.fixes.allowed.examples import build_example_incident, build_example_plan
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.hosts.client.ssh import SshTransport
from incident_commander.platforms.platform import get_platform
from incident_commander.server.composition import Commander, build_commander
from incident_commander.web.views.allowed_fixes import build_allowed_fixes_view, list_fix_rows
from tests.incidents.scripted import StillClock
from tests.platforms.hosts.actions.scripted_probe import ScriptedProbe

HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
STALE = Operator("Ada", "")
"""An admin who has not signed in recently."""
ALLOWED = {"appd": ["restart", "restore_file"], "nginx": ["restart"]}


def fresh_admin(name="Ada"):
    return Operator(name, "", signed_in_at=datetime.now(UTC))


def write_hosts(*names):
    return "[ssh]\n" + "".join(f'[hosts.{name}]\naddress = "127.0.0.1"\nhost_key = "{HOST_KEY}"\n' for name in names)


def write_webhooks(*services, live="[]"):
    entries = (
        f'[[resources]]\nservice = "{service}"\ntype = "webhook"\nurl = "http://127.0.0.1:9/{number}"\n'
        'secret = "ops"\nactions = ["restart", "runbook"]\n'
        for number, service in enumerate(services)
    )
    return f"live = {live}\n{''.join(entries)}"


def write_ecs_services(*services, live="[]"):
    """Return an account that is not read and has no role, so that AWS is never called."""
    entries = (
        f'[[resources]]\nservice = "{service}"\ntype = "ecs_service"\ncluster = "prod"\nname = "s{number}"\n'
        "max_count = 9\n"
        for number, service in enumerate(services)
    )
    return (
        f'live = {live}\n[accounts.shop]\nid = "111122223333"\nregion = "eu-west-1"\nread = false\n{"".join(entries)}'
    )


class ListingProbe(ScriptedProbe):
    """A probe whose policy file allows what `ALLOWED` says."""

    def _answer(self, request):
        answer = super()._answer(request)
        if request["operation"] == "report":
            listed = {"kind": "listed", "state": "stopped", "is_listed": True}
            services = [{"name": name, "allows": allows, **listed} for name, allows in ALLOWED.items()]
            answer |= {"services": services, "host_policy": {}}
        return answer


def script_hosts(monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    probe = ListingProbe(StillClock())
    monkeypatch.setattr(SshTransport, "exchange", lambda _, mode, request: probe.exchange(mode, request))
    return probe


@dataclass
class Allowing:
    commander: Commander

    @property
    def operations(self):
        return self.commander.operations

    @property
    def table(self):
        return self.operations.allowed_fixes

    @property
    def environment(self):
        return self.operations.setup.connections.environment

    async def save(self, **texts):
        """Replace whole sections, as `config apply` does."""

        def replace_with(text):
            return lambda document: (document.clear(), document.update(parse_toml(text)))

        setup = self.operations.setup
        if "hosts" in texts and (keys := get_platform("hosts").load_connector().make_keys(setup.connections.settings)):
            await setup.sections.save(fresh_admin(), keys)
        edits = {name: replace_with(text) for name, text in texts.items()}
        await setup.sections.save(fresh_admin(), SectionChange("prepared a test", edits))
        await self.refresh()

    async def refresh(self):
        await self.operations.setup.connections.reload()
        await self.table.inventory.update(wait_seconds=60, anew=True)
        await asyncio.gather(*self.table.inventory.list_running_surveys())

    def rows(self, service=None, system=""):
        rows = list_fix_rows(self.table, STALE)
        return [row for row in rows if service in (None, row[1].service) and system in row[1].place.system]

    async def set(self, service, action, level, who=None, system=""):
        result = await self.table.set_level(who or fresh_admin(), self.rows(service, system), level, action)
        await self.refresh()
        return result

    async def cells(self):
        situation = await self.table.read_situation()
        fixes = (fix for row in self.rows() for fix in self.table.compute_row(*row, situation))
        return {(fix.target.place.system, fix.target.service, fix.action): fix for fix in fixes}

    async def cell(self, service, action, system=""):
        (fix,) = (fix for key, fix in (await self.cells()).items() if key[1:] == (service, action) and system in key[0])
        return fix.cell

    async def decide(self, fix):
        """Ask the real gate, which finds out by itself where the fix would run."""
        catalogue, service = load_catalogue(), fix.target.service
        plan = build_example_plan(fix.action, service, fix.target.uses[fix.action], catalogue)
        return await self.commander.stages.gate.decide(
            build_example_incident(service, datetime.now(UTC)), plan, self.environment
        )

    async def is_dry_run(self, service, action, system=""):
        ((_, target),) = self.rows(service, system)
        plan = build_example_plan(action, service, target.uses[action], load_catalogue())
        return bool(await self.environment.explain_not_live(plan.action))

    async def view(self, who=STALE, **choices):
        accounts = build_accounts(self.operations.setup.settings, self.commander.database)
        return await build_allowed_fixes_view(self.operations, accounts, who, **choices)

    async def read_section(self, name):
        return (await self.operations.setup.sections.read()).parse(name)

    async def list_changes(self):
        async with self.commander.database.read() as unit:
            events = await unit.ledger.of_incident(INSTALLATION)
        return [event.payload["change"] for event in events if event.kind == "settings.changed"]


@asynccontextmanager
async def allowing(folder, **settings):
    configured = Settings(data_dir=folder, database_url=f"sqlite+aiosqlite:///{folder}/fixes.db", **settings)
    await asyncio.to_thread(upgrade_schema, configured.resolved_database_url())
    commander = build_commander(configured)
    await commander.database.open()
    try:
        yield Allowing(commander)
    finally:
        await commander.sources.close()
        await commander.database.close()
