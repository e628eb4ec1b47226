"""Runs a runbook of a service on its hosts. It can be proposed only if the host's policy file says so."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, Argument, HostStep, Plan
from incident_commander.core.fixes.runbooks import RunbookDescription, format_parameter_values, parse_parameter_values
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.actions.platform_action import CandidatePlan, FixContext, PlanOrReason
from incident_commander.fixes.actions.runbooks import (
    RunbookFix,
    RunbookPlanner,
    Values,
    build_runbook_arguments,
    choose_ordered_runbook,
    explain_invalid_values,
    find_only_values,
    find_runbook_proof,
)
from incident_commander.fixes.catalogue import Catalogue, OutOfBounds

from ..base import HostAction, HostFix
from ..runbook_offers import RunbookOffer, find_missing_runbook, list_runbook_offers
from ..units import HostUnit, list_host_units, list_service_units


@dataclass(frozen=True, kw_only=True)
class HostRunbookFix(HostFix, RunbookFix):
    """A runbook with the instances that allow its values."""


class HostRunbook(RunbookPlanner, HostAction[HostRunbookFix]):
    def select_allowing(self, units: Iterable[HostUnit]) -> list[HostUnit]:
        return [unit for unit in units if unit.reported.runbooks]

    def list_candidates(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[HostRunbookFix]:
        """Yield the team's runbooks for the faults that are measured. A shipped runbook is a defect's cure."""
        for offer in list_runbook_offers(units):
            if proof := find_runbook_proof(offer.runbook, offer.service, telemetry):
                fix = _build_fix(offer, find_only_values(offer.runbook), telemetry)
                yield replace(fix, sign=proof.sentence, since=convert_epoch_to_utc(proof.since))

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> HostRunbookFix | None:
        units = (unit for unit in list_host_units(telemetry) if unit.host.name == cure.resource)
        values = parse_parameter_values(cure.current)
        for offer in list_runbook_offers(unit for unit in units if unit.reported.name == cure.previous):
            if offer.runbook.name == cure.setting and not explain_invalid_values(offer.runbook, values):
                return replace(
                    _build_fix(offer, values, telemetry), sign=defect.what, since=defect.since, defect=defect
                )
        return None

    def plan_defect_fix(self, defect: Defect, cure: DefectFix, context: FixContext) -> PlanOrReason:
        try:
            return super().plan_defect_fix(defect, cure, context)
        except OutOfBounds as error:
            return str(error)

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[PlanOrReason]:
        for fix in self.list_candidates(list_service_units(cause.service, context.telemetry), context.telemetry):
            try:
                if cause.fault in fix.runbook.fixes:
                    yield self.plan_fix(fix, context)
            except OutOfBounds as error:
                yield str(error)

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Yield the runbooks of a service or of a host's services, and those that end a defect in a dependency."""
        from incident_commander.diagnosis.call_graph import build_call_graph
        from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

        from ..evidence import list_host_defects

        telemetry = context.telemetry
        own = [unit for unit in list_host_units(telemetry) if service in (unit.service, unit.host.component)]
        yield from self._offer_missing(own, context)
        described = [unit for unit in list_host_units(telemetry) if unit.reported.described_runbooks]
        if not described:
            return
        blamed = {unit.service for unit in own}
        related = blamed.union(build_call_graph(telemetry).dependencies(service))
        defects = list(list_host_defects(build_incident_reading(telemetry)))
        for offer in list_runbook_offers(unit for unit in described if unit.service in related):
            defect = next(filter(offer.may_end, defects), None)
            if offer.service in blamed or defect:
                candidates = self.offer_runbook(offer.runbook, partial(self._plan, offer, context), context.fault)
                yield from (replace(candidate, defect=defect) for candidate in candidates)

    def plan_order(self, action: Action, context: FixContext) -> Plan | None:
        offers = list_runbook_offers(list_service_units(action.target, context.telemetry))
        listed = {(other.service, other.runbook.name) for other in context.telemetry.topology.runbooks}
        if not offers or (action.listed_target, action.arguments.get("name")) in listed:  # The resources file wins.
            return None
        name = choose_ordered_runbook(action, list(dict.fromkeys(offer.runbook.name for offer in offers)))
        offer = next(offer for offer in offers if offer.runbook.name == name)
        values = find_only_values(offer.runbook) | parse_parameter_values(action.arguments.get("parameters"))
        return self._plan(offer, context, values).updated({"cure": None})

    def find_unnamed_loss(self, ordered: Action, resolved: Action) -> dict[str, Argument]:
        """Require the session of the shipped runbook that ends one. What a team's runbook destroys is unknown."""
        is_named = "session" in parse_parameter_values(ordered.arguments.get("parameters"))
        return resolved.arguments if resolved.arguments["name"] == "end-blocking-session" and not is_named else {}

    def plan_fix(self, fix: HostRunbookFix, context: FixContext) -> Plan:
        action = self.build_runbook_action(fix, context.catalogue)
        if not fix.units:
            raise OutOfBounds(f"no host of {fix.service} lists all of these values for the runbook {fix.runbook.name}")
        action = action.updated(
            {"hosts": tuple(unit.step.updated({"runbook": fix.runbook.name}) for unit in fix.units)}
        )
        plan = self.build_plan(action, fix, context, f"{self.describe(action)}.", self.build_defect_fix(fix))
        return plan.updated({"reversible": fix.runbook.undo not in ("", "impossible")})

    def build_defect_fix(self, fix: HostRunbookFix) -> DefectFix:
        unit, values = fix.units[0], format_parameter_values(fix.values)
        return DefectFix(
            action=self.name,
            resource=unit.host.name,
            setting=fix.runbook.name,
            previous=unit.reported.name,
            current=values,
        )

    def describe(self, action: Action) -> str:
        return HostAction.describe(self, action) if action.hosts else super().describe(action)

    def describe_step(self, action: Action, step: HostStep) -> str:
        return super().describe(action.updated({"arguments": {**action.arguments, "name": step.runbook}}))

    def describe_disruption(self, target: str, host_names: tuple[str, ...] = ()) -> str:
        return ""  # The runbook's own description says what it does.

    def explain_closed(self, action: Action) -> str:
        section, hosts = f"[runbook {action.arguments['name']}]", join_with_and(action.host_names)
        return f"Add `propose = yes` under {section} in the host probe's policy file on {hosts}."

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

    def _plan(self, offer: RunbookOffer, context: FixContext, values: Values) -> Plan:
        return self.plan_fix(_build_fix(offer, values, context.telemetry), context)

    def _offer_missing(self, units: Sequence[HostUnit], context: FixContext) -> Iterator[CandidatePlan]:
        """Yield the shipped runbooks that would fit the fault, but are not enabled."""
        for unit in units:
            if name := find_missing_runbook(unit, context.fault):
                plan = self._plan(RunbookOffer(RunbookDescription(name=name), (unit,)), context, {})
                place = f"[service {unit.reported.name}] in the host probe's policy file on {unit.host.name}"
                yield CandidatePlan(plan, blocked_by=f"Add {name} to `runbooks` under {place}.")


def _build_fix(offer: RunbookOffer, values: Values, telemetry: Observations) -> HostRunbookFix:
    return HostRunbookFix(
        service=offer.service,
        sign=offer.units[0].state_text,
        since=telemetry.window.start,
        arguments=build_runbook_arguments(offer.runbook, values),
        units=offer.select_units(values),
        runbook=offer.runbook,
        values=values,
        others=offer.units[0].reported.described_runbooks,
    )
