"""Returns a changed setting of a resource to its previous value."""

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.account_fields import is_known_in_full
from incident_commander.core.fixes.plan import Action
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import format_aws_setting_value
from incident_commander.fixes.actions.kinds import RestoreSettingKind
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, SHOWN, Rating
from incident_commander.fixes.settings import find_restorable_setting

from ..base import AccountFix, AwsAction, AwsTarget
from ..operations.settings import RestoreSetting


class AwsRestoreSetting(AwsAction, RestoreSettingKind):
    def explain_ruled_out(self, fix: AccountFix, telemetry: Observations) -> str:
        """Require that the setting may be changed automatically, both to its previous value and back again."""
        setting, values = find_restorable_setting(fix.cure.setting), (fix.cure.previous, fix.cure.current)
        if setting is not None and all(is_known_in_full(value) and setting.accepts(value) for value in values):
            return ""
        return f"A person has to change {fix.cure.setting} of {fix.service}."

    def rate_effect(self, fix: AccountFix) -> Rating:
        previous = format_aws_setting_value(fix.cure.previous)
        return Rating(SHOWN, f"{fix.service} should recover once {fix.cure.setting} is {previous} again.")

    def rate_resource(self, fix: AccountFix, resource: Resource, case: Case) -> Rating:
        cure, name = fix.cure, resource.name
        value = resource.settings.get(cure.setting, cure.current)
        if value != cure.current:
            return Rating(
                0.0, f"{cure.setting} of {name} has been changed again, and is now {format_aws_setting_value(value)}."
            )
        scaled = (
            cure.resource.rpartition(":")[2] if cure.setting == "desiredCount" and cure.previous.isdecimal() else ""
        )
        for target in (each for state in case.observations.accounts for each in state.of("scalable_target")):
            maximum = target.value("MaxCapacity")
            if scaled == target.name and maximum.isdecimal() and int(maximum) < int(cure.previous):
                return Rating(DOUBTFUL, f"Auto scaling would reduce {name} to its maximum of {maximum} tasks again.")
        return Rating(
            SHOWN,
            f"{cure.setting} of {name} is still {format_aws_setting_value(value)}, and restoring it can be undone.",
        )

    def create_operation(self, action: Action, target: AwsTarget) -> RestoreSetting:
        return RestoreSetting(target.aws, target.resource, action)
