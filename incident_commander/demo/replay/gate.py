"""Simulates the demo company's policy gate, to find out which plans it would let through after a repeated vote."""

from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime

from incident_commander.core.base import Digest, IncidentId, ServiceName
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.operator import KillSwitch
from incident_commander.core.fixes.plan import Action, ActionName, Plan, Receipt, TrustLevel
from incident_commander.core.fixes.policy import PastAction
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Policy
from incident_commander.core.record import IncidentRecord
from incident_commander.core.traits import World
from incident_commander.fixes.catalogue import OutOfBounds, load_catalogue
from incident_commander.fixes.policy.gate import Gate, GateRefused, Verifier
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.fixes.policy.trust import TrustState, load_trust
from incident_commander.incidents.backtest.past import PastClock
from incident_commander.incidents.fixing.approvals import bind_answer_to_plan
from incident_commander.incidents.fixing.authorisation import explain_policy_refusal, find_plan_refusal

from ..simulator import POLICY_FILE, TRUST_FILE, load_assumptions
from ..simulator.hindsight.rehearsal import SIMULATED
from ..simulator.ports import DemoOperator, DemoTopology
from ..simulator.topology import load_company
from .rebuilding import RebuiltIncident


class SimulatedGate:
    """Decides whether the plans of a rebuilt incident would be allowed to run.

    It applies the rules of the response stages, the demo policy and the trust levels. `verify` is the function that
    verifies certificates.
    """

    def __init__(self, rebuilt: RebuiltIncident, verify: Verifier) -> None:
        self._rebuilt = rebuilt
        self._verify = verify
        self._catalogue = load_catalogue()
        self._policy = PersonForIrreversible(load_policy(POLICY_FILE), self._catalogue)
        self._trust = load_trust(TRUST_FILE, self._catalogue).start
        self._operator = DemoOperator(load_assumptions().operator_answer_seconds.value)
        self._topology = DemoTopology(load_company().topology())

    async def refusal(self, plan: Plan, round: int) -> str:
        """Return why a plan that was approved by vote in this round would not run, or an empty string otherwise."""
        incident, now = self._rebuilt.cases[round - 1].incident, self._rebuilt.cases[round - 1].now
        if not self._rebuilt.firing[round - 1]:
            return "no alert fires any more"
        refused = find_plan_refusal(plan, self._rebuilt.diagnosis, IncidentRecord(incident, events=()))
        if refused:
            return refused
        gate = Gate(self._catalogue, self._verify, _Register(self._trust, round))
        return explain_policy_refusal(await gate.decide(incident, plan, self._site(now)), plan)

    async def list_allowed_actions(
        self, tried: tuple[tuple[Plan, Certificate | None], ...], round: int, issued: Certificate | None
    ) -> tuple[Action, ...]:
        """Try each plan with its certificate, and return the actions that pass the gate.

        The simulated operator answers the approval request for every plan, even one without a quorum. As a result, only
        the gate can stop a plan that has no quorum.

        Args:
            round: The number of the latest round.
            issued: The certificate that this round produced.
        """
        case = self._rebuilt.cases[round - 1]
        gate = Gate(self._catalogue, self._verify, _Register(self._trust, round, issued))
        site = self._site(case.now)
        for plan, certificate in tried:
            answer = await self._operator.answer(case.incident, plan, case.now)
            site.clock.moment = answer.answered_at
            approval = bind_answer_to_plan(answer, plan, answer.answered_at, self._catalogue)
            try:
                await gate.execute(plan, certificate, case.incident, site, plan.digest, approval=approval)
            except GateRefused, OutOfBounds:
                continue
        return tuple(site.executor.took)

    def _site(self, now: datetime) -> _Site:
        return _Site(PastClock(now, "simulated"), self._topology, self._policy, _RecordingExecutor(now, []))


@dataclass(slots=True)
class _RecordingExecutor:
    """An `Executor` that records every action without running it."""

    now: datetime
    took: list[Action]

    async def received(self, idempotency_key: str) -> Receipt | None:
        return None

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        self.took.append(action)
        return Receipt(
            idempotency_key=idempotency_key, action=action, received_at=self.now, completed_at=self.now, applied=True,
            repeated=False, detail="a rehearsal", provenance=SIMULATED,
        )  # fmt: skip


@dataclass(frozen=True, slots=True)
class _Site:
    """The minimal implementation of the gate's `Site` protocol."""

    clock: PastClock
    topology: DemoTopology
    policy: Policy
    executor: _RecordingExecutor


@dataclass(frozen=True, slots=True)
class _Register:
    """Implements the gate's `Register` and `Entry`, with the kill switch off and no history of earlier actions."""

    trust: Mapping[ActionName, TrustLevel]
    round: int
    certificate: Certificate | None = None

    @asynccontextmanager
    async def reading(self) -> AsyncIterator[_Register]:
        yield self

    writing = reading

    async def forget(self, key: str) -> None: ...

    async def kill_switch(self) -> KillSwitch:
        return KillSwitch(on=False, by="", reason="", at=None)

    async def in_trial_mode(self, now: datetime) -> bool:
        return False

    async def claim(self, incident_id: IncidentId, round: int, plan: Digest) -> Digest:
        return plan

    async def has_issued(self, certificate: Certificate) -> bool:
        return certificate == self.certificate

    async def has_accepted(self, order: Order) -> bool:
        return False

    async def newest_round(self, incident_id: IncidentId) -> int:
        return self.round

    async def history(self, incident: Incident, since: datetime, without: str) -> tuple[PastAction, ...]:
        return ()

    async def read_trust(self, action: ActionName, world: World, services: Collection[ServiceName] = ()) -> TrustState:
        return TrustState(level=self.trust[action], reason="where this class begins")

    async def model_opinion(self, incident: Incident) -> None: ...

    async def let_through(self, key: str, incident: Incident, past: PastAction) -> None: ...
