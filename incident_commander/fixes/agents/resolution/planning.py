"""Defines the input and the result of building one plan."""

from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind
from incident_commander.core.fixes.plan import Plan
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.platforms.hosts.actions.plans import HostPlanner

from ..case import Case
from ..cures import list_defects_with_impact
from ..signs import read_signs

PlanOrReason = Plan | str
"""A plan, or a sentence that explains why its action was ruled out."""


class PlanningContext:
    """Everything that plans are built from. The telemetry is analysed once for all of them."""

    def __init__(self, case: Case, diagnosis: Diagnosis, catalogue: Catalogue) -> None:
        self.incident = case.incident
        self.telemetry = case.observations
        self.diagnosis = diagnosis
        self.catalogue = catalogue
        self.signs = read_signs(self.telemetry)
        self.defects = list_defects_with_impact(self.telemetry)
        self.graph = build_call_graph(self.telemetry)

    def on_hosts(self, fault: FaultKind) -> HostPlanner:
        """Return the builder of the plans that address a fault on hosts."""
        return HostPlanner(self.telemetry, self.catalogue, self.incident.services, fault)
