"""Scores the fixes for defects on behalf of four agents, each of which asks a different question.

The agents share the list of defects. They do not see the diagnosis, which ranks the defects against other causes.
"""

from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from typing import Any

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Evidence
from incident_commander.core.fixes.plan import ActionName, Argument, Plan
from incident_commander.core.telemetry import Observations, Signal
from incident_commander.diagnosis.call_graph import build_call_graph

from ..actions.platform_action import AnyAction
from ..actions.platform_fixes import list_defect_fixes, list_platform_fixes
from .case import Case
from .defect_fixes import choose_action_for_defect, fixes_defect, list_defects_with_impact
from .preference import DOUBTFUL, EVEN_ODDS, SHOWN, Rating

_MAX_DEFECTS = 20
"""The maximum number of defects to assess. Defects in alerting services and their dependencies come first."""
_WEIGHT_PER_SCORE = 4.0
"""Converts a score to an evidence weight, so that a certain answer weighs as much as a clearly abnormal metric."""


Question = Callable[[AnyAction], Callable[[Any, Case], Rating]]
"""Selects the method of an action that answers an agent's question."""


class Opinion(Value):
    """An agent's score for the fix of a defect, in [0, 1], with the supporting evidence.

    Attributes:
        is_near: Whether the defect is in, or affects, an alerting service or one of its dependencies.
        cure: For a defect in an AWS account, the cure that was scored.
    """

    defect: Defect
    score: float
    evidence: Evidence
    is_near: bool
    cure: DefectFix | None = None


class CandidateOpinion(Value):
    """An agent's score for a platform's candidate. The attributes are those of `Opinion` and `FixCandidate`."""

    action: ActionName
    service: ServiceName
    arguments: dict[str, Argument]
    restores: tuple[str, str, str] | None
    score: float
    evidence: Evidence
    is_near: bool

    def is_about(self, plan: Plan) -> bool:
        """Return whether a plan carries out the fix. AWS may run a restart that a host's report calls for."""
        action = plan.action
        if action is None or plan.cure is None or (action.name, action.target) != (self.action, self.service):
            return False
        if self.restores:
            return any((host, file.path, file.version) == self.restores for host, file in action.restored_files)
        return self.arguments.items() <= action.arguments.items()


class Opinions(Value):
    """An agent's scores for all fixable defects. `read` is true if a cluster, an account or a host was read."""

    read: bool = False
    every: tuple[Opinion, ...] = ()
    candidates: tuple[CandidateOpinion, ...] = ()

    @property
    def evidence(self) -> tuple[Evidence, ...]:
        """The evidence for the scores, excluding services that are unrelated to the incident."""
        of_defects = (each.evidence for each in self.every if each.is_near)
        return *of_defects, *dict.fromkeys(each.evidence for each in self.candidates if each.is_near)

    @property
    def confidence(self) -> float:
        """The agent's confidence when that state is its only evidence."""
        return SHOWN if self.every or self.candidates else 0.0

    def rating_of(self, plan: Plan) -> Rating | None:
        """Return the agent's rating of a plan that fixes a defect, or None if the plan does not fix any.

        It takes precedence over other ratings, because the state of the resources is more direct evidence than metrics.
        """
        for opinion in self.every:
            if opinion.cure == plan.cure and fixes_defect(plan, opinion.defect):
                return Rating(opinion.score, opinion.evidence.what)
        return next((Rating(each.score, each.evidence.what) for each in self.candidates if each.is_about(plan)), None)

    def objection(self, plans: Iterable[Plan]) -> str:
        """Return evidence against a proposed fix, to justify doing nothing. Return an empty string if there is none."""
        for plan in plans:
            rating = self.rating_of(plan)
            if rating is not None and rating.score <= DOUBTFUL:
                return rating.reason
        return ""


def score_defect_fixes(case: Case, question: Question) -> Opinions:
    """Put an agent's question to the action of each fixable defect, and of each of the platforms' other candidates."""
    telemetry = case.observations
    if not telemetry.clusters and not telemetry.accounts and not telemetry.hosts:
        return Opinions()
    graph = build_call_graph(telemetry)
    nearby = {name for service in case.incident.services for name in (service, *graph.dependencies(service))}

    def is_near(service: ServiceName, defect: Defect | None) -> bool:
        return not nearby.isdisjoint((service, *(defect.affected if defect else ())))

    fixable = dict.fromkeys(filter(choose_action_for_defect, list_defects_with_impact(telemetry)))
    nearest = sorted(fixable, key=lambda defect: is_near(defect.service, defect), reverse=True)[:_MAX_DEFECTS]
    every: list[Opinion] = []
    for defect in nearest:
        every += _score_defect_fixes(defect, question, case, is_near=is_near(defect.service, defect))
    candidates: list[CandidateOpinion] = []
    for platform in list_platform_fixes():
        for action, fix in platform.list_rated_candidates(telemetry):
            rating = question(action)(fix, case)
            candidates.append(
                CandidateOpinion(
                    action=action.name,
                    service=fix.service,
                    arguments=fix.arguments,
                    restores=fix.restores,
                    score=rating.score,
                    evidence=build_rating_evidence(
                        rating,
                        telemetry,
                        signal=action.signal,
                        service=fix.service,
                        when=fix.since or telemetry.window.start,
                    ),
                    is_near=is_near(fix.service, fix.defect),
                )
            )
    return Opinions(read=True, every=tuple(every), candidates=tuple(candidates))


def _score_defect_fixes(defect: Defect, question: Question, case: Case, *, is_near: bool) -> Iterator[Opinion]:
    telemetry = case.observations
    for action, defect_fix in list_defect_fixes(defect):
        if fix := action.find_candidate(defect, defect_fix, telemetry):
            rating = question(action)(fix, case)
            evidence = build_rating_evidence(
                rating, telemetry, signal=action.signal, service=defect.service, when=defect.since
            )
            stored_fix = defect_fix if defect_fix in defect.cures else None
            yield Opinion(defect=defect, cure=stored_fix, score=rating.score, evidence=evidence, is_near=is_near)


def build_rating_evidence(
    rating: Rating, telemetry: Observations, *, signal: Signal, service: ServiceName, when: datetime
) -> Evidence:
    """Return the reason for a rating as evidence. A score below even odds gives evidence against the fix."""
    return Evidence(
        signal=signal,
        what=rating.reason,
        when=when,
        service=service,
        weight=_WEIGHT_PER_SCORE * (rating.score - EVEN_ODDS),
        provenance=telemetry.provenance_of(signal, service),
    )
