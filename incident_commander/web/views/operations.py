"""Bundles the running services, and implements operations that need several of them, such as demo runs."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property

from incident_commander.alerts import Intake
from incident_commander.core.base import RunId
from incident_commander.core.demo import ApproverKind, DemoRun, Pacing
from incident_commander.core.fixes.ballot import QuorumRule, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.health import HealthRow
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.demo.replay.run_report import LedgerState, RunReport, judge_run
from incident_commander.demo.replay.stored_votes import StoredVotes
from incident_commander.demo.runs.demo import Demos
from incident_commander.demo.runs.scoring import compare_run
from incident_commander.demo.simulator import DemoCompany
from incident_commander.fixes.consensus.certificate import InvalidCertificate, verify_certificate
from incident_commander.incidents.backtest.service import Backtesting
from incident_commander.incidents.fixing.approvals import Approvals
from incident_commander.incidents.fixing.trust import TrustStore
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.learning.service import Learning
from incident_commander.incidents.ledger_verifier import LedgerVerifier
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.incidents.people.action_items import ActionItems
from incident_commander.incidents.people.assignees import Assignees
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.orders import Orders
from incident_commander.incidents.risks.fix_ahead import FixAhead
from incident_commander.incidents.risks.service import RiskService
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.summaries.live_queries import LiveQueries
from incident_commander.incidents.voting.faults import InjectedFaults
from incident_commander.incidents.voting.quarantine import Quarantine
from incident_commander.llm.services import AiServiceState
from incident_commander.oncall.duty.absences.service import Absences
from incident_commander.oncall.duty.overrides import Overrides
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.service import Notifications
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..setup.allowed_fixes import AllowedFixes
from ..setup.drill.service import Drills
from ..setup.self_test.service import SelfTests
from ..setup.service import Setup
from .dashboard.server_load import LoadMeter
from .incident.conversations import Conversations
from .reports.status.file import StatusFile
from .usage import UsageReports

FIRST_ALERT_SECONDS = 60.0
"""How long a page waits for an incident after starting a scenario. The incident usually opens in about a second."""
LOOKED_THROUGH = 10
"""The number of recent real incidents that are searched to find the latest vote."""


@dataclass
class Operations:
    """The running services that the pages, the API and the benchmarks use, and operations that combine them."""

    database: Database
    company: DemoCompany
    environments: Environments
    lifecycle: Lifecycle
    demos: Demos
    approvals: Approvals
    intake: Intake
    manual: ManualControl
    assignees: Assignees
    orders: Orders
    fix_ahead: FixAhead
    action_items: ActionItems
    stored_votes: StoredVotes
    faults: InjectedFaults
    trust: TrustStore
    backtesting: Backtesting
    quarantine: Quarantine
    memory: LocalMemory
    learning: Learning
    usage: UsageReports
    personal_channels: PersonalChannels
    notifications: Notifications
    overrides: Overrides
    absences: Absences
    setup: Setup
    allowed_fixes: AllowedFixes
    drills: Drills
    self_tests: SelfTests
    health: Callable[[], Awaitable[tuple[HealthRow, ...]]]
    public_keys: Callable[[], Mapping[Voter, str]]
    rule: QuorumRule
    ai_services: tuple[AiServiceState, ...]
    paused_ai_services: Callable[[], tuple[str, ...]]
    conversations: Conversations
    live_queries: LiveQueries
    risks: RiskService
    ledger_verifier: LedgerVerifier
    teams: Mapping[str, Sequence[str]]
    status_file: StatusFile | None = None
    load_meter: LoadMeter = field(default_factory=LoadMeter)

    @cached_property
    def results(self) -> LedgerResults:
        """The service that computes the metrics for a reporting period."""
        return LedgerResults(self.database)

    def scenario_names(self) -> Sequence[str]:
        """Return the demo scenarios that can be started."""
        return tuple(scenario.name for scenario in self.company.scenarios())

    @property
    def trial_mode(self) -> TrialModeSwitch:
        """The switch that starts and ends trial mode."""
        return TrialModeSwitch(self.database, self.notifications)

    async def start_scenario(
        self,
        scenario: str | None,
        seed: int | None,
        *,
        pace: float | None = None,
        external_alerting: bool = False,
        approver: ApproverKind = "modelled",
        faults: Mapping[Voter, VoterFault] | None = None,
        watched: bool = False,
        by_visitor: bool = False,
    ) -> DemoRun:
        """Start a demo run as a durable workflow. An omitted scenario or seed is chosen automatically.

        Args:
            pace: Simulated seconds per real second. If None, simulated time stops while the agents compute.
            external_alerting: True if external servers scrape the run's metrics and send its alerts.
            approver: Who answers approval requests: the modelled operator or a person.
            faults: The fault to inject into each voter that should fail.
            watched: Whether the response pauses, so that a person can follow it.
            by_visitor: Whether somebody who is not signed in starts it. It then notifies nobody.

        Raises:
            ValueError: The scenario, seed or pace is invalid; the message says what is valid.
        """
        if external_alerting and pace is None:
            raise ValueError("external servers can only alert on a run with its own clock: set a pace")
        pacing = Pacing(seconds=self.demos.seconds) if watched else None
        run = await self.company.start(
            scenario,
            seed,
            pace=pace,
            external_alerting=external_alerting,
            approver=approver,
            faults=faults,
            pacing=pacing,
            by_visitor=by_visitor,
        )
        await self.lifecycle.practise(run.id)
        return run

    async def incident_of(self, run_id: RunId) -> Incident | None:
        """Return the first incident of a demo run, or None before its first alert."""
        async with self.database.read() as unit:
            found = await unit.incidents.page(limit=100, practice_run=run_id)
        return found[-1] if found else None

    async def first_incident(self, run_id: RunId) -> Incident | None:
        """Wait for the first incident of a demo run.

        Return None if the run ends without an incident. Raises TimeoutError if the wait takes too long.
        """
        async with asyncio.timeout(FIRST_ALERT_SECONDS):
            while True:
                async with self.database.read() as unit:
                    ended = (await unit.practice.get(run_id)).ended
                if (incident := await self.incident_of(run_id)) or ended:
                    return incident
                await asyncio.sleep(0.1)

    async def run_report(self, run_id: RunId) -> RunReport | None:
        """Return the scored report of a demo run, or None while the run or its incident response is still in
        progress.

        Raises:
            UnknownDemoRun: There is no such run.
        """
        async with self.database.read() as unit:
            run = await unit.practice.get(run_id)
        if not run.ended:
            return None
        incident = await self.incident_of(run_id)
        record = await load_record(self.database, incident.id) if incident else None
        if record is not None and record.stage_event("stage.finished", "learn") is None:
            return None
        ledger = (await self.ledger_verifier.verify_on_request()).report
        answer = await self.company.answer(run_id)
        wall_end = max(event.recorded_at for event in record.events) if record else datetime.now(UTC)
        return judge_run(
            run,
            record,
            answer,
            (record and record.comparison) or await compare_run(self.company, run, incident),
            record is not None and await asyncio.to_thread(self._certificate_holds, record),
            (wall_end - run.started_at).total_seconds(),
            LedgerState(events=ledger.events, valid=ledger.valid),
        )

    async def find_voted_incident(self) -> IncidentRecord | None:
        """Return the newest real incident that reached a vote."""
        async with self.database.read() as unit:
            for incident in await unit.incidents.page(limit=LOOKED_THROUGH, practice=False):
                record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
                if record.voted_rounds:
                    return record
        return None

    def _certificate_holds(self, record: IncidentRecord) -> bool:
        plan, tally = record.chosen, record.tally
        if plan is None or tally is None or tally.certificate is None:
            return False
        try:
            verify_certificate(tally.certificate, plan.digest, record.incident.id, self.public_keys())
        except InvalidCertificate:
            return False
        return True
