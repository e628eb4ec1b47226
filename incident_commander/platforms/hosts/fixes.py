"""Offers the actions on hosts to the agents, to a model and to people."""

from collections.abc import Iterator
from datetime import datetime
from typing import Any, cast

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.action_classes import load_platform_actions
from incident_commander.core.fixes.plan import Action, ActionName, HostStep
from incident_commander.core.hosts import DISPOSABLE_PATH
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading, build_incident_reading
from incident_commander.diagnosis.root_cause.lead_rules.volumes import Filler
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.actions.platform_fixes import PlatformFixes, ServicePlace

from .actions.base import HostAction, HostFix
from .actions.evidence import describe_blamed_configuration, list_host_defects
from .actions.units import find_failed_units, list_host_components, list_host_units, list_reports
from .runaways import holds_protected_file


class HostFixes(PlatformFixes):
    def list_actions(self) -> dict[ActionName, HostAction[Any]]:
        """Return the actions that undo a change first, because they remove a cause."""
        actions = cast("dict[ActionName, HostAction[Any]]", load_platform_actions("hosts"))
        return dict(sorted(actions.items(), key=lambda item: not item[1].undoes_change))

    def owns_defect(self, defect: Defect) -> bool:
        return bool(defect.host)

    def list_rated_candidates(self, telemetry: Observations) -> Iterator[tuple[HostAction[Any], HostFix]]:
        actions = self.list_actions()
        for defect in list_host_defects(build_incident_reading(telemetry)) if telemetry.hosts else ():
            for cure in defect.cures:
                if fix := actions[cure.action].find_candidate(defect, cure, telemetry):
                    yield actions[cure.action], fix
        for action in actions.values():
            yield from ((action, fix) for fix in action.list_runnable_fixes(telemetry) if fix.sign)

    def list_places(self, telemetry: Observations) -> Iterator[ServicePlace]:
        for host in telemetry.hosts:
            names = (host.name, *host.aliases)
            yield ServicePlace(host.component, f"It is the host {host.name}.", host.component, names)
            reported = host.report.services if host.report else ()
            down = {unit.name for unit in reported if unit.state != "running"}
            for unit, service in host.services:
                description, step = f"It runs as {unit} on the host {host.name}.", HostStep(host=host.name, unit=unit)
                yield ServicePlace(service, description, host.component, names, step, is_down=unit in down)

    def describe_new_targets(self, telemetry: Observations, since: datetime) -> Iterator[str]:
        reports = (host.report for host in telemetry.hosts if host.report)
        for process in (process for report in reports for process in report.stoppable_processes):
            if process.started_at > since:
                yield f"the process {process.pid} ({process.program}, user {process.user})"

    def list_own_defects(self, reading: IncidentReading) -> Iterator[Defect]:
        return list_host_defects(reading)

    def list_outages(self, telemetry: Observations) -> Iterator[tuple[ServiceName, str, datetime]]:
        for service in dict.fromkeys(unit.service for unit in list_host_units(telemetry) if unit.reported.is_listed):
            for unit in find_failed_units(service, telemetry):
                yield service, unit.state_text, unit.down_since or telemetry.window.start

    def explain_ruled_out(self, action: Action, telemetry: Observations) -> str:
        is_restart = get_action_kind(action).restarts_processes
        return describe_blamed_configuration(action.target, telemetry) if is_restart else ""

    def identify_filler(self, service: ServiceName, telemetry: Observations) -> Filler | None:
        for host, report in list_reports(telemetry):
            grown = (growth for disk in report.disks for growth in disk.grown if service in list_host_components(host))
            if largest := max(grown, key=lambda growth: growth.added_bytes or growth.bytes, default=None):
                is_disposable = DISPOSABLE_PATH.search(largest.path) and not holds_protected_file(report, largest.path)
                return "temporary" if is_disposable else "data"
        return None
