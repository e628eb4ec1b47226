"""Decides whether a plan may run on its target now, and who may approve it. Plans are refused by default."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Self

from pydantic import Field, model_validator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.fixes.plan import Action, ActionName, Authorisation, HostStep, Plan, TouchedService
from incident_commander.core.fixes.policy import FIX_LEVEL_WORDS, FIX_LEVELS, Circumstances, FixLevel, FixPlace, Notice
from incident_commander.core.incident import Incident
from incident_commander.core.telemetry import Topology
from incident_commander.core.texts.proposal_texts import describe_whom_to_tell
from incident_commander.core.texts.wording import format_utc_date_time, join_sentences

from .rules import DECISIONS, Freeze, Limits, Maintenance, Rule, find_related_target_names

NO_MATCHING_RULE = "default"
"""The rule name that is reported if nothing in the policy allows a plan."""
TABLE_RULE = "Allowed fixes"
"""The rule name that is reported if the table of allowed fixes determines the decision."""
OFF_RULE = "fix-is-off"
"""The rule name that is reported if a fix is Off in that table, although a rule may match it."""
NO_POLICY_RULE = "no-policy"
NOT_ALLOWED_RULES = (NO_MATCHING_RULE, OFF_RULE, NO_POLICY_RULE)
"""The rule names that are reported for a fix that nobody has allowed, and that nothing forbids."""
_NOTHING = Authorisation(decision="allow", rule="do-nothing", reason="Taking no action needs no permission.")


class FilePolicy(Value):
    """A policy that was loaded from a file. It implements the Policy port.

    Change freezes are checked first. Then the strictest matching rule decides, so the order of the rules does not
    matter. If no rule matches, the plan is refused. Limits and maintenance windows may then make the decision stricter.
    So may the rules for the other services that the plan touches.

    Attributes:
        approvers: The people who may approve a plan if no rule lists approvers. None means any operator.
        fixes: The table of allowed fixes, by system, service and action. Its names are no patterns. A level counts as
            one more rule, which holds only during the hours and for the verdicts of the rules for the same fix.
        table_only: The systems on which a fix is off unless it has a level in the table.
    """

    name: str = Field(min_length=1)
    approvers: tuple[str, ...] | None = Field(default=None, min_length=1)
    limits: Limits = Limits()
    rules: tuple[Rule, ...] = ()
    freezes: tuple[Freeze, ...] = ()
    maintenance: tuple[Maintenance, ...] = ()
    fixes: dict[str, dict[str, dict[ActionName, FixLevel]]] = {}
    table_only: tuple[str, ...] = ()

    @model_validator(mode="after")
    def _distinct(self) -> Self:
        ids = [rule.id for rule in self.rules]
        ids += [freeze.id for freeze in self.freezes] + [window.id for window in self.maintenance]
        twice = next((each for each in ids if ids.count(each) > 1), None)
        if twice is not None:
            raise ValueError(f"the id {twice!r} is used twice; give every rule, freeze and window its own id")
        return self

    @property
    def granting_rules(self) -> tuple[Rule, ...]:
        """The rules that allow some action, including one for each level that the table uses."""
        rows = [levels for services in self.fixes.values() for levels in services.values()]
        cells = {cell for levels in rows for cell in levels.items()}
        of_table = (_build_table_rule(action, level) for action, level in sorted(cells) if level != "off")
        return (*(rule for rule in self.rules if rule.decision != "deny"), *of_table)

    @property
    def service_patterns(self) -> frozenset[str]:
        """The names and wildcards by which the rules, the table and the maintenance windows refer to services."""
        of_rules = (name for rule in self.rules for name in rule.services)
        return frozenset(of_rules).union(*self.fixes.values(), *(window.services for window in self.maintenance))

    def find_level(self, place: FixPlace, action: ActionName) -> FixLevel | None:
        """Return the level that the table has for a fix, if it has one."""
        levels = (self.fixes.get(system, {}).get(place.service, {}).get(action) for system in place.systems)
        return min(filter(None, levels), key=FIX_LEVELS.index, default=None)

    def notices(self, now: datetime) -> tuple[Notice, ...]:
        found = [freeze.at(now) for freeze in self.freezes] + [window.at(now) for window in self.maintenance]
        return tuple(notice for notice in found if notice is not None)

    def authorise(self, incident: Incident, plan: Plan, circumstances: Circumstances) -> Authorisation:
        """See the Policy port. Doing nothing is always allowed."""
        if plan.action is None:
            return _NOTHING
        action, notices = plan.action, self.notices(circumstances.now)
        freeze = next((notice for notice in notices if notice.stops(action)), None)
        if freeze is not None:
            reason = f"Changes are frozen until {format_utc_date_time(freeze.until)} UTC ({freeze.reason})."
            return _build_denial(freeze.id, join_sentences(reason, describe_whom_to_tell(freeze)))
        spoken = [(rule, rule.speaks_of(incident, action, circumstances)) for rule in self.rules]
        if refusal := self._refuse_ungranted(incident, action, circumstances, spoken):
            return refusal
        levels = {self.find_level(place, action.name) for place in circumstances.places}
        speaking = [rule for rule, speaks in spoken if speaks is not False]
        speaking += (_build_table_rule(action.name, level) for level in levels if level)
        strictest = max(speaking, key=lambda rule: DECISIONS.index(rule.decision))
        if strictest.decision == "deny":
            return _build_denial(
                strictest.id, f"The rule {strictest.id!r} in the policy {self.name!r} forbids this action."
            )
        for rule in speaking:
            exceeded = rule.explain_exceeded_limit(incident, action, circumstances)
            if exceeded:
                return _build_denial(rule.id, exceeded)
        exceeded = self.limits.explain_exceeded_limit(incident, action, circumstances)
        if exceeded:
            return _build_denial("limits", exceeded)
        window = _maintenance_window(incident, action, circumstances, notices)
        granted = self._granted(strictest, [*speaking, *self._keep_default_approvers(spoken)], window)
        for other in action.other_services:
            rules = self._list_rules_for_touched(incident, action, other, circumstances)
            lists = self._list_approvers_for_touched(incident, action, other, circumstances)
            granted = self._restrict_for_touched(granted, other, rules, lists)
        if granted.decision == "allow" and (original := self._not_allowed_before(incident, action, circumstances)):
            reason = (
                f"The rule {strictest.id!r} allows this action on {action.listed_target}, but only discovery says that "
                f"the alerts of {original} are about that service, so a person must approve."
            )
            granted = granted.updated({"decision": "needs_approval", "reason": reason})
        return granted.updated({"names_risks": any(rule.risks and speaks for rule, speaks in spoken)})

    def _keep_default_approvers(self, spoken: Sequence[tuple[Rule, bool | None]]) -> list[Rule]:
        """Return a rule with the file's approvers if only rules for an unknown tier would replace them."""
        naming = [(rule, speaks) for rule, speaks in spoken if rule.approvers and speaks is not False]
        if self.approvers and naming and all(rule.tiers and speaks is None for rule, speaks in naming):
            doubtful, _ = naming[0]
            return [doubtful.updated({"id": "default approvers", "approvers": self.approvers})]
        return []

    def _list_rules_for_touched(
        self, incident: Incident, action: Action, other: TouchedService, circumstances: Circumstances
    ) -> list[Rule]:
        """Return the rules for the same action on a touched service, and those that deny a restart which it may get."""
        same, restart = _build_action_on(other, action.name), _build_action_on(other, "restart")
        asked = [(rule, same) for rule in self.rules]
        asked += ((rule, restart) for rule in self.rules if rule.decision == "deny" and other.is_restarted)
        spoken = ((rule, rule.speaks_of(incident, effect, circumstances)) for rule, effect in asked)
        rules = [rule for rule, speaks in spoken if speaks or (speaks is None and rule.decision != "allow")]
        places = (replace(place, service=other.unit or other.service) for place in circumstances.places)
        levels = {self.find_level(place, action.name) for place in places}
        return rules + [_build_table_rule(action.name, level) for level in levels if level]  # Off only asks a person.

    def _list_approvers_for_touched(
        self, incident: Incident, action: Action, other: TouchedService, circumstances: Circumstances
    ) -> list[tuple[str, ...]]:
        """Return the lists of a touched service that an approver must be on. The closest match to the fix decides.

        The service needs no rule that allows the fix, so its lists for other actions and hours must count too.
        """
        naming = [(rule, rule.approvers) for rule in self.rules if rule.approvers]
        for name in (action.name, "restart") if other.is_restarted else (action.name,):
            effect = _build_action_on(other, name)
            lists = [names for rule, names in naming if rule.speaks_of(incident, effect, circumstances) is not False]
            if lists:
                return lists
        on_any_list: list[str] = []
        for rule, names in naming:
            is_selective = rule.services != ("*",) or rule.kinds or rule.tiers or action.name in rule.actions
            if is_selective and rule.covers(incident, _build_action_on(other, rule.actions[0]), circumstances):
                on_any_list += names
        return [tuple(on_any_list) or self.approvers or ()]

    def _restrict_for_touched(
        self, granted: Authorisation, other: TouchedService, rules: Sequence[Rule], its_lists: Sequence[tuple[str, ...]]
    ) -> Authorisation:
        """Apply the rules of a touched service. It needs no permission, but without one a person must approve."""
        if granted.decision == "deny":
            return granted
        if denying := next((rule for rule in rules if rule.decision == "deny"), None):
            forbids = f"The rule {denying.id!r} in the policy {self.name!r} forbids that."
            return _build_denial(denying.id, f"{other.warning} {forbids}")
        lists = [set(names) for names in (granted.approvers, *its_lists) if names]
        approvers = sorted(set.intersection(*lists)) if lists else []
        if lists and not approvers:
            return _build_denial(
                granted.rule, f"{other.warning} The policy allows nobody to approve for both services."
            )
        if granted.decision == "allow" and {rule.decision for rule in rules} != {"allow"}:
            reason = f"This fix also affects {other.service}, for which it is not automatic, so a person must approve."
            granted = granted.updated({"decision": "needs_approval", "reason": reason})
        return granted.updated({"approvers": tuple(approvers)})

    def _refuse_ungranted(
        self,
        incident: Incident,
        action: Action,
        circumstances: Circumstances,
        spoken: Sequence[tuple[Rule, bool | None]],
    ) -> Authorisation | None:
        """Return a refusal unless a rule or the table decides about the action everywhere that it would run."""
        matching = [rule for rule, speaks in spoken if speaks]
        unsure = [rule for rule, speaks in spoken if speaks is None]
        for place in circumstances.places:
            level = self.find_level(place, action.name)
            if level is not None and level != "off":
                if not self._is_within_conditions(incident, action, circumstances):
                    return self._unspoken(action, unsure=[])
            elif level == "off" or self._is_left_off(place, action, matching):
                reason = f"Under Allowed fixes, this fix is Off for {place.service} ({place.system})."
                return _build_denial(OFF_RULE, reason)
            elif not matching:
                return self._unspoken(action, unsure)
        return None if matching or circumstances.places else self._unspoken(action, unsure)

    def _is_left_off(self, place: FixPlace, action: Action, matching: Sequence[Rule]) -> bool:
        """Return whether a fix needs a level, because no rule was written for its system or its discovered resource."""
        if any(rule.decision == "deny" for rule in matching):
            return False  # The denial is the better reason.
        if not self.rules or any(system in self.table_only for system in place.systems):
            return True
        return place.is_discovered and not any(rule.names_exactly(action.listed_target) for rule in matching)

    def _is_within_conditions(self, incident: Incident, action: Action, circumstances: Circumstances) -> bool:
        """Return whether the hours and the verdict fit one of the rules that allow a fix, if there are such rules."""
        covering = [
            (rule, rule.covers(incident, action, circumstances)) for rule in self.rules if rule.decision != "deny"
        ]
        rules = [rule for rule, covers in covering if covers] or [rule for rule, covers in covering if covers is None]
        return not rules or any(rule.is_in_force(incident, circumstances.now) for rule in rules)

    def _not_allowed_before(self, incident: Incident, action: Action, circumstances: Circumstances) -> str:
        """Return the original service of the target's alerts, if no rule allows the action under such a name."""
        originals = incident.original_names(action.target)
        topology = circumstances.topology or Topology()
        if action.target not in incident.services:  # its alerts may have arrived before discovery had finished
            former = topology.former_names_of(action.target)
            originals = tuple(name for name in former if name in incident.services)
        # A shorter spelling of a generated name is the same resource, and was not inferred.
        is_renamed = any((action.target, name) in topology.renamed for name in originals)
        if not originals or action.listed_target in originals or is_renamed:
            return ""
        earlier = [action.updated({"target": name, "listed_as": None}) for name in originals]
        allowing = (rule for rule in self.rules if rule.decision == "allow")
        is_allowed = any(rule.speaks_of(incident, each, circumstances) for rule in allowing for each in earlier)
        return "" if is_allowed else originals[0] or "an unknown service"

    def _unspoken(self, action: Action, unsure: list[Rule]) -> Authorisation:
        doubtful = next((rule for rule in unsure if rule.kinds or rule.tiers), None)
        unknown = (
            f" Rule {doubtful.id!r} might apply, but the kind or tier of {action.target} is unknown."
            if doubtful
            else ""
        )
        return _build_denial(
            NO_MATCHING_RULE,
            f"No rule in the policy {self.name!r} allows {action.name} on {action.listed_target} at this time."
            f"{unknown} Add a rule to allow it.",
        )

    def _granted(self, strictest: Rule, speaking: list[Rule], window: Notice | None) -> Authorisation:
        """Return the strictest rule's decision with the permitted approvers. During maintenance, require approval."""
        named = [frozenset(rule.approvers) for rule in speaking if rule.approvers is not None]
        permitted = frozenset.intersection(*named) if named else frozenset(self.approvers or ())
        if named and not permitted:
            rules = ", ".join(repr(rule.id) for rule in speaking if rule.approvers is not None)
            return _build_denial(
                strictest.id, (f"Nobody can approve this action, because the rules {rules} have no approver in common.")
            )
        approvers = tuple(sorted(permitted))
        if strictest.decision == "allow" and window is not None:
            return Authorisation(
                decision="needs_approval",
                rule=window.id,
                reason=(
                    f"A maintenance window is open until {format_utc_date_time(window.until)} UTC ({window.reason}), "
                    "so a person must approve."
                ),
                approvers=approvers,
            )
        does = "allows this action" if strictest.decision == "allow" else "requires approval"
        reason = f"The rule {strictest.id!r} in the policy {self.name!r} {does}."
        if strictest not in self.rules:
            level = FIX_LEVEL_WORDS["automatic" if strictest.decision == "allow" else "ask"]
            reason = f"Under Allowed fixes, this fix is set to {level}."
        return Authorisation(decision=strictest.decision, rule=strictest.id, reason=reason, approvers=approvers)


class DenyAll:
    """The policy that applies when none is configured. It refuses every action."""

    def notices(self, now: datetime) -> tuple[Notice, ...]:
        return ()

    def authorise(self, incident: Incident, plan: Plan, circumstances: Circumstances) -> Authorisation:
        """Refuse every action, and say where it can be allowed."""
        if plan.action is None:
            return _NOTHING
        reason = f"Under Allowed fixes, this fix is Off for {plan.action.listed_target}. No fix has been allowed yet."
        return _build_denial(NO_POLICY_RULE, reason)


def _build_action_on(other: TouchedService, name: ActionName) -> Action:
    steps = (HostStep(host=other.host, unit=other.unit),) if other.host else ()
    return Action(name=name, target=other.service, hosts=steps)


def _build_table_rule(action: ActionName, level: FixLevel) -> Rule:
    return Rule(id=TABLE_RULE, decision="allow" if level == "automatic" else "needs_approval", actions=(action,))


def _maintenance_window(
    incident: Incident, action: Action, circumstances: Circumstances, notices: Iterable[Notice]
) -> Notice | None:
    """Return the open maintenance window for the target or a service of the incident, under any of their names."""
    names = {
        action.listed_target,
        *find_related_target_names(incident, action, circumstances.topology or Topology()),
        *incident.all_names,
        *(ServiceName(name) for other in action.other_services for name in (other.service, other.unit) if name),
    }
    return next((each for each in notices if each.kind == "maintenance" and any(map(each.concerns, names))), None)


def _build_denial(rule: str, reason: str) -> Authorisation:
    return Authorisation(decision="deny", rule=rule, reason=reason)
