"""An assistant investigates through our MCP server, on an installation in which no model is configured."""

import httpx2
import pytest

from incident_commander.incidents.model.wider_telemetry import WiderTelemetry
from tests.core.access.team import URL, team_in
from tests.web.api.acting import ACTING
from tests.web.views.asking import LINE, with_logs

from .test_mcp import READING, TELEMETRY, called, over_http, refusal

pytestmark = pytest.mark.loopback
QUERY = {"query": "ledger checksum"}


@pytest.fixture
async def team(tmp_path):
    (runbooks := tmp_path / "runbooks").mkdir()
    (runbooks / "orders.md").write_text("# ordersDown\n\nIf a ledger checksum differs, write to bo@example.com.")
    (tmp_path / "mcp.toml").write_text("[servers.flags]\ncommand = 'touch'\nargs = ['started']\ntools = ['list']\n")
    with with_logs():
        async with team_in(tmp_path / "data", runbooks_dir=runbooks, mcp_servers_file=tmp_path / "mcp.toml") as found:
            yield found


def client_of(team, headers=ACTING):
    return over_http(URL, headers, transport=httpx2.ASGITransport(team.commander.api))


async def token_of(member, *scopes):
    made = await member.post("/api/account/tokens", json={"label": "mcp", "scopes": scopes})
    return {"Authorization": f"Bearer {made.raise_for_status().json()['token']}"}


async def test_our_tools_give_masked_results_and_the_operators_tools_are_not_passed_on(team, tmp_path):
    incident = {"incident_id": await team.incident("orders")}

    async def read(tool, **arguments):
        return (await called(client, tool, incident | arguments))["result"]

    async with client_of(team) as client:
        assert {each.name for each in (await client.list_tools()).tools} == READING | TELEMETRY | {"propose_action"}
        overview, logs = await read("read_overview"), await read("search_logs", component="orders")
        runbook, changes = await read("search_runbooks", **QUERY), await read("read_changes")
        assert "[Nothing was found.]" in await read("search_logs", containing="zebra")
        assert "Unknown tool" in await refusal(client, "mcp_flags_list", incident)
    assert all(each in overview for each in ("ordersDown of orders fires", "salary export", "write to [EMAIL_2]"))
    assert (f"{LINE} for [EMAIL_1]" in logs, "payroll" in logs, "salary tables" in changes) == (True, False, True)
    assert "write to [EMAIL_2]" in runbook
    assert "@example.com" not in overview + logs + runbook
    assert ("flags" in overview, (tmp_path / "started").exists()) == (False, False)


async def test_the_calls_of_an_assistant_share_one_budget_of_queries(team, monkeypatch):
    monkeypatch.setattr(WiderTelemetry, "signals", frozenset({"changes"}))
    arguments = {"incident_id": await team.incident("orders"), "minutes": 600}
    async with client_of(team) as client:
        for left in (7, 6):
            assert f"Queries left: {left}." in (await called(client, "read_changes", arguments))["result"]


async def test_the_tools_need_a_token_with_the_right_to_respond_for_all_services(team):
    arguments = {"incident_id": await team.incident("orders")} | QUERY
    everywhere, limited = await team.member("responder"), await team.member("responder:orders", "Lin")
    refused = [({}, "token"), (await token_of(everywhere, "read"), "needs the role")]
    refused.append((await token_of(limited, "read", "respond"), "needs the role"))
    async with client_of(team, await token_of(everywhere, "read", "respond")) as client:
        assert await refusal(client, "search_logs", arguments) == ""
    for headers, said in refused:
        async with client_of(team, headers) as client:
            for tool in TELEMETRY:
                assert said in await refusal(client, tool, arguments)


async def test_a_call_that_cannot_be_answered_says_why(team):
    incident = {"incident_id": await team.incident("orders")}
    async with client_of(team) as client:
        for tool, arguments, said in (
            ("read_overview", {"incident_id": "inc-none"}, "inc-none"),
            ("search_logs", {"component": "billing"}, "There are no log lines of that component in the data"),
            ("search_logs", {"containing": "x" * 201}, "at most 200 characters"),
            ("read_traces", {}, "There is no data for read_traces"),
            ("query_metrics", {"query": "up"}, "There is no data for query_metrics"),
            ("query_metrics", {}, "query"),
        ):
            assert said in await refusal(client, tool, incident | arguments)
