"""The response's services as mocks, for tests of the routes and pages that call them."""

import asyncio
from typing import get_type_hints
from unittest.mock import AsyncMock, Mock

from incident_commander.core.base import IncidentId, RunId
from incident_commander.core.demo import ApproverKind, DemoRun
from incident_commander.core.diagnosis.labels import LocalWeights
from incident_commander.core.diagnosis.memory import Cause, Memory
from incident_commander.core.diagnosis.risk import RiskScore
from incident_commander.core.fixes.operator import KillSwitch
from incident_commander.core.health import HealthRow
from incident_commander.core.ports import UnknownDemoRun
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.demo.replay.run_report import RunReport
from incident_commander.demo.simulator.scenarios import get_scenario
from incident_commander.incidents.ledger_verifier import LedgerVerifier
from incident_commander.incidents.people.assignees import Assignees
from incident_commander.incidents.risks.service import UnknownRisk
from incident_commander.incidents.workers import Timed, Workers
from incident_commander.oncall.routes.routing import Routing
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.usage import IncidentUsage
from tests.alerts.worlds import NOON

from .acting import asked, learned, memory, quarantined, trusted
from .used import asked_for, reported

READS = {
    "approvals.pending",
    "company.exposition",
    "company.scenarios",
    "database.subscribe",
    "demos.hurry",
    "faults.changes",
    "faults.list_active",
    "learning.fit_weights",
    "memory.summarise_memories",
    "memory.load_totals",
    "personal_channels.load",
    "quarantine.list_active",
    "risks.list_risks",
    "risks.sources",
    "trust.kill_switch",
    "trust.rows",
    "usage.of_incident",
    "usage.report",
}


class InThread(Workers):
    """Workers that compute in a thread, so that a test needs no process."""

    async def _submit(self, function, *args, **kwargs):
        return Timed(await asyncio.to_thread(function, *args, **kwargs), NOON, 0)


class MockedOperations(Operations):
    """Operations whose services are mocks, except for the database if one is given."""

    def __init__(self, database: Database | None = None) -> None:
        self._calls = Mock()
        for name, kind in get_type_hints(Operations).items():
            if isinstance(kind, type):
                setattr(self._calls, name, Mock(spec=kind))
                setattr(self, name, getattr(self._calls, name))
        self.approvals.answer.return_value = None
        self.database = database or self.database
        if database is not None:
            self.assignees = Assignees(database, tuple, str)
            self.ledger_verifier = LedgerVerifier(database, InThread(1))
        self.notifications.routing, self.teams = Routing(()), {}
        self.health = AsyncMock(
            return_value=(
                HealthRow(name="database", state="ok", detail=""),
                HealthRow(name="telemetry", state="off", detail=""),
            )
        )
        self.company.scenarios.return_value = (get_scenario("database_cascade"), get_scenario("memory_leak"))
        self.company.start.side_effect = _start
        self.company.exposition.return_value = '# TYPE request_rate gauge\nrequest_rate{service="checkout"} 5\n'
        self.demos.start.return_value, self.demos.seconds = None, 45
        self.approvals.pending.return_value = (asked(),)
        self.trust.kill_switch.return_value = KillSwitch(on=False, by="", reason="", at=None)
        self.trust.throw_kill_switch.side_effect = _throw_kill_switch
        self.trust.rows.return_value = (trusted(),)
        self.trust.put.return_value = trusted().history[0]
        self.trust.report.return_value = None
        self.faults.list_active.return_value = {"diagnosis": "lie"}
        self.quarantine.list_active.return_value = (quarantined(),)
        self.memory.summarise_memories.return_value = self.memory.load_totals.return_value = learned()
        self.learning.fit_weights.return_value = LocalWeights()
        learning = self.learning
        for labels in (learning.confirm, learning.confirm_model, learning.correct, learning.withdraw):
            labels.side_effect = UnknownIncident("there is no such incident")
        self.memory.correct.side_effect = _correct
        self.orders.give.side_effect = UnknownIncident("there is no such incident")
        self.orders.database = Mock(read=Mock(side_effect=UnknownIncident("there is no such incident")))
        self.fix_ahead.start.side_effect = UnknownIncident("there is no such incident")
        self.action_items.tracker = ""
        self.personal_channels.entries.return_value = self.personal_channels.list_expired_devices.return_value = ()
        self.action_items.create.side_effect = UnknownIncident("there is no such incident")
        self.risks.list_risks.return_value, self.risks.sources.return_value = ([], RiskScore()), []
        for change in (self.risks.snooze, self.risks.dismiss, self.risks.restore, self.risks.confirm_fix):
            change.side_effect = UnknownRisk("there is no such risk")
        self.usage.report.return_value = reported()
        self.usage.of_incident.side_effect = _usage_of

    @property
    def acts(self) -> list[object]:
        """The calls that may have changed something, in order: `[call.trust.put("restart", ...)]`."""
        return [each for each in self._calls.mock_calls if each[0] not in READS]

    async def run_report(self, run_id: RunId) -> RunReport | None:
        if run_id != "run-1":
            raise UnknownDemoRun(run_id)
        return None


async def _start(
    scenario: str | None, seed: int | None, *, approver: ApproverKind = "modelled", **options: object
) -> DemoRun:
    return DemoRun.model_validate(
        {
            **options,
            "id": "run-1",
            "scenario": scenario or "memory_leak",
            "seed": 7 if seed is None else seed,
            "approver": approver,
            "faults": options["faults"] or {},
            "epoch": NOON,
            "opened_at": NOON,
            "started_at": NOON,
            "clock_at": NOON,
        }
    )


async def _throw_kill_switch(on: bool, by: str, reason: str) -> KillSwitch:
    return KillSwitch(on=on, by=by, reason=reason, at=NOON)


async def _correct(incident_id: IncidentId, cause: Cause | None, by: str, reason: str) -> Memory:
    return memory(cause)


async def _usage_of(incident_id: IncidentId) -> IncidentUsage:
    if incident_id != "inc-1":
        raise UnknownIncident(f"there is no incident {incident_id!r}")
    return asked_for(incident_id)
