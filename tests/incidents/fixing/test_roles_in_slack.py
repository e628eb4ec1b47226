"""An approval from somebody who has not signed in needs the role of their account."""

from dataclasses import replace
from datetime import timedelta

import pytest
import time_machine

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.access.rights import Rights
from incident_commander.incidents.fixing.approvals import NotPermitted
from incident_commander.incidents.slack.users import SlackUser
from incident_commander.oncall.routes.directory import PagingAccount
from incident_commander.oncall.routes.routing import Routing
from tests.fixes.consensus.ballot_box import NOW

from ..model.test_proposals import desk

__all__ = ["desk"]

IN_SLACK = "ada (Slack U0ADA)"


async def routing_with(role):
    routing = Routing(())
    await routing.replace_accounts([PagingAccount("Ada", Rights.of([role], {}))] if role else [])
    return routing


async def answer_as(desk, role, **how):
    responder = SlackUser.recognise(await routing_with(role), ["U0ADA"], "U0ADA", "ada").build_responder(IN_SLACK)
    await desk.answer(await desk.agents_ask(), by=IN_SLACK, responder=responder, **how)


@pytest.mark.parametrize(
    ("role", "how"),
    [
        ("responder", {}),
        ("viewer", {"answer": "denied"}),
        ("approver:cart", {}),
        ("approver:orders", {"scope": "class"}),
    ],
)
async def test_an_answer_without_the_role_is_refused(desk, role, how):
    with pytest.raises(NotPermitted, match="needs the approver role"):
        await answer_as(desk, role, **how)
    desk.deliver.assert_not_called()


@pytest.mark.parametrize(("role", "scope"), [("approver:orders", "plan"), ("approver", "class"), (None, "class")])
async def test_an_answer_counts_with_the_role_or_for_a_listed_user_without_an_account(desk, role, scope):
    await answer_as(desk, role, scope=scope)
    assert desk.deliver.call_args.args[1].scope == scope


async def test_an_approval_from_slack_no_longer_counts_after_a_revocation(desk):
    accounts = Accounts(desk.world.database)
    with time_machine.travel(NOW - timedelta(days=1)):
        await accounts.invite("Ada", "approver", "admin")
    desk.world.clock.at = NOW
    await answer_as(desk, "approver")
    await accounts.revoke("Ada", "admin")
    desk.stages = replace(desk.stages, routing=await routing_with("approver"))
    await desk.agents_hear()
    assert f"The access of {IN_SLACK} was changed" in (await desk.world.record()).rounds[-1].reason
