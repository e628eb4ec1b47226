"""Finds the incidents behind each of the business figures, which `impact/figures.py` computes."""

from collections.abc import Callable, Sequence
from statistics import fmean

from ..impact.facts import Amounts, IncidentFacts
from ..impact.totals import DURATIONS
from .tallies import IncidentTally, count_incidents

_SELECTIONS: dict[str, Callable[[IncidentFacts, Amounts], object]] = {
    "handled": lambda facts, _: facts.ended_at,
    "efficiency": lambda facts, _: facts.resolved and not facts.by_people,
    "noise_reduction": lambda _facts, _: True,
    "mtbf": lambda facts, _: facts.is_outage,
    "cost": lambda facts, amounts: facts.ending == "outage" and facts.cost(amounts),
    "cost_avoided": lambda facts, amounts: facts.ending == "outage" and facts.saving(amounts),
    "ai_spend": lambda facts, _: facts.ending == "outage" and facts.ai_usd is not None,
}
"""Whether an incident counts for a figure that is not a mean duration."""
FIGURES_OF_INCIDENTS = frozenset((*DURATIONS, *_SELECTIONS))
"""The keys of the figures that are computed from incidents. The others come from forecasts or the cost file."""


def tally_figure(key: str, incidents: Sequence[IncidentFacts], amounts: Amounts) -> IncidentTally:
    """Return the incidents that one of FIGURES_OF_INCIDENTS counts. For a duration, each has its own."""
    if key in _SELECTIONS:
        return count_incidents(facts for facts in incidents if _SELECTIONS[key](facts, amounts))
    counted = [facts for facts in incidents if facts.ending == "outage" and DURATIONS[key](facts) is not None]
    seconds = [DURATIONS[key](facts) or 0 for facts in counted]
    return IncidentTally(fmean(seconds) if seconds else None, counted, seconds)


def tally_error_budget(service: str, incidents: Sequence[IncidentFacts]) -> IncidentTally:
    """Return the incidents that may have used a service's error budget."""
    return count_incidents(
        facts for facts in incidents if any(name == service and lost.high for name, lost in facts.lost_minutes)
    )
