"""Lists the fields that can be changed for a component, and selects the few that a model is offered."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Self

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import Argument
from incident_commander.core.kubernetes import ManagedObject, PodTemplate, Workload
from incident_commander.core.kubernetes.revisions import list_workload_revisions
from incident_commander.core.telemetry import Change
from incident_commander.fixes.actions.platform_action import FixCandidate
from incident_commander.fixes.catalogue import OutOfBounds

from ..defects.view import InspectedCluster
from .fields import FIELD_MANAGER, TEMPLATE, read_template_fields
from .options import ChangeOption, list_field_options
from .sources import find_stranded_pods
from .values import format_field_number, parse_field_number

MAX_OFFERED_FIELDS = 16
"""How many fields of one cluster are offered for a component. Each costs the model about 100 tokens."""


@dataclass(frozen=True, kw_only=True)
class FieldOffer(FixCandidate):
    """The change of one field. The value in its arguments is an example until one is set.

    Attributes:
        offered: The option with only the values that a model may choose, or None if a model is not offered the field.
        patient: The service that must recover, and has the `measured` defect. If the field is that of a node's agent,
            this is another service.
    """

    option: ChangeOption
    offered: ChangeOption | None
    patient: ServiceName

    def set_values(self, values: Mapping[str, Argument]) -> Self:
        value = values["value"]
        text = value if isinstance(value, str) else format_field_number(self.option.rule.type, round(value))
        if refusal := self.option.explain_refusal(text):
            raise OutOfBounds(refusal)
        return super().set_values({"value": text})


def list_field_offers(
    blamed: ServiceName, cluster: InspectedCluster, defects: Sequence[Defect], changes: Sequence[Change]
) -> list[FieldOffer]:
    """Return the fields of a component, of the workloads whose defects it suffers from, and of its missing agents."""
    causes = (defect.service for defect in defects if blamed in (*defect.affected, defect.object.rpartition("/")[2]))
    services = dict.fromkeys((blamed, *causes))
    pairs = {(option.resource, option.path): (option, patient) for option, patient in _list_agents(blamed, cluster)}
    for service in services:
        for option in list_field_options(cluster, service):
            pairs.setdefault((option.resource, option.path), (option, service))
    offers, room = [], MAX_OFFERED_FIELDS
    # A listed value exists only where something differs, while nearly every number can be raised.
    for option, patient in sorted(pairs.values(), key=lambda pair: pair[0].rule.is_number):
        offered = _spare_response(_keep_capacity(option), changes) if room and option.suits_pods else None
        room -= 1 if offered else 0
        own = [defect for defect in defects if defect.service == patient]
        about_object = (defect for defect in own if defect.object == option.resource)
        measured = next(about_object, own[0] if own else None)
        offers.append(
            FieldOffer(service=option.service, option=option, offered=offered, patient=patient, measured=measured)
        )
    return offers


def _list_agents(blamed: ServiceName, cluster: InspectedCluster) -> Iterator[tuple[ChangeOption, ServiceName]]:
    """Yield the tolerations of each DaemonSet that is missing where pods fail, with the service of those pods."""
    for agent in cluster.apps:
        stranded = find_stranded_pods(agent, cluster)
        patient = next((app for app, node in stranded if blamed in (agent.service, app.service, node.name)), None)
        if patient is not None:
            options = list_field_options(cluster, agent.service)
            yield from ((option, patient.service) for option in options if option.rule.type == "tolerations")


def _keep_capacity(option: ChangeOption) -> ChangeOption:
    """Return an option that lowers replicas or requests only if there is no room for some of the pods."""
    if option.rule.type not in ("replicas", "memory", "cpu") or option.has_unplaced_pods:
        return option
    present = parse_field_number(option.rule.type, option.current)
    return replace(option, numbers=range(max(option.numbers.start, int(present) + 1), option.numbers.stop))


def _spare_response(option: ChangeOption, changes: Sequence[Change]) -> ChangeOption | None:
    """Return an option that cannot undo what a responder did to the field, or None if every value would."""
    if not option.numbers and not option.choices:
        return None
    if not option.path.startswith(TEMPLATE):
        may_stop_traffic = not option.rule.is_number or option.current == "0"
        return None if may_stop_traffic and _was_edited_in_response(option) else option
    before = _read_value_before_response(option, changes)
    if before in (None, option.current):
        return option
    if not option.rule.is_number:
        return None
    kind, numbers = option.rule.type, option.numbers
    present = parse_field_number(kind, option.current)
    if present > parse_field_number(kind, before or ""):
        numbers = range(max(numbers.start, int(present) + 1), numbers.stop)
    else:
        numbers = range(numbers.start, min(numbers.stop, int(present)))
    return replace(option, numbers=numbers) if numbers else None


def _was_edited_in_response(option: ChangeOption) -> bool:
    item, symptoms = option.place.item, option.place.cluster.first_symptoms
    managers = item.metadata.managed_fields if isinstance(item, ManagedObject) else ()
    edits = (entry.time for entry in managers if entry.subresource != "status" and entry.manager != FIELD_MANAGER)
    return any(symptoms.before(time.timestamp(), [option.service]) is not None for time in edits if time)


def _read_value_before_response(option: ChangeOption, changes: Sequence[Change]) -> str | None:
    """Return the field's value before the first rollout that followed the symptoms, or None if there was none."""
    place = option.place
    if place.app is None or not isinstance(place.item, Workload):
        return None
    own = (change for change in changes if change.service == option.service)
    responses = {change.reference for change in own if place.cluster.first_symptoms.precede(change)}
    revisions = list_workload_revisions(place.item, place.app.stored)
    first = next((index for index, revision in enumerate(revisions) if revision.reference in responses), 0)
    if not first:
        return None
    template = PodTemplate.model_validate(revisions[first - 1].template)
    field = read_template_fields(place.item.kind, template).get(option.path)
    return field.text if field else None
