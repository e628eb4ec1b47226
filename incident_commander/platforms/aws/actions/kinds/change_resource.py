"""Gives one setting of a listed resource another value, within its bounds."""

from collections.abc import Iterator, Mapping
from functools import partial

from incident_commander.core.aws.account import AllowedValues, Resource
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.fixes.arguments import ArgumentSpec, ChoiceArgument, NumberArgument
from incident_commander.core.fixes.plan import Action, Argument, Plan
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import format_aws_setting_value, join_with_and
from incident_commander.fixes.actions.kinds import ChangeResourceKind, ScaleOutKind
from incident_commander.fixes.actions.platform_action import CandidatePlan, FixContext
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.plan_warnings import list_plan_warnings
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.settings import ChangeRules, list_changeable_settings
from incident_commander.fixes.verification import build_aws_fix_checks

from ..base import AccountFix, AwsAction, AwsTarget
from ..bounds import normalise_setting_value
from ..choices import SettingChoice, list_choices_for_model, list_choices_for_person
from ..operations.settings import ChangeSetting

_COSTS_MONEY = "This can raise your AWS bill for as long as the new value is in effect."
_INSTANCE_COUNTS = ("desiredCount", "DesiredCapacity")
"""The settings that scaling out raises. Setting one directly adds something only if a defect or change points to it."""


class AwsChangeResource(AwsAction, ChangeResourceKind):
    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Yield a candidate for each setting that could help a component. The model chooses the value."""
        blocked: set[str] = set()
        for choice in list_choices_for_model(service, context.telemetry):
            if choice.allowed is not None:
                yield self._build_candidate(choice, choice.allowed, context)
            elif choice.resource.id not in blocked:
                blocked.add(choice.resource.id)
                yield self._build_blocked_candidate(choice, context)

    def plan_order(self, action: Action, context: FixContext) -> Plan:
        """Return the plan for a person's order. Raises OutOfBounds if the setting or the value is not allowed."""
        given, known = action.arguments, list_choices_for_person(action.target, context.telemetry)
        named = [choice for choice in known if choice.setting.written == given["setting"]]
        matching = [choice for choice in named if given.get("resource", choice.resource.id) == choice.resource.id]
        if not matching:
            names = join_with_and(sorted({choice.setting.written for choice in known})) or "none"
            raise OutOfBounds(f"{given['setting']} of {action.target} cannot be changed; its settings are {names}")
        if len(matching) > 1:
            resources = join_with_and([choice.resource.id for choice in matching])
            raise OutOfBounds(f"{given['setting']} is a setting of {resources}; set `resource` to one of them")
        (choice,) = matching
        if given["mode"] != "change" or given.get("current", choice.current) != choice.current:
            now = format_aws_setting_value(choice.current)
            raise OutOfBounds(f"{given['setting']} of {action.target} is now {now}; order a change from that value")
        return self._plan_with(choice, context, given)

    def explain_ruled_out(self, fix: AccountFix, telemetry: Observations) -> str:
        allowed = fix.resource.changeable.get(fix.cure.setting) if fix.resource else None
        if allowed is not None and allowed.allows(fix.cure.previous):
            return ""
        return f"The resources file does not allow this value for {fix.cure.setting} of {fix.service}."

    def list_harms(self, action: Action, fix: AccountFix, telemetry: Observations) -> tuple[str, ...]:
        kind = fix.resource.kind if fix.resource else ""
        settings = (setting for setting in list_changeable_settings(fix.cure.setting) if setting.group.kind == kind)
        own = [harm for setting in settings for harm in _list_own_harms(setting.rules, fix.cure)]
        return *own, *super().list_harms(action, fix, telemetry)

    def rate_effect(self, fix: AccountFix) -> Rating:
        return Rating(SHOWN, f"With {fix.cure.setting} at {fix.cure.previous}, {fix.service} would be below its limit.")

    def rate_resource(self, fix: AccountFix, resource: Resource, case: Case) -> Rating:
        setting = fix.cure.setting
        value = normalise_setting_value(resource.settings.get(setting, ""))
        if value != fix.cure.current:
            return Rating(0.0, f"{setting} of {resource.name} has been changed to {format_aws_setting_value(value)}.")
        return Rating(SHOWN, f"The new value of {setting} is within the bounds of {resource.name}.")

    def create_operation(self, action: Action, target: AwsTarget) -> ChangeSetting:
        return ChangeSetting(target.aws, target.resource, action)

    def _build_candidate(self, choice: SettingChoice, allowed: AllowedValues, context: FixContext) -> CandidatePlan:
        is_earlier_allowed = choice.earlier != choice.current and allowed.allows(choice.earlier)
        example = choice.earlier if is_earlier_allowed else allowed.suggest_value(choice.current)
        plan, parameter = self._build_change(choice, example, context), _build_parameter(choice, allowed)
        if parameter is None:
            return CandidatePlan(plan, choice.change, choice.defect)
        plan_with = partial(self._plan_with, choice, context)
        is_scaling = choice.setting.written in _INSTANCE_COUNTS and choice.current != "0"
        same_as = ScaleOutKind.name if is_scaling and not (choice.change or choice.defect) else None
        return CandidatePlan(plan, choice.change, choice.defect, {"value": parameter}, plan_with, same_as=same_as)

    def _build_blocked_candidate(self, choice: SettingChoice, context: FixContext) -> CandidatePlan:
        example = next(iter(choice.setting.rules.values), choice.earlier or "another value")
        reason = (
            f"To allow changing the settings of the {choice.resource.label}, list it in the resources file, and add "
            f'"{self.name}" to its actions.'
        )
        plan = self._build_change(choice, example, context)
        return CandidatePlan(plan, choice.change, choice.defect, blocked_by=reason)

    def _plan_with(self, choice: SettingChoice, context: FixContext, values: Mapping[str, Argument]) -> Plan:
        value, allowed = normalise_setting_value(str(values["value"])), choice.allowed or AllowedValues()
        what = f"{choice.setting.written} of {choice.service}"
        if value == choice.current:
            raise OutOfBounds(f"{what} is already {value}; choose another value")
        if not allowed.allows(value):
            raise OutOfBounds(f"{what} cannot be set to {value}, because its allowed values are {allowed.text}")
        return self._build_change(choice, value, context)

    def _build_change(self, choice: SettingChoice, value: str, context: FixContext) -> Plan:
        telemetry, spec, written = context.telemetry, context.catalogue[self.name], choice.setting.written
        cure = DefectFix(
            action=self.name, resource=choice.resource.id, setting=written, previous=value, current=choice.current
        )
        action = self.build_action(choice.service, choice.defect, cure, context.catalogue)
        affected = (choice.defect.service, *choice.defect.affected) if choice.defect else ()
        return Plan(
            action=action,
            addresses=context.fault,
            undo=context.catalogue.undo(action),
            reversible=spec.reversible,
            checks=build_aws_fix_checks(choice.service, spec, telemetry, (*affected, *context.relieved)),
            rationale=f"{self.describe(action)}.",
            cure=cure,
            warnings=(*_list_own_harms(choice.setting.rules, cure), *list_plan_warnings(action, cure, telemetry, None)),
        )


def _build_parameter(choice: SettingChoice, allowed: AllowedValues) -> ArgumentSpec | None:
    """Return what a model chooses, or None if only one value is allowed."""
    history = f", and was {choice.earlier} before" if choice.earlier else ""
    meaning = f"{choice.setting.rules.what}; it is {format_aws_setting_value(choice.current)} now{history}"
    if allowed.range and allowed.range[0] < allowed.range[1]:
        return NumberArgument(type="number", minimum=allowed.range[0], maximum=allowed.range[1], describe=meaning)
    if len(allowed.choices) > 1:
        return ChoiceArgument(type="choice", choices=allowed.choices, describe=meaning)
    return None


def _list_own_harms(rules: ChangeRules, cure: DefectFix) -> Iterator[str]:
    if rules.harm:
        yield rules.harm
    is_lower = cure.previous.isdecimal() and cure.current.isdecimal() and int(cure.previous) < int(cure.current)
    if rules.costs and not is_lower:
        yield _COSTS_MONEY
