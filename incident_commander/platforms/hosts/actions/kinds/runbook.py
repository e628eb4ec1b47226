"""Runs a runbook of a service on its hosts. It can be proposed only if the host's policy file says so."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from incident_commander.core.base import JsonObject
from incident_commander.core.diagnosis.findings import Defect, DefectFix
from incident_commander.core.fixes.plan import Action, Argument, HostStep, Plan
from incident_commander.core.fixes.runbooks import format_parameter_values, parse_parameter_values
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.runbooks import (
    RunbookPlanner,
    explain_invalid_values,
)
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from ..base import HostAction, apply_to_defect, mark_blocked
from ..runbook_offers import RunbookOffer, list_missing_runbooks, list_runbook_offers
from ..units import HostUnit, list_host_units


class HostRunbook(RunbookPlanner, HostAction[RunbookOffer]):
    def select_allowing(self, units: Iterable[HostUnit]) -> list[HostUnit]:
        return list(units)  # A host allows each runbook by listing it.

    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[RunbookOffer]:
        """Yield the runbooks, beginning with the shipped ones that would fit but are not enabled."""
        for unit in units:
            for offer in list_missing_runbooks(unit):
                place = f"[service {unit.reported.name}] in the host probe's policy file on {unit.host.name}"
                yield mark_blocked(offer, f"Add {offer.runbook.name} to `runbooks` under {place}.")
        for offer in list_runbook_offers(units):
            hosts = join_with_and(list(dict.fromkeys(unit.host.name for unit in offer.units)))
            place = f"[runbook {offer.runbook.name}] in the host probe's policy file on {hosts}"
            yield from _add_defect(offer, telemetry).list_examples(telemetry, f"Add `propose = yes` under {place}.")

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> RunbookOffer | None:
        units = (unit for unit in list_host_units(telemetry) if unit.host.name == cure.resource)
        values = parse_parameter_values(cure.current)
        for offer in list_runbook_offers(unit for unit in units if unit.reported.name == cure.previous):
            if offer.runbook.name == cure.setting and not explain_invalid_values(offer.runbook, values):
                return apply_to_defect(replace(offer.set_values(values), cures=(cure,)), defect)
        return None

    def select_for_order(self, action: Action, telemetry: Observations) -> RunbookOffer | None:
        """Return the runbook that an order means. It need not name the only one."""
        own = [fix for fix in self.list_candidates(action.target, telemetry) if fix.service == action.target]
        names = list(dict.fromkeys(fix.runbook.name for fix in own if not fix.refusal))
        wanted = action.arguments.get("name", names[0] if len(names) == 1 else None)
        fix = next((fix for fix in own if fix.runbook.name == wanted), None)
        if names and wanted not in names:
            choice = f"{self.name} of {action.target}: the argument 'name' must be one of {join_with_and(names)}"
            raise OutOfBounds(fix.refusal if fix else choice)
        return fix and fix.set_ordered_values(action)

    def find_unnamed_loss(self, ordered: Action, resolved: Action) -> dict[str, Argument]:
        """Require the session of the shipped runbook that ends one. What a team's runbook destroys is unknown."""
        is_named = "session" in parse_parameter_values(ordered.arguments.get("parameters"))
        return resolved.arguments if resolved.arguments["name"] == "end-blocking-session" and not is_named else {}

    def plan_fix(self, fix: RunbookOffer, context: FixContext) -> Plan:
        action, name = self.build_runbook_action(fix, context.catalogue), fix.runbook.name
        if not (units := fix.select_units()):
            raise OutOfBounds(f"no host of {fix.service} lists all of these values for the runbook {name}")
        action = action.updated({"hosts": tuple(unit.step.updated({"runbook": name}) for unit in units)})
        cure = DefectFix(
            action=self.name,
            resource=units[0].host.name,
            setting=name,
            previous=units[0].reported.name,
            current=format_parameter_values(fix.values),
        )
        is_order = context.fault is None
        plan = self.build_plan(action, replace(fix, cures=() if is_order else fix.cures or (cure,)), context)
        return plan.updated({"reversible": fix.runbook.undo not in ("", "impossible")})

    def describe(self, action: Action) -> str:
        return HostAction.describe(self, action) if action.hosts else super().describe(action)

    def describe_step(self, action: Action, step: HostStep) -> str:
        return super().describe(action.updated({"arguments": {**action.arguments, "name": step.runbook}}))

    def describe_disruption(self, target: str, host_names: tuple[str, ...] = ()) -> str:
        return ""  # The runbook's own description says what it does.

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        """Return only the runbook's name unless it is described, because the probe of version 0.5 takes no more."""
        request: JsonObject = {"runbook": step.runbook}
        if values := parse_parameter_values(action.arguments.get("parameters")):
            request["values"] = {**values}
        if action.runbook and action.runbook.version:
            request["version"] = action.runbook.version
        return request

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action | None:
        undo = super().build_undo(action, catalogue)
        if undo is None:
            return None
        return undo.updated(
            {"hosts": tuple(step.updated({"runbook": undo.arguments["name"]}) for step in action.hosts)}
        )


def _add_defect(fix: RunbookOffer, telemetry: Observations) -> RunbookOffer:
    """Return a runbook with the defect that it may end. It then also concerns the callers of its service."""
    from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

    from ..evidence import list_host_defects

    reading = build_incident_reading(telemetry)
    defect = next(filter(fix.may_end, list_host_defects(reading)), None)
    callers = reading.graph.dependents(fix.service) if defect else ()
    return replace(fix, measured=defect, concerns=(*fix.concerns, *callers))
