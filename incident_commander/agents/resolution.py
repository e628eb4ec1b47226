"""The resolution agent, which proposes plans and votes on them using each service's resources, logs and changes."""

from collections.abc import Callable
from datetime import datetime

from ..actions.catalogue import ActionSpec, Catalogue, OutOfBounds, load_catalogue
from ..actions.settings import setting_named
from ..analysis.anomalies.deviations import deviations_seen
from ..analysis.call_graph import call_graph
from ..analysis.root_cause.lead_rules.releases import blamed_release
from ..analysis.root_cause.lead_rules.volumes import Filler
from ..analysis.root_cause.reading import IncidentReading, reading_of
from ..analysis.words import sentence
from ..domain.ballot import Judgement
from ..domain.base import Digest, ServiceName, Value
from ..domain.findings import Cure, Defect, Diagnosis, Evidence, FaultKind, Hypothesis
from ..domain.memory import Experience, Tried
from ..domain.plan import Action, ActionName, Argument, Plan
from ..domain.telemetry import Change, Observations, Signal, from_epoch
from ..domain.texts.fault_texts import hypothesis_phrase
from ..domain.texts.wording import NO_ACTION_HELPS, full_stop
from .account_opinions import takes_effect
from .case import Case
from .cluster_opinions import can_be_applied
from .coverage import coverage
from .cures import MORE_MEMORY, cure_for, defects_seen, target_of, why_useless
from .objections import Objection, cannot_cure, objections, overrule
from .opinions import Opinions, opinions
from .plan_warnings import releases_after, with_warnings
from .preference import abstain, prefer
from .signs import RUNS_AWAY, Signs, read_signs
from .verification import checks_for, checks_for_cure
from .workloads import running

NAME = "resolution"

MOST_PLANS = 6
"""The maximum number of plans to propose, including the plan to do nothing."""
_CAUSES = 3
_LEAST_PROBABILITY = 0.04
_MOST_DEMAND = 1.5
"""The ratio of demand to capacity above which doubling the instances would not be enough."""
_WAITING_IS_BETTER = 0.8
"""The relative score penalty for an action if the problem is expected to end by itself."""
_GROWN = 1.2
_WEIGHT_OF_A_LEAD = 4.0
"""The evidence weight of a clue that is conclusive on its own. Weaker clues get a proportional share of it."""
_BUSY: tuple[FaultKind, ...] = ("overload", "memory_leak", "disk_full")
_OF_LOAD: frozenset[FaultKind] = frozenset(("overload", "connection_pool_exhaustion", "queue_backlog"))
"""The kinds of fault that increased traffic can cause."""
_LEAKS: frozenset[FaultKind] = frozenset(("memory_leak", "resource_leak"))
"""The kinds of fault that a restart relieves temporarily, even if they were caused by a release."""
_WAITING: frozenset[FaultKind] = frozenset(("connection_pool_exhaustion",))


class Proposal(Value):
    """The candidate plans, with the most promising first and the plan to do nothing last.

    There are at least two plans if any action is possible.

    Attributes:
        ruled_out: The actions that were considered but not proposed, with the reasons.
        confidence: The total probability of the causes that the plans address.
    """

    plans: tuple[Plan, ...]
    ruled_out: tuple[str, ...]
    confidence: float


class Prospect(Value):
    """The data about one service that is used to score actions on it.

    Attributes:
        fits: How strongly the service's own data points to each kind of fault, in [0, 1].
        demand: The ratio of its current request rate to its capacity, or 0 if that is unknown.
        grown: The ratio of its current request rate to its usual rate.
        repeated: Whether most of its requests are retries.
        supported: How strongly its logs and symptoms confirm the fault, in [0, 1].
        felt: How abnormal its latency, errors or availability are, in [0, 1].
        victim: How much of its problem is explained by a dependency, in [0, 1].
        deploys: The references of its deployments, newest first.
        suspects: The references of the deployments that may have caused the problem.
        filler: The kind of data that is filling its volume, if any.
        passes: The probability that its problem ends by itself.
        why: The reason to expect the problem to end by itself, or an empty string.
        dependents: The number of services that depend on it and would be affected by a mistake.
        unmet: For each action, a description of the precondition that is not met.
    """

    service: ServiceName
    fits: dict[FaultKind, float]
    demand: float
    grown: float = 1.0
    repeated: bool
    supported: float
    felt: float = 0.0
    victim: float
    victim_of: ServiceName | None
    deploys: tuple[str, ...]
    suspects: tuple[str, ...]
    filler: Filler | None
    passes: float
    why: str
    dependents: int
    unmet: dict[ActionName, str]


class ResolutionFindings(Value):
    """The resolution agent's findings about each service that is unhealthy or was recently deployed.

    Attributes:
        experience: The results of actions in similar incidents. These results can lower an action's score, but never
            raise it.
    """

    prospects: tuple[Prospect, ...]
    services: int
    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    experience: tuple[Experience, ...] = ()
    in_cluster: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def tell_a_person() -> Plan:
    """Return the plan to do nothing and notify a person."""
    return Plan(
        action=None,
        addresses=None,
        undo=None,
        reversible=True,
        checks=(),
        rationale="Do nothing and tell a person: right when nothing is wrong, or when nothing here would mend it.",
    )


def propose(case: Case, diagnosis: Diagnosis, catalogue: Catalogue) -> Proposal:
    """Propose plans for the most likely causes, within the limits of the action catalogue.

    Every plan meets its preconditions, includes its rollback, and has a check that can verify it. If the cause is a
    defect in a cluster or an AWS account, only the fixes for that defect are proposed.
    """
    observations = case.observations
    signs = read_signs(observations)
    ruled_out: list[str] = []
    plans: list[Plan] = []
    causes = [cause for cause in diagnosis.hypotheses[:_CAUSES] if cause.probability >= _LEAST_PROBABILITY]
    if diagnosis.cause is not None and diagnosis.cause.defect is not None:
        causes = [diagnosis.cause]
    defects, graph = defects_seen(observations), call_graph(observations)
    aside = {each.object for each in diagnosis.side_notes}

    def consider(name: ActionName, target: ServiceName, hypothesis: Hypothesis) -> None:
        in_the_way = [each for each in defects if each.service == target or each.object not in aside]
        if useless := why_useless(name, target, in_the_way, graph):
            ruled_out.append(f"{catalogue[name].noun} was ruled out for {target}. {useless}")
        elif name == "failover" and observations.topology.established().kind_of(target) == "unknown":
            ruled_out.append(f"{catalogue[name].noun} was ruled out. No standby of {target} is known.")
        else:
            _add(plans, ruled_out, _plan(name, target, hypothesis, signs, observations, catalogue))

    for hypothesis in causes:
        if (found := hypothesis.defect) is not None:
            outcomes = [_aws_cure(cure, found, hypothesis.fault, case, catalogue) for cure in found.cures]
            for outcome in outcomes or [_cure(found, hypothesis, observations, catalogue)]:
                _add(plans, ruled_out, outcome)
            continue
        for name in _promising(hypothesis, signs.get(hypothesis.service), observations, catalogue):
            if name == "restart" and (futile := _why_no_restart(hypothesis, diagnosis, signs, observations)):
                ruled_out.append(f"A restart of {hypothesis.service} was ruled out. {futile}")
                continue
            for target in _targets(name, hypothesis, observations):
                consider(name, target, hypothesis)
        for defect in defects if hypothesis.fault == "memory_leak" and hypothesis.change is None else ():
            if (defect.service, defect.fault) == (hypothesis.service, "out_of_memory") and not defect.account:
                _add(plans, ruled_out, _cure(defect, hypothesis, observations, catalogue))
    if not plans and observations.metrics and not any(cause.defect for cause in causes):
        # Nothing fits a cause. Propose what is possible where the trouble shows, so that the voters have something to
        # reject. A restart is never proposed without a cause, because it cannot be undone and destroys evidence.
        for fallback in (*causes, *_where_it_shows(signs)):
            for name, spec in catalogue.proposed.items():
                applies = observations.topology.kind_of(fallback.service) in spec.target_kinds
                if applies and name not in ("restart", "raise_memory") and len(plans) < 2:
                    consider(name, fallback.service, fallback)
    kept = plans[: MOST_PLANS - 1]
    addressed = {(cause, plan.addresses) for plan in kept for cause in _addressed(plan, observations)}
    return Proposal(
        plans=(*kept, tell_a_person()),
        ruled_out=tuple(dict.fromkeys(ruled_out)),
        confidence=min(1.0, sum(cause.probability for cause in causes if (cause.service, cause.fault) in addressed)),
    )


def doable(plans: tuple[Plan, ...], offers: Callable[[Action], bool]) -> tuple[Plan, ...]:
    """Return the plans that this installation can run.

    If the installation cannot run any of them, return all the plans, so that they can be suggested to a person.
    """
    found = tuple(plan for plan in plans if plan.action is None or offers(plan.action))
    return found if any(plan.action for plan in found) else plans


def examine(case: Case) -> ResolutionFindings:
    """Examine each service's exhausted resources, logs, deployments and dependent services."""
    observations = case.observations
    signs = read_signs(observations)
    catalogue = load_catalogue()
    prospects = tuple(
        Prospect(
            service=each.service,
            fits=_fits(each),
            demand=each.demand,
            grown=each.grown,
            repeated=each.repeated,
            supported=_support(each, bool(observations.logs)),
            felt=min(1.0, each.symptom),
            victim=_victim(each),
            victim_of=each.explained_by[0] if each.explained_by else None,
            deploys=tuple(change.reference for change in each.deploys),
            suspects=tuple(review.change.reference for review in each.convicted),
            filler=each.filler,
            passes=each.passes.probability if each.passes is not None else 0.0,
            why=each.passes.clue.what if each.passes is not None else "",
            dependents=each.dependents,
            unmet={
                name: missing
                for name, spec in catalogue.proposed.items()
                if (missing := each.unmet(spec.preconditions))
            },
        )
        for each in signs.values()
        if each.deviations or each.deploys or each.leads
    )
    in_cluster = opinions(case, can_be_applied, takes_effect)
    supported = (max(p.fits.values(), default=0.0) * p.supported for p in prospects)
    return ResolutionFindings(
        prospects=prospects,
        services=len(signs),
        series_read=len(observations.metrics),
        in_cluster=in_cluster,
        objections=objections(observations, cannot_cure),
        evidence=(
            *in_cluster.evidence,
            *_evidence(signs, observations),
            *(each.evidence for each in case.recalled.experience),
        ),
        experience=case.recalled.experience,
        confidence=max(in_cluster.confidence, max(supported, default=coverage(observations))),
    )


def judge(plans: tuple[Plan, ...], findings: ResolutionFindings) -> Judgement:
    """Score plans by their preconditions, the target's own data, and the cost of a mistake."""
    if findings.series_read == 0 and not findings.in_cluster.read:
        return abstain(plans, "No metrics are available, so no fix can be assessed.")
    catalogue = load_catalogue()
    prospects = {prospect.service: prospect for prospect in findings.prospects}
    scores: dict[Digest, float] = {}
    why: dict[Digest, str] = {}
    for plan in plans:
        if plan.action is not None:
            scores[plan.digest], why[plan.digest] = _chance(
                plan.action, plan, catalogue[plan.action.name], prospects, findings.services
            )
            overrule((plan,), findings.objections, scores, why)
            findings.in_cluster.apply((plan,), scores, why)
            failed = next((each for each in findings.experience if _is_about(each, plan.action)), None)
            if failed is not None and failed.refuted:
                scores[plan.digest] *= (1 + failed.proven) / (1 + failed.proven + failed.refuted)
                why[plan.digest] += f" {failed.evidence.what}"
    for plan in plans:
        if plan.action is None:
            scores[plan.digest] = 1.0 - max(scores.values(), default=0.0)
            why[plan.digest] = findings.in_cluster.objection(plans) or NO_ACTION_HELPS
    return prefer(plans, scores, findings.confidence, why, tuple(e.reference() for e in findings.evidence))


def _is_about(experience: Experience, action: Action) -> bool:
    return experience.tried == Tried(action=action.name, target=action.target)


def _promising(
    hypothesis: Hypothesis, signs: Signs | None, observations: Observations, catalogue: Catalogue
) -> list[ActionName]:
    """Return the actions for a cause, best first.

    A rollback of the suspected change comes first. The other actions are ordered by suitability and risk.
    """
    kind = observations.topology.kind_of(hypothesis.service)
    # A higher memory limit needs the OOM kills that only a defect shows.
    names = [name for name in catalogue.for_fault(hypothesis.fault, kind) if name != "raise_memory"]
    if hypothesis.fault == "attack_traffic" and "block_sources" not in names:
        names.append("block_sources")  # at the entry point, whatever the target of the attack
    suspected = signs is not None and bool(signs.convicted)
    changed = hypothesis.change is not None or (suspected and hypothesis.fault == "service_down")
    if changed and "rollback" not in names and kind in catalogue["rollback"].target_kinds:
        names.append("rollback")  # rolling back a change removes its trouble, of whatever kind
    if any(change.failure and change.reference == hypothesis.change for change in observations.changes):
        names = [name for name in names if name == "rollback"]  # new instances of this release would fail too
    return sorted(
        names,
        key=lambda name: (
            0 if name == "rollback" and suspected else 2 if name == "rollback" else 1,
            name != "block_sources",
            name == "restart" and hypothesis.fault in ("node_failure", "cache_failure", *_OF_LOAD),
            name == "failover" and hypothesis.fault == "disk_full",
            signs is not None and not _suits(name, signs.filler),
            name == "scale_out" and signs is not None and (signs.demand > _MOST_DEMAND or signs.repeated),
            catalogue[name].risk,
        ),
    )


def _why_no_restart(
    hypothesis: Hypothesis, diagnosis: Diagnosis, signs: dict[ServiceName, Signs], observations: Observations
) -> str:
    """Explain why a restart would not help in this case, or return an empty string if it could."""
    cause, own = diagnosis.cause, signs.get(hypothesis.service)
    if cause is not None and cause != hypothesis:
        return f"The likely cause is {hypothesis_phrase(cause)}."
    if own is None:
        return ""
    stopped_by_change = hypothesis.fault == "service_down" and bool(own.convicted)
    pool_resized = hypothesis.fault in _WAITING and own.reconfigured
    if (hypothesis.change is not None and hypothesis.fault not in _LEAKS) or stopped_by_change or pool_resized:
        return "The problem began with a change, and new instances would run with the same change."
    fed = (signs[queue].grown for queue in _queues_of(hypothesis, observations) if queue in signs)
    if hypothesis.fault in _OF_LOAD and max((own.surge, *fed)) > _GROWN:
        return "It receives more requests than usual, and they would continue after a restart."
    if hypothesis.fault in _WAITING and own.explained_by is not None:
        return f"Its connections are waiting for {own.explained_by[0]}."
    return ""


def _queues_of(hypothesis: Hypothesis, observations: Observations) -> tuple[ServiceName, ...]:
    """Return the queues that the suspected service consumes, if the fault is a queue backlog."""
    if hypothesis.fault != "queue_backlog":
        return ()
    reading = IncidentReading(observations)
    return tuple(name for name in sorted(reading.names) if hypothesis.service in reading.consumers(name))


def _targets(name: ActionName, hypothesis: Hypothesis, observations: Observations) -> list[ServiceName]:
    """Return the services that the action could be applied to, in order of preference.

    Most actions apply only to the suspected service. For `block_sources`, the edge services come first, because attack
    traffic is best blocked at the edge.
    """
    if name != "block_sources":
        return [hypothesis.service]
    edges = [s.name for s in observations.topology.services if s.kind == "edge" and s.name != hypothesis.service]
    return [*sorted(edges), hypothesis.service]


def _addressed(plan: Plan, observations: Observations) -> tuple[ServiceName, ...]:
    """Return the services whose problems a plan is meant to fix."""
    if plan.action is None:
        return ()
    target = plan.action.target
    behind = observations.topology.callees(target) if plan.action.name == "block_sources" else ()
    return (target, *behind)


def _suits(name: ActionName, filler: Filler | None) -> bool:
    """Return whether an action is appropriate for the kind of data that is filling the volume.

    Temporary files can be deleted, but growing data needs more space.
    """
    if name == "free_storage":
        return filler == "temporary"
    return name != "grow_storage" or filler != "temporary"


def _where_it_shows(signs: dict[ServiceName, Signs]) -> list[Hypothesis]:
    worst = sorted(signs.values(), key=lambda s: (-max((d.score for d in s.deviations), default=0.0), s.service))
    return [Hypothesis(rank=n, service=s.service, fault="unknown", probability=0.0) for n, s in enumerate(worst, 1)]


def _add(plans: list[Plan], ruled_out: list[str], outcome: Plan | str) -> None:
    if isinstance(outcome, str):
        ruled_out.append(outcome)
    elif all(plan.action != outcome.action or outcome.cure not in (None, plan.cure) for plan in plans):
        plans.append(outcome)


def _plan(
    name: ActionName,
    target: ServiceName,
    hypothesis: Hypothesis,
    signs: dict[ServiceName, Signs],
    observations: Observations,
    catalogue: Catalogue,
) -> Plan | str:
    """Return a plan for the action, or a sentence that explains why the action was ruled out."""
    spec = catalogue[name]
    own = signs.get(target)
    if own is None:
        return f"{spec.noun} was ruled out. There is no data about {target}."
    missing = own.unmet(spec.preconditions)
    if missing:
        return f"{spec.noun} was ruled out. {missing}"
    undone = _to_roll_back(own, hypothesis, observations) if name == "rollback" else None
    if undone == "":
        return f"{spec.noun} was ruled out. No change to the configuration of {target} is suspected."
    try:
        action = catalogue.action(name, target, {"reference": undone} if undone else {})
        catalogue.check(action, observations.topology.kind_of(target))
        undo = catalogue.undo(action)
    except OutOfBounds as error:
        return str(error)
    if name == "rollback" and (later := _in_the_way(action, observations)):
        return f"{spec.noun} was ruled out. It would undo the later deployment {later.reference} instead of the cause."
    relieved = (hypothesis.service, *_queues_of(hypothesis, observations))
    if name == "rollback" and (release := blamed_release(observations)) and release.service == target:
        # A release may harm only its callers.
        relieved += call_graph(observations).dependents(target)
    checks = checks_for(target, spec, deviations_seen(observations), observations, relieved)
    if not checks:
        return f"{spec.noun} was ruled out. No metric of {target} could show whether it worked."
    plan = Plan(
        action=action,
        addresses=hypothesis.fault,
        undo=undo,
        reversible=spec.reversible,
        checks=checks,
        rationale=_rationale(spec, action, hypothesis, own),
    )
    return with_warnings(plan, observations)


def _in_the_way(rollback: Action, observations: Observations) -> Change | None:
    """Return a later deployment of an ECS service or a Lambda function, which go back by only one release."""
    kinds = ("ecs_service", "lambda_function")
    is_in_aws = any(each.service == rollback.target for state in observations.accounts for each in state.of(*kinds))
    return next(reversed(releases_after(rollback, observations)), None) if is_in_aws else None


def _cure(defect: Defect, hypothesis: Hypothesis, observations: Observations, catalogue: Catalogue) -> Plan | str:
    """Return the plan that fixes a Kubernetes defect, or a sentence that explains why there is none."""
    name, target = cure_for(defect), running(observations.clusters, defect.service)
    if name is None:
        return f"No action can remove this defect. {defect.fix}"
    spec = catalogue[name]
    if target is None:
        return f"{spec.noun} was ruled out. The name {defect.service} matches no workload, or more than one."
    arguments: dict[str, Argument] = {"reference": target.reference_from(defect.rollout)} if name == "rollback" else {}
    if name == "raise_memory":
        template = target.workload.template
        limited = {each.name for each in template.spec.every if "memory" in each.resources.limits}
        if not limited.issuperset(target.killed or (template.main.name,)):
            return f"{spec.noun} was ruled out. The pod template of {target.name} sets no memory limit."
        arguments["factor"] = MORE_MEMORY
    try:
        action = catalogue.action(name, defect.service, arguments)
        catalogue.check(action, None if spec.any_workload else observations.topology.kind_of(defect.service))
    except OutOfBounds as error:
        return str(error)
    plan = Plan(
        action=action,
        addresses=hypothesis.fault,
        undo=catalogue.undo(action),
        reversible=spec.reversible,
        checks=checks_for(defect.service, spec, deviations_seen(observations), observations, defect=defect),
        rationale=f"{spec.verb} {defect.service} ({spec.summary}). {defect.what}",
    )
    return with_warnings(plan, observations, defect)


def _aws_cure(cure: Cure, defect: Defect, fault: FaultKind, case: Case, catalogue: Catalogue) -> Plan | str:
    """Return the plan for one cure of an AWS defect, or a sentence that explains why it was ruled out."""
    observations, spec = case.observations, catalogue[cure.action]
    target = target_of(cure, defect, observations)
    if cure.action == "rollback" and all(each.reference != defect.rollout for each in observations.changes):
        return f"{spec.noun} was ruled out. No deployment of {target} is known."
    arguments: dict[str, Argument] = {"reference": defect.rollout} if cure.action == "rollback" else {}
    try:
        if cure.action == "restore_setting":
            setting = setting_named(cure.setting)
            if setting is None or not (setting.accepts(cure.previous) and setting.accepts(cure.current)):
                return f"{spec.noun} was ruled out. A person has to change {cure.setting} of {target}."
            action = catalogue.restoring(target, cure)
        else:
            action = catalogue.action(cure.action, target, arguments)
    except OutOfBounds as error:
        return str(error)
    plan = Plan(
        action=action,
        addresses=fault,
        undo=catalogue.undo(action),
        reversible=spec.reversible,
        checks=checks_for_cure(target, spec, observations, (defect.service, *defect.affected, *case.incident.services)),
        rationale=f"{spec.verb} {target} ({spec.summary}). {defect.what}",
        cure=cure,
    )
    return with_warnings(plan, observations, defect)


def _to_roll_back(signs: Signs, hypothesis: Hypothesis, observations: Observations) -> str:
    """Return the reference of the change to roll back.

    This is the suspected change or, if no change is suspected, the newest deployment. Return an empty string if there
    is neither. A change that was made after the first symptoms is never chosen.
    """
    named = (change for change in signs.deploys if change.reference == hypothesis.change)
    suspects = (review.change for review in signs.convicted)
    releases = (change for change in signs.deploys if change.kind == "deploy")
    first = reading_of(observations).first_alerted
    return next((change.reference for change in (*named, *suspects, *releases) if not first.precede(change)), "")


def _rationale(spec: ActionSpec, action: Action, hypothesis: Hypothesis, signs: Signs) -> str:
    """Return the rationale that is signed as part of the plan. People are shown the text from `plan_reason` instead."""
    fault = hypothesis.fault.replace("_", " ")
    what = (
        f"{spec.word} {action.target} ({spec.summary}), because of {fault} of {hypothesis.service} "
        f"with probability {hypothesis.probability:.0%}"
        if hypothesis.probability > 0
        else f"{spec.word} {action.target} ({spec.summary}): the trouble shows there, but no cause was found"
    )
    if action.name == "rollback":
        reference = action.arguments["reference"]
        review = next((r for r in signs.convicted if r.change.reference == reference), None)
        what += f"; deploy {reference}: " + (review.reason if review else "nothing but its time speaks against it")
    back = "can be taken back" if spec.reversible else "cannot be taken back"
    return f"{what[0].upper()}{what[1:]}. It {back}; while it runs {spec.disturbs:.0%} of the capacity is away."


def _fits(signs: Signs) -> dict[FaultKind, float]:
    """Return how strongly a service shows each kind of fault, based on exhausted resources and unexplained latency.

    High CPU usage without increased traffic does not explain latency, because it only shows that requests take longer.
    """
    fits = dict(signs.strengths)
    explaining = [fault for fault in _BUSY if fault != "overload" or signs.grown > _GROWN]
    idle = 1.0 - max((fits.get(fault, 0.0) for fault in explaining), default=0.0)
    stalls = signs.slow * idle
    if stalls > 0.3 and signs.explained_by is None:
        fits["node_failure"] = stalls
        # Connections are held longer if every call takes longer, so the pool itself did not fail.
        if "connection_pool_exhaustion" in fits:
            fits["connection_pool_exhaustion"] *= 1.0 - 0.5 * stalls
    if not fits and signs.symptom > 0:
        fits["unknown"] = 0.5 * signs.symptom
    return fits


def _support(signs: Signs, logs_read: bool) -> float:
    """Return how strongly logs and symptoms confirm a service's problem. A single metric can be misleading.

    If no logs could be read, symptoms are given more weight.
    """
    logs = 1.0 if signs.own_logs else 0.0
    blamed = 1.0 if signs.blamed_by else 0.0
    felt = min(1.0, 2.0 * signs.symptom)
    led = max((min(1.0, 1.25 * lead.strength) for lead in signs.leads), default=0.0)
    if not logs_read:
        return min(1.0, max(led, 0.2 + 0.6 * felt))
    return min(1.0, max(led, 0.2 + 0.4 * max(logs, 0.7 * blamed) + 0.4 * felt))


def _victim(signs: Signs) -> float:
    """Return how much of a service's problem is explained by one of its dependencies, in [0, 1].

    The value is highest if all of the service's own faults can result from waiting for that dependency.
    """
    if signs.explained_by is None:
        return 0.0
    waits = all(fault in _WAITING for fault, strength in signs.strengths.items() if strength > 0.2)
    share = signs.explained_by[1] * (1.0 if waits else 0.3)
    return min(1.0, share * (1.2 if signs.explained_by[0] in signs.blames else 1.0))


def _chance(
    action: Action, plan: Plan, spec: ActionSpec, prospects: dict[ServiceName, Prospect], services: int
) -> tuple[float, str]:
    """Return the probability that the action fixes the problem without side effects, and the reason."""
    prospect = prospects.get(action.target)
    if prospect is None:
        return 0.0, f"Nothing is abnormal in {action.target} itself."
    if action.name in prospect.unmet:
        return 0.0, prospect.unmet[action.name]
    fits = {fault: strength for fault, strength in prospect.fits.items() if fault in spec.addresses}
    if action.name == "restart" and "overload" in fits:
        fits["overload"] *= RUNS_AWAY
    fit = max(fits.values(), default=0.0)
    suspect = action.arguments.get("reference") in prospect.suspects
    if action.name == "rollback" and suspect:
        fit = max(fit, prospect.felt, prospect.fits.get("service_down", 0.0))
    if action.name == "scale_out" and (prospect.demand > _MOST_DEMAND or prospect.repeated):
        fit *= 0.7
    if not _suits(action.name, prospect.filler):
        fit *= 0.6
    if action.name != "block_sources" and "attack_traffic" in prospect.fits:
        fit *= 0.8
    score = fit * prospect.supported * (1.0 - prospect.victim)
    reason = f"The metrics and logs of {action.target} match a fault that {spec.noun.lower()} fixes."
    if action.name == "rollback" and not suspect:
        score, reason = 0.1 * score, f"The deployment of {action.target} does not match the problem in time or content."
    elif action.name != "rollback" and prospect.suspects and "rollback" not in prospect.unmet:
        score, reason = (
            0.7 * score,
            f"The problem may return, because a deployment of {action.target} may have caused it.",
        )
    elif prospect.victim > 0.5:
        reason = f"The problem is in {prospect.victim_of}, and {action.target} is only waiting for it."
    score *= 1.0 - _WAITING_IS_BETTER * prospect.passes
    if prospect.passes > 0.5:
        reason = f"The problem will probably end without any action. {prospect.why}"
    reach = prospect.dependents / services if services else 0.0
    mistake = spec.risk * (0.5 + 0.5 * reach) * (1.0 if plan.reversible else 1.2)
    return score * (1.0 - 0.5 * mistake), reason


def _evidence(signs: dict[ServiceName, Signs], observations: Observations) -> tuple[Evidence, ...]:
    found: list[Evidence] = []

    def add(signal: Signal, what: str, when: datetime, service: ServiceName, weight: float = 1.0) -> None:
        provenance = observations.provenance_of(signal, service)
        found.append(
            Evidence(signal=signal, what=what, when=when, service=service, weight=weight, provenance=provenance)
        )

    for each in signs.values():
        for lead in each.leads[:1]:
            clue = max(lead.clues, key=lambda c: c.strength)
            add(clue.signal, clue.what, from_epoch(lead.onset), each.service, _WEIGHT_OF_A_LEAD * clue.strength)
        if not each.deviations:
            continue
        worst = max(each.deviations, key=lambda d: d.score)
        add("metrics", sentence(worst), from_epoch(worst.onset), each.service, 2.0 * worst.score)
        for pattern in each.own_logs[:1]:
            add("logs", pattern.sentence, pattern.first_seen, each.service)
        for review in each.convicted[:1]:
            what = f"Deployment {review.change.reference} is suspected: {full_stop(review.reason)}"
            add("changes", what, review.change.at, each.service)
    return tuple(sorted(found, key=lambda e: -e.weight)[:12])
