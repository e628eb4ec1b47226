"""Finds the ports on which a pod is known to listen. A pod may also listen on ports that it does not declare."""

import re

from incident_commander.core.kubernetes import PodTemplate

_LISTEN_PORT_VARIABLE = re.compile(r"((SERVER|HTTP|GRPC|LISTEN|APP|MANAGEMENT_SERVER|METRICS|HEALTH|ADMIN)_)?PORT")


def list_served_ports(pod: PodTemplate) -> set[int]:
    """Return the ports that a pod's containers declare or set in variables such as `HTTP_PORT`."""
    declared = {port.container_port for container in pod.spec.every for port in container.ports}
    variables = (each for container in pod.spec.every for each in container.env)
    return declared | {
        int(each.value) for each in variables if each.value.isdecimal() and _LISTEN_PORT_VARIABLE.fullmatch(each.name)
    }


def resolve_port_number(port: int | str, pod: PodTemplate) -> int | None:
    """Resolve a port name or number to a number. Return None if no container declares the name."""
    if isinstance(port, int) or port.isdecimal():
        return int(port)
    for container in pod.spec.every:
        for declared in container.ports:
            if declared.name == port:
                return declared.container_port
    return None
