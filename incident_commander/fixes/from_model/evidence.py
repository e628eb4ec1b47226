"""Finds the evidence for a fix. How much a fix needs depends on the harm that it can do, not on the name of the fault.

- A mild fix needs a real problem, and a target that is connected to it.
- Any other fix needs a defect, a change or a measurement that links its target to the symptoms.
- A fix for something that only the model has singled out, such as a process, needs a real problem, and has a warning.
- A restart or a failover of a data store needs a measurement of a fault that the action addresses.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect, FaultKind
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import Change
from incident_commander.diagnosis.first_symptoms import is_clearly_after
from incident_commander.diagnosis.root_cause.incident_reading import MAX_ALERT_DELAY_SECONDS

from ..actions.kind import get_action_kind
from ..actions.platform_action import CandidatePlan
from ..actions.statefulness import is_data_store
from ..agents.defect_fixes import fixes_defect
from .facts import ComponentFact, ComponentFacts, build_defect_fact

MAX_SECONDS_AFTER_CHANGE = MAX_ALERT_DELAY_SECONDS
"""A problem that begins later than this after a change is not attributed to that change, unless it builds up slowly."""
_BUILD_UP_SLOWLY: frozenset[FaultKind] = frozenset(
    ("memory_leak", "resource_leak", "connection_pool_exhaustion", "disk_full")
)
"""The kinds of fault that can first show long after the change that caused them."""
_MIN_QUOTED_LINE_LENGTH = 6
"""A shorter line of a diff, such as a closing brace, does not identify a change."""
CITED_TARGET_WARNING = "The model chose what this fix acts on. No check confirms that it causes the problem."
QUOTED_CHANGE_WARNING = (
    "The problem began after this change, but no check confirms the model's conclusion that the change caused it."
)


@dataclass(frozen=True, slots=True)
class FixEvidence:
    """The facts that justify a fix, and what its approver must know about them. Without facts, it is not offered."""

    facts: tuple[ComponentFact, ...] = ()
    warning: str = ""


def find_fix_evidence(candidate: CandidatePlan, facts: ComponentFacts, cited: Sequence[Citation] = ()) -> FixEvidence:
    """Return the evidence for a candidate. `cited` has the quotations of the conclusion that the fix responds to."""
    action, change = candidate.action, candidate.use.change
    if candidate.use.cited_as:
        return _justify_cited_target(action.target, facts)
    responds_to_change = candidate.undoes_change or candidate.use.measured is None
    if change is not None and responds_to_change and facts.is_response(change):
        return FixEvidence()
    if of_defect := _find_defect_facts(candidate, facts):
        return FixEvidence((*of_defect, *_find_change_facts(change, facts)))
    if change is not None and responds_to_change:
        linked = _link_change(change, candidate, facts)
        return FixEvidence(linked) if linked else _link_quoted_change(change, candidate, facts, cited)
    kind, problems = get_action_kind(action), facts.list_problems(action.target)
    if kind.is_mild(action, facts.reading.telemetry) and facts.is_connected(action.target):
        return _justify_mild_fix(action.target, problems, facts)
    worth_a_restart = kind.list_faults_worth_restart(action)
    if worth_a_restart is not None and is_data_store(action.target, facts.reading.telemetry):
        problems = [fact for fact in problems if not fact.faults.isdisjoint(worth_a_restart)]
    if not facts.may_affect_alerts(action.target):
        return FixEvidence()
    return FixEvidence(tuple(fact for fact in problems if not facts.is_passed_on(fact)))


def build_rollout_evidence(partner: CandidatePlan, evidence: FixEvidence, facts: ComponentFacts) -> FixEvidence:
    """Return the evidence for undoing another change of a rollout, given the evidence for undoing one of them."""
    recorded = _find_change_facts(partner.use.change, facts)
    return FixEvidence((*recorded, *evidence.facts), evidence.warning) if recorded else FixEvidence()


def is_change_quoted(change: Change, facts: ComponentFacts, cited: Sequence[Citation]) -> bool:
    """Return whether a quoted line has the summary of a change, one of its files, or a changed line of its diff."""
    diff = facts.find_host_diff(change)
    changed = (" ".join(line[1:].split()) for line in diff.splitlines() if line.startswith(("+", "-")))
    marks = (change.summary, *change.files, *(line for line in changed if len(line) >= _MIN_QUOTED_LINE_LENGTH))
    quoted = "\n".join(" ".join(citation.line.split()) for citation in cited)
    return any(mark in quoted for mark in marks)


def _justify_cited_target(target: ServiceName, facts: ComponentFacts) -> FixEvidence:
    symptoms = facts.list_symptoms() if facts.may_affect_alerts(target) else ()
    return FixEvidence(symptoms, CITED_TARGET_WARNING)


def _justify_mild_fix(target: str, own: list[ComponentFact], facts: ComponentFacts) -> FixEvidence:
    # The symptoms are always listed, because the target's measured problems can have nothing to do with the fault.
    symptoms = facts.list_symptoms()
    if own or any(symptom.service == target for symptom in symptoms):
        return FixEvidence(tuple(dict.fromkeys((*own, *symptoms))))
    warning = f"No measurement shows a problem in {target}. Only log lines or other text point to it."
    return FixEvidence(symptoms, warning)


def _find_defect_facts(candidate: CandidatePlan, facts: ComponentFacts) -> list[ComponentFact]:
    """Return the facts about the defects that a candidate removes."""
    own = candidate.use.measured
    if own is not None and own.host:
        return [build_defect_fact(own)]  # The host probe has measured it.
    services = dict.fromkeys((candidate.action.target, own.service if own else candidate.action.target))
    known = (fact for service in services for fact in facts.about(service))
    return [
        fact
        for fact in known
        if fact.defect is not None and (_is_same_defect(fact.defect, own) or fixes_defect(candidate.plan, fact.defect))
    ]


def _is_same_defect(measured: Defect, other: Defect | None) -> bool:
    """Compare two defects without their texts, which differ if log lines and events are left out."""
    return other is not None and (measured.check, measured.object) == (other.check, other.object)


def _find_change_facts(change: Change | None, facts: ComponentFacts) -> list[ComponentFact]:
    """Return the fact that a change was made, if it was read from its source."""
    if change is None or change.service is None:
        return []
    return [fact for fact in facts.about(change.service) if fact.change and fact.change.reference == change.reference]


def _link_change(change: Change, candidate: CandidatePlan, facts: ComponentFacts) -> tuple[ComponentFact, ...]:
    """Return the facts that link a change to the symptoms, although it has left no defect that the candidate fixes."""
    target, recorded = candidate.action.target, _find_change_facts(change, facts)
    harmful = facts.harmful_changes(target)
    if facts.is_linked_on_host(change, target) or change.reference in harmful:
        return tuple(recorded)
    if harmful or not facts.may_affect_alerts(target):
        return ()
    problems = (fact for fact in facts.list_problems(target) if fact.defect is None and not facts.is_passed_on(fact))
    following = [fact for fact in problems if fact.sign != "demand" and _follows_change(fact, change)]
    if facts.is_on_host(change):
        # A busy host always has a recent edit. The built-in links do not cover a release that leaks.
        leaks = [fact for fact in following if not fact.faults.isdisjoint(_BUILD_UP_SLOWLY)]
        return (*recorded, *leaks) if leaks and not change.files else ()
    (started, finished), began = _span(change), facts.reading.period.onset
    is_timely = not is_clearly_after(started, began) and began - finished <= MAX_SECONDS_AFTER_CHANGE
    return (*recorded, *following) if is_timely or following else ()


def _link_quoted_change(
    change: Change, candidate: CandidatePlan, facts: ComponentFacts, cited: Sequence[Citation]
) -> FixEvidence:
    """Return the evidence for undoing a change on a host that the model has singled out as the cause.

    The built-in links know the effects of only some settings, whereas a model can read any diff. Its reading counts
    only if a measured problem of the changed service, or of one of its callers, followed the change.
    """
    recorded = _find_change_facts(change, facts)
    if not recorded or not facts.is_on_host(change) or not is_change_quoted(change, facts, cited):
        return FixEvidence()
    following = [fact for fact in facts.list_effects(candidate.action.target) if _follows_change(fact, change)]
    return FixEvidence((*recorded, *following), QUOTED_CHANGE_WARNING) if following else FixEvidence()


def _follows_change(fact: ComponentFact, change: Change) -> bool:
    """Return whether a measured problem began soon after a change, or has built up since."""
    started, finished = _span(change)
    is_soon = fact.since - finished <= MAX_SECONDS_AFTER_CHANGE
    return not is_clearly_after(started, fact.since) and (is_soon or not fact.faults.isdisjoint(_BUILD_UP_SLOWLY))


def _span(change: Change) -> tuple[float, float]:
    """Return when a change began and finished taking effect, in seconds since the epoch.

    A step after a long pause is no part of the rollout. The platform was replacing instances that had failed.
    """
    started, *later = sorted((change.at.timestamp(), *(step.finished.timestamp() for step in change.steps)))
    finished = started
    for at in later:
        if at - finished <= MAX_SECONDS_AFTER_CHANGE:
            finished = at
    return started, finished
