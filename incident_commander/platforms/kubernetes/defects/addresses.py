"""Reads the addresses of other services from the environment variables of a pod."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from incident_commander.core.kubernetes import Container, PodTemplate

_NAMES_ADDRESS = re.compile(r"host|addr|url|uri|endpoint|server|broker|dsn|upstream", re.IGNORECASE)
_ADDRESS = re.compile(r"(?:^|//+|[@,])([a-z][a-z0-9.-]*)(?::(\d{1,5}))?(?=$|[/,?])")
_HOST_SUFFIX = re.compile(r"HOST(NAME)?$")
_NOT_A_DEPENDENCY = re.compile(
    r"allowed|listen|bind|advertis|(https?|no|all)_proxy|(^|_)(name|mode|type|scheme|prefix|user\w*|id)$", re.I
)
"""Matches variables that look like addresses, but describe the process itself or do not contain a host."""


@dataclass(frozen=True, slots=True)
class CalledAddress:
    """A host that a container is configured to call.

    Attributes:
        port: The port, or 0 if none is configured.
        port_variable: The environment variable that contains the port.
    """

    container: str
    variable: str
    value: str
    host: str
    port: int
    port_variable: str

    def __str__(self) -> str:
        return f"{self.host}:{self.port}" if self.port else self.host

    @property
    def host_pattern(self) -> re.Pattern[str]:
        """A pattern that finds the host in a log line, but not as a part of another name."""
        return re.compile(rf"(?<![\w.-]){re.escape(self.host)}(?![\w-])")

    def service(self, namespace: str) -> tuple[str, str]:
        """Return the namespace and name of the Service that the host refers to, assuming that it is in the cluster."""
        labels = self.host.removesuffix(".").split(".")
        if "svc" in labels[2:]:
            svc_index = labels.index("svc", 2)
            return labels[svc_index - 1], labels[svc_index - 2]
        return (labels[1], labels[0]) if len(labels) == 2 else (namespace, self.host)


def find_pod_addresses(template: PodTemplate) -> Iterator[CalledAddress]:
    """Yield the addresses in a pod's environment variables.

    A variable such as `DB_HOST` takes its port from `DB_PORT`.
    """
    for container in template.spec.every:
        yield from _addresses_of(container)


def _addresses_of(container: Container) -> Iterator[CalledAddress]:
    values = {variable.name: variable.value for variable in container.env}
    for name, value in values.items():
        if not _may_hold_address(name, value):
            continue
        sibling = _HOST_SUFFIX.sub("PORT", name)
        for host, port in _ADDRESS.findall(value):
            has_separate_port = not port and values.get(sibling, "").isdecimal()
            yield CalledAddress(
                container=container.name,
                variable=name,
                value=value,
                host=host,
                port=int(values[sibling]) if has_separate_port else int(port or 0),
                port_variable=sibling if has_separate_port else name,
            )


def _may_hold_address(name: str, value: str) -> bool:
    if _NOT_A_DEPENDENCY.search(name):
        return False
    return ":" in value or _NAMES_ADDRESS.search(name) is not None
