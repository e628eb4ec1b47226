"""An incident can be assigned only to somebody who exists, and roles limit what is silenced."""

from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.oncall.silences import read_silences_at
from incident_commander.web.ui.ops.incident.commands import run_incident_command
from tests.web.api.acting import ACTING
from tests.web.api.served import assert_refused, webhook

from .team import team_in


@pytest.fixture
async def team(tmp_path):
    routes = tmp_path / "routes.toml"
    routes.write_text('[people.benedikt]\nnotify = "json://127.0.0.1:9/ben"\n[[routes]]\nnotify = "benedikt"\n')
    async with team_in(tmp_path, notify_file=routes) as team:
        yield team


async def test_with_accounts_an_unknown_name_is_refused_with_the_nearest_one(team):
    incident = await team.incident("checkout")
    path = f"/api/incidents/{incident}/take"
    await team.member("responder", "Grace")
    await team.invitation("Gone", "responder")
    (await team.visitor(**ACTING | {"Incident-Commander-Operator": "Gone"}).post(path, json={})).raise_for_status()
    (await team.operator.delete("/api/people/Gone")).raise_for_status()
    assert (await team.operator.post(path, json={"by": "Benedikt"})).json()["taken_by"] == "benedikt"
    refusal = assert_refused(await team.operator.post(path, json={"by": "GRACE"}), 422, "by")
    assert refusal["problem"].startswith("Grace cannot be paged")
    for written, nearest in (("Nobody Atall", ""), ("Gone", ""), ("Grase", "'Grace'"), ("benedict", "'benedikt'")):
        refusal = assert_refused(await team.operator.post(path, json={"by": written}), 422, "by")
        assert f"the nearest name is {nearest}" in refusal["problem"]
    with pytest.raises(ValueError, match="the nearest name is 'Grace'"):
        await run_incident_command(
            team.commander.operations, "Ada", {"do": "hand-over", "incident": incident, "to": "Grase"}
        )
    async with team.commander.database.read() as unit:
        assert (await unit.incidents.get(incident)).taken_by == "benedikt"
    assert (await team.operator.post(path, json={})).is_success, "the operator token needs no account"


async def test_without_accounts_or_people_any_name_is_accepted_and_a_later_handover_can_be_undone(tmp_path):
    async with team_in(tmp_path) as team:
        incident = await team.incident("checkout")
        answer = await team.operator.post(f"/api/incidents/{incident}/take", json={"by": "Nobody Atall"})
        assert answer.json()["taken_by"] == "Nobody Atall"
        await team.member("responder", "Grace")
        done = await run_incident_command(team.commander.operations, "Grace", {"do": "take", "incident": incident})
        await run_incident_command(team.commander.operations, "Grace", {"incident": incident, **done.undo})
        async with team.commander.database.read() as unit:
            assert (await unit.incidents.get(incident)).taken_by == "Nobody Atall"


async def test_a_handover_needs_a_person_who_can_be_paged(team):
    incident = await team.incident("checkout")
    path = f"/api/incidents/{incident}/hand-over"
    assert "cannot be paged" in (await team.operator.post(path, json={"to": "Grace"})).text
    assert (await team.operator.post(path, json={"to": " "})).status_code == 422
    assert (await team.operator.post(path, json={"to": "benedikt"})).json()["taken_by"] == ""
    async with team.commander.database.read() as unit:
        assert (await unit.ledger.of_incident(incident))[-1].kind == "incident.handed_over"


async def test_a_limited_role_can_silence_only_its_own_services(team):
    own, _ = await team.incident("checkout"), await team.incident("pay-api")
    machine = webhook({"alertname": "NodeDown", "job": "node", "instance": "db-3:9100"})
    (await team.visitor().post("/api/alerts/alertmanager", json=machine)).raise_for_status()
    grace = await team.member("responder:checkout, responder:pay-*, responder:db-3")
    period = {"ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat(), "reason": "work"}
    for conditions, status in (
        ({"matchers": ["severity=critical"]}, 403),
        ({"matchers": ['service=~"checkout|pay-api"']}, 403),
        ({"service": "pay-api", "matchers": ["service=checkout"]}, 403),
        ({"service": "*"}, 403),
        ({"matchers": 7}, 403),
        ({"service": "pay-*"}, 200),
        ({"service": "db-3"}, 200),
        ({"matchers": ["service=checkout", "severity=critical"]}, 200),
    ):
        assert (await grace.post("/api/silences", json=conditions | period)).status_code == status, conditions
    async with team.commander.database.read() as unit:
        assert (await read_silences_at(unit, datetime.now(UTC))).silenced == {own}
    assert_refused(await team.operator.post("/api/silences", json={"service": "a|b"} | period), 422, "body")


async def test_a_limited_role_silences_only_its_own_services_in_a_shared_incident(team):
    incident, other = await team.incident("checkout"), await team.incident("search")
    await team.operator.post(f"/api/incidents/{incident}/merge", json={"incident_id": other, "reason": "same"})
    period = {"ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat(), "reason": "work"}
    for client, services in (
        (await team.member("responder:checkout"), ["checkout"]),
        (team.operator, ["checkout", "search"]),
    ):
        silence = await client.post(f"/api/incidents/{incident}/silence", json=period)
        assert silence.json()["incident"]["services"] == services
