"""One delta for all viewers: only what changed, never too often, and in the form that Reflex's browser side takes."""

import asyncio
import json
from collections.abc import Callable

import pytest
import reflex as rx
from reflex.utils import format as reflex_format
from starlette.applications import Starlette

from incident_commander.web.ui.app import create_reflex_app
from incident_commander.web.ui.live import BY_ROW, Broadcaster, run_broadcaster
from incident_commander.web.ui.ops.state import LiveState
from incident_commander.web.ui.reflex_internals import ReflexSockets, delta
from incident_commander.web.views.pages.address import PageAddress
from tests.web.ui import story
from tests.web.ui.doubles import RecordedSockets, ToldOperations

LIVE_ROOM = "a room"
INCIDENT, LIST = PageAddress("incident", story.ID), PageAddress("list")


async def until(condition: Callable[[], bool]) -> None:
    """Let the loop run until a condition holds; the test's own time limit ends a wait in vain."""
    while not condition():  # noqa: ASYNC110 - what is waited for is another task's doing, which no event announces
        await asyncio.sleep(0)


def test_a_delta_goes_over_the_wire_as_reflex_itself_sends_one() -> None:
    """What the browser reads is `{"delta": {state: {var + marker: value}}}`: hydrate with Reflex and compare."""
    own = rx.State(_reflex_internal_init=True)  # type: ignore[call-arg]
    reflexes = own.dict()[LiveState.get_full_name()]
    ours = json.loads(reflex_format.json_dumps(delta(LiveState, {"loaded": True})))
    ((state, values),) = ours["delta"].items()
    assert state == LiveState.get_full_name()
    assert values == {"loaded_rx_state_": True}
    assert set(values) <= set(reflexes), "Reflex now names vars differently in the browser"


def test_every_part_of_a_view_has_its_var_and_serialises_as_reflex_would() -> None:
    view = story.view()
    for name, value in view.model_dump(mode="json").items():
        assert name in LiveState.base_vars, f"LiveState lacks {name}"
        by_reflex = json.loads(reflex_format.json_dumps(getattr(view, name)))
        assert by_reflex == json.loads(json.dumps(value)), f"{name} would look different in a snapshot by Reflex"


async def test_reflex_still_has_the_rooms_and_the_event_that_the_broadcast_uses() -> None:
    app = create_reflex_app(Starlette())
    sockets = ReflexSockets(app, LiveState)
    namespace = app.event_namespace
    assert namespace is not None
    assert app.sio is not None
    assert app.sio.eio.cors_allowed_origins is None, "sockets are for pages of this server's own origin only"
    emitted: list[tuple[str, object, object]] = []

    async def emit(event: str, data: object = None, room: object = None, **rest: object) -> None:
        emitted.append((event, data, room))

    sid = app.sio.manager.basic_enter_room("sid", namespace.namespace, None, "engine-sid")
    assert sid is None
    namespace.emit = emit
    await sockets.move("sid", (), (LIVE_ROOM,))
    assert sockets.present(LIVE_ROOM) == {"sid"}
    await sockets.send({"loaded": True}, LIVE_ROOM)
    ((event, _, room),) = emitted
    assert (event, room) == ("event", LIVE_ROOM)
    await sockets.move("sid", (LIVE_ROOM,), ())
    assert sockets.present(LIVE_ROOM) == frozenset()
    await sockets.move("a viewer who has left", (), (LIVE_ROOM,))
    assert sockets.present(LIVE_ROOM) == frozenset()


def shown(browser):
    """The incident in a browser, with its long lists put together as the page does."""
    names = story.view().model_fields_set
    return {
        name: [browser[f"{name}.{slot}"] for slot in browser[name]] if name in BY_ROW else browser[name]
        for name in names
    }


def expected(until):
    return story.view(until).model_dump(mode="json", include=story.view().model_fields_set)


@pytest.mark.full
async def test_viewers_get_a_whole_page_whenever_they_come_and_then_only_what_changes() -> None:
    operations, sockets = ToldOperations(until=1), RecordedSockets()
    live = Broadcaster(sockets, operations)
    for until in range(2, len(story.TOLD) + 1):
        await live.show(f"viewer {until}", INCIDENT, "/")
        sockets.sent.clear()
        operations.until = until
        live.notify(frozenset({story.ID}))
        await live.push()
        ((_, values),) = sockets.sent
        # A new row can fold the one before it, as an action's result does with its request.
        assert sum(name.startswith("timeline.") for name in values) in (1, 2)
        assert len(json.dumps(values)) < len(json.dumps(expected(until))) / 2
        assert all(shown(browser) == expected(until) for browser in sockets.browsers.values())


async def test_a_viewer_gets_the_changes_of_one_page_only() -> None:
    operations, sockets = ToldOperations(until=9), RecordedSockets()
    live = Broadcaster(sockets, operations)
    for viewer, address in (("stays", INCIDENT), ("leaves", INCIDENT), ("leaves", LIST)):
        await live.show(viewer, address, "/")
    operations.until = 10
    live.notify(frozenset({story.ID}))
    await live.push()
    assert (shown(sockets.browsers["stays"]), shown(sockets.browsers["leaves"])) == (expected(10), expected(9))


async def test_the_dashboard_is_read_once_for_all_filters_and_only_for_the_list() -> None:
    operations, sockets = ToldOperations(), RecordedSockets()
    live = Broadcaster(sockets, operations)
    for viewer, address in (("all", LIST), ("some", LIST.replace_filters(q="cart")), ("elsewhere", INCIDENT)):
        await live.show(viewer, address, "/")
    live.notify(frozenset({story.ID}))
    await live.push()
    assert operations.dashboard_reads == 2
    assert [len(browser.get("cards", ())) for browser in sockets.browsers.values()] == [6, 6, 0]


async def test_nothing_is_computed_for_another_incident_or_while_nobody_looks() -> None:
    operations, sockets = ToldOperations(until=9), RecordedSockets()
    live = Broadcaster(sockets, operations)
    await live.show("a", INCIDENT, "/")
    live.notify(frozenset({"another"}))
    await live.push()
    sockets.drop("a")
    live.notify(frozenset({story.ID}))
    await live.push()
    assert operations.reads == 1


async def test_what_changes_without_a_commit_is_sent_with_the_next_refresh() -> None:
    operations, sockets = ToldOperations(until=9), RecordedSockets()
    live = Broadcaster(sockets, operations, refresh_interval_seconds=0)
    await live.show("a", INCIDENT, "/")
    operations.until = 10
    running = asyncio.create_task(live.run())
    await until(lambda: len(sockets.sent) > 1)
    running.cancel()
    assert shown(sockets.browsers["a"]) == expected(10)


async def test_a_commit_while_a_view_is_read_is_not_lost() -> None:
    operations, sockets = ToldOperations(until=9), RecordedSockets()
    read = operations.page

    async def interrupted(address):
        view = await read(address)
        if operations.until == 9:
            operations.until = 10
            live.notify(frozenset({story.ID}))
        return view

    operations.page = interrupted
    live = Broadcaster(sockets, operations)
    await live.show("a", INCIDENT, "/")
    await live.push()
    assert shown(sockets.browsers["a"]) == expected(10)


async def test_a_burst_of_commits_is_one_push() -> None:
    operations, sockets = ToldOperations(until=1), RecordedSockets()
    async with run_broadcaster(sockets, operations) as live:
        await live.show("a", INCIDENT, "/")
        sockets.sent.clear()
        for moment in range(2, len(story.TOLD) + 1):
            operations.commit(moment)
        await until(lambda: bool(sockets.sent))
        assert shown(sockets.browsers["a"]) == expected(len(story.TOLD))
        assert len(sockets.sent) == 1
    assert operations.listeners == set()


async def test_viewers_are_told_when_the_page_cannot_be_computed_and_it_recovers(
    caplog: pytest.LogCaptureFixture,
) -> None:
    operations, sockets = ToldOperations(until=9), RecordedSockets()
    live = Broadcaster(sockets, operations, push_interval_seconds=0)
    await live.show("a", LIST, "/")
    running = asyncio.create_task(live.run())
    operations.trouble = OSError("disk is full")
    live.notify(frozenset())
    await until(lambda: "disk is full" in str(sockets.browsers["a"]["trouble"]))
    operations.trouble = None
    live.notify(frozenset())
    await until(lambda: sockets.browsers["a"]["trouble"] == "")
    running.cancel()
    assert "the live page could not be computed" in caplog.text
