"""Marks log lines, a diff and a model's text, and reads every route, MCP tool and page as each kind of reader."""

import json
from datetime import UTC, datetime, timedelta

import httpx2
import pytest
from starlette.requests import HTTPConnection

from incident_commander.core.access.rules import load_access_rules
from incident_commander.core.diagnosis.risk import TrackedRisk
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.repositories.risks import put_risk
from incident_commander.core.telemetry import DATABASE_FINDING, LogRecord
from incident_commander.incidents.collecting.file_diffs import read_file_diffs
from incident_commander.incidents.learning.memory import summarise_for_memory
from incident_commander.incidents.people.pins import pin_item
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.summaries.making import summarise_case
from incident_commander.incidents.summaries.storage import store_summary
from incident_commander.web.ui.live import Broadcaster
from incident_commander.web.ui.operator import CALLER, build_allowed_address
from incident_commander.web.views.incident.conversations import Asker
from incident_commander.web.views.pages.address import INCIDENTS, PATHS, TABS
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.folder import RecordingsFolder
from tests.incidents import serving
from tests.incidents.model.test_model_diffs import VALUE, with_an_edited_host
from tests.incidents.model.test_model_investigations import ALERT, Mill, investigated, serving_with
from tests.llm.model_server import model_server
from tests.llm.scripted import answer
from tests.loopback.account.test_mcp import over_http
from tests.web.api.acting import TOKEN
from tests.web.ui.doubles import RecordedSockets
from tests.web.views.addresses import INCIDENT_VIEWS
from tests.web.views.test_defects import SELECTOR

from ..store.databases import sqlite_home
from .team import URL, team_in

pytestmark = pytest.mark.usefixtures("processes")

OWN_LINE, OTHER_LINE, FINDING, RISK_LINE, MODEL = "ownmark", "othermark", "findingmark", "riskmark", "modelmark"
DIFF = VALUE
MARKS = {OWN_LINE, OTHER_LINE, FINDING, RISK_LINE, MODEL, DIFF}
QUESTIONS = ("What is the cause?", "What do the logs say?", "What does the model say?", "What changed?")


class TwoTeams(Mill):
    """The service `orders` fails because the disk of another team's database is full."""

    async def logs(self, window):
        lines = (
            ("orders", f'query to orders-db failed: relation "carts" {OWN_LINE}: connection refused'),
            ("orders-db", f'could not write to file "base/1" {OTHER_LINE}: No space left on device'),
        )
        times = [self.began + timedelta(seconds=20 * step) for step in range(16)]
        logged = [LogRecord(at, service, "ERROR", line) for at in times for service, line in lines]
        top_sql = f"The top SQL is SELECT {FINDING} FROM carts"
        return (*logged, LogRecord(self.began, "orders-db", "WARN", top_sql, attributes=((DATABASE_FINDING, "sql"),)))


def quoting_everything(sent):
    line = next(line for line in sent.lines("") if OTHER_LINE in line)
    said = answer("cause", line, kind="disk_full", explanation=f"It is {MODEL}.", check_next=f"Read {OTHER_LINE}.")
    return said.model_copy(update={"input": said.input | {"title": f"The disk of orders-db is {MODEL}"}})


async def plant_marks(folder, monkeypatch):
    """Investigate an incident, pin its log lines, write its postmortem, remember it, and store a quoting risk."""
    monkeypatch.setattr("incident_commander.platforms.hosts.state.add_host_state", with_an_edited_host)
    (hosts_file := folder / "hosts.toml").write_text("live = []")
    with model_server(quoting_everything) as model:
        async with serving_with(model, TwoTeams(), folder, operator_token=TOKEN, hosts_file=hosts_file) as commander:
            (incident,) = await serving.post(commander, ALERT)
            await investigated(commander, incident)
            record = await serving.handed_over(commander, incident)
            live = await commander.operations.environments.environment(None)
            summary = summarise_case(
                await commander.stages.case_at(record, live, await live.clock.now()), record.diagnosis
            )
            await store_summary(commander.database, incident, summary)
            for item in (item for item in summary.items if item.kind == "log"):
                await pin_item(commander.database, incident, "Ada", summary, item.id)
            written = {"markdown": write_postmortem(record.incident, record.events)}
            past = summarise_for_memory(record, ())
            outcome = past.outcome.updated({"learnings": record.diagnosis.headline})
            await commander.operations.memory.remember(past.updated({"outcome": outcome}))
            async with commander.database.write() as unit:
                await record_manual_change(unit, incident, "postmortem.written", "communication", written)
                await record_manual_change(unit, incident, "postmortem.edited", "Ada", written)
                await put_risk(unit.values, quoting_risk())
    return incident


def quoting_risk():
    what, now = f'The sidecars of orders fail because of auth, which logs "{RISK_LINE}".', datetime.now(UTC)
    times = dict.fromkeys(("expected_at", "earliest", "latest", "at", "found_at"), now)
    defect = SELECTOR.updated({"service": "orders", "what": what})
    about = {"id": "risk-1", "service": "orders", "metric": "sidecar", "kind": "other", "source": "cluster"}
    return TrackedRisk(what=what, advice="Fix it.", probability=1, defect=defect, **about, **times)


async def read_routes(client, incident):
    for route, rule in load_access_rules().items():
        method, _, path = route.partition(" ")
        if method == "GET" and rule.needs in ("nothing", "browse", "read") and path != "/openapi.json":
            yield route, (await client.get(path.replace("{incident_id}", incident))).text
    events = (await client.get(f"/api/incidents/{incident}/timeline")).json()["events"]
    last = await client.get(f"/api/incidents/{incident}/timeline", params={"after": events[-2]["sequence"]})
    yield "the last page of the timeline", last.text
    for mark in sorted(MARKS):
        found = (await client.get("/api/incidents", params={"q": mark})).json().get("total", 0)
        yield f"a search for {mark}", mark * found


async def read_tools(team, headers, incident):
    if not headers:
        return  # A visitor is refused before any tool is listed.
    async with over_http(URL, headers, transport=httpx2.ASGITransport(team.commander.api)) as client:
        for tool in (await client.list_tools()).tools:
            if tool.annotations.read_only_hint:
                result = await client.call_tool(tool.name, {"incident_id": incident})
                yield f"the tool {tool.name}", result.model_dump_json()


async def read_pages(live, sockets, who, incident):
    CALLER.set(who)
    pages = {**PATHS, "incident": INCIDENTS + incident}
    views = {**TABS, "incident": INCIDENT_VIEWS}
    queries = [(path, {"tab": tab}) for page, path in pages.items() for tab in views.get(page, ("",))]
    queries += [(pages["incident"], {"tab": "investigate", "more": "logs,facts,changes"}), ("/ops", {"risks": "20"})]
    for path, query in queries:
        if address := build_allowed_address(path, query):
            await live.show(socket := f"{who.name} at {path} {query}", address, path)
            assert sockets.browsers[socket]["trouble"] == ""
            yield socket, json.dumps(sockets.browsers[socket])
    operations, asker = live.pages.operations, Asker.of(who)
    with limit_logs_to(who.log_access):
        data = await live.pages.incident(incident, asker.within, is_signed_in=asker.is_signed_in)
        for question in QUESTIONS:
            yield question, str([exchange async for exchange in operations.conversations.ask(data, asker, question)])
        yield "/transparency", str(await live.pages.real_incidents(only_public=False))
    yield "the diffs", str(await read_file_diffs(operations.database, who, incident))


class Installation:
    """Reads everything as one reader after another. They share the broadcaster, as they do in a server."""

    def __init__(self, team, incident, folder):
        self.team, self.incident, self.sockets = team, incident, RecordedSockets()
        self.live = Broadcaster(self.sockets, Pages(team.commander.operations, RecordingsFolder(folder)))

    async def sign_in(self, role, name):
        member = await self.team.member(role, name)
        return {"Cookie": "; ".join(f"{name}={value}" for name, value in member.cookies.items())}

    async def find_marks(self, headers):
        """Return the places that show each mark."""
        sent = [(name.lower().encode(), value.encode()) for name, value in {**headers, "host": URL[7:]}.items()]
        who = await self.team.commander.permission.identity.of(HTTPConnection({"type": "http", "headers": sent}))
        places = {}
        for reading in (
            read_routes(self.team.visitor(**headers), self.incident),
            read_tools(self.team, headers, self.incident),
            read_pages(self.live, self.sockets, who, self.incident),
        ):
            async for place, text in reading:
                for mark in (mark for mark in MARKS if mark in text):
                    places.setdefault(mark, []).append(place)
        return places

    def notices(self, name):
        starts = (f"{name} at {INCIDENTS}", f"{name} at /ops ")
        return {page["hidden_notice"] for socket, page in self.sockets.browsers.items() if socket.startswith(starts)}


async def test_each_reader_sees_only_their_own_log_lines_diffs_and_model_text(tmp_path, monkeypatch):
    incident = await plant_marks(tmp_path, monkeypatch)
    stored = {"database_url": sqlite_home(tmp_path).url}

    async with team_in(tmp_path, **stored, anonymous="demo") as team:
        (await team.operator.post(f"/api/incidents/{incident}/edit", json={"public": True})).raise_for_status()
        site = Installation(team, incident, tmp_path)
        assert set(await site.find_marks(await site.sign_in("viewer", "Vera"))) == MARKS
        assert await site.find_marks({}) == {}
        limited = await site.find_marks(await site.sign_in("responder:orders", "Lim"))
        assert {mark: places for mark, places in limited.items() if mark not in (OWN_LINE, DIFF)} == {}
        assert any("'investigate'" in place for place in limited[OWN_LINE])
        assert await site.find_marks(await site.sign_in("viewer:billing", "Bill")) == {}
        assert site.notices("") == {"", "Sign in to see the log lines, diffs and model's text of real incidents."}
        assert site.notices("Vera") == {""}

        hidden = (await team.visitor().get(f"/api/incidents/{incident}")).json()
        whole = (await team.operator.get(f"/api/incidents/{incident}")).json()
        assert hidden["diagnosis_title"] == whole["diagnosis_title"]
        assert (MODEL in hidden["story"]["cause"]["headline"], MODEL in whole["story"]["cause"]["headline"]) == (
            False,
            True,
        )
        assert hidden["story"]["cause"]["certainty"] == whole["story"]["cause"]["certainty"] == "likely"
        assert shape_of(hidden["diagnosis"]) == shape_of(whole["diagnosis"])

        editor, postmortem = await team.member("responder:orders", "Eddy"), f"/api/incidents/{incident}/postmortem"
        saved = await editor.post(postmortem, json={"markdown": (await editor.get(postmortem)).json()["markdown"]})
        assert (saved.status_code, "your role may not read" in saved.text) == (409, True)
        assert OTHER_LINE in (await team.operator.get(postmortem)).text

    async with team_in(tmp_path, **stored, anonymous="viewer") as team:
        at = f"/api/incidents/{incident}/timeline"
        assert OTHER_LINE in (await team.visitor().get(at)).text
        assert OTHER_LINE not in (await (await team.member("viewer:orders", "Lim")).get(at)).text


def shape_of(document):
    if isinstance(document, dict):
        return {name: shape_of(value) for name, value in document.items()}
    return [shape_of(item) for item in document] if isinstance(document, list) else type(document)
