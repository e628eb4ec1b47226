"""The registry of evidence rules. Each rule is named after its function and has its weight in `evidence.toml`.

There are two kinds of rule. A lead rule, in `lead_rules/`, reads the telemetry and suggests causes, which are called
leads. A candidate rule, in `rules/`, examines one possible cause and returns clues for or against it. Rules do not know
their weights, so the same clues can be weighed in different ways.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from incident_commander.core.extensions.entry_points import load_built_in_entry_points

from ..clues import Clue, Lead, Transient
from .incident_reading import IncidentReading

if TYPE_CHECKING:
    from .context import Candidate, CauseContext

LeadRule = Callable[[IncidentReading], Iterable[Lead | Transient]]
CandidateRule = Callable[["Candidate", "CauseContext"], Iterable[Clue]]

LEAD_RULES: dict[str, LeadRule] = {}
CANDIDATE_RULES: dict[str, CandidateRule] = {}
FOR_ALL_AGENTS: set[str] = set()
"""The names of the rules that suggest causes to every voting agent. Only the diagnosis agent uses the other rules."""


def load_rules() -> None:
    """Import the modules of built-in rules that `pyproject.toml` lists. Importing a module registers its rules."""
    load_built_in_entry_points("evidence_rules")


def lead_rule(function: LeadRule) -> LeadRule:
    """Register a rule that proposes causes."""
    LEAD_RULES[function.__name__] = function
    return function


def shared_lead_rule(function: LeadRule) -> LeadRule:
    """Register a rule that proposes causes to every voting agent."""
    FOR_ALL_AGENTS.add(function.__name__)
    return lead_rule(function)


def rule(function: CandidateRule) -> CandidateRule:
    """Register a rule that judges a proposed cause."""
    CANDIDATE_RULES[function.__name__] = function
    return function
