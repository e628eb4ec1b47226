"""Simulates the demo company: a small shop that has faults, telemetry and alerts, and reacts to actions."""

from .assumptions import Assumptions, load_assumptions, override_assumptions
from .company import POLICY_FILE, TRUST_FILE, PracticeCompany
from .hindsight.results import Hindsight, RunOutcome, build_impact_courses, compute_hindsight, compute_run_outcome
from .remedies import Received
from .scenarios import Scenario, load_scenarios

__all__ = [
    "POLICY_FILE",
    "TRUST_FILE",
    "Assumptions",
    "Hindsight",
    "PracticeCompany",
    "Received",
    "RunOutcome",
    "Scenario",
    "build_impact_courses",
    "compute_hindsight",
    "compute_run_outcome",
    "load_assumptions",
    "load_scenarios",
    "override_assumptions",
]
