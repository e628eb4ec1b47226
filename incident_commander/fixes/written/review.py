"""Applies all rules for a written fix to its text, and collects what its reviewer needs."""

from collections.abc import Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind
from incident_commander.core.fixes.possible_fixes import FixRefused, MeasuredFact
from incident_commander.core.fixes.written import WrittenFix, WrittenFixReview
from incident_commander.core.llm.investigation import Citation, ConversationStep

from ..actions.platform_action import FixContext
from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..agents.resolution.planning import PlanningContext
from ..catalogue import Catalogue
from ..from_model.facts import ComponentFacts
from .blanks import plan_written_fix
from .borrowed import find_borrowed_text
from .evidence import find_written_evidence
from .text_checks import check_written_text
from .warnings import list_text_warnings


def build_review(
    case: Case,
    fix: WrittenFix,
    catalogue: Catalogue,
    fault: FaultKind | None,
    relieved: tuple[ServiceName, ...],
    steps: Sequence[ConversationStep],
) -> WrittenFixReview:
    """Return the review of a text, without advice or history. This runs in a worker process.

    Args:
        relieved: The services whose alerts and metrics can show that the fix worked.
        steps: The model's steps in the incident, if there are any.

    Raises:
        FixRefused: The text cannot be reviewed, has no evidence, or could not be verified.
    """
    check_written_text(fix)
    evidence = find_written_evidence(fix.target, ComponentFacts(case.observations, find_first_alert_times(case)))
    if not evidence.symptoms:
        raise FixRefused(f"No symptom was measured in {fix.target}, or in a service that is connected to it.")
    planning = PlanningContext(case, Diagnosis(verdict="inconclusive"), catalogue)
    plan = plan_written_fix(fix, FixContext(case.observations, catalogue, relieved, fault), planning)
    if not plan.checks:
        raise FixRefused("No measurement could show whether this fix has worked.")
    return WrittenFixReview(
        fix=fix.content_digest(),
        plan=plan,
        number=None,
        evidence=tuple(map(_cite_fact, evidence.symptoms)),
        rests_on_logs=evidence.rests_on_logs,
        borrowed=find_borrowed_text(fix, case, steps),
        warnings=tuple(list_text_warnings(fix)),
    )


def _cite_fact(fact: MeasuredFact) -> Citation:
    return Citation(quote=fact.text, line=f"{fact.service}: {fact.text}", source="measured facts", service=fact.service)
