import asyncio
import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import numpy as np
import pytest
import typer

from incident_commander.core.store.repositories.risks import put_risk
from incident_commander.server.cli.operations.risks import risks as risks_command
from tests.core.access.team import team_in
from tests.running import free_port
from tests.server.cli.test_mistakes import run

from ..serving import commander
from .installation import Disks


def connect(serving, disks):
    serving.sources.environment = replace(serving.sources.environment, capacities=(disks,))


async def test_the_api_respects_teams_and_asks_an_admin_to_accept_the_cost(site, tmp_path):
    site.disks.used["cart"] = site.disks.used["orders"]
    risks, site.disks.cost = {each.service: each for each in await site.scan(0, 1)}, Decimal("0.01")
    async with team_in(tmp_path, anonymous="none") as team:
        connect(team.commander, site.disks)
        async with team.commander.database.write() as unit:
            for risk in risks.values():
                await put_risk(unit.values, risk)
        member, own = await team.member("responder:orders"), f"/api/risks/{risks['orders'].id}"
        listed = (await member.get("/api/risks")).json()
        assert ([each["service"] for each in listed["risks"]], listed["score"]) == (["orders"], None)
        assert (await member.post(f"/api/risks/{risks['cart'].id}/dismiss")).status_code == 403
        until = (datetime.now(UTC) + timedelta(days=1)).isoformat()
        assert (await member.post(f"{own}/snooze", json={"until": until})).json()["snoozed_until"]
        assert (await member.post(f"{own}/dismiss")).json()["dismissed_by"] == "Grace"
        assert (await member.post(f"{own}/restore")).json()["snoozed_until"] is None
        assert (await member.post(f"{own}/confirm-fix")).json()["fixed_by"] == "Grace"
        assert (await team.operator.post("/api/risks/none/dismiss")).status_code == 404

        blind = {"name": "Disks", "on": True}
        assert (await member.put("/api/risks/sources", json=blind)).status_code == 403
        assert (await team.operator.put("/api/risks/sources", json=blind)).status_code == 409
        assert (await team.operator.put("/api/risks/sources", json=blind | {"monthly_usd": 28.8})).json()["is_on"]


def test_the_command_says_that_nothing_was_scanned_if_nothing_is_connected(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(typer.Exit) as ended:
        risks_command()
    assert (ended.value.exit_code, capsys.readouterr().out) == (0, "Nothing was scanned.\n")


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_the_command_needs_no_server_and_reports_an_unreachable_source(tmp_path):
    empty = run(tmp_path, "risks", "--json")
    assert (empty.returncode, json.loads(empty.stdout)) == (0, {"risks": []})
    (tmp_path / ".env").write_text(f"IC_PROMETHEUS_URL=http://127.0.0.1:{free_port()}\n")
    down = run(tmp_path, "risks")
    assert (down.returncode, down.stdout) == (2, "")
    assert down.stderr.startswith("Prometheus cannot be read: ")


@pytest.mark.full
@pytest.mark.usefixtures("processes")
async def test_the_leader_scans_by_itself_in_a_worker_process(new_home):
    disks = Disks()
    disks.used = {"orders": lambda hours: np.clip(80 + hours - hours[-1], 30, 100)}
    async with commander(new_home(), risk_scan_minutes=0.01) as serving, asyncio.timeout(120):
        connect(serving, disks)
        while not (risks := (await serving.operations.risks.list_risks())[0]):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
    assert [each.service for each in risks] == ["orders"]
