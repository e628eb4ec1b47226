"""Builds the example of a fix with which the policy and the gate are asked what they would decide."""

from datetime import datetime

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.fixes.plan import ActionName, Argument, Plan
from incident_commander.core.incident import TEST_SOURCE, Incident

from ..catalogue import Catalogue
from .targets import FixUse

EXAMPLE_INCIDENT = IncidentId("example")
_ANY = "1"
"""The value of each text that a real plan would take from its diagnosis. Some texts must be numbers."""


def build_example_incident(service: ServiceName, now: datetime) -> Incident:
    """Return a real incident of a service whose cause is confirmed."""
    return Incident(
        id=EXAMPLE_INCIDENT,
        title="Example",
        status="open",
        severity="high",
        verdict="confirmed",
        services=(service,),
        sources=(TEST_SOURCE,),
        clock="wall",
        began_at=now,
        opened_at=now,
    )


def build_example_plan(name: ActionName, service: ServiceName, use: FixUse, catalogue: Catalogue) -> Plan:
    """Return a plan that runs an action on a service, with its default arguments."""
    spec = catalogue[name]
    cure = DefectFix(action=name, resource=_ANY, setting=_ANY, previous=_ANY, current=_ANY)
    if spec.cure_only:
        action = catalogue.build_restore_action(service, cure)
    else:
        texts = (key for key, argument in spec.arguments.items() if argument.type == "text" and not argument.optional)
        arguments: dict[str, Argument] = dict.fromkeys(texts, _ANY)
        action = catalogue.action(name, service, {**arguments, **use.arguments}).updated({"hosts": use.hosts})
    return catalogue.build_plan(action, "", cure=cure if spec.cure_only or use.is_for_any_kind else None)
