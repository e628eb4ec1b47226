"""Defines the base class of the actions on hosts that run a text which a model wrote."""

from abc import abstractmethod
from collections.abc import Sequence

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.arguments import ArgumentSpec, TextArgument
from incident_commander.core.fixes.plan import WRITTEN_ARGUMENT, HostStep, Plan
from incident_commander.core.fixes.written import WrittenFix
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.written_action import WrittenAction
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import PLAUSIBLE, Rating

from .base import HostAction, HostFix
from .units import HostUnit

WRITTEN_ARGUMENTS: dict[str, ArgumentSpec] = {
    WRITTEN_ARGUMENT: TextArgument(type="text", max_length=64, describe="the digest of the text")
}
_NOT_READ = Rating(PLAUSIBLE, "The agents do not read what a model has written.")


class WrittenHostAction(WrittenAction, HostAction[HostFix]):
    no_use = "Only a model can write this fix, and it runs only after its review on the incident's page."

    @abstractmethod
    def build_written_request(self, fix: WrittenFix, step: HostStep, *, dry_run: bool) -> JsonObject:
        """Return the fields with which the probe gets the text."""

    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> tuple[HostFix, ...]:
        return ()

    def plan_written_fix(self, fix: WrittenFix, context: FixContext) -> Plan:
        use = HostFix(service=fix.target, arguments={WRITTEN_ARGUMENT: fix.content_digest()}, steps=fix.units)
        return self.plan_fix(use, context)

    def rate_recovery(self, fix: HostFix, case: Case) -> Rating:
        return _NOT_READ

    def rate_feasibility(self, fix: HostFix, case: Case) -> Rating:
        return _NOT_READ
