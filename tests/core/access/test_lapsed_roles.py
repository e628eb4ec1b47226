"""The roles from groups lapse after a day without a confirmation, but the person is still paged."""

from datetime import UTC, datetime, timedelta

import pytest
import time_machine

from incident_commander.core.access.rechecks import SignOnRechecks
from incident_commander.core.store.repositories.accounts import Account
from incident_commander.incidents.slack.users import SlackUser
from incident_commander.oncall.decisions.fallback import list_admin_recipients
from tests.web.api.served import webhook

from .team import URL, name_of, team_in

pytestmark = pytest.mark.usefixtures("long_computation")

ROUTES = """
people.grace = { notify = "json://grace.example", names = ["U0GRACE"] }
routes = [{ notify = "grace" }]
"""
PROXY = {"proxy_user_header": "User", "proxy_groups_header": "Groups", "group_roles": {"sre": "admin"}}


@pytest.fixture
async def team(tmp_path):
    (tmp_path / "routes.toml").write_text(ROUTES)
    async with team_in(tmp_path, notify_file=tmp_path / "routes.toml", **PROXY) as team:
        team.grace, team.identity = team.visitor(User="grace", Groups="sre"), team.commander.permission.identity
        yield team


def later(hours):
    return time_machine.travel(datetime.now(UTC) + timedelta(hours=hours))


async def test_a_token_stops_a_day_after_the_last_visit_through_the_proxy(team):
    created = await team.grace.post("/api/account/tokens", json={"label": "a script", "scopes": ["read"]})
    script = team.visitor(Authorization=f"Bearer {created.json()['token']}")
    with later(20):
        assert await name_of(script) == "grace"
    with later(25):
        refused = await script.get("/api/session")
        assert (refused.status_code, "have lapsed" in refused.text) == (401, True)
        assert await name_of(team.grace) == await name_of(script) == "grace"


async def test_an_admins_token_still_sends_alerts_after_the_role_has_lapsed(tmp_path):
    async with team_in(tmp_path, alert_access="secret", **PROXY) as team:
        asked = {"label": "a sender", "scopes": ["administer"]}
        created = await team.visitor(User="grace", Groups="sre").post("/api/account/tokens", json=asked)
        sender = team.visitor(Authorization=f"Bearer {created.json()['token']}")
        with later(25):
            alert = webhook({"alertname": "Down", "severity": "critical"})
            assert (await sender.post("/api/alerts/alertmanager", json=alert)).is_success
            assert (await team.visitor().post("/api/alerts/alertmanager", json=alert)).status_code == 401


async def test_a_session_keeps_only_the_roles_that_an_admin_gave(team):
    known = Account(name="dee", subject="https://id.example 7", groups=("sre",))
    account = await team.identity.accounts.admit(known, verified=True)
    secret = await team.identity.begin_session(account, timedelta(days=30), "127.0.0.1")
    browser = team.visitor(Cookie=f"ic_session_8000={secret}")
    assert await name_of(browser) == "dee"
    with later(25):
        assert await name_of(browser) == ""
        await team.identity.accounts.set_roles("dee", "responder", "Ada")
        assert list((await browser.get("/api/session")).json()["rights"])[-1] == "respond"


async def test_somebody_whose_roles_have_lapsed_is_paged_and_can_acknowledge_but_not_act_in_slack(team):
    await name_of(team.grace)
    notifications = team.commander.notifications
    with later(25):
        await team.commander.operations.personal_channels.load()
        assert [admin.is_reachable for admin in list_admin_recipients(notifications.routing)] == [True]
        assert "have lapsed" in SlackUser.recognise(notifications.routing, (), "U0GRACE").refusal
        incident = await team.incident("checkout")
        link = notifications.links.link(incident, "grace", datetime.now(UTC))
        (await team.visitor().post(link.removeprefix(URL))).raise_for_status()
        async with team.commander.database.read() as unit:
            assert (await unit.incidents.get(incident)).taken_by == "grace"


async def test_an_account_of_an_earlier_version_gets_one_day(team):
    accounts, stored = team.identity.accounts, '{"name": "dee", "groups": ["sre"], "subject": "proxy"}'
    async with accounts.database.write() as unit:
        await unit.accounts.put(Account.model_validate_json(stored))
    await SignOnRechecks(team.commander.settings, accounts).recheck()
    async with accounts.database.read() as unit:
        account = await unit.accounts.get("dee")
    assert accounts.rights_of(account).has("administer")
    with later(25):
        assert not accounts.rights_of(account).held
