"""Declaring an incident and adding a responder through the API, a page's link and Slack, with real roles."""

from datetime import UTC, datetime

import pytest

from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.ui.ops.incident.commands import run_incident_command
from incident_commander.web.views.pages.declaring import list_known_services, preview_declaration
from tests.alerts.worlds import FixedTopology
from tests.core.access.team import URL, team_in
from tests.loopback.slack import SIGNING_SECRET, signed_command

from .served import assert_refused, webhook

ROUTES = """
people.ana = { notify = "json://127.0.0.1:9/ana", account = "Ana", names = ["U0ANA"] }
people.dora = { notify = "json://127.0.0.1:9/dora", names = ["Dora Diaz"] }
routes = [{ services = ["db", "db-*"], notify = "dora" }, { notify = "ana" }]
"""
DECLARATION = {"title": "Customers cannot pay", "service": "checkout", "severity": "critical"}


@pytest.fixture
async def team(tmp_path):
    """Ana's role covers only `checkout`."""
    (tmp_path / "routes.toml").write_text(ROUTES)
    slack = {"slack_signing_secret": SIGNING_SECRET, "slack_approvers": ["U012ABCDE"]}
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", **slack) as team:
        team.ana = await team.member("responder:checkout", "Ana")
        await team.commander.operations.personal_channels.load()
        yield team


async def detail(team, incident):
    return (await team.operator.get(f"/api/incidents/{incident}")).json()


async def in_slack(team, text, **user):
    request = signed_command(text, **user)
    headers = {name: value for name, value in request.headers.items() if name != "host"}
    return (await team.visitor().post(request.url.path, content=request.content, headers=headers)).json()["text"]


async def test_a_role_declares_only_for_its_services_and_no_sender_can_imitate_or_end_that(team):
    assert (await team.visitor().post("/api/incidents", json=DECLARATION)).status_code == 401
    assert (await team.ana.post("/api/incidents", json=DECLARATION | {"service": "cart"})).status_code == 403
    for field, value in (("title", " "), ("title", "x" * 151), ("severity", "urgent"), ("description", "\0")):
        assert_refused(await team.ana.post("/api/incidents", json=DECLARATION | {field: value}), 422, field)
    declared = (await team.ana.post("/api/incidents", json=DECLARATION)).json()
    assert (declared["became"], declared["paging"]) == ("opened", "This pages ana.")
    (own,) = (await detail(team, declared["incident_id"]))["alerts"]
    await team.visitor().post("/api/alerts/alertmanager", json=webhook(own["alert"]["labels"], status="resolved"))
    assert (await detail(team, declared["incident_id"]))["alerts_firing"] == 1
    imitation = {"title": "Down", "service": "blog", "source": "declared"}
    (outcome,) = (await team.visitor().post("/api/alerts/generic", json=imitation)).json()["outcomes"]
    assert (await detail(team, outcome["incident_id"]))["incident"]["sources"] == ["generic"]


@pytest.mark.parametrize("way", ["api", "slack"])
async def test_a_declaration_never_lets_a_limited_role_into_another_teams_incident(team, way, monkeypatch):
    monkeypatch.setattr(NoTelemetry, "topology", FixedTopology().topology)

    async def fire(service):
        alert = webhook({"alertname": f"{service}Down", "service": service, "severity": "critical"})
        alert["alerts"][0]["startsAt"] = datetime.now(UTC).isoformat()
        (outcome,) = (await team.operator.post("/api/alerts/alertmanager", json=alert)).json()["outcomes"]
        return outcome["incident_id"]

    async def services_of(incident):
        return (await detail(team, incident))["incident"]["services"]

    payments = await fire("payments")
    if way == "api":
        own = (await team.ana.post("/api/incidents", json=DECLARATION)).json()["incident_id"]
    else:
        own = (await in_slack(team, "declare checkout critical Slow", user="U0ANA")).rpartition("/")[2]
    assert await fire("edge") == payments
    assert (await services_of(own), await services_of(payments)) == (["checkout"], ["payments", "edge"])
    unlimited = await team.operator.post("/api/incidents", json=DECLARATION | {"service": "db"})
    assert unlimited.json()["became"] == "opened"
    assert await fire("checkout") == own


async def test_the_dialog_suggests_services_and_says_who_would_be_paged(team):
    operations, incident = team.commander.operations, await team.incident("checkout")
    await team.ana.post(f"/api/incidents/{incident}/take", json={})
    assert await list_known_services(operations, None) == ["checkout", "db"]
    assert await list_known_services(operations, ("checkout",)) == ["checkout"]
    typed = {"title": "", "service": "db-1", "severity": "high"}
    assert await preview_declaration(operations, "Ana", typed, None) == (True, "This pages dora.")
    assert (await preview_declaration(operations, "Ana", typed, ("checkout",))).sentence.startswith(
        "Your role does not cover db-1"
    )
    joining = await preview_declaration(operations, "Ana", typed | {"service": "checkout"}, None)
    assert joining.sentence.endswith("which Ana has acknowledged, it does not escalate.")
    mild = await preview_declaration(operations, "Ana", typed | {"service": "checkout", "severity": "medium"}, None)
    assert mild.sentence.endswith("which Ana has acknowledged, nobody is paged.")


@pytest.mark.parametrize("way", ["link", "page", "api"])
async def test_a_responder_answers_without_taking_the_incident(team, way):
    incident = await team.incident("checkout")
    await team.ana.post(f"/api/incidents/{incident}/take", json={})
    path = f"/api/incidents/{incident}/responders"
    assert_refused(await team.ana.post(path, json={"name": "nobody"}), 422, "name")
    assert (await team.ana.post(path, json={"name": "Dora Diaz"})).json()["request"]["people"] == ["dora"]
    for _ in range(2):
        if way == "link":
            link = team.commander.notifications.links.link(incident, "dora", team.commander.database.now())
            assert "You have joined as a responder" in (await team.visitor().post(link.removeprefix(URL))).text
        elif way == "page":
            done = await run_incident_command(
                team.commander.operations, "Dora Diaz", {"do": "take", "incident": incident}
            )
            assert done.notice.startswith("You have joined as a responder.")
        else:
            as_dora = {"Incident-Commander-Operator": "dora"}
            taken = await team.operator.post(f"/api/incidents/{incident}/take", json={}, headers=as_dora)
            assert taken.json() == {"incident_id": incident, "taken_by": "Ana", "answered": True}
    found = await detail(team, incident)
    assert (found["taken_by"], found["responders"][0]["answered_by"]) == ("Ana", ["dora"])


async def test_the_slash_command_declares_and_adds_a_responder(team):
    assert (await in_slack(team, "declare checkout")).startswith("To declare an incident: /incident declare")
    refused = await in_slack(team, "declare cart high Empty carts", user="U0ANA")
    assert refused == "Nothing was done: your account needs the responder role for cart."
    assert "Check the title" in await in_slack(team, f"declare cart high {'x' * 200}")
    notice, link = (await in_slack(team, "declare checkout High <!channel> pay &amp; ship | Since noon")).split("\n")
    assert notice == "Declared the incident “&lt;!channel&gt; pay &amp; ship on checkout”. This pages ana."
    assert await in_slack(team, f'page {link} "Dora Diaz" Check the replica') == "Paging dora."
    assert (await in_slack(team, "page inc-0 dora")).startswith("Nothing was done: ")
    found = await detail(team, link.rpartition("/")[2])
    assert found["alerts"][0]["alert"]["annotations"]["summary"] == "Declared by grace (Slack U012ABCDE): Since noon"
    assert found["responders"][0]["message"] == "Check the replica"
