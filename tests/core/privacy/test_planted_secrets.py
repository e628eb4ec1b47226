"""Sends planted secrets through a whole server, and counts how many reach each place.

To use another file than `planted.toml` and see the table: `PLANTED_SECRETS=FILE pytest -s` with this file's path.
"""

import asyncio
import logging
import os
from collections import defaultdict
from pathlib import Path
from zipfile import ZipFile

import httpx
import pytest

from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.settings import Settings
from incident_commander.incidents.export.incident_case import collect_incident_case
from incident_commander.incidents.learning.knowledge import build_knowledge_articles
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.summaries.storage import load_summary
from incident_commander.llm.chat import ToolUse
from incident_commander.server.operating.backup.writing import write_backup
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.incidents.model.test_model_investigations import investigated
from tests.incidents.serving import commander, first, handed_over
from tests.llm.model_server import model_server
from tests.llm.scripted import undecided
from tests.loopback.receiver import receiving
from tests.web.api.acting import ACTING, TOKEN
from tests.web.views.addresses import INCIDENT_VIEWS

from ..store.databases import sqlite_home
from .planting import SOURCES, Fleet, load_services

FILE = Path(os.environ.get("PLANTED_SECRETS") or Path(__file__).with_name("planted.toml"))
MCP_TOOLS = ("read_evidence", "explain_incident", "read_overview", "search_logs", "read_host")
EXPORT, SEARCH = "Exported case", "Search"

pytestmark = [pytest.mark.usefixtures("processes"), pytest.mark.timeout(3600)]


def read_host_then_give_up(sent):
    may_read = "read_host" in sent.tools and not sent.must_use and not sent.lines("host reports")
    return ToolUse(name="read_host", input={}) if may_read else undecided()


class Places:
    """Collects the text of each place, as a reader with every right gets it."""

    def __init__(self, serving, client):
        self.serving, self.client, self.texts = serving, client, defaultdict(str)

    def add(self, place, content):
        self.texts[place] += str(content).replace("\\", "") + "\n"

    async def get(self, path, **query):
        return (await self.client.get(path, params=query)).raise_for_status()

    async def read_incident(self, incident, service):
        database = self.serving.database
        for path in ("", "/timeline"):
            self.add("Incident and timeline API", (await self.get(f"/api/incidents/{incident}{path}")).text)
        for tool in MCP_TOOLS:
            call = {"name": tool, "arguments": {"incident_id": incident}}
            request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}
            answer = await self.client.post(
                "/api/mcp", json=request, headers={"Accept": "application/json, text/event-stream"}
            )
            assert '"isError":true' not in answer.raise_for_status().text, answer.text
            self.add("MCP", answer.text)
        pages = Pages(self.serving.operations, None)
        for tab in INCIDENT_VIEWS:
            self.add(f"Tab: {tab}", await pages.page(PageAddress("incident", incident, tab, is_signed_in=True)))
        environment = await self.serving.operations.environments.environment(None)
        case = await collect_incident_case(await load_record(database, incident), environment)
        self.add(EXPORT, case)
        # The export has every line, alert and diff, so it shows that they have arrived.
        assert any(line.service == service.name for line in case.observations.logs)
        diffs = [edit.diff for host in case.observations.hosts if host.report for edit in host.report.file_changes]
        assert bool(diffs) == ("diff" in service.secrets)
        self.add("Diffs of hosts", diffs)
        for secret in service.secrets.values():
            is_found = incident in (await self.get("/api/incidents", q=secret.value[:200])).text
            self.add(SEARCH, secret.value if is_found else "")

    async def read_installation(self, folder):
        for path in ("/api/incidents", "/api/approvals", "/api/memory", "/health", "/metrics"):
            self.add("Lists, /health and /metrics", (await self.client.get(path)).text)
        self.add("Articles for a knowledge base", await build_knowledge_articles(self.serving.database, "live"))
        async with self.serving.database.read() as unit:
            self.add("Ledger", await unit.ledger.after(0, 1_000_000))
            assert (await unit.ledger.verify()).valid
        await asyncio.to_thread(write_backup, self.serving.settings, folder / "backup.zip")
        with ZipFile(folder / "backup.zip") as backup:
            self.add("Backup", "".join(backup.read(name).decode(errors="replace") for name in backup.namelist()))


async def respond_to(service, places, folder):
    """Let a service fail, read its incident everywhere once it has been investigated, and resolve it."""
    serving, alert = places.serving, service.fail(folder)

    async def send(status):
        answer = await places.client.post("/api/alerts/alertmanager", json={"version": "4", "alerts": [alert | status]})
        return answer.raise_for_status().json()["outcomes"][0]["incident_id"]

    async def read_summary():
        async with serving.database.read() as unit:
            return await load_summary(unit, incident)

    incident = await send({"status": "firing"})
    await handed_over(serving, incident)
    await investigated(serving, incident)
    await first(serving, read_summary)
    await places.read_incident(incident, service)
    await send({"status": "resolved", "endsAt": alert["startsAt"]})


def print_table(secrets, texts):
    totals = {source: [secret for secret in secrets if secret.where == source] for source in SOURCES}
    print("\n\n| Place | " + " | ".join(f"Of {len(own)} in {source}s" for source, own in totals.items()) + " |")
    print("|---|---|---|---|")
    for place, text in texts.items():
        counts = (sum(secret.is_in(text) for secret in own) for own in totals.values())
        print(f"| {place} | {' | '.join(map(str, counts))} |")
    for secret in secrets:
        if any(secret.is_in(text) for text in texts.values()):
            print(f"Shown: {secret.kind} ({secret.where})")


async def test_no_place_shows_a_secret_that_another_hides(tmp_path, monkeypatch, caplog):
    caplog.set_level(logging.INFO, "incident_commander")
    services, fleet = load_services(FILE), Fleet([])
    monkeypatch.setattr("incident_commander.platforms.hosts.client.fleet.load_fleet", lambda settings: fleet)
    (tmp_path / "hosts.toml").write_text("live = []")
    with (tmp_path / "topology.toml").open("w") as topology:
        for service in services:
            topology.write(f'[services.{service.name}]\nlogs = ["{tmp_path / service.name}.log"]\n')
            (tmp_path / f"{service.name}.log").touch()
    with model_server(read_host_then_give_up) as model, receiving() as chat:
        given = Settings(
            **model.settings,
            operator_token=TOKEN,
            hosts_file=tmp_path / "hosts.toml",
            topology_file=tmp_path / "topology.toml",
            notify_urls=[chat.url.replace("http", "json") + "/chat"],
            analysis_processes=1,
        )
        settings = {name: getattr(given, name) for name in given.model_fields_set}
        async with (
            commander(sqlite_home(tmp_path), summarises=True, **settings) as serving,
            httpx.AsyncClient(
                transport=httpx.ASGITransport(serving.api), base_url="http://test", headers=ACTING
            ) as client,
        ):
            places = Places(serving, client)
            for service in services:
                fleet.services = [service]
                await respond_to(service, places, tmp_path)
            await places.read_installation(tmp_path)
        places.add("Notifications", chat.posted("/chat"))
        places.add("Requests to the model", [sent.text for sent in model.sent])
    places.add("Server log", "\n".join(line for line in caplog.text.split("\n") if "?q=" not in line))

    secrets, texts = [secret for service in services for secret in service.secrets.values()], places.texts
    print_table(secrets, texts)
    for place in ("Notifications", "Requests to the model", "MCP", "Ledger", "Backup"):
        assert services[0].name in texts[place]
    for secret in secrets:
        is_hidden = not secret.is_in(texts[EXPORT]) or not secret.is_in(redact_text(secret.planted).replace("\\", ""))
        showing = [place for place, text in texts.items() if secret.is_in(text)]
        assert not (is_hidden and showing), f"{secret.kind} is hidden elsewhere, but shown in {showing}"
        assert not showing or "PLANTED_SECRETS" in os.environ, f"{secret.kind} is shown in {showing}"
