"""A handover stops the escalation, so it needs somebody who exists."""

import pytest

from incident_commander.ui.ops.commands import carry_out

from ..api.served import assert_refused
from .team import team_in

pytestmark = pytest.mark.filterwarnings("ignore:'imghdr' is deprecated:DeprecationWarning")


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
    (await team.operator.post(path, json={"by": "Gone"})).raise_for_status()
    (await team.operator.delete("/api/people/Gone")).raise_for_status()
    for written, meant in (("GRACE", "Grace"), ("Benedikt", "benedikt")):
        assert (await team.operator.post(path, json={"by": written})).json()["taken_by"] == meant
    for written, nearest in (("Nobody Atall", ""), ("Gone", ""), ("Grase", "'Grace'"), ("benedict", "'benedikt'")):
        refusal = assert_refused(await team.operator.post(path, json={"by": written}), 422, "by")
        assert f"the nearest name is {nearest}" in refusal["problem"]
    with pytest.raises(ValueError, match="the nearest name is 'Grace'"):
        await carry_out(team.commander.operations, "Ada", {"do": "hand-over", "incident": incident, "to": "Grase"})
    async with team.commander.database.read() as unit:
        assert (await unit.incidents.get(incident)).taken_by == "benedikt"
    assert (await team.operator.post(path, json={})).is_success, "the operator token needs no account"


async def test_without_accounts_any_name_is_accepted_and_a_later_handover_can_be_undone(team):
    incident = await team.incident("checkout")
    answer = await team.operator.post(f"/api/incidents/{incident}/take", json={"by": "Nobody Atall"})
    assert answer.json()["taken_by"] == "Nobody Atall"
    await team.member("responder", "Grace")
    done = await carry_out(team.commander.operations, "Grace", {"do": "take", "incident": incident})
    await carry_out(team.commander.operations, "Grace", {"incident": incident, **done.undo})
    async with team.commander.database.read() as unit:
        assert (await unit.incidents.get(incident)).taken_by == "Nobody Atall"
