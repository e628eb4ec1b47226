"""What the handlers of /demo do, without a browser: one viewer's run, their player, their assumptions."""

import asyncio
from collections.abc import AsyncGenerator, Mapping
from pathlib import Path

import pytest

from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.demo.replay.recording import Recording, write_recording
from incident_commander.web.ui import following, services, viewers
from incident_commander.web.ui.demo import player as player_module
from incident_commander.web.ui.demo.player import PlayerState
from incident_commander.web.ui.demo.state import DemoState
from incident_commander.web.ui.recordings import Recordings
from incident_commander.web.views.progress import ProgressReport
from incident_commander.web.views.recording.demo_runs import DemoRuns, RunFailed, TooManyQueuedRuns
from incident_commander.web.views.recording.folder import RecordingsFolder
from tests.web.ui.recorded import recording
from tests.web.ui.test_states import entered, handler


class ToldRuns(DemoRuns):
    """Runs that come out as a test says, and remember what was asked."""

    def __init__(self) -> None:
        super().__init__()
        self.asked: list[tuple[str, int, dict[str, float]]] = []
        self.trouble: Exception | None = None
        self.closed = 0

    def run(
        self,
        scenario: str,
        seed: int,
        assumed: Mapping[str, float] | None = None,
        faults: Mapping[Voter, VoterFault] | None = None,
    ) -> AsyncGenerator[ProgressReport | Recording]:
        self.asked.append((scenario, seed, dict(assumed or {})))
        return self._tell(scenario, seed)

    async def _tell(self, scenario: str, seed: int) -> AsyncGenerator[ProgressReport | Recording]:
        try:
            yield ProgressReport(stage="diagnose", text="Root cause confirmed", share=0.4)
            if self.trouble is not None:
                raise self.trouble
            yield recording(scenario=scenario, seed=seed)
        finally:
            self.closed += 1


class Viewer:
    """A viewer of /demo, their states, and the runs they are given."""

    def __init__(self, demo: DemoState, player: PlayerState, runs: ToldRuns, folder: Path) -> None:
        self.demo, self.player, self.runs, self.folder = demo, player, runs, folder
        self.connected = True


@pytest.fixture
async def viewer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncGenerator[Viewer]:
    """Somebody who has opened /demo, where one run was kept."""
    write_recording(recording(seed=3), tmp_path / "kept.json")
    runs = ToldRuns()
    services.provide_exhibits(Recordings(runs, RecordingsFolder(tmp_path)))
    demo = await entered(DemoState, "/demo")
    viewer = Viewer(demo, await demo.get_state(PlayerState), runs, tmp_path)
    for module in (following, player_module):
        monkeypatch.setattr(module, "is_connected", lambda token: viewer.connected)
    monkeypatch.setattr(following, "AWAY_SECONDS", 0.0)
    monkeypatch.setattr(player_module, "FRAME_SECONDS", 0.001)
    await handler(demo, "enter")
    yield viewer
    services.provide_exhibits(None)


async def run(viewer: Viewer, seed: str = "7") -> None:
    """Run as the form does."""
    await handler(viewer.demo, "run", {"seed": seed})


async def test_the_page_opens_with_the_result_and_a_recorded_run_that_is_ready_to_play(viewer: Viewer) -> None:
    assert (viewer.demo.view.origin, viewer.demo.view.seed, viewer.demo.seed) == ("recorded", "3", "3")
    assert (viewer.demo.view.saved, viewer.player.position, viewer.player.cued) == ("$120", 1500, False)
    assert not viewer.player.playing


@pytest.mark.parametrize(("query", "position"), [("at=0", 0), ("at=90", 90), ("present=1", 1500)])
async def test_a_link_with_a_position_or_for_presenting_does_not_start_by_itself(
    viewer: Viewer, query: str, position: float
) -> None:
    _, player = await opened(query)
    assert (player.position, player.cued) == (position, False)


async def test_a_reconnect_continues_playback_but_does_not_repeat_it(viewer: Viewer) -> None:
    demo, player = await opened(viewer.demo.query)
    await handler(player, "seek", 30)
    position, player.playing, player.cued = player.position, True, False
    await handler(demo, "enter")
    assert (player.position, player.cued) == (position, True)
    await handler(player, "to_the_end")
    await handler(demo, "enter")
    assert (player.frame.ended, player.cued) == (True, False)


async def test_the_saving_says_which_company_it_is_for(viewer: Viewer) -> None:
    demo = viewer.demo
    for call, saved, description, sizes in (
        (("assume", "usd_per_failed_request", "0.04"), "$240", "at the prices that you entered", []),
        (("choose_size", "Large"), "$4,166", "a large company with an assumed revenue of about $250,000", ["Large"]),
        (("choose_size", {"no": "size"}), "$4,166", "a large company", ["Large"]),
        (("assume", "revenue", "36000"), "$600", "for your revenue of $36,000 an hour", []),
        (
            ("choose_size", "Mid-size"),
            "$120",
            "a mid-size company with an assumed revenue of about $7,200",
            ["Mid-size"],
        ),
    ):
        await handler(demo, *call)
        assert (demo.view.saved, [size.name for size in demo.company.sizes if size.chosen]) == (saved, sizes)
        assert description in demo.company.description


async def opened(query: str) -> tuple[DemoState, PlayerState]:
    """The states of somebody who follows a link."""
    demo = await entered(DemoState, f"/demo?{query}")
    await handler(demo, "enter")
    await handler(demo, "run_linked")
    return demo, await demo.get_state(PlayerState)


async def test_a_link_to_a_recorded_case_restores_prices_and_moment_without_a_run(viewer: Viewer) -> None:
    await handler(viewer.demo, "assume", "usd_per_failed_request", "0.04")
    await handler(viewer.demo, "assume", "incidents", "12")
    demo, player = await opened(f"{viewer.demo.query}&at=90&present=1")
    assert (demo.view.saved, demo.view.yearly) == (
        "$240",
        "With 12 such incidents a year, that is $2,880 saved a year.",
    )
    assert (player.position, demo.presenting, demo.address_problems, viewer.runs.asked) == (90, True, [], [])


@pytest.mark.parametrize(
    ("query", "seed", "times"),
    [
        ("case=0&revenue=5&usd_per_slow_request=5000", 0, {}),
        ("case=3&human_notice_seconds=5", 3, {"human_notice_seconds": 5}),
    ],
)
async def test_a_link_to_another_case_or_engineer_is_run_once(
    viewer: Viewer, query: str, seed: int, times: dict[str, float]
) -> None:
    demo, player = await opened(f"scenario=database_cascade&{query}&at=90")
    await handler(demo, "enter")  # as after a reconnect
    assert viewer.runs.asked == [("database_cascade", seed, times)]
    assert (demo.view.seed, demo.running, player.position) == (str(seed), False, 90)


@pytest.mark.parametrize(
    ("query", "why"),
    [
        ("scenario=nope&case=9", "no scenario 'nope'"),
        ("case=-1", "'-1' is not a whole number"),
        ("at=nan", "'nan' is not a time"),
        ("at=9999", "ends after 1500 seconds"),
        ("revenue=1,5", "not a number"),
        ("human_notice_seconds=7201", "too large"),
        ("present=yes", "neither 0 nor 1"),
        ("revenu=5", "no such setting"),
    ],
)
async def test_a_bad_value_in_the_address_gets_a_message(viewer: Viewer, query: str, why: str) -> None:
    demo, _ = await opened(query)
    (problem,) = demo.address_problems
    assert why in problem
    assert (demo.query, viewer.runs.asked) == ("scenario=database_cascade&case=3", [])


async def test_revenue_sets_the_price_of_a_request_unless_the_viewer_gave_one(viewer: Viewer) -> None:
    await handler(viewer.demo, "assume", "revenue", "36,000")  # 100 requests a second, so 0.10 USD each
    assert viewer.demo.view.saved == "$600"
    await handler(viewer.demo, "assume", "revenue", "")
    assert viewer.demo.view.saved == "$120"
    demo, _ = await opened("revenue=36000&usd_per_failed_request=0.04")
    assert demo.view.saved == "$240"


async def test_another_page_is_not_filled(viewer: Viewer) -> None:
    other = await entered(DemoState, "/ops")
    await handler(other, "enter")
    assert other.scenarios == []


async def test_choosing_a_scenario_without_a_recorded_run_shows_none(viewer: Viewer) -> None:
    await handler(viewer.demo, "choose", "memory_leak")
    assert (viewer.demo.scenario, viewer.demo.view.origin) == ("memory_leak", "none")
    await handler(viewer.demo, "choose", "database_cascade")
    assert viewer.demo.view.origin == "recorded"


@pytest.mark.parametrize("nonsense", ["", "no-such", "../secret", None, {"a": 1}, 7])
async def test_nonsense_for_a_scenario_changes_nothing(viewer: Viewer, nonsense: object) -> None:
    await handler(viewer.demo, "choose", nonsense)
    assert (viewer.demo.scenario, viewer.demo.view.origin) == ("database_cascade", "recorded")


async def test_a_run_is_shown_from_its_beginning(viewer: Viewer) -> None:
    await run(viewer)
    assert viewer.runs.asked == [("database_cascade", 7, {})]
    assert (viewer.demo.view.origin, viewer.demo.view.seed, viewer.demo.running) == ("run", "7", False)
    assert (viewer.player.position, viewer.player.cued) == (0.0, True)


async def test_its_progress_is_told_in_words(viewer: Viewer) -> None:
    viewer.runs.trouble = RunFailed("the run ended with 1: no space left on device")
    await run(viewer)
    assert (viewer.demo.step, viewer.demo.share) == ("Finding the cause", 40.0)


@pytest.mark.parametrize("seed", ["-1", "1.5", "seven", "4294967296", "9" * 500])
async def test_a_seed_that_is_none_starts_nothing(viewer: Viewer, seed: str) -> None:
    await run(viewer, seed=seed)
    assert viewer.runs.asked == []
    assert "not a whole number" in viewer.demo.seed_problem
    assert viewer.demo.running is False


async def test_what_was_chosen_last_is_run_whatever_the_form_shows_by_then(viewer: Viewer) -> None:
    await handler(viewer.demo, "choose", "memory_leak")
    await handler(viewer.demo, "run", {"scenario": "database_cascade", "seed": "7"})
    assert [scenario for scenario, _, _ in viewer.runs.asked] == ["memory_leak"]


async def test_without_a_scenario_nothing_starts(viewer: Viewer) -> None:
    new = await entered(DemoState, "/demo")
    await handler(new, "run", {"seed": "7"})
    assert viewer.runs.asked == []
    assert "Choose one from the list" in new.seed_problem


async def test_an_empty_seed_is_drawn(viewer: Viewer) -> None:
    await run(viewer, seed="")
    assert viewer.demo.seed == str(viewer.runs.asked[0][1])


@pytest.mark.parametrize(
    "trouble",
    [
        TooManyQueuedRuns("10 runs are already waiting; try again in a minute"),
        RunFailed("the run died"),
        OSError("no space"),
    ],
)
async def test_a_run_that_does_not_come_to_its_end_says_why_and_leaves_what_was_shown(
    viewer: Viewer, trouble: Exception
) -> None:
    viewer.runs.trouble = trouble
    await run(viewer)
    assert str(trouble) in viewer.demo.problem
    assert (viewer.demo.running, viewer.demo.view.origin) == (False, "recorded")
    viewer.runs.trouble = None
    await run(viewer)
    assert (viewer.demo.problem, viewer.demo.view.origin) == ("", "run")


async def test_while_the_server_starts_the_page_says_so(viewer: Viewer) -> None:
    services.provide_exhibits(None)
    await run(viewer)
    assert "not ready yet" in viewer.demo.problem


async def test_a_viewer_who_has_left_ends_their_run(viewer: Viewer) -> None:
    viewer.connected = False
    await run(viewer)
    assert (viewer.demo.view.origin, viewer.demo.running) == ("recorded", False)
    assert "the page was closed" in viewer.demo.problem


async def test_a_price_counts_at_once_and_needs_no_run(viewer: Viewer) -> None:
    await handler(viewer.player, "to_the_end")
    await handler(viewer.demo, "assume", "usd_per_failed_request", "0.04")
    assert viewer.player.frame.saved == "$240"
    assert viewer.runs.asked == []
    assert viewer.demo.untried == 0
    (row,) = (row for row in viewer.demo.assumptions if row.name == "usd_per_failed_request")
    assert (row.yours, row.value, row.shipped) == (True, "0.04", "0.02")


async def test_what_changes_the_run_waits_for_another_one(viewer: Viewer) -> None:
    await handler(viewer.demo, "assume", "human_notice_seconds", "5")
    assert viewer.demo.untried == 1
    await handler(viewer.demo, "run_again")
    assert viewer.runs.asked == [("database_cascade", 3, {"human_notice_seconds": 5.0})]


async def test_one_call_puts_every_assumption_back(viewer: Viewer) -> None:
    await handler(viewer.player, "to_the_end")
    await handler(viewer.demo, "assume", "usd_per_failed_request", "0.04")
    await handler(viewer.demo, "assume", "human_notice_seconds", "never")
    before = viewer.demo.written_anew
    await handler(viewer.demo, "assume_as_shipped")
    assert not any(row.yours or row.problem for row in viewer.demo.assumptions)
    assert viewer.player.frame.saved == "$120"
    assert viewer.demo.written_anew == before + 1
    assert viewer.demo.edited == 0


async def test_writing_what_ships_is_no_assumption_of_ones_own(viewer: Viewer) -> None:
    await handler(viewer.demo, "assume", "usd_per_failed_request", "0.020")
    assert viewer.demo.edited == 0


@pytest.mark.parametrize("wrote", ["-1", "", "two", "1e309"])
async def test_a_figure_that_is_none_is_refused_at_its_field_and_changes_nothing(viewer: Viewer, wrote: str) -> None:
    await handler(viewer.player, "to_the_end")
    await handler(viewer.demo, "assume", "usd_per_failed_request", wrote)
    (row,) = (row for row in viewer.demo.assumptions if row.name == "usd_per_failed_request")
    assert "give a number from 0 to 1,000,000 (USD)" in row.problem
    assert (row.yours, viewer.player.frame.saved) == (False, "$120")
    await handler(viewer.demo, "assume", "usd_per_failed_request", "0.02")
    assert not any(row.problem for row in viewer.demo.assumptions)


@pytest.mark.parametrize("name", ["no_such", "", None, {"a": 1}, "usd_per_failed_request\x00"])
async def test_an_assumption_that_is_none_is_passed_over(viewer: Viewer, name: object) -> None:
    if isinstance(name, dict):
        name = str(name)
    await handler(viewer.demo, "assume", name, "1")
    assert viewer.demo.edited == 0


async def test_the_player_plays_from_the_beginning_to_the_end(viewer: Viewer) -> None:
    await run(viewer)
    await handler(viewer.player, "seek", 59.9)
    await handler(viewer.player, "play")
    assert viewer.player.frame.ended
    assert (viewer.player.at, viewer.player.playing) == (1.0, False)


async def test_a_second_click_takes_over_from_the_first_so_that_only_one_plays(viewer: Viewer) -> None:
    await run(viewer)
    first = asyncio.create_task(handler(viewer.player, "play"))
    await asyncio.sleep(0)
    second = asyncio.create_task(handler(viewer.player, "play"))
    await asyncio.wait_for(first, 120)
    assert (second.done(), viewer.player.playing) == (False, True)
    await handler(viewer.player, "pause")
    await asyncio.wait_for(second, 120)
    assert viewer.player.playing is False


async def test_a_run_that_is_begun_while_another_goes_takes_its_place(viewer: Viewer) -> None:
    first = asyncio.create_task(run(viewer, seed="7"))
    await asyncio.sleep(0)
    await run(viewer, seed="8")
    await asyncio.wait_for(first, 120)
    assert viewer.demo.view.seed == "8"
    assert viewer.runs.closed == len(viewer.runs.asked)


async def test_a_viewer_who_has_left_stops_their_player(viewer: Viewer) -> None:
    viewer.connected = False
    await handler(viewer.player, "play")
    assert viewer.player.playing is False


@pytest.mark.parametrize(("wanted", "position"), [(30, 30.0), ("45", 45.0), (-5, 0.0), (1e9, 60.0)])
async def test_the_position_goes_where_one_wants_within_the_run(
    viewer: Viewer, wanted: object, position: float
) -> None:
    await handler(viewer.player, "seek", wanted)
    assert viewer.player.playback_seconds == pytest.approx(position)


@pytest.mark.parametrize("nonsense", ["soon", None, float("nan"), float("inf"), [1], {}])
async def test_a_position_that_is_none_is_passed_over(viewer: Viewer, nonsense: object) -> None:
    await handler(viewer.player, "to_the_end")
    await handler(viewer.player, "seek", nonsense)
    assert viewer.player.at == 1.0


async def test_with_nothing_to_play_the_player_does_nothing(viewer: Viewer) -> None:
    await handler(viewer.demo, "choose", "memory_leak")
    for name in ("play", "pause", "to_the_end"):
        await handler(viewer.player, name)
    assert (viewer.player.position, viewer.player.playing) == (0.0, False)


async def test_a_source_is_closed_once_nobody_wants_it() -> None:
    closed: list[bool] = []

    async def source() -> AsyncGenerator[int]:
        try:
            for number in range(100):
                yield number
        finally:
            closed.append(True)

    got: list[int] = []

    async def wanted() -> bool:
        return len(got) < 3

    async for number in viewers.stream_while_wanted(source(), wanted, look_seconds=0.01):
        got.append(number)
    assert (got, closed) == ([0, 1, 2], [True])


async def test_a_source_that_says_nothing_is_closed_too_once_nobody_wants_it() -> None:
    looked = 0

    async def silent() -> AsyncGenerator[int]:
        await asyncio.Event().wait()
        yield 0

    async def wanted() -> bool:
        nonlocal looked
        looked += 1
        return looked < 3

    assert [each async for each in viewers.stream_while_wanted(silent(), wanted, look_seconds=0.01)] == []


async def test_what_goes_wrong_in_a_source_is_told() -> None:
    async def failing() -> AsyncGenerator[int]:
        yield 1
        raise RunFailed("the run died")

    async def wanted() -> bool:
        return True

    with pytest.raises(RunFailed, match="the run died"):
        async for _ in viewers.stream_while_wanted(failing(), wanted):
            pass
