"""A role that is limited to some services cannot end another team's escalation, through the API or the pages."""

from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.oncall.decisions.entitlement import OtherTeam
from incident_commander.oncall.decisions.histories import load_paging_state
from incident_commander.web.ui.ops.incident.commands import run_incident_command
from tests.web.api.served import assert_refused

from .team import team_in

ROUTES = """
people.ana = { notify = "json://127.0.0.1:9/ana", account = "Ana" }
people.dora.notify = "json://127.0.0.1:9/dora"
people.una = { notify = [], account = "Una" }
routes = [{ services = "db*", notify = "dora" }, { notify = "ana" }]
"""


@pytest.fixture
async def team(tmp_path):
    """Ana's role covers only `web0`. The incident `shared` also has an alert for `db0`, which pages Dora."""
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml") as team:
        team.shared, other = await team.incident("web0"), await team.incident("db0")
        await team.operator.post(f"/api/incidents/{team.shared}/merge", json={"incident_id": other, "reason": "same"})
        team.ana = await team.member("responder:web0,responder:web1", "Ana")
        await team.commander.operations.personal_channels.load()
        yield team


async def unanswered(team):
    _, plan, _ = await load_paging_state(team.commander.database, team.commander.notifications.routing, team.shared)
    return sorted(name for each in plan.routes.values() if each.unseen for name in each.route.notify)


async def test_no_request_of_a_limited_role_stops_another_team(team):
    own, until = await team.incident("web1"), (datetime.now(UTC) + timedelta(hours=1)).isoformat()
    async with team.commander.database.read() as unit:
        (foreign,) = (each.fingerprint for each in await unit.alerts.of_incident(team.shared) if each.service == "db0")
    for path, body in (
        (f"{team.shared}/edit", {"severity": "low"}),
        (f"{team.shared}/snooze", {"until": until}),
        (f"{team.shared}/close", {"reason": "done"}),
        (f"{team.shared}/take", {"by": "dora", "all_teams": True}),
        (f"{team.shared}/take", {"all_teams": True}),
        (f"{team.shared}/hand-over", {"to": "dora", "all_teams": True}),
        (f"{team.shared}/alerts/{foreign}/move", {"to": own, "reason": "same"}),
        (f"{team.shared}/split", {"alerts": [foreign], "reason": "other"}),
        (f"{own}/merge", {"incident_id": team.shared, "reason": "same"}),
    ):
        refused = await team.ana.post(f"/api/incidents/{path}", json=body)
        assert (refused.status_code, "stop the pages for db0" in refused.text) == (403, True), path
    for form in (
        {"do": "edit", "severity": "medium"},
        {"do": "snooze", "lasts": "1 hour"},
        {"do": "resolve"},
        {"do": "take", "all_teams": "yes"},
        {"do": "merge", "incident": own, "other": team.shared},
        {"do": "move", "fingerprint": foreign, "other": own},
    ):
        with pytest.raises(OtherTeam):
            await run_incident_command(
                team.commander.operations, "Ana", {"incident": team.shared} | form, ("web0", "web1")
            )
    assert await unanswered(team) == ["ana", "dora"]
    for path, body in (
        (f"{team.shared}/edit", {"title": "Slow shop", "severity": "critical"}),
        (f"{own}/snooze", {"until": until}),
        (f"{team.shared}/merge", {"incident_id": own, "reason": "same"}),
        (f"{team.shared}/take", {}),
    ):
        (await team.ana.post(f"/api/incidents/{path}", json=body)).raise_for_status()
    assert await unanswered(team) == ["dora"]


async def test_a_limited_role_cannot_acknowledge_in_the_name_of_another_team_or_for_it_with_a_link(team):
    notifications = team.commander.notifications
    team.commander.database.now = lambda: datetime.now(UTC) + timedelta(seconds=5)
    await notifications.watcher.look()
    assert (await team.ana.post(f"/api/incidents/{team.shared}/take", json={"by": "dora"})).status_code == 403
    link = notifications.links.link(team.shared, person="ana", now=datetime.now(UTC))
    assert "all teams" not in (await team.visitor().get(link)).text
    (await team.visitor().post(link, params={"all_teams": True})).raise_for_status()
    assert await unanswered(team) == ["dora"]
    (await team.operator.delete("/api/people/Ana")).raise_for_status()
    await team.commander.operations.personal_channels.load()  # losing the account must not widen the link
    assert (await team.visitor().post(link, params={"all_teams": True})).status_code == 403
    assert await unanswered(team) == ["dora"]


async def test_a_person_without_a_channel_can_only_acknowledge_in_their_own_name(team):
    una = await team.member("responder", "Una")
    for path, field in (("take", "by"), ("hand-over", "to")):
        answer = await team.operator.post(f"/api/incidents/{team.shared}/{path}", json={field: "una"})
        assert "they have no channel" in assert_refused(answer, 422, field)["problem"]
    assert await unanswered(team) == ["ana", "dora"]
    (await una.post(f"/api/incidents/{team.shared}/take", json={"by": "una"})).raise_for_status()
    assert await unanswered(team) == []
