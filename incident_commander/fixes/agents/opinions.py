"""Scores the fixes for defects on behalf of four agents, each of which asks a different question.

The agents share the list of defects. They do not see the diagnosis, which ranks the defects against other causes.
"""

from collections.abc import Callable, Iterable
from datetime import datetime

from pydantic import Field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Cure, Defect, Evidence
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.telemetry import Observations, Signal
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.platforms.hosts.actions.opinions import HostFix, HostQuestion, list_host_fixes

from .case import Case
from .cures import DOUBTFUL, SHOWN, choose_action_for_defect, fixes_defect, list_defects_with_impact
from .preference import EVEN_ODDS, Rating
from .workloads import RunningWorkload, find_running_workload

_MAX_DEFECTS = 20
"""The maximum number of defects to assess. Defects in alerting services and their dependencies come first."""
_WEIGHT_PER_SCORE = 4.0
"""Converts a score to an evidence weight, so that a certain answer weighs as much as a clearly abnormal metric."""

Question = Callable[[Defect, RunningWorkload, Case], Rating]
"""A function that returns the score of a Kubernetes defect's fix and a sentence that explains the score."""
AccountQuestion = Callable[[Defect, Cure, Case], Rating]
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


class HostOpinion(Value):
    """An agent's score for a restart or a restore on hosts. The other attributes are those of `Opinion`.

    Attributes:
        restores: The host, the path and the version that a restore puts back. None for a restart.
    """

    service: ServiceName
    restores: tuple[str, str, str] | None
    score: float
    evidence: Evidence
    is_near: bool

    def is_about(self, plan: Plan) -> bool:
        """Return whether a plan carries out the fix. AWS may run a restart that a host's report calls for."""
        action = plan.action
        if action is None or plan.cure is None or action.target != self.service:
            return False
        restored = [(step.host, step.file.path, step.file.version) for step in action.hosts if step.file]
        return self.restores in restored if self.restores else action.name == "restart"


class Opinions(Value):
    """An agent's scores for all fixable defects. `read` is true if a cluster, an account or a host was read."""

    read: bool = False
    every: tuple[Opinion, ...] = ()
    on_hosts: tuple[HostOpinion, ...] = Field(default=(), exclude_if=lambda opinions: not opinions)

    @property
    def evidence(self) -> tuple[Evidence, ...]:
        """The evidence for the scores, excluding services that are unrelated to the incident."""
        of_defects = (each.evidence for each in self.every if each.is_near)
        return *of_defects, *dict.fromkeys(each.evidence for each in self.on_hosts if each.is_near)

    @property
    def confidence(self) -> float:
        """The agent's confidence when that state is its only evidence."""
        return SHOWN if self.every or self.on_hosts else 0.0

    def rating_of(self, plan: Plan) -> Rating | None:
        """Return the agent's rating of a plan that fixes a defect, or None if the plan does not fix any.

        It takes precedence over other ratings, because the state of the resources is more direct evidence than metrics.
        """
        for opinion in self.every:
            if opinion.cure == plan.cure and fixes_defect(plan, opinion.defect):
                return Rating(opinion.score, opinion.evidence.what)
        return next((Rating(each.score, each.evidence.what) for each in self.on_hosts if each.is_about(plan)), None)

    def objection(self, plans: Iterable[Plan]) -> str:
        """Return evidence against a proposed fix, to justify doing nothing. Return an empty string if there is none."""
        for plan in plans:
            rating = self.rating_of(plan)
            if rating is not None and rating.score <= DOUBTFUL:
                return rating.reason
        return ""


def score_defect_fixes(
    case: Case, of_cluster: Question, of_account: AccountQuestion, of_host: HostQuestion
) -> Opinions:
    """Score each defect that an action can fix, using the given questions."""
    telemetry = case.observations
    if not telemetry.clusters and not telemetry.accounts and not telemetry.hosts:
        return Opinions()
    graph = build_call_graph(telemetry)
    nearby = {each for service in case.incident.services for each in (service, *graph.dependencies(service))}

    def is_near(defect: Defect) -> bool:
        return not nearby.isdisjoint((defect.service, *defect.affected))

    def opinion(defect: Defect, cure: Cure | None, rating: Rating) -> Opinion:
        signal: Signal = "account" if cure else "cluster"
        evidence = build_rating_evidence(rating, telemetry, signal=signal, service=defect.service, when=defect.since)
        return Opinion(defect=defect, cure=cure, score=rating.score, evidence=evidence, is_near=is_near(defect))

    fixable = dict.fromkeys(
        defect for defect in list_defects_with_impact(telemetry) if choose_action_for_defect(defect)
    )
    every: list[Opinion] = []
    for defect in sorted(fixable, key=is_near, reverse=True)[:_MAX_DEFECTS]:
        if defect.account:
            every += [opinion(defect, cure, of_account(defect, cure, case)) for cure in defect.cures]
        elif target := find_running_workload(telemetry.clusters, defect.service):
            every.append(opinion(defect, None, of_cluster(defect, target, case)))
    on_hosts = (_host_opinion(fix, of_host(fix, case), telemetry, nearby) for fix in list_host_fixes(telemetry))
    return Opinions(read=True, every=tuple(every), on_hosts=tuple(on_hosts))


def _host_opinion(fix: HostFix, rating: Rating, telemetry: Observations, nearby: set[ServiceName]) -> HostOpinion:
    edit = fix.edit
    return HostOpinion(
        service=fix.service,
        restores=(edit.unit.host.name, edit.change.subject, edit.change.previous_version) if edit else None,
        score=rating.score,
        evidence=build_rating_evidence(rating, telemetry, signal="host", service=fix.service, when=fix.since),
        is_near=fix.service in nearby or (fix.defect is not None and not nearby.isdisjoint(fix.defect.affected)),
    )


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
