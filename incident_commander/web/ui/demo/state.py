"""The state of /demo: one viewer's selected scenario, run and assumptions."""

import math
from urllib.parse import urlencode

import reflex as rx
from reflex.event import EventCallback

from incident_commander.core.base import Value
from incident_commander.demo.replay.recording import AssumedFigure, Recording, UnreadableRecording
from incident_commander.demo.simulator import load_scenarios
from incident_commander.demo.simulator.assumptions import may_be_chosen
from incident_commander.web.views.local_times import localise_view_times

from ..components.seed import pick_random_seed
from ..following import FollowedRun
from ..services import NotRunning, get_recording_services
from ..transparency.address import PATH as TRANSPARENCY_PATH
from .address import DemoUrlParameters, choose_default_scenario, parse_case, read_address
from .assumptions import (
    INCIDENTS,
    OWN_FIGURES,
    REVENUE,
    AssumptionRow,
    NotTaken,
    OwnFigure,
    build_assumption_rows,
    format_assumed_figure,
    is_price,
    load_default_figures,
    parse_figure,
    reset_figures,
    resolve_figure_values,
    scale_figures_to_revenue,
    select_run_figures,
)
from .frames import Played
from .many_cases import ManyCases, compare_with_stored_cases, summarise_stored_cases
from .player import PlayerState, load_player, move_player, pause_player, reprice_run
from .sizes import SIZES, CompanySize, apply_company_size, describe_company
from .view import DemoView, Origin, build_demo_view, format_scenario_label

PATH = "/demo"


class ScenarioCard(Value):
    """A scenario that the viewer can choose. `title` describes the problem in a sentence."""

    name: str
    label: str
    title: str


class DemoState(FollowedRun, rx.State):
    """The state of /demo for one viewer.

    Attributes:
        untried: The number of changed assumptions that are not yet reflected in the displayed run.
        query: The query string of the displayed or pending run, with the viewer's figures (`figures_query`).
        opens_at: The position at which the pending run opens, in simulated seconds. If None, it plays.
        standing: How the displayed case compares with the stored cases, in sentences.
    """

    scenarios: list[ScenarioCard] = []
    scenario_label: str = ""
    view: DemoView = DemoView()
    assumptions: list[AssumptionRow] = []
    edited: int = 0
    untried: int = 0
    revenue: OwnFigure = OwnFigure()
    incidents: OwnFigure = OwnFigure()
    company: CompanySize = CompanySize()
    many: ManyCases = ManyCases()
    standing: str = ""
    reasoning_href: str = ""
    query: str = ""
    figures_query: str = ""
    address_problems: list[str] = []
    opens_at: float | None = None
    presenting: bool = False
    _played: Played | None = None
    _chosen: dict[str, float] = {}
    _problems: dict[str, str] = {}

    @rx.event()
    async def enter(self) -> EventCallback[()] | None:
        """Show the run that the URL describes. This handler runs on page load and after each reconnect.

        If there is no recording of that run, compute the run.
        """
        if self.router.url.path.rstrip("/") != PATH:
            return None
        self.scenarios = [
            ScenarioCard(name=each.name, label=format_scenario_label(each.name), title=each.title)
            for each in load_scenarios()
        ]
        self.many = summarise_stored_cases()
        address = read_address(self.router.url.query_parameters, [each.name for each in self.scenarios])
        self.address_problems, self.presenting = address.problems, address.present
        if self._played is None or self.running or address.query() != self.query:
            self._turn += 1
            self.written_anew += 1
            self.running, self._chosen, self._problems = False, address.figures, {}
            scenario = address.scenario or await self._default_scenario()
            await self._show_recorded(scenario, address.case)
            if self.untried or (self._played is None and address.case is not None):
                self._begin(scenario, int(self.seed) if address.case is None else address.case, address.at_seconds)
                await self._show(None, "none")
                return DemoState.run_linked
            if not address.query():  # The page opens with the result, and only a link to a run plays by itself.
                pause_player(await self.get_state(PlayerState))
        else:
            await self._recompute_cost()  # the viewer may have chosen another time zone
        await self._go_to(address.at_seconds)
        return None

    @rx.event()
    async def choose(self, scenario: str) -> None:
        """Choose a scenario and show its recorded run, if there is one."""
        if self.running or scenario not in [each.name for each in self.scenarios]:
            return
        self.address_problems = []
        await self._show_recorded(scenario)

    @rx.event()
    def present(self, wanted: bool) -> None:
        """Turn presentation mode on or off."""
        self.presenting = wanted is True

    @rx.event(background=True)
    async def run_linked(self) -> None:
        """Run the case that `enter` found in the URL, and pause at the time given in the URL."""
        async with self:
            if not self.running:
                return
            scenario, seed, seconds = self.scenario, int(self.seed), self.opens_at
        await self._follow(scenario, seed, seconds)

    @rx.event(background=True)
    async def run(self, form: dict[str, str]) -> None:
        """Run the chosen scenario and play it. If the viewer has another run in progress, that run is stopped.

        Only the seed is read from the form, because the form's scenario may be out of date until `choose` has finished.
        """
        written = str(form.get("seed", ""))
        async with self:
            scenario = self.scenario
            try:
                if not scenario:
                    raise ValueError("No scenario is chosen. Choose one from the list.")
                seed = parse_case(written)
            except ValueError as error:
                self.seed_problem = str(error)
                return
            self.seed_problem, self.address_problems = "", []
        await self._follow(scenario, pick_random_seed() if seed is None else seed)

    @rx.event(background=True)
    async def run_again(self) -> None:
        """Run the displayed case again, using this viewer's assumptions."""
        async with self:
            shown = self._played.recording.run if self._played else None
        if shown is not None:
            await self._follow(shown.scenario, shown.seed)

    @rx.event()
    def cancel(self) -> None:
        self._turn += 1
        self.running = False
        self._update_assumptions()

    @rx.event()
    async def assume(self, name: str, written: str) -> None:
        """Set an assumption.

        Prices and figures about the viewer's company apply immediately. Durations apply from the next run.
        """
        shipped = {figure.name: figure.value for figure in self._figures()}
        if name not in (*OWN_FIGURES, *may_be_chosen()):
            return
        chosen = {**self._chosen}
        problems = {other: problem for other, problem in self._problems.items() if other != name}
        try:
            if name in OWN_FIGURES and not str(written).strip():
                chosen.pop(name, None)
            else:
                chosen[name] = parse_figure(name, str(written))
        except NotTaken as error:
            problems[name] = str(error)
        if name in chosen and chosen[name] == shipped.get(name):
            del chosen[name]
        self._chosen, self._problems = chosen, problems
        if (is_price(name) or name in OWN_FIGURES) and name not in problems:
            await self._recompute_cost()
        self._update_assumptions()

    @rx.event()
    async def choose_size(self, size: str) -> None:
        """Show the costs for one of the sizes of company. An unknown size is ignored."""
        if size not in list(SIZES):
            return
        self._chosen = apply_company_size(self._chosen, size)
        self._problems = {name: why for name, why in self._problems.items() if name != REVENUE}
        self.written_anew += 1
        await self._recompute_cost()
        self._update_assumptions()

    @rx.event()
    async def assume_as_shipped(self) -> None:
        """Reset all assumptions to the defaults in the bundled assumptions file."""
        self._chosen, self._problems = {}, {}
        self.written_anew += 1
        await self._recompute_cost()
        self._update_assumptions()

    async def _default_scenario(self) -> str:
        try:
            recorded = [card.scenario for card in await get_recording_services().folder.playable()]
        except NotRunning:
            recorded = []
        return choose_default_scenario([each.name for each in self.scenarios], recorded)

    async def _show_recorded(self, scenario: str, case: int | None = None) -> None:
        """Show a recorded case of a scenario, by default the first case. Show nothing if there is no such recording."""
        self.scenario, self.problem, self.seed_problem = scenario, "", ""
        try:
            card = next(
                (
                    each
                    for each in await get_recording_services().folder.playable()
                    if each.scenario == scenario and case in (None, each.seed)
                ),
                None,
            )
            recording = await get_recording_services().folder.open(card.name) if card else None
        except (NotRunning, UnreadableRecording) as error:
            card, recording, self.problem = None, None, str(error)
        await self._show(recording, "recorded", card.name if card else "")

    async def _show(self, recording: Recording | None, origin: Origin, name: str = "") -> None:
        """Show a run, cued at its beginning. `name` is that of its file in the folder of recordings, if it has one."""
        self.reasoning_href = f"{TRANSPARENCY_PATH}?{urlencode({'recording': name})}" if name else ""
        if recording is None:
            self._played, self.view = None, DemoView()
        else:
            self.seed = str(recording.run.seed)
            self._price(recording, origin)
        load_player(await self.get_state(PlayerState), self._played)
        self._update_assumptions()

    async def _go_to(self, seconds: float | None) -> None:
        """Pause at the position from the URL.

        Without a position, a run that is cued or was interrupted goes on, unless a presenter controls it. Any other run
        shows its end.
        """
        player = await self.get_state(PlayerState)
        goes_on = seconds is None and (player.cued or player.playing) and not self.presenting
        pause_player(player)
        if goes_on:
            player.cued = True
            return
        if self._played is not None and seconds is not None and seconds > self._played.seconds:
            late = f"at: This case ends after {self._played.seconds:.0f} seconds, so its end is shown."
            self.address_problems = [*self.address_problems, late]
        move_player(player, math.inf if seconds is None else seconds)

    async def _recompute_cost(self) -> None:
        """Compute the cost of the run again with the current prices, without moving the player."""
        if self._played is not None:
            self._price(self._played.recording, self.view.origin)
            reprice_run(await self.get_state(PlayerState), self._played)

    def _price(self, recording: Recording, origin: Origin) -> None:
        self._played = Played(recording, resolve_figure_values(self._defaults(recording), self._chosen))
        view = build_demo_view(self._played, origin, self._chosen.get(INCIDENTS))
        self.view = localise_view_times(view, recording.courses.start)
        self.company = describe_company(recording, self._chosen)
        self.standing = compare_with_stored_cases(self._played, self._chosen)

    def _defaults(self, recording: Recording) -> tuple[AssumedFigure, ...]:
        return scale_figures_to_revenue(
            reset_figures(recording.assumptions), self._chosen, recording.courses.requests_per_hour
        )

    def _figures(self) -> tuple[AssumedFigure, ...]:
        return self._defaults(self._played.recording) if self._played else load_default_figures()

    def _own_figure(self, name: str) -> OwnFigure:
        value = format_assumed_figure(self._chosen[name]) if name in self._chosen else ""
        return OwnFigure(value=value, problem=self._problems.get(name, ""))

    def _update_assumptions(self) -> None:
        figures = self._figures()
        self.assumptions = list(build_assumption_rows(figures, self._chosen, self._problems))
        self.edited = len(self._chosen) + len(self._problems)
        wanted = resolve_figure_values(figures, self._chosen)
        made_with = self._played.recording.assumptions if self._played else ()
        self.untried = sum(not is_price(each.name) and each.value != wanted[each.name] for each in made_with)
        self.revenue, self.incidents = self._own_figure(REVENUE), self._own_figure(INCIDENTS)
        self.figures_query = DemoUrlParameters(figures={**self._chosen}).query()
        case = self.seed if self.running else self.view.seed
        self.query = DemoUrlParameters(self.scenario, parse_case(case), {**self._chosen}).query()

    def _begin(self, scenario: str, seed: int, seconds: float | None) -> None:
        """Show that a run is being computed, and stop the viewer's previous run if it is still in progress."""
        self._turn += 1
        self.scenario, self.scenario_label, self.seed = scenario, format_scenario_label(scenario), str(seed)
        self.running, self.problem, self.lines, self.share = True, "", [], 0
        self.step, self.opens_at = "Starting the run", seconds
        self._update_assumptions()

    async def _follow(self, scenario: str, seed: int, seconds: float | None = None) -> None:
        """Compute a run, show its progress to this viewer, and play it or pause it at `seconds`."""
        async with self:
            self._begin(scenario, seed, seconds)
            pause_player(await self.get_state(PlayerState))
            turn, chosen = self._turn, select_run_figures(self._chosen)
        recording, problem = await self._follow_run(
            turn,
            f"scenario=<{scenario}>, seed=<{seed}> | demo run",
            lambda: get_recording_services().demo_runs.run(scenario, seed, chosen),
        )
        async with self:
            if self._turn != turn:
                return
            self.running, self.problem, self.lines = False, problem, []
            if recording is None:
                self._update_assumptions()
                return
            await self._show(recording, "run")
            await self._go_to(seconds)
