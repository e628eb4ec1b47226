"""A confirmation names its incident, does not follow the viewer to another page, and undoes only its own command."""

from unittest.mock import AsyncMock

import pytest
from reflex.istate.data import RouterData

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.web.ui import services
from incident_commander.web.ui.account.channels_state import ChannelsState
from incident_commander.web.ui.account.state import AccountState
from incident_commander.web.ui.operator import CALLER, TOAST, OperatorState, run_control
from incident_commander.web.ui.ops.incident.people_state import PeopleState
from incident_commander.web.ui.setup import state as setup_state
from incident_commander.web.ui.setup.state import SetupState
from tests.core.access.team import team_in
from tests.web.ui.test_operator import Session
from tests.web.ui.test_states import entered


@pytest.fixture
async def team(tmp_path):
    async with team_in(tmp_path) as team:
        services.provide_services(services.Services(team.commander.operations, None))
        services.provide_access(team.commander.permission)
        yield team
        services.provide_services(None)


async def signed_in(role="admin"):
    CALLER.set(Operator("Ada", "", Rights.of([role], {})))
    state = await entered(PeopleState, "/ops")
    state.operator = "Ada"
    return state


async def run(state, **form):
    await PeopleState.event_handlers["command"].fn(Session(state), form)


def undo(state, number):
    return PeopleState.event_handlers["undo"].fn(state, number)


async def test_an_undo_reverses_only_the_confirmation_that_it_was_shown_with(team):
    first, second, state = await team.incident("checkout"), await team.incident("cart"), await signed_in()
    await run(state, do="take", incident=first)
    assert (state.notice, state.about, seen := state.done) == ("Acknowledged.", "checkoutDown on checkout", 1)
    await run(state, do="take", incident=second)
    assert undo(state, seen) is None
    assert second in str(undo(state, state.done).args)
    assert undo(state, state.done) is None, "a double click undoes once"


async def test_navigation_removes_the_confirmation_and_its_undo(team):
    state = await signed_in()
    await run(state, do="take", incident=await team.incident("checkout"))
    await OperatorState.event_handlers["resume"].fn(state)
    assert (state.notice, undo(state, state.done)) == ("", None)


async def test_a_command_that_ends_after_navigation_is_not_confirmed_on_the_new_page(team):
    state = await signed_in()

    async def slow(operations, by):
        state.router = RouterData.from_router_data({"pathname": "/ops/incidents/b", "asPath": "/ops/incidents/b"})
        return "Closed."

    await run_control(Session(state), f"{TOAST}close", slow)
    assert (state.notice, state.busy) == ("", "")


async def test_a_confirmation_does_not_name_an_incident_of_another_service(team):
    other, state = await team.incident("billing"), await signed_in("responder:checkout")
    await run(state, do="silence", incident=other, service="checkout", lasts="1 hour", reason="work")
    assert (state.problem, state.about) == ("", "")


async def test_a_saved_form_is_confirmed_and_its_result_is_listed(team):
    CALLER.set(Operator("Ada", "", Rights.of(["admin"], {})))
    account, channels = await entered(AccountState, "/ops/account"), await entered(ChannelsState, "/ops/account")
    await AccountState.event_handlers["invite"].fn(Session(account), {"name": "Grace", "roles": "viewer"})
    assert (account.notice, account.problem) == ("Grace was invited.", "")
    assert "Grace" in [person.name for person in account.everybody]
    template = {"name": "Chat", "url": "json://chat.example.com/{id}"}
    await ChannelsState.event_handlers["put_template"].fn(Session(channels), template)
    assert (channels.problem, [row.name for row in channels.templates]) == ("", ["Chat"])


async def test_a_change_in_setup_shows_its_result_in_its_step_and_a_refusal_clears_it(team, monkeypatch):
    monkeypatch.setattr(setup_state, "set_in_browser", AsyncMock())
    CALLER.set(Operator("Ada", "", Rights.of(["admin"], {})))
    state, handlers = await entered(SetupState, "/ops/setup"), SetupState.event_handlers
    await handlers["look"].fn(state)
    await handlers["change_senders"].fn(Session(state), {"do": "anybody"})
    assert (state.told_by, state.problem, state.saves, state.ready) == ("save senders", "", 1, True)
    assert (state.outcome.step, state.outcome.summary) == ("senders", "The change is saved.")
    await handlers["test"].fn(Session(state), {"step": "nothing"})
    assert (state.told_by, state.problem, state.outcome.step) == ("test nothing ", "There is no such step.", "")
