"""Offers the actions on AWS to the agents."""

from typing import TYPE_CHECKING, cast

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.action_classes import load_platform_actions
from incident_commander.core.fixes.plan import ActionName
from incident_commander.fixes.actions.platform_fixes import PlatformFixes

if TYPE_CHECKING:  # Loading the actions loads the platform's client, which only its own defects need.
    from .actions.base import AwsAction


class AwsFixes(PlatformFixes):
    def list_actions(self) -> "dict[ActionName, AwsAction]":
        return cast("dict[ActionName, AwsAction]", load_platform_actions("aws"))

    def owns_defect(self, defect: Defect) -> bool:
        return bool(defect.account)
