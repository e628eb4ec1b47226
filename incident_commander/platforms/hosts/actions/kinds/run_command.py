"""Runs a short script that a model wrote, for one service on one host."""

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


class HostRunCommand(WrittenHostAction):
    name = "run_command"
    entry = ActionSpec(
        word="written command",
        verb="Run a command for",
        noun="The command",
        description="Runs a short script that a model wrote, and a person reviewed, for one service on one host.",
        summary="run the reviewed command",
        addresses=(),
        target_kinds=ALL_SERVICE_KINDS,
        arguments=WRITTEN_ARGUMENTS,
        reversible=False,
        approval_only=True,
        opt_in=True,
        is_written=True,
        effects=(("errors", "down"), ("latency", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=30,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.3,
    )

    def list_blanks(self, incident_id: IncidentId, service: ServiceName, telemetry: Observations) -> Iterator[BlankFix]:
        for unit in self.select_allowing(list_service_units(service, telemetry)):
            fix = WrittenFix(incident_id=incident_id, kind="command", target=service, units=(unit.step,))
            yield BlankFix(fix, f"Run a command for {unit.reported.name} on {unit.host.name}.")

    def describe_step(self, action: Action, step: HostStep) -> str:
        return f"Run a command for {step.unit}"

    def list_harms(self, action: Action, fix: HostFix, telemetry: Observations) -> tuple[str, ...]:
        return ("A command cannot be undone.",)

    def build_written_request(self, fix: WrittenFix, step: HostStep, *, dry_run: bool) -> JsonObject:
        return fix.model_dump(mode="json", include={"script", "limits"})
