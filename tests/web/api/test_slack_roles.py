"""The role and the revocation of an account apply to its owner in Slack."""

from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.story.team import build_team
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.slack.message import build_approval_message
from incident_commander.incidents.stage_context import load_record
from tests.core.access.team import team_in
from tests.loopback.slack import SIGNING_SECRET, signed, slack

from .acting import asked

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("long_computation")]

ROUTES = """
people.ana = { notify = "json://ana.example", account = "Ana", names = ["U0ANA"] }
people.vic = { notify = "json://vic.example", account = "Vic", names = ["U0VIC"] }
people.una = { notify = "json://una.example", names = ["U0UNA"] }
routes = [{ services = "vault", notify = "una" }, { notify = "ana" }]
"""


@pytest.fixture
async def team(tmp_path):
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", slack_signing_secret=SIGNING_SECRET) as team:
        await team.invitation("Ana", "admin")
        with slack() as team.slack:
            yield team


async def press(team, incident, button, user, name="somebody"):
    message = build_approval_message(asked().updated({"incident_id": incident}), "https://commander.example/ops")
    request = team.slack.press(message, button, "I have checked it", user=user, name=name)
    return await send(team, request)


async def send(team, request):
    headers = {key: value for key, value in request.headers.items() if key != "host"}
    return (await team.visitor().post(request.url.path, content=request.content, headers=headers)).json()


@pytest.mark.parametrize(
    ("role", "refusal"),
    [("viewer", "responder role"), ("approver:cart", "responder role"), ("revoked", "has no access")],
)
async def test_an_account_without_the_role_cannot_acknowledge_or_close(team, role, refusal):
    incident = await team.incident("checkout")
    await team.invitation("Vic", "admin" if role == "revoked" else role)
    if role == "revoked":
        (await team.operator.delete("/api/people/Vic")).raise_for_status()
    for button in ("take", "close"):
        heard = await press(team, incident, button, "U0VIC", name="ana")
        assert (heard["answered"], refusal in heard["outcome"]) == (False, True)
    async with team.commander.database.read() as unit:
        assert (await unit.incidents.get(incident)).taken_by == ""


async def test_a_linked_responder_can_acknowledge_and_close(team):
    incident = await team.incident("checkout")
    await team.invitation("Vic", "responder:checkout")
    assert [(await press(team, incident, button, "U0VIC"))["answered"] for button in ("take", "close")] == [True, True]


async def test_a_person_who_acknowledges_in_slack_and_here_is_in_the_team_once(team):
    incident = await team.incident("vault")
    await queue_pages(team)
    await press(team, incident, "take", "U0UNA", name="ana")
    await press(team, incident, "take", "U0ANA", name="a.lovelace")
    await record_acknowledgement(team.commander.database, incident, "Ana", "Ana")
    people = build_team(await load_record(team.commander.database, incident))
    assert {people.lead, *(member.name for member in people.responders)} == {"una", "Ana"}


@pytest.mark.parametrize("username", ["guest", "ana"])
async def test_a_guest_can_do_nothing_under_any_username_and_is_told_how_to_link(team, username):
    incident = await team.incident("checkout")
    await queue_pages(team)
    for button in ("take", "close", "approve", "deny"):
        heard = await press(team, incident, button, "U0GUEST", name=username)
        assert (heard["answered"], "add U0GUEST to your other names" in heard["outcome"]) == (False, True)
    for text in ("declare shop critical It is down", f"page {incident} ana"):
        command = signed({"command": "/incident", "text": text, "user_id": "U0GUEST", "user_name": username})
        command.url = command.url.copy_with(path="/api/slack/commands")
        assert "not linked to an account" in (await send(team, command))["text"]
    async with team.commander.database.read() as unit:
        assert [(found.taken_by, found.ended_at) for found in await unit.incidents.all()] == [("", None)]


async def test_somebody_without_an_account_can_only_acknowledge_their_own_page(team):
    own, other = await team.incident("vault"), await team.incident("checkout")
    await queue_pages(team)
    presses = [(other, "take"), (own, "close"), (own, "approve"), (own, "take")]
    answered = [(await press(team, incident, button, "U0UNA"))["answered"] for incident, button in presses]
    assert answered == [False, False, False, True]


async def queue_pages(team):
    team.commander.database.now = lambda: datetime.now(UTC) + timedelta(seconds=30)
    await team.commander.notifications.watcher.look()
