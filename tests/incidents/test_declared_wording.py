"""Nothing that people read about a declared incident calls its declaration an alert."""

import re

import pytest
from pydantic import BaseModel

from incident_commander.incidents.stage_context import load_record, open_context
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_header, build_incident_tab
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.pages.incident_row import add_alert_details
from tests.core.access.team import team_in
from tests.web.ui.story import RULE

pytestmark = pytest.mark.usefixtures("long_computation")

ALERT_WORDS = re.compile(r"(?<!/)\b(alert(s|ing)?|firing|fired)\b", re.IGNORECASE)
QUESTIONS = ("What is the cause?", "What should I do?", "Is checkout ok?", "When did it begin?", "What happened?")


def list_texts(value):
    """Return the phrases in a view. Single words in lower case are identifiers."""
    if isinstance(value, BaseModel):
        value = value.model_dump()
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list | tuple):
        return [text for item in value for text in list_texts(item)]
    return [value] if isinstance(value, str) and not re.fullmatch(r"[a-z_.]+", value) else []


async def run_stages(operations, incident_id, *names):
    for name in names:
        record = await load_record(operations.database, incident_id)
        context = await open_context(operations.database, operations.environments, record, name)
        await context.finish(await getattr(operations.lifecycle._stages, name)(context))


async def read_everything(team, incident_id):
    operations = team.commander.operations
    await team.commander.notifications.watcher.look()
    data = await IncidentData.of_stored(incident_id, operations.database, operations.environments, needs_summary=True)
    header = build_incident_header(data, operations.database.now())
    async with operations.database.read() as unit:
        waiting = (await unit.outbox.waiting()).values()
        (row,) = await add_alert_details(unit, [header.head], "")
    messages = [(message.subject, message.body, message.line, message.note) for message in waiting]
    assert messages
    tabs = [build_incident_tab(data, tab, RULE) for tab in ("now", "timeline", "why")]
    answers = [search_incident_facts(question, data) for question in QUESTIONS]
    return list_texts([messages, header, tabs, answers, f"{row.firing} firing" if row.firing else ""])


async def test_messages_pages_answers_and_postmortems_never_speak_of_an_alert(tmp_path):
    routes = 'people.ana.notify = "json://127.0.0.1:9/ana"\nroutes = [{ notify = "ana" }]'
    (tmp_path / "routes.toml").write_text(routes)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml") as team:
        ana, operations = await team.member("responder", "ana"), team.commander.operations

        async def declare(title, service="checkout"):
            declaration = {"title": title, "service": service, "severity": "high"}
            incident_id = (await ana.post("/api/incidents", json=declaration)).json()["incident_id"]
            await run_stages(operations, incident_id, "detect", "diagnose", "communicate")
            return incident_id

        await declare("Search is empty", "search")
        incident_id = await declare("Customers cannot pay")
        path = f"/api/incidents/{incident_id}"
        texts = await read_everything(team, incident_id)
        (await ana.post(f"{path}/take", json={})).raise_for_status()
        assert await declare("Refunds are late") == incident_id
        texts += await read_everything(team, incident_id)
        for command, body in (
            ("edit", {"severity": "critical"}),
            ("close", {"reason": "Fixed.", "closure": "fixed_by_hand"}),
            ("reopen", {"reason": "It is back."}),
        ):
            (await ana.post(f"{path}/{command}", json=body)).raise_for_status()
            if command == "close":
                await run_stages(operations, incident_id, "communicate")
                for audience in ("internal", "public"):
                    postmortem = await ana.get(f"{path}/postmortem/file", params={"audience": audience})
                    texts.append(postmortem.raise_for_status().text)
            texts += await read_everything(team, incident_id)
    wrong = {line for text in texts for line in text.splitlines() if ALERT_WORDS.search(line)}
    assert not wrong, "\n".join(sorted(wrong))
