"""The controls do their work in the name of the caller. Who may call them is tested in tests/core/access."""

from collections.abc import Iterator
from unittest.mock import ANY
from unittest.mock import call as called

import pytest

from incident_commander.core.access import Operator
from incident_commander.incidents.fixing.approvals import NotAwaiting
from incident_commander.web.ui import app, services
from incident_commander.web.ui.live import Broadcaster
from incident_commander.web.ui.operator import CALLER, SIGN_IN, OperatorState
from incident_commander.web.ui.ops.controls_state import ControlState
from tests.web.api.acting import PLAN
from tests.web.ui.doubles import RecordedSockets, ToldOperations
from tests.web.ui.test_states import entered

assert app, "importing the pages defines every state there is"

FORMS: dict[str, dict[str, str]] = {
    "approve": {"incident": "inc-1", "plan": PLAN},
    "deny": {"incident": "inc-1", "plan": PLAN, "reason": "no"},
    "throw_kill_switch": {"turn": "on", "reason": "stop"},
    "restore_trust": {"action": "restart", "reason": "why"},
    "set_trust": {"action": "restart", "level": "advise", "world": "live", "reason": "why"},
    "release_agent": {"voter": "diagnosis", "reason": "its key was changed"},
    "end_fault": {"voter": "diagnosis", "reason": "the drill is over"},
    "report_advice": {"incident": "inc-1", "right": "yes", "reason": "why"},
}


class Session:
    """One browser's state as a background handler is given it: changed inside `async with` only."""

    def __init__(self, state: OperatorState) -> None:
        self.__dict__["state"] = state

    async def __aenter__(self) -> None: ...

    async def __aexit__(self, *error: object) -> None: ...

    def __getattr__(self, name: str) -> object:
        return getattr(self.__dict__["state"], name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self.__dict__["state"], name, value)


class Pages:
    """The services of the pages, with an anonymous caller."""

    def __init__(self) -> None:
        self.operations = ToldOperations()
        services.provide_services(services.Services(self.operations, Broadcaster(RecordedSockets(), self.operations)))


@pytest.fixture
def pages() -> Iterator[Pages]:
    yield Pages()
    services.provide_services(None)


@pytest.fixture
async def session() -> ControlState:
    return await entered(ControlState, "/ops")


def sign_in(name: str = "Ada Lovelace") -> None:
    CALLER.set(Operator(name, ""))


async def call(state: ControlState, name: str, **form: str) -> None:
    """Call a handler of the controls as the server does."""
    handler = type(state).event_handlers[name].fn
    await handler(Session(state), *([{**FORMS[name], **form}] if name in FORMS else []))


async def test_without_a_name_no_control_does_anything(pages: Pages, session: ControlState) -> None:
    for name in (*FORMS, "reset_practice"):
        await call(session, name)
        assert session.problem == SIGN_IN
    assert pages.operations.acts == []


async def test_signed_in_each_does_what_it_is_for_in_the_operators_name(pages: Pages, session: ControlState) -> None:
    sign_in()
    for name in (*FORMS, "reset_practice"):
        await call(session, name)
        assert session.problem == "", name
        assert session.notice
    assert pages.operations.acts == [
        called.approvals.answer(
            "inc-1", PLAN, "approved", "Ada Lovelace", "", "plan", None, shown="", responder=ANY, reviewer=ANY
        ),
        called.approvals.answer("inc-1", PLAN, "denied", "Ada Lovelace", "no"),
        called.trust.throw_kill_switch(True, "Ada Lovelace", "stop"),
        called.trust.put("restart", "live", "approve", "Ada Lovelace", "why", on_raise=ANY),
        called.trust.put("restart", "live", "advise", "Ada Lovelace", "why", on_raise=ANY),
        called.quarantine.release("diagnosis", "Ada Lovelace", "its key was changed"),
        called.faults.inject("diagnosis", None, "Ada Lovelace", "the drill is over"),
        called.trust.report("inc-1", True, "Ada Lovelace", "why"),
        called.company.reset(),
    ]


async def test_changed_arguments_are_sent_and_unchanged_ones_are_not(pages: Pages, session: ControlState) -> None:
    sign_in()
    await call(session, "approve", **{"argument:factor": "2.0", "class": "on"})
    await call(session, "approve", **{"argument:factor": " 3 ", "reason": "half is enough"})
    assert [act.args[4:] for act in pages.operations.acts] == [
        ("", "class", None),
        ("half is enough", "plan", {"factor": 3.0}),
    ]
    assert "vote again" in session.notice


@pytest.mark.parametrize(
    ("name", "form", "told"),
    [
        ("approve", {"argument:factor": "many"}, "not a number"),
        ("deny", {"reason": " "}, "a reason is needed"),
        ("throw_kill_switch", {"turn": "round"}, "choose one of on, off"),
        ("throw_kill_switch", {"reason": "\x1b"}, "cannot be printed"),
        ("set_trust", {"level": "fully"}, "choose one of observe"),
        ("report_advice", {"right": ""}, "choose one of yes, no"),
    ],
)
async def test_what_is_not_possible_is_told_and_nothing_is_done(
    pages: Pages, session: ControlState, name: str, form: dict[str, str], told: str
) -> None:
    sign_in()
    await call(session, name, **form)
    assert told in session.problem.lower()
    assert (session.busy, pages.operations.acts) == ("", [])


async def test_what_the_response_refuses_is_told_beside_the_control(pages: Pages, session: ControlState) -> None:
    sign_in()
    pages.operations.approvals.answer.side_effect = NotAwaiting("the question is closed: denied by Grace")
    await call(session, "approve")
    assert (session.told_by, session.problem) == ("toast:approvals", "The question is closed: denied by Grace")


async def test_while_one_control_works_no_other_begins(pages: Pages, session: ControlState) -> None:
    sign_in()
    session.busy = "trust"
    await call(session, "throw_kill_switch")
    assert pages.operations.acts == []
