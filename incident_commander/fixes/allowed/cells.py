"""Asks the policy and the gate what they decide about each fix of a service, and what still blocks it."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.operator import TrustRow
from incident_commander.core.fixes.plan import TRUST_RULE, Action, ActionName, Authorisation, TrustLevel
from incident_commander.core.fixes.policy import FIX_LEVELS, Circumstances, FixLevel, PastAction
from incident_commander.core.ports import Policy
from incident_commander.core.telemetry import Topology
from incident_commander.core.texts.wording import format_clause_as_sentence, format_count, join_with_and

from ..catalogue import Catalogue
from ..policy.gate import GateFacts, restrict_policy_decision
from ..policy.irreversible import PersonForIrreversible
from ..policy.known_limits import find_written_policy, is_irreversible_here
from ..policy.policy import NO_MATCHING_RULE, FilePolicy
from ..policy.rules import Rule
from ..policy.trust import DEFAULT_LEVEL, TrustState
from .examples import build_example_incident, build_example_plan
from .targets import FixBlocker, FixTarget

NEW_POLICY_NAME = "default"
_LEVELS: dict[str, FixLevel] = {"deny": "off", "needs_approval": "ask", "allow": "automatic"}


@dataclass(frozen=True)
class FixSituation:
    """Everything that the gate reads, at one moment.

    Attributes:
        policy: The policy of real incidents.
        trust: The trust in each class of actions, in real incidents.
        stops: What keeps every fix from running, such as the kill switch.
    """

    policy: Policy
    catalogue: Catalogue
    now: datetime
    topology: Topology | None
    history: Sequence[PastAction]
    trust: Mapping[ActionName, TrustRow]
    in_trial_mode: bool = False
    stops: tuple[FixBlocker, ...] = ()
    _established: dict[str | None, Topology] = field(default_factory=dict)

    @cached_property
    def written(self) -> FilePolicy:
        """The policy's own text. It is empty if there is no policy yet."""
        return find_written_policy(self.policy) or FilePolicy(name=NEW_POLICY_NAME)

    def find_known_topology(self, action: Action) -> Topology | None:
        """Return the part of the topology that the gate uses for an action."""
        listed = action.target if find_action_class(action.name, action.hosts).is_allowed_by_target else None
        if self.topology is not None and listed not in self._established:
            self._established[listed] = self.topology.established(listed)
        return self._established.get(listed)


@dataclass(frozen=True, slots=True)
class FixCell:
    """What is decided about one fix of one service.

    Attributes:
        level: The most that the fix may do while nothing temporary, such as a freeze or the hours, is in the way.
        chosen: The level that the policy's table has for it, if any.
        decided: What the gate decides now, apart from the situation's `stops`.
        notes: The conditions that apply, whether or not they are met now.
        why_not: For each level that cannot be chosen, the reason.
    """

    level: FixLevel
    chosen: FixLevel | None
    decided: Authorisation
    blockers: tuple[FixBlocker, ...]
    notes: tuple[str, ...]
    why_not: Mapping[FixLevel, str]


def compute_fix_cell(target: FixTarget, name: ActionName, situation: FixSituation) -> FixCell:
    """Return what the gate decides about a fix, and what it would decide at each other level."""
    example = _Example(target, name, situation)
    decided = example.decide_now()
    level = max(_LEVELS[example.decide_at_best().decision], _LEVELS[decided.decision], key=FIX_LEVELS.index)
    why_not: dict[FixLevel, str] = {}
    blockers = list(target.uses[name].blockers)
    if (asked := example.decide_at_best("ask")).decision == "deny":
        why_not["ask"] = why_not["automatic"] = format_clause_as_sentence(asked.reason)
        blockers.insert(0, FixBlocker(label="Denied", sentence=why_not["ask"]))
    elif reason := example.explain_not_automatic():
        why_not["automatic"] = reason
    blockers += example.list_other_systems()
    if level != "off":
        blockers += (*situation.stops, *_explain_present_hold(level, decided, situation))
    chosen = situation.written.find_level(target.place, name)
    notes = filter(None, (target.note, *example.list_notes(level, chosen)))
    return FixCell(level, chosen, decided, tuple(blockers), tuple(notes), why_not)


class _Example:
    """An example of a fix on one row, about which the policy is asked."""

    def __init__(self, target: FixTarget, name: ActionName, situation: FixSituation) -> None:
        self._name, self._situation = name, situation
        self._place = replace(target.place, is_discovered=target.uses[name].is_discovered)
        self._incident = build_example_incident(target.service, situation.now)
        self._plan = build_example_plan(name, target.service, target.uses[name], situation.catalogue)
        (self._action,) = self._plan.actions
        self._circumstances = Circumstances(situation.now, situation.find_known_topology(self._action))
        self._stays = is_irreversible_here(situation.policy, self._action)
        rules = situation.written.rules
        self._covering = [rule for rule in rules if self._covers(rule) is not False]

    def decide_now(self) -> Authorisation:
        situation = self._situation
        circumstances = replace(self._circumstances, history=situation.history)
        row = situation.trust[self._name]
        trust = row.services.get(self._action.target) or row
        facts = GateFacts(TrustState(level=trust.level, reason=trust.reason), situation.in_trial_mode)
        return self._decide(situation.written, circumstances, facts)

    def decide_at_best(self, level: FixLevel | None = None) -> Authorisation:
        """Decide without what is only temporary, and with another level in the table if one is given."""
        written, place = self._situation.written, self._place
        fixes = {place.system: {place.service: {self._name: level}}} if level else written.fixes
        relaxed = {"rules": tuple(self._relax_rules()), "freezes": (), "maintenance": (), "fixes": fixes}
        trusted: TrustLevel = "auto" if self._situation.trust[self._name].level == "auto" else "approve"
        facts = GateFacts(TrustState(level=trusted, reason=DEFAULT_LEVEL), in_trial_mode=False)
        return self._decide(written.model_copy(update=relaxed), self._circumstances, facts)

    def explain_not_automatic(self) -> str:
        spec, trust = self._situation.catalogue[self._name], self._situation.trust[self._name]
        if spec.approval_only:
            return "A wrong fix of this kind can do lasting harm, so a person must always approve it."
        if self._stays or not spec.reversible:
            return "This fix cannot be undone, so a person must always approve it."
        if trust.level != "auto":
            return (
                f"This fix can be automatic after {format_count(trust.needed, 'approved run')} that worked, or when an "
                "admin raises its trust level under Track record."
            )
        decided = self.decide_at_best("automatic")
        return "" if decided.decision == "allow" else decided.reason

    def list_other_systems(self) -> Iterator[FixBlocker]:
        """Say so if the fix would go to another system that has a service of the same name."""
        policy, own = self._situation.policy, self._place.system
        places = policy.locate(self._plan) if isinstance(policy, PersonForIrreversible) else ()
        if places and not any(own in place.systems for place in places):
            sentence = (
                f"This fix goes to the service of the same name in {places[0].system}, and that row decides. "
                "To fix both, give one of them another name."
            )
            yield FixBlocker(label="Same name", sentence=sentence)

    def list_notes(self, level: FixLevel, chosen: FixLevel | None) -> Iterator[str]:
        if level == "off":
            if self._place.is_discovered and chosen is None:
                yield "This resource was discovered by its tag, so its fixes are off until you turn them on."
            return
        yield from filter(None, map(_describe_conditions, self._covering))
        allows = chosen == "automatic" or (chosen is None and {rule.decision for rule in self._covering} == {"allow"})
        if level == "ask" and allows and self._situation.trust[self._name].highest == "auto" and not self._stays:
            yield "It becomes automatic once this fix is trusted. To prevent that, select Ask me."
        if self._situation.in_trial_mode and level == "ask":
            yield "Trial mode is on, so every fix needs approval until it ends."

    def _covers(self, rule: Rule) -> bool | None:
        return rule.covers(self._incident, self._action, self._circumstances)

    def _relax_rules(self) -> Iterator[Rule]:
        """Yield the rules as they are at the hour, and for the verdict, at which they allow the most."""
        is_ever_allowed = any(rule.decision == "allow" and self._covers(rule) for rule in self._covering)
        for rule in self._covering:
            if rule.hours is None and rule.verdicts is None:
                yield rule
            elif rule.decision == "allow" or (rule.decision == "needs_approval" and not is_ever_allowed):
                yield rule.model_copy(update={"hours": None, "verdicts": None, "approvers": None})

    def _decide(self, written: FilePolicy, circumstances: Circumstances, facts: GateFacts) -> Authorisation:
        catalogue = self._situation.catalogue
        policy = PersonForIrreversible(written, catalogue, lambda _: self._stays, lambda _: (self._place,))
        by_policy = policy.authorise(self._incident, self._plan, circumstances)
        return restrict_policy_decision(by_policy, self._incident, self._plan, circumstances, catalogue, facts)


def _explain_present_hold(level: FixLevel, decided: Authorisation, situation: FixSituation) -> Iterator[FixBlocker]:
    """Say why the gate allows less now than the cell's level."""
    if _LEVELS[decided.decision] == level:
        return
    label, sentence = "Blocked for now", format_clause_as_sentence(decided.reason)
    if decided.decision == "needs_approval":
        label = "Asks for now"
    elif decided.rule == NO_MATCHING_RULE:
        label, sentence = "Not now", "The policy allows this fix only at other hours, or for another verdict."
    elif decided.rule == TRUST_RULE:
        label, sentence = "Not trusted", f"{sentence} An admin can trust it again."
    elif any(freeze.id == decided.rule for freeze in situation.written.freezes):
        label = "Frozen"
    yield FixBlocker(label=label, sentence=sentence)


def _describe_conditions(rule: Rule) -> str:
    conditions = []
    if rule.hours:
        conditions.append(f"during {join_with_and([hours.written for hours in rule.hours])}")
    if rule.verdicts:
        conditions.append(f"if the cause is {' or '.join(rule.verdicts)}")
    does = {"allow": "allows it", "needs_approval": "allows it with approval", "deny": "forbids it"}[rule.decision]
    return f"The rule {rule.id!r} {does} {', '.join(conditions)}." if conditions else ""
