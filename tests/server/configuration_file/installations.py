"""Installations whose configuration is exported and applied, and one that uses every kind of file and variable."""

import asyncio
import json
import shutil
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from incident_commander.alerts.webhooks.sender_file import BUILT_IN
from incident_commander.core.configuration.applying import ConfigurationRequest
from incident_commander.core.event import INSTALLATION
from incident_commander.core.files.toml import parse_toml
from incident_commander.core.settings import Settings
from incident_commander.server.configuration_file.service import ConfigurationFile
from incident_commander.server.configuration_file.standalone import build_standalone_configuration
from tests.core.store.databases import opened

CANARY = "canary"
"""Every secret contains this word, which no pattern for secrets recognises."""
HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
FILES = {
    "notify_file": """
        [people.ana]
        notify = "json://127.0.0.1:9/canary-ana"
        then = [{ after_minutes = 5, notify = "call:+1 415 555 0123" }]
        urgent.notify = ["call:", "json://127.0.0.1:9/canary-siren"]
        urgent.then = [{ after_minutes = 1, notify = "json://127.0.0.1:9/canary-horn" }]
        [people."Ben Öz"]
        notify = ["json://127.0.0.1:9/canary-ben", "ben@example.com"]
        [channels]
        ops = "json://127.0.0.1:9/canary-ops"
        [teams]
        everybody = ["ana", "Ben Öz"]
        [schedules.primary]
        time_zone = "Europe/Berlin"
        layers = [{ people = ["ana", ["ana", "Ben Öz"]], start = 2026-01-05, handover = "10:00" }]
        [schedules.other]
        ical = "https://127.0.0.1:9/canary.ics"
        [[routes]]
        page_again_after_minutes = 30
        services = "pay*"
        notify = "Ben Öz"
        then = "everybody"
        [[routes]]
        severities = "low"
        hours = "Mon-Fri 09:00-17:00 UTC"
        notify = "ops"
        [[routes]]
        notify = "ana"
    """,
    "policy_file": """
        name = "shop"
        rules = [{ id = "restart", decision = "needs_approval", actions = ["restart"], services = ["web"] }]
        freezes = [{ id = "sale", start = 2026-11-27T00:00:00Z, end = 2026-11-30T00:00:00Z, reason = "the sale" }]
    """,
    "resources_file": """
        live = ["restart"]
        [accounts.prod]
        id = "111111111111"
        region = "eu-west-1"
        role = "arn:aws:iam::111111111111:role/reader"
        external_id = "canary-id"
        read = false
        [[resources]]
        type = "webhook"
        service = "web"
        url = "https://127.0.0.1:9/canary-hook"
        secret = "deployer"
        actions = ["restart"]
    """,
    "kubernetes_file": '[clusters.prod]\nserver = "https://127.0.0.1:9"\ntoken = "canary-cluster"',
    "hosts_file": f'live = ["restart"]\n[ssh]\n[hosts.web-1]\naddress = "127.0.0.1"\nport = 9\nhost_key = "{HOST_KEY}"',
    "topology_file": 'calls = ["web -> db"]\n[services.web]\ntier = 1\nlogs = "logs/*.log"',
    "status_file": 'title = "Shop"\nenvironments = ["prod"]\n[components]\nWebsite = ["web"]',
    "mcp_servers_file": """
        [servers.flags]
        command = "flags"
        args = ["--key", "canary-argument"]
        env = { ACCESS = "canary-env" }
        tools = ["list"]
        [servers.wiki]
        url = "https://127.0.0.1:9/canary-mcp"
        headers = { X-Access = "canary-header" }
        tools = ["search"]
    """,
    "prometheus_queries": "[[readings]]\nmetric = 'failed'\nunit = 'count'\nexporter = 'own'\nsum = 'failed{$match}'",
    "datadog_metrics": 'readings = [{ metric = "queue_depth", unit = "count", by = "max", name = "waiting" }]',
    "cloudwatch_metrics": """
        [[sets]]
        namespace = "Shop"
        dimensions = ["Service"]
        service = "Service"
        metrics = [{ name = "Waiting", stat = "Maximum", metric = "queue_depth", unit = "count" }]
    """,
    "cost_file": "Service;Item;Low (EUR);High (EUR);Source\nweb;revenue;1.200,5;1500;Sales\n*;usd_rate;1,085;1,1;Bank",
}
VARIABLES = {
    "notify_urls": ["json://127.0.0.1:9/canary-all"],
    "repositories": '{"web": "shop/web", "db": {"repository": "shop/all", "paths": ["db"]}}',
    "prometheus_url": "http://127.0.0.1:9",
    "prometheus_token": "canary-prometheus",
    "loki_url": "http://127.0.0.1:9",
    "otlp_endpoint": "http://writer:canary-traces@127.0.0.1:9",
    "ai": "openai",
    "ai_base_url": "http://127.0.0.1:9/v1",
    "ai_model": "small",
    "ai_api_key": "canary-model",
    "ai_budget_day_usd": "2.50",
    "runbook_secrets": {"deployer": "canary-$HOME-${PATH}-signing-secret-of-the-webhook"},
    "teams": {"payments": ["pay"]},
    "anonymous": "none",
}
SAVED = """
[channel_templates]
SMS = "json://127.0.0.1:9/canary-gateway/{phone}"
[accounts.Ana]
roles = ["admin"]
addresses = { SMS = "+14155550199" }
[accounts.cy]
roles = ["approver:@payments"]
[accounts.eve]
revoked = true
[alert_intake]
secret = "canary-of-the-alert-senders"
[trust]
scale_out = "auto"
[risk_scans]
Prometheus = false
[corrections]
not_services = ["node"]
[heartbeats.backup]
tool = "Opsgenie"
definition = { name = "backup", interval = 2, intervalUnit = "hours", enabled = false }
[integrations.CQ1]
name = "Helpdesk"
type = "webhook"
token_sha256 = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
group_by = ["ticket.id"]
"""
"""What has no file or variable."""


def write_files(folder: Path) -> dict[str, object]:
    """Write the files, and return all the settings of an installation that uses them."""
    folder.mkdir()
    for setting, text in FILES.items():
        (folder / setting).write_text(text)
    shutil.copytree(BUILT_IN, folder / "senders")
    return {**{setting: folder / setting for setting in FILES}, "alert_senders": [folder / "senders"], **VARIABLES}


def as_variables(settings: dict[str, object]) -> dict[str, str]:
    return {
        f"IC_{name.upper()}": json.dumps(value, default=str) if isinstance(value, dict | list) else str(value)
        for name, value in settings.items()
    }


@dataclass
class Installed:
    configuration: ConfigurationFile
    folder: Path

    @property
    def database(self):
        return self.configuration.installation.database

    async def apply(self, text, **options):
        """Apply a file as the command does: a dry run first, and then the change that it showed."""
        request = ConfigurationRequest(text=text, file_name="ic.toml", **options)
        plan = await self.configuration.apply_locally("Ada", request.updated({"dry_run": True}), self.folder)
        confirmed = request.updated({"revision": request.revision or plan.revision})
        return await self.configuration.apply_locally("Ada", confirmed, self.folder)

    async def tables(self):
        return parse_toml(await self.configuration.export_text())

    async def events(self):
        async with self.database.read() as unit:
            return await unit.ledger.of_incident(INSTALLATION)


@asynccontextmanager
async def installed(folder: Path, **settings):
    await asyncio.to_thread(folder.mkdir, exist_ok=True)
    async with opened(folder) as database:
        yield Installed(build_standalone_configuration(Settings(data_dir=folder, **settings), database), folder)
