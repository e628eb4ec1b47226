"""Scores the fixes for defects on behalf of four agents, each of which asks a different question.

The agents share the list of defects. They do not see the diagnosis, which ranks the defects against other causes.
"""

from collections.abc import Callable, Iterable

from ..analysis.call_graph import call_graph
from ..domain.base import Digest, Value
from ..domain.findings import Cure, Defect, Evidence
from ..domain.plan import Plan
from ..domain.telemetry import Signal
from .case import Case
from .cures import DOUBTFUL, SHOWN, cure_for, cures, defects_seen
from .workloads import Running, running

_MOST_DEFECTS = 20
"""The maximum number of defects to assess. Defects in alerting services and their dependencies come first."""

Question = Callable[[Defect, Running, Case], tuple[float, str]]
"""A function that returns the score of a Kubernetes defect's fix and a sentence that explains the score."""
AccountQuestion = Callable[[Defect, Cure, Case], tuple[float, str]]
"""The same for one cure of a defect in an AWS account."""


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
    cure: Cure | None = None


class Opinions(Value):
    """An agent's scores for all fixable defects. `read` is true if the state of a cluster or account was read."""

    read: bool = False
    every: tuple[Opinion, ...] = ()

    @property
    def evidence(self) -> tuple[Evidence, ...]:
        """The evidence for the scores, excluding services that are unrelated to the incident."""
        return tuple(each.evidence for each in self.every if each.is_near)

    @property
    def confidence(self) -> float:
        """The agent's confidence when that state is its only evidence."""
        return SHOWN if self.every else 0.0

    def on(self, plan: Plan) -> Opinion | None:
        """Return the opinion about a plan, or None if the plan does not fix any defect."""
        return next((each for each in self.every if each.cure == plan.cure and cures(plan, each.defect)), None)

    def apply(self, plans: Iterable[Plan], scores: dict[Digest, float], why: dict[Digest, str]) -> None:
        """Replace the score and reason of each plan that fixes a defect with the agent's opinion about that fix.

        The opinion takes precedence, because the state of the resources is more direct evidence than metrics.
        """
        for plan in plans:
            if opinion := self.on(plan):
                scores[plan.digest], why[plan.digest] = opinion.score, opinion.evidence.what

    def objection(self, plans: Iterable[Plan]) -> str:
        """Return evidence against a proposed fix, to justify doing nothing. Return an empty string if there is none."""
        return next((each.evidence.what for each in map(self.on, plans) if each and each.score <= DOUBTFUL), "")


def opinions(case: Case, of_cluster: Question, of_account: AccountQuestion) -> Opinions:
    """Score each defect that an action can fix, using the given questions."""
    observations = case.observations
    if not observations.clusters and not observations.accounts:
        return Opinions()
    graph, alerting = call_graph(observations), case.incident.services
    near = {each for service in alerting for each in (service, *graph.dependencies(service))}
    is_far = {each: near.isdisjoint((each.service, *each.affected)) for each in defects_seen(observations)}

    def opinion(defect: Defect, cure: Cure | None, score: float, what: str) -> Opinion:
        signal: Signal = "account" if cure else "cluster"
        evidence = Evidence(
            signal=signal, what=what, when=defect.since, service=defect.service, weight=4.0 * (score - 0.5),
            provenance=observations.provenance_of(signal, defect.service),
        )  # fmt: skip
        return Opinion(defect=defect, cure=cure, score=score, evidence=evidence, is_near=not is_far[defect])

    found: list[Opinion] = []
    for defect in sorted(filter(cure_for, is_far), key=lambda each: is_far[each])[:_MOST_DEFECTS]:
        if defect.account:
            found += (opinion(defect, cure, *of_account(defect, cure, case)) for cure in defect.cures)
        elif target := running(observations.clusters, defect.service):
            found.append(opinion(defect, None, *of_cluster(defect, target, case)))
    return Opinions(read=True, every=tuple(found))
