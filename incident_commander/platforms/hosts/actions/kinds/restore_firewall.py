"""Undoes a recorded change of the firewall, on each host where the same change blocks measured traffic."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Action, Check, HostStep
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.wording import join_with_and
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.fixes.catalogue import ActionSpec, TextArgument

from ..base import HostAction, HostFix
from ..units import HostUnit

if TYPE_CHECKING:
    from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading

    from ...defects.firewall_remedies import FirewallRemedy

MAX_ARGUMENT_CHARACTERS = 700
"""It is enough for a chain's name and the longest rule that the probe can put back."""


@dataclass(frozen=True, kw_only=True)
class FirewallFix(HostFix):
    """The undoing of a change, with one remedy for each of its `units`."""

    remedies: tuple[FirewallRemedy, ...]


class HostRestoreFirewall(HostAction[FirewallFix]):
    name = "restore_firewall"
    removes_cause = True
    undoes_change = True
    frees_shared_resource = True  # A change that blocks all of a host's services is attributed to the host.
    no_use = "No recorded change of a firewall blocks the traffic of {component}."
    entry = ActionSpec(
        word="restore the firewall",
        verb="Undo a firewall change for",
        noun="Undoing the firewall change",
        description="Undoes a recorded change of a firewall rule, of a set, or of a chain's order or policy.",
        summary="undo the firewall change that blocks measured traffic",
        addresses=(),
        cures="A change of a host's firewall that blocks traffic within the system, or from a service's usual clients.",
        target_kinds=("edge", "api", "worker", "database", "cache", "queue", "storage", "unknown"),
        arguments={
            "change": TextArgument(
                type="text",
                optional=True,
                max_length=MAX_ARGUMENT_CHARACTERS,
                describe="the chain or set with its rule or addresses, if several changes block the service's traffic",
            )
        },
        reversible=True,
        approval_only=True,
        opt_in=True,
        effects=(("errors", "down"), ("latency", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=60,
        max_per_hour=4,
        disturbs=0.0,
        takes_seconds=60,
        risk=0.1,
    )

    def list_fixes(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[FirewallFix]:
        """Yield the fixes. Each concerns both ends of the blocked traffic, their machines and their victims."""
        from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading

        from ..evidence import list_host_defects

        reading = build_incident_reading(telemetry)
        fixes = list(_list_undos(units, reading))
        defects = [defect for defect in list_host_defects(reading) if defect.check == "firewalled"] if fixes else []
        fixes = [replace(fix, measured=_find_defect(fix, defects)) for fix in fixes]
        # A change that blocks several services has a fix for each. They all do the same, so a component gets only one.
        taken = {(fix.cures[0], fix.service) for fix in fixes if fix.measured}
        for fix in fixes:
            machines = (unit.host.component for unit in fix.units)
            around = (*reading.graph.dependents(fix.service), *machines, *fix.remedies[0].peers) if fix.measured else ()
            others = [name for name in around if (fix.cures[0], name) not in taken]
            taken.update((fix.cures[0], name) for name in others)
            yield replace(fix, concerns=(fix.service, *others) if fix.measured else ())

    def build_checks(self, action: Action, fix: FirewallFix, context: FixContext) -> tuple[Check, ...]:
        """Dropped packets leave no trace in their target, so the checks may have to read other services' symptoms."""
        peers = fix.remedies[0].peers
        alerting = [alert.service for alert in context.telemetry.alerts if alert.service]
        likely = (*fix.remedies[0].services, *context.relieved, *(name for name in alerting if name in peers))
        checks = super().build_checks(action, fix, replace(context, relieved=likely))
        return checks or super().build_checks(action, fix, replace(context, relieved=(*likely, *alerting)))

    def describe_step(self, action: Action, step: HostStep) -> str:
        edit = step.firewall
        if edit is None:
            return f"{self.spec.verb} {action.target}"
        if edit.chain_part == "order":
            order = "Return to the changed order" if edit.is_undo else "Restore the earlier order"
            return f"{order} of the rules in the firewall chain {edit.chain}"
        if edit.chain_part == "policy":
            return f"Set the policy of the firewall chain {edit.chain} to {'drop' if edit.is_undo else 'accept'}"
        if not edit.set_name:
            return f"{'Remove' if edit.was_added != edit.is_undo else 'Put back'} the firewall rule {edit.rule}"
        if edit.was_added == edit.is_undo:
            return f"Put {join_with_and(edit.elements)} back into the firewall set {edit.set_name}"
        return f"Remove {join_with_and(edit.elements)} from the firewall set {edit.set_name}"

    def list_harms(self, action: Action, fix: FirewallFix, telemetry: Observations) -> Iterator[str]:
        yield from (remedy.warnings[0] for remedy in fix.remedies)
        for remedy in fix.remedies:
            yield from remedy.warnings[1:]

    def rate_recovery(self, fix: FirewallFix, case: Case) -> Rating:
        return Rating(SHOWN, f"The firewall would let the traffic of {fix.service} pass. {fix.remedies[0].evidence}")

    def rate_feasibility(self, fix: FirewallFix, case: Case) -> Rating:
        return Rating(SHOWN, f"{fix.remedies[0].host} reverts the fix by itself if the server can no longer reach it.")

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        edit = step.firewall
        return edit.model_dump(mode="json", include={"change", "elements", "is_undo"}) if edit else {}


def _list_undos(units: Sequence[HostUnit], reading: IncidentReading) -> Iterator[FirewallFix]:
    from ...defects.readers import list_blocking_changes

    changes = {change.reference: change for change in reading.telemetry.changes}
    alike: defaultdict[tuple[ServiceName, str], dict[str, tuple[HostUnit, FirewallRemedy]]] = defaultdict(dict)
    for remedy in list_blocking_changes(reading.telemetry, reading.period) if units else ():
        for unit in units:
            is_blocked = unit.host.name == remedy.host and unit.service in remedy.services
            if is_blocked and remedy.covers_unit(unit.reported):
                alike[unit.service, _name_change(remedy)][remedy.host] = unit, remedy
    for (service, change), by_host in alike.items():
        own_units, remedies = zip(*by_host.values(), strict=True)
        yield FirewallFix(
            service=service,
            sign=f"A change of the firewall of {remedies[0].host} blocks the traffic of {service}.",
            since=remedies[0].change.earliest,
            arguments={"change": change},
            cures=tuple(remedy.cure for remedy in remedies),
            change=changes.get(remedies[0].change.reference_on(remedies[0].host)),
            units=own_units,
            steps=tuple(unit.step.updated({"firewall": remedy.edit}) for unit, remedy in by_host.values()),
            remedies=remedies,
        )


def _find_defect(fix: FirewallFix, defects: Sequence[Defect]) -> Defect | None:
    """Return the blocked traffic of a fix's service or machine, unless it has another cure."""
    own = (
        defect for defect in defects if defect.service in (fix.service, *(unit.host.component for unit in fix.units))
    )
    return next((defect for defect in own if not defect.cures or fix.cures[0] in defect.cures), None)


def _name_change(remedy: FirewallRemedy) -> str:
    edit = remedy.edit
    name = f"{edit.set_name or remedy.change.chain} {edit.rule or edit.chain_part or ', '.join(edit.elements)}"
    return shorten_text(name, MAX_ARGUMENT_CHARACTERS)
