"""What the pages' event handlers do, without a browser."""

from collections.abc import Iterator
from unittest.mock import AsyncMock

import pytest
import reflex as rx
from reflex.istate.data import RouterData

from incident_commander.core.health import HealthRow
from incident_commander.web.ui import services
from incident_commander.web.ui.account.phone import PhoneState
from incident_commander.web.ui.components.polling import LinkState
from incident_commander.web.ui.landing.state import LandingState, summary
from incident_commander.web.ui.live import Broadcaster
from incident_commander.web.ui.ops.state import OpsState, parse_seed
from tests.core.store.databases import incident
from tests.web.ui.doubles import RecordedSockets, ToldOperations


class Running:
    """Services that a test looks into."""

    def __init__(self) -> None:
        self.operations = ToldOperations(until=9)
        self.operations.first_incident = AsyncMock(return_value=incident("inc-1"))
        self.sockets = RecordedSockets()


@pytest.fixture
def running() -> Iterator[Running]:
    """The accessor filled for one test."""
    around = Running()
    services.provide_services(services.Services(around.operations, Broadcaster(around.sockets, around.operations)))
    yield around
    services.provide_services(None)


async def test_entering_ops_joins_the_live_room_with_a_snapshot(running: Running) -> None:
    state = await entered(OpsState, "/ops")
    await handler(state, "enter")
    assert list(running.sockets.rooms.values()) == [{"sid-1"}]
    assert running.sockets.browsers["sid-1"]["loaded"] is True


async def test_a_socket_that_is_on_another_page_gets_the_bar_and_no_incident(running: Running) -> None:
    state = await entered(OpsState, "/")
    await handler(state, "enter")
    assert running.sockets.browsers["sid-1"]["needs_you"] == 1
    assert "head" not in running.sockets.browsers["sid-1"]


async def test_entering_before_the_services_run_says_so() -> None:
    state = await entered(OpsState, "/ops")
    await handler(state, "enter")
    assert "not running yet" in state.waiting


@pytest.mark.parametrize(
    ("asked", "address"), [("inc-1", "inc-1"), ("a%26b/..", "a%26b%2F.."), ("x" * 9999, "x" * 200)], ids=range(3)
)
async def test_the_earlier_address_of_an_incident_leads_to_its_page(asked, address) -> None:
    redirect = await OpsState.event_handlers["enter"].fn(await entered(OpsState, f"/ops?incident={asked}"))
    assert f'"/ops/incidents/{address}"' in str(redirect.args)


class Background:
    """What a background handler is given: the viewer's state, changed inside `async with` only."""

    def __init__(self, busy: str = "") -> None:
        self.busy = busy
        self.notice = self.problem = ""

    async def __aenter__(self) -> None: ...

    async def __aexit__(self, *error: object) -> None: ...


async def background(name: str, state: Background, *arguments: object):
    """Run a background handler to its end."""
    return await OpsState.event_handlers[name].fn(state, *arguments)


async def test_starting_a_scenario_leads_to_its_incident_or_says_that_there_is_none(running: Running) -> None:
    state, form = Background(), {"scenario": "database_cascade", "seed": "7"}
    assert '"/ops/incidents/inc-1"' in str((await background("start_scenario", state, form)).args)
    assert running.operations.company.start.await_args.args == ("database_cascade", 7)
    assert (state.busy, state.notice, state.problem) == ("", "", "")
    running.operations.first_incident.return_value = None
    assert await background("start_scenario", state, form) is None
    assert state.notice.startswith("No alert fired in case 7")


async def test_leaving_the_form_empty_lets_the_practice_company_choose(running: Running) -> None:
    await background("start_scenario", Background(), {"scenario": "", "seed": ""})
    assert running.operations.company.start.await_args.args == (None, None)


async def test_a_seed_that_is_none_starts_nothing(running: Running) -> None:
    state = Background()
    await background("start_scenario", state, {"seed": "seven"})
    assert "not a whole number" in state.problem
    assert running.operations.acts == []


async def test_what_went_wrong_is_told_and_the_control_works_again(running: Running) -> None:
    reason = "no scenario 'x'; there are database_cascade, memory_leak"
    running.operations.company.start.side_effect = ValueError(reason)
    state = Background()
    await background("start_scenario", state, {"scenario": "x"})
    assert state.problem == f"The demo run did not start: {reason}"
    assert state.busy == ""


async def test_two_starts_at_once_are_one(running: Running) -> None:
    await background("start_scenario", Background(busy="Starting"), {})
    assert running.operations.acts == []


async def test_a_run_is_answered_by_the_modelled_operator_unless_a_person_asks_to(running: Running) -> None:
    await background("start_scenario", Background(), {"scenario": "memory_leak", "seed": ""})
    await background("start_scenario", Background(), {"scenario": "memory_leak", "seed": "", "approver": "person"})
    starts = running.operations.company.start.await_args_list
    assert [start.kwargs["approver"] for start in starts] == ["modelled", "person"]


async def test_a_ping_is_answered_with_what_it_carried() -> None:
    state = await entered(LinkState, "/ops")
    await handler(state, "ping", 1234.5)
    assert state.answered == 1234.5


async def test_the_landing_page_tells_the_health(running: Running) -> None:
    state = await entered(LandingState, "/")
    await handler(state, "enter")
    assert (state.health_state, state.health) == ("ok", "Healthy: database.")


async def test_the_landing_page_says_when_nothing_runs() -> None:
    state = await entered(LandingState, "/")
    await handler(state, "enter")
    assert state.health_state == "down"


def test_a_summary_names_what_is_wrong_and_what_is_not_configured() -> None:
    rows = (
        HealthRow(name="database", state="down", detail="no disk space"),
        HealthRow(name="analysis", state="degraded", detail="slow"),
        HealthRow(name="notifications", state="off", detail="set a channel"),
    )
    assert summary(rows) == (
        "down",
        "Down: database. Degraded: analysis. Not set up: notifications. No disk space. Slow.",
    )


@pytest.mark.parametrize(("written", "seed"), [("", None), ("  ", None), ("7", 7), (" 4294967295 ", 4294967295)])
def test_a_seed_is_a_whole_number_or_any(written: str, seed: int | None) -> None:
    assert parse_seed(written) == seed


@pytest.mark.parametrize("written", ["-1", "1.5", "seven", "4294967296", "9" * 5000, "\u0663"])
def test_another_seed_is_refused_with_what_is_possible(written: str) -> None:
    with pytest.raises(ValueError, match="whole number from 0 to 4294967295"):
        parse_seed(written)


async def entered[S: rx.State](state: type[S], path: str) -> S:
    """A state of a browser that is on a page of this server."""
    root = rx.State(_reflex_internal_init=True)  # type: ignore[call-arg]
    own = await root.get_state(state)
    root.router = RouterData.from_router_data(
        {
            "sid": "sid-1",
            "token": "token-1",
            "pathname": path,
            "asPath": path,
            "query": {},
            "headers": {"origin": "http://host.example:8123"},
        }
    )
    return own


async def handler(state: rx.State, name: str, *arguments: object) -> None:
    """Call an event handler as the server does."""
    answer = type(state).event_handlers[name].fn(state, *arguments)
    if hasattr(answer, "__await__"):
        await answer


def test_a_request_for_a_qr_code_waits_behind_the_events_that_hide_the_code() -> None:
    assert not PhoneState.show_code.is_background
