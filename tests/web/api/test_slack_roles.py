"""The role and the revocation of an account apply to its owner in Slack."""

import pytest

from incident_commander.incidents.slack.message import build_approval_message
from tests.core.access.team import team_in
from tests.loopback.slack import SIGNING_SECRET, slack

from .acting import asked

pytestmark = [pytest.mark.loopback, pytest.mark.usefixtures("long_computation")]

ROUTES = """
people.ana = { notify = "json://ana.example", account = "Ana", names = ["U0ANA"] }
people.vic = { notify = "json://vic.example", account = "Vic", names = ["U0VIC"] }
routes = [{ notify = "ana" }]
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


@pytest.mark.parametrize("user", ["U0VIC", "U0GUEST"])
async def test_a_responder_and_a_user_without_an_account_can_acknowledge_and_close(team, user):
    incident = await team.incident("checkout")
    await team.invitation("Vic", "responder:checkout")
    assert [(await press(team, incident, button, user))["answered"] for button in ("take", "close")] == [True, True]
