"""Applies a patch that a model wrote to the configuration files of one service."""

from collections.abc import Iterator

from incident_commander.core.base import IncidentId, JsonObject, ServiceName
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.fixes.written import WrittenFix
from incident_commander.core.telemetry import Observations
from incident_commander.fixes.actions.written_action import BlankFix
from incident_commander.fixes.catalogue import ActionSpec

from ..base import HostFix
from ..permitted import ALL_SERVICE_KINDS
from ..units import list_service_units
from ..written import WRITTEN_ARGUMENTS, WrittenHostAction


class HostApplyPatch(WrittenHostAction):
    name = "apply_patch"
    entry = ActionSpec(
        word="written patch",
        verb="Patch the configuration of",
        noun="The patch",
        description="Applies a patch that a model wrote, and a person reviewed, to a service's configuration files.",
        summary="change its configuration as the reviewed patch says",
        addresses=(),
        target_kinds=ALL_SERVICE_KINDS,
        arguments=WRITTEN_ARGUMENTS,
        reversible=True,
        approval_only=True,
        opt_in=True,
        is_written=True,
        effects=(("errors", "down"), ("latency", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=30,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.2,
    )

    def list_blanks(self, incident_id: IncidentId, service: ServiceName, telemetry: Observations) -> Iterator[BlankFix]:
        for unit in self.select_allowing(list_service_units(service, telemetry)):
            fix = WrittenFix(incident_id=incident_id, kind="patch", target=service, units=(unit.step,))
            yield BlankFix(fix, f"Patch the configuration of {unit.reported.name} on {unit.host.name}.")

    def describe_step(self, action: Action, step: HostStep) -> str:
        return f"Patch the configuration of {step.unit}"

    def list_harms(self, action: Action, fix: HostFix, telemetry: Observations) -> tuple[str, ...]:
        return ("The service is reloaded or restarted.",)

    def build_written_request(self, fix: WrittenFix, step: HostStep, *, dry_run: bool) -> JsonObject:
        return fix.model_dump(mode="json", include={"edits"})
