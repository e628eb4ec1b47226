"""Replaces the tasks or instances of a service, or reboots a database."""

from incident_commander.fixes.actions.kinds import RestartKind
from incident_commander.fixes.agents.preference import SHOWN, Rating

from ..base import AccountFix, AwsAction


class AwsRestart(AwsAction, RestartKind):
    def rate_effect(self, fix: AccountFix) -> Rating:
        return Rating(SHOWN, f"New instances of {fix.service} would start with its current configuration and secrets.")
