"""The state of a viewer's own demo run on /transparency, with the faults chosen for its agents."""

from collections.abc import Mapping

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Recording
from incident_commander.demo.replay.run_report import RunReport
from incident_commander.demo.simulator import load_scenarios
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.web.views.incident.decision import build_action_view
from incident_commander.web.views.vote.faults import FAULT_EFFECTS, FAULT_WORDS, HONEST
from incident_commander.web.views.vote.model import VoteView
from incident_commander.web.views.vote.rounds import list_votes

from ..components.seed import pick_random_seed
from ..demo.state import ScenarioCard
from ..demo.view import format_scenario_label
from ..following import FollowedRun, ThrottledProgress
from ..ops.state import parse_seed
from ..services import get_recording_services
from .address import PATH
from .agents import (
    AgentFaultRow,
    NoSuchFault,
    build_agent_fault_rows,
    describe_faulty_agents_effect,
    parse_voter_fault,
    parse_voter_name,
)


class OwnRecording:
    """A viewer's own recording. This is a plain class, so Reflex does not wrap it in a change-tracking proxy."""

    def __init__(self, recording: Recording) -> None:
        self.recording = recording


class OwnRunEnding(Value):
    """The result of a viewer's own run. `there` is False if the viewer has no result yet."""

    there: bool = False
    scenario: str = ""
    seed: int = 0
    faults: tuple[str, ...] = ()
    status: str = ""
    status_text: str = ""
    decided: str = ""
    done: str = ""
    judged: str = ""
    right: bool = False


class OwnRunState(FollowedRun, rx.State):
    """One viewer's own run with faulty agents. The state lasts as long as the browser tab is open.

    Attributes:
        agents: The agents, each with the fault that was chosen for the next run.
        bears: A description of how these faults affect the quorum.
        beyond: Whether more agents have a fault than the quorum rule tolerates.
        running: Whether a run is being computed.
        rounds: The voting rounds that the current run has produced so far.
        ending: The result of the last complete run, which can be viewed like any recording.
    """

    scenarios: list[ScenarioCard] = []
    agents: list[AgentFaultRow] = []
    bears: str = ""
    beyond: bool = False
    rounds: list[VoteView] = []
    ending: OwnRunEnding = OwnRunEnding()
    _faults: dict[Voter, VoterFault] = {}
    _kept: OwnRecording | None = None

    @rx.event()
    def enter(self) -> None:
        """Populate the form on page load and after every reconnect, keeping the viewer's choices."""
        if self.router.url.path.rstrip("/") != PATH:
            return
        if not self.scenarios:
            self.scenarios = [
                ScenarioCard(name=each.name, label=format_scenario_label(each.name), title=each.title)
                for each in load_scenarios()
            ]
            self.scenario = self.scenarios[0].name
            self.written_anew += 1
        self._update_agents()

    @rx.event()
    def choose(self, scenario: str) -> None:
        if not self.running and scenario in [each.name for each in self.scenarios]:
            self.scenario = scenario

    @rx.event()
    def make_fail(self, voter: str, fault: str) -> None:
        """Choose the fault that an agent has in the next run. HONEST means no fault."""
        if self.running:
            return
        try:
            chosen, kind = parse_voter_name(voter), parse_voter_fault(fault)
        except NoSuchFault as error:
            self.problem = str(error)
            return
        faults = {each: had for each, had in self._faults.items() if each != chosen}
        self._faults = faults if kind is None else {**faults, chosen: kind}
        self.problem = ""
        self._update_agents()

    @rx.event()
    def all_honest(self) -> None:
        """Remove all faults."""
        if not self.running:
            self._faults = {}
            self.written_anew += 1
            self._update_agents()

    @rx.event()
    def cancel(self) -> None:
        self._turn += 1
        self.running, self.lines, self.rounds = False, [], []

    @rx.event(background=True)
    async def run(self, form: dict[str, str]) -> EventSpec | None:
        """Start the run that the form describes. If the viewer has a run in progress, stop that run."""
        async with self:
            try:
                scenario, seed = self._asked(form if isinstance(form, dict) else {})
                faults = _faults_of(form, self._faults) if isinstance(form, dict) else {**self._faults}
            except ValueError as error:
                self.seed_problem = str(error)
                return None
            self._turn += 1
            turn = self._turn
            self._faults, self.scenario, self.seed, self.seed_problem = faults, scenario, str(seed), ""
            self._update_agents()
            self.running, self.problem, self.lines, self.rounds, self.share = True, "", [], [], 0
            self.step = "Starting the run"
        recording, problem = await self._follow_run(
            turn,
            f"scenario=<{scenario}>, seed=<{seed}> | own run",
            lambda: get_recording_services().demo_runs.run(scenario, seed, None, faults),
        )
        async with self:
            if self._turn != turn:
                return None
            self.running, self.lines = False, []
            if recording is None:
                self.problem = problem
                return None
            self._kept, self.ending = OwnRecording(recording), ending_of(recording)
            self.rounds = list(list_votes(recording.record, recording.run.faults))
        return rx.scroll_to("own-vote")

    def _show_progress(self, progress: ThrottledProgress) -> None:
        self.step, self.share = progress.step, progress.share
        self.lines, self.rounds = list(progress.lines), list(progress.rounds)

    def _asked(self, form: Mapping[str, object]) -> tuple[str, int]:
        """Return the scenario and the seed in a form.

        Raises:
            ValueError: The scenario or the seed is invalid. The message says what is valid.
        """
        known = [each.name for each in self.scenarios]
        scenario = str(form.get("scenario", self.scenario))
        if scenario not in known:
            raise ValueError(f"There is no scenario {scenario[:40]!r}; there are {', '.join(known)}.")
        seed = parse_seed(str(form.get("seed", self.seed)))
        return scenario, pick_random_seed() if seed is None else seed

    def _update_agents(self) -> None:
        self.agents, self.bears = build_agent_fault_rows(self._faults), describe_faulty_agents_effect(len(self._faults))
        self.beyond = len(self._faults) > load_quorum_rule().f


def _faults_of(form: Mapping[str, object], had: Mapping[Voter, VoterFault]) -> dict[Voter, VoterFault]:
    """Return the faults in a form. Agents that the form omits keep their current fault.

    Raises:
        NoSuchFault: There is no such fault.
    """
    asked = {voter: parse_voter_fault(form.get(f"fault-{voter}", had.get(voter, HONEST))) for voter in VOTERS}
    return {voter: fault for voter, fault in asked.items() if fault is not None}


async def get_own_recording(state: rx.State) -> Recording | None:
    """Return the recording of this viewer's own run, if any, for use by the viewer's other states."""
    kept = (await state.get_state(OwnRunState))._kept
    return kept.recording if kept else None


def ending_of(recording: Recording) -> OwnRunEnding:
    """Return the result of a run."""
    report, record = recording.report, recording.record
    last = list_votes(record, recording.run.faults)[-1:]
    action = build_action_view(record) if record else None
    return OwnRunEnding(
        there=True,
        scenario=format_scenario_label(recording.run.scenario),
        seed=recording.run.seed,
        faults=tuple(
            f"{text.format_as_label(voter)}, {FAULT_WORDS[fault]}: {FAULT_EFFECTS[fault]}"
            for voter, fault in recording.run.faults.items()
        ),
        status=report.status,
        status_text=text.format_as_label(report.status),
        decided=last[0].text if last else "No alert fired, so there was no vote",
        done=". ".join(part for part in (action.text, action.state_text) if part) if action else "",
        judged=_describe_run_outcome(report),
        right=report.plan.acceptable,
    )


def _describe_run_outcome(report: RunReport) -> str:
    if report.plan.executed:
        return "The action was right" if report.plan.acceptable else "The action was wrong"
    return (
        "No action ran, which was the right decision"
        if report.plan.acceptable
        else "No action ran, although one would have helped"
    )
