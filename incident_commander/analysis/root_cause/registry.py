"""The registry of evidence rules. Each rule is named after its function and has its weight in `evidence.toml`.

There are two kinds of rule. A "lead rule" reads the observations and suggests causes, which are called leads. A
"candidate rule" examines one suggested cause and returns clues for or against it. Rules do not know their weights, so
the same clues can be weighed in different ways. Candidate rules depend on the leads, so `weighing` registers them.
"""

from collections.abc import Callable, Iterable

from ...extensions.entry_points import built_in
from ..clues import Lead, Passing
from .reading import IncidentReading

LeadRule = Callable[[IncidentReading], Iterable[Lead | Passing]]

LEAD_RULES: dict[str, LeadRule] = {}
FOR_ALL_AGENTS: set[str] = set()
"""The names of the rules that suggest causes to every voting agent. Only the diagnosis agent uses the other rules."""


def load_rules() -> None:
    """Import the modules of built-in rules that `pyproject.toml` lists. Importing a module registers its rules."""
    built_in("evidence_rules")


def lead_rule(function: LeadRule) -> LeadRule:
    """Register a rule that proposes causes."""
    LEAD_RULES[function.__name__] = function
    return function


def shared_lead_rule(function: LeadRule) -> LeadRule:
    """Register a rule that proposes causes to every voting agent."""
    FOR_ALL_AGENTS.add(function.__name__)
    return lead_rule(function)
