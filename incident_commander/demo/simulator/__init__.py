"""Simulates the practice company: a small shop that has faults, telemetry and alerts, and reacts to actions."""

from .assumptions import Assumptions, assume, load_assumptions
from .company import POLICY_FILE, TRUST_FILE, PracticeCompany
from .hindsight.results import Hindsight, RunOutcome, courses, hindsight_of, outcome_of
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
    "assume",
    "courses",
    "hindsight_of",
    "load_assumptions",
    "load_scenarios",
    "outcome_of",
]
