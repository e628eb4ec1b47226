"""Makes up the host and the telemetry of a case. Its probe is scripted, so nothing can be executed."""

from dataclasses import dataclass, replace
from datetime import timedelta

from incident_commander.core.hosts import (
    CommandLimits,
    HostReport,
    HostService,
    HostState,
    ServiceEvent,
)
from incident_commander.core.hosts.services import PatchableFile
from incident_commander.core.ports import Environment
from incident_commander.core.store import Database
from incident_commander.core.telemetry import LogRecord, Observations, Service, Topology
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from incident_commander.platforms.hosts.probe.limits import FULL_ROOT
from incident_commander.platforms.hosts.telemetry.source import HostsSource
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import NOW
from tests.incidents.scripted import StillClock
from tests.platforms.hosts.actions.scripted_probe import ScriptedFleet, ScriptedProbe
from tests.platforms.hosts.actions.test_plans import BEGAN, CATALOGUE, ON_HOSTS, observed, probe_signal

from .cases import WrittenCase

CALLER = "edge"
"""The service whose probe fails. It calls the service of the case."""
_ACTIONS = ("apply_patch", "run_command")
"""No listed action is allowed, because a model that chooses one is never asked to write a fix."""


@dataclass(kw_only=True)
class _Probe(ScriptedProbe):
    """Shows the file of a case, and refuses edits that do not match it."""

    case: WrittenCase

    def _answer(self, request):
        if request["operation"] in ("file", "folder", "processes"):
            return self._inspect(request)
        content = "\n" + self.case.content.removesuffix("\n") + "\n"
        replaced = ("\n".join(("", *edit["before"], "")) for edit in request.get("edits", ()) if edit["before"])
        if any(content.count(lines) != 1 for lines in replaced):
            return {"refused": "The file does not have the lines of an edit exactly once."}
        return super()._answer(request)

    def _inspect(self, request):
        known = {
            ("file", None): [self.case.file],
            ("file", self.case.file): self.case.content.splitlines(),
            ("folder", None): self.case.folders,
        }
        if (lines := known.get((request["operation"], request.get("path")))) is None:
            return {"refused": "That could not be read."}
        return {"lines": lines[request["first_line"] - 1 :], "line_count": len(lines)}


class _Hosts(HostsSource):
    """Hosts that have no log lines or changes besides those of the case."""

    async def logs(self, *_):
        return ()

    async def changes(self, *_):
        return ()


def build_environment(case: WrittenCase, database: Database) -> Environment:
    clock = StillClock()
    fleet = ScriptedFleet({case.host: _Probe(clock, case=case)}, _ACTIONS)
    executor = HostExecutor(fleet, CATALOGUE, database, clock)
    return replace(
        ON_HOSTS,
        clock=clock,
        executor=executor,
        explain_not_live=executor.explain_not_live,
        hosts=_Hosts(fleet),
        policy=FilePolicy(name="own", rules=(Rule(id="own", actions=_ACTIONS, decision="needs_approval"),)),
    )


def build_live_case(case: WrittenCase, incident_id: str) -> Case:
    """Return what the product knows about the incident, which does not include the name of the case."""
    live = case_of(_build_observations(case))
    alert = live.alerts[0].updated(
        {"name": case.alert, "fingerprint": incident_id, "annotations": {"summary": case.whole_summary}}
    )
    incident = live.incident.updated({"id": incident_id, "title": case.alert, "clock": "wall"})
    return replace(live, incident=incident, alerts=(alert,))


def _build_observations(case: WrittenCase) -> Observations:
    services = (Service(name=CALLER, kind="edge", tier=1), Service(name=case.service, kind="unknown", tier=1))
    lines, signal = enumerate(case.all_logs), probe_signal()
    series = replace(signal.series, metric=case.alert)
    return replace(
        observed(_build_host(case)),
        alerts=(replace(signal, name=case.alert, text=case.whole_summary, series=series),),
        topology=Topology(services=services, calls=((CALLER, case.service),)),
        logs=tuple(LogRecord(BEGAN + timedelta(seconds=at), case.service, "ERROR", line) for at, line in lines),
    )


def _build_host(case: WrittenCase) -> HostState:
    confined = CommandLimits(user=case.user, folders=case.folders, addresses=(), seconds=120)
    root = CommandLimits(user="root", root_reason=FULL_ROOT, seconds=120)
    unit = HostService(
        name=case.service,
        kind="unit",
        state="running" if case.is_running else "stopped",
        is_listed=True,
        has_check=True,
        started_at=NOW - timedelta(days=2),
        also_allows=_ACTIONS,
        command_limits=(root,) if case.user == "root" else (confined, root),
        patchable_files=(PatchableFile(path=case.file, services=(case.service,)),),
        restart_patterns={"apply_patch": ()},
    )
    report = HostReport(
        now=NOW,
        hostname=case.host,
        sampled_at=NOW,
        first_sampled_at=NOW - timedelta(days=1),
        cpus=4,
        memory_bytes=16 * 2**30,
        allows_inspection=True,
        services=(unit,),
        service_events=() if case.is_running else (ServiceEvent(subject=case.service, at=BEGAN, what="stopped"),),
    )
    return HostState(name=case.host, machine=case.host, report=report, services=((case.service, case.service),))
