"""What a model reads or says about the diff of a file on a host reaches only people who are signed in."""

from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import httpx
import pytest

from incident_commander.core.hosts import HostState, InspectionAnswer
from incident_commander.core.texts.model_texts import prepare_opinion_for_message
from incident_commander.llm.chat import ToolUse
from incident_commander.web.views.incident.conversations import Asker
from incident_commander.web.views.limited import redact_record_for_messages
from incident_commander.web.views.pages.incident.data import IncidentData
from tests.llm.model_server import model_server
from tests.llm.scripted import answer
from tests.platforms.hosts.actions.test_plans import EDIT, host
from tests.web.api.acting import ACTING, TOKEN

from ..serving import post
from .test_model_investigations import ALERT, Mill, investigated, serving_with

pytestmark = pytest.mark.usefixtures("processes")

VALUE = "eighty"


def quoting_the_diff(sent):
    if not (lines := [each for each in sent.lines("events on hosts") if VALUE in each]):
        return "" if sent.lines("host reports") else ToolUse(name="read_host", input={})
    said = answer("cause", lines[0], kind="bad_config", explanation=f"It is {VALUE}.", check_next=f"Remove {VALUE}.")
    return ToolUse(name=said.name, input=said.input | {"title": f"The port of orders is {VALUE}"})


async def with_an_edited_host(seen, port, alerts):
    report = host(state="running", changes=(EDIT.updated({"at": datetime.now(UTC)}),)).report
    return replace(seen, hosts=(HostState(name="app-1", report=report, services=(("appd", "orders"),)),))


def quoting_the_file(sent):
    if not (lines := [line for line in sent.lines("configuration files on app-1") if VALUE in line]):
        return ToolUse(name="read_host_file", input={"component": "orders", "path": "/etc/app/app.conf"})
    return answer("cause", lines[0], kind="bad_config", explanation=f"It is {VALUE}.")


async def test_only_people_who_are_signed_in_see_what_a_model_quotes_from_a_file(tmp_path, monkeypatch):
    async def with_a_host(seen, port, alerts):
        report = host(state="running").report.updated({"allows_inspection": True})
        return replace(seen, hosts=(HostState(name="app-1", report=report, services=(("appd", "orders"),)),))

    async def inspect(request, first_line):
        return InspectionAnswer(now=datetime.now(UTC), lines=(f"listening_port = {VALUE}",), line_count=1)

    async def list_hosts(source, gaps):
        return {"app-1": SimpleNamespace(probe=SimpleNamespace(inspect=inspect), is_batched=False)}

    monkeypatch.setattr("incident_commander.platforms.hosts.state.add_host_state", with_a_host)
    monkeypatch.setattr("incident_commander.platforms.hosts.telemetry.source.HostsSource.list_hosts", list_hosts)
    (hosts_file := tmp_path / "hosts.toml").write_text("live = []")
    with model_server(quoting_the_file) as model:
        async with serving_with(model, Mill(), tmp_path, operator_token=TOKEN, hosts_file=hosts_file) as serving:
            (incident,) = await post(serving, ALERT)
            record = await investigated(serving, incident)
            async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as client:
                path = f"/api/incidents/{incident}/timeline"
                assert VALUE not in (await client.get(path)).text
                assert VALUE in (await client.get(path, headers=ACTING)).text

    assert not record.model_investigations[0].steps[0].may_quote_diffs
    assert record.model_opinion.conclusion.may_quote_diffs
    assert VALUE not in str(redact_record_for_messages(record, may_quote=True).events)


async def test_only_people_who_are_signed_in_see_what_a_model_quotes_from_a_diff(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.platforms.hosts.state.add_host_state", with_an_edited_host)
    (hosts_file := tmp_path / "hosts.toml").write_text("live = []")
    with model_server(quoting_the_diff) as model:
        async with serving_with(model, Mill(), tmp_path, operator_token=TOKEN, hosts_file=hosts_file) as serving:
            (incident,) = await post(serving, ALERT)
            record = await investigated(serving, incident)
            async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as client:
                for path in ("", f"/{incident}", f"/{incident}/timeline"):
                    visitor = await client.get(f"/api/incidents{path}")
                    assert (visitor.is_success, VALUE in visitor.text) == (True, False), path
                    assert VALUE in (await client.get(f"/api/incidents{path}", headers=ACTING)).text, path

            assert (
                prepare_opinion_for_message(record.model_opinion, record.incident, may_quote=True).conclusion.title
                == ""
            )
            assert VALUE not in str(redact_record_for_messages(record, may_quote=True).events)

            operations = serving.operations
            for is_signed_in in (False, True):
                model.sent.clear()
                data = await IncidentData.of_stored(incident, operations.database, operations.environments)
                assert VALUE not in str(data.record.events)
                asker = Asker("", may_spend=True, is_signed_in=is_signed_in)
                async for _ in operations.conversations.ask(data, asker, "What was changed?"):
                    pass
                assert "/etc/app/app.conf" in str(model.sent)
                assert (VALUE in str(model.sent)) == is_signed_in
