"""Nothing but a review on the incident's page can approve a written fix, and its text reaches no message."""

import json
from unittest.mock import AsyncMock

import pytest
from starlette.requests import HTTPConnection

from incident_commander.core.access import Operator
from incident_commander.core.base import get_utc_now
from incident_commander.core.texts.proposal_texts import NEEDS_REVIEW
from incident_commander.incidents.fixing.approvals import NotPermitted, Reviewer, require_review
from incident_commander.incidents.fixing.approvers import list_option_approvers
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.incidents.stage_context import load_record
from incident_commander.oncall.incident_text import load_recent_record
from tests.oncall.outage import write_body
from tests.web.api.acting import ACTING
from tests.web.views.pages.written_fixes import offer_fix, write_fix

from .team import URL, team_in
from .test_hidden_logs import read_routes, read_tools

pytestmark = pytest.mark.usefixtures("long_computation")

MARK = "queue.lock"
ONLY_ON_THE_PAGE = "can be approved only on the incident's page"


class Waiting:
    """An installation in which a written command waits for its approval."""

    async def open(self, team):
        self.team, self.database, self.incident = team, team.commander.database, await team.incident("app")
        fix, review = write_fix(self.incident, f"rm /var/lib/app/{MARK}")
        self.plan, self.digest = await offer_fix(self.database, fix, review), review.fix
        self.path = f"/api/incidents/{self.incident}"
        return self

    async def sign_in(self, role, name):
        """Return the headers of a person's session, and those of their personal token."""
        member = await self.team.member(role, name)
        created = await member.post("/api/account/tokens", json={"label": "a script", "scopes": ["read", "approve"]})
        cookie = "; ".join(f"{name}={value}" for name, value in member.cookies.items())
        return {"Cookie": cookie}, {"Authorization": f"Bearer {created.raise_for_status().json()['token']}"}

    async def review(self, headers):
        """Check a review that the page would send over a connection with these headers."""
        sent = [(name.lower().encode(), value.encode()) for name, value in {**headers, "host": URL[7:]}.items()]
        who = await self.team.commander.permission.identity.of(HTTPConnection({"type": "http", "headers": sent}))
        require_review(await load_record(self.database, self.incident), self.digest, Reviewer(who, self.digest))

    async def list_decisions(self):
        return (await load_record(self.database, self.incident)).of_kind("approval.answered", "order.given")


@pytest.fixture
async def site(tmp_path):
    async with team_in(tmp_path) as team:
        yield await Waiting().open(team)


@pytest.mark.parametrize("scope", ["plan", "class"])
async def test_the_api_cannot_approve_it_with_a_token_or_a_session(site, scope):
    answer = {"plan": site.plan.digest, "answer": "approved", "scope": scope}
    for headers in (ACTING, *await site.sign_in("approver", "Grace")):
        refused = await site.team.visitor(**headers).post(f"{site.path}/approval", json=answer)
        assert (refused.status_code, ONLY_ON_THE_PAGE in refused.text) == (403, True)
    assert not await site.list_decisions()


async def test_a_review_counts_only_from_the_session_of_a_reader_of_all_services(site):
    session, token = await site.sign_in("approver", "Grace")
    limited, _ = await site.sign_in("approver:app", "Lim")
    await site.review(session)
    for headers in ({}, ACTING, token, limited):
        with pytest.raises(NotPermitted, match="only a signed-in person"):
            await site.review(headers)


async def test_it_cannot_be_ordered_by_its_digest_or_its_action(site):
    by_action = {"action": "run_command", "target": "app", "arguments": site.plan.action.arguments}
    for asked in ({"plan": site.plan.digest}, by_action):
        refused = await site.team.operator.post(f"{site.path}/orders", json={**asked, "reason": "It looks right."})
        assert refused.status_code == 409, refused.text
    assert not await site.list_decisions()


@pytest.mark.parametrize("ordered", [False, True])
async def test_the_gate_denies_it_to_the_agents_and_to_an_order(site, ordered):
    commander = site.team.commander
    incident = (await load_record(site.database, site.incident)).incident
    environment = await commander.operations.environments.environment(None)
    decided = await commander.stages.gate.decide(incident, site.plan, environment, ordered=ordered)
    assert (decided.decision, decided.reason) == ("deny", NEEDS_REVIEW)


async def test_messages_ask_for_a_review_and_have_neither_the_text_nor_a_button_to_approve(site):
    slack, approvals = AsyncMock(**{"post.return_value": None}), site.team.commander.operations.approvals
    await SlackAsking(site.database, approvals.pending, slack, "/ops").look()
    (message,) = (call.args[0] for call in slack.post.call_args_list if "Approval requested" in call.args[0]["text"])
    assert [button["action_id"] for button in message["blocks"][-1]["elements"]] == ["take", "close"]
    async with site.database.read() as unit:
        page = write_body(
            await load_recent_record(unit, await unit.incidents.get(site.incident)), (), "", get_utc_now()
        )
    assert "Run a command for app" in page
    assert MARK not in page + json.dumps(message)


async def test_no_route_or_tool_shows_the_text_to_a_visitor_or_a_limited_role(site):
    async def list_places(headers):
        readings = (
            read_routes(site.team.visitor(**headers), site.incident),
            read_tools(site.team, headers, site.incident),
        )
        return [place for reading in readings async for place, text in reading if MARK in text]

    assert await list_places((await site.sign_in("approver", "Grace"))[0])
    assert await list_places({}) == []
    assert await list_places((await site.sign_in("approver:app", "Lim"))[0]) == []


async def test_only_those_who_may_review_a_written_fix_are_named_as_its_approvers(site):
    await site.team.member("approver", "Cy")
    await site.team.member("approver:app", "Sam")
    accounts = site.team.commander.permission.identity.accounts
    (option,) = await list_option_approvers(accounts, Operator("Rita", ""), site.incident)
    assert option.names == ["Cy"]
