"""Compares the target ports and protocols of a Service with the ports of the pods that it selects."""

from dataclasses import dataclass

from incident_commander.core.kubernetes import KubernetesService, ServicePort
from incident_commander.core.kubernetes.apps import App
from incident_commander.core.texts.wording import join_with_and

from ..kubectl import format_patch_command
from ..ports import list_served_ports, resolve_port_number


@dataclass(frozen=True, slots=True)
class PortMismatch:
    """A port of a Service that does not lead to a port of its pods.

    Attributes:
        field: The field of the Service's port that is wrong.
        value: The value that this field should have.
        is_certain: Whether requests must fail. Otherwise the pods may listen on a port that they do not declare.
    """

    port: ServicePort
    what: str
    field: str
    value: str
    is_certain: bool

    def command(self, service: KubernetesService, index: int) -> str:
        """Return the command that corrects the port, which has this index in the Service."""
        value = int(self.value) if self.value.isdecimal() else self.value
        return format_patch_command(
            service, [{"op": "replace", "path": f"/spec/ports/{index}/{self.field}", "value": value}], "json"
        )


def find_port_mismatch(service: KubernetesService, port: ServicePort, app: App) -> PortMismatch | None:
    """Return how a port of a Service fails to match a workload's pods, or None if it matches."""
    return _wrong_protocol(service, port, app) or _wrong_target(service, port, app)


def resolve_target_port(port: ServicePort, app: App) -> int | None:
    """Return the port of a workload's pods that a Service's port leads to, or None if its name is not declared."""
    return resolve_port_number(port.target_port or port.port, app.template)


def _wrong_protocol(service: KubernetesService, port: ServicePort, app: App) -> PortMismatch | None:
    number = resolve_target_port(port, app)
    declared = (each for container in app.template.spec.every for each in container.ports)
    protocols = {each.protocol for each in declared if each.container_port == number}
    if not protocols or port.protocol in protocols:
        return None
    protocol = min(protocols)
    what = (
        f"Service {service.name} forwards port {port.port} with the protocol {port.protocol}, but {app.name} "
        f"serves port {number} with {protocol}."
    )
    is_certain = (number, protocol) not in _targets(service, app)
    return PortMismatch(port=port, what=what, field="protocol", value=protocol, is_certain=is_certain)


def _wrong_target(service: KubernetesService, port: ServicePort, app: App) -> PortMismatch | None:
    number = resolve_target_port(port, app)
    if number is not None and _may_listen_on(number, app):
        return None
    declared = [each for container in app.template.spec.every for each in container.ports]
    ports = [f"{each.container_port} ({each.name})" if each.name else str(each.container_port) for each in declared]
    offered = f"serves port {join_with_and(ports)}" if ports else "declares no port of that name"
    what = (
        f"Service {service.name} forwards port {port.port} to the target port {port.target_port or port.port}, "
        f"but {app.name} {offered}."
    )
    targets = _targets(service, app)
    unused = [each for each in declared if (each.container_port, each.protocol) not in targets]
    # A Service may also lead to a port that no container declares, such as that of an injected sidecar.
    is_certain = bool(unused) or len(service.spec.ports) == 1
    value = str(unused[0].container_port if unused else port.port)
    return PortMismatch(port=port, what=what, field="targetPort", value=value, is_certain=is_certain)


def _may_listen_on(number: int, app: App) -> bool:
    pods = app.template
    if not pods.main.ports or number in list_served_ports(pods):
        return True
    probes = (probe for container in pods.spec.containers for probe in container.probes.values())
    return any(probe.target and resolve_port_number(probe.target.port, pods) == number for probe in probes)


def _targets(service: KubernetesService, app: App) -> set[tuple[int | None, str]]:
    """Return the ports of a workload's pods that a Service leads to, with their protocols."""
    return {(resolve_target_port(port, app), port.protocol) for port in service.spec.ports}
