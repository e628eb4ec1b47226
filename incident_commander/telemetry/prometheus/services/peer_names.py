"""Finds the service that a client library calls, from an address such as `ledger.shop.svc:8080` or an RPC interface."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.telemetry import FormerName

from .label_roles import load_label_roles
from .survey import CLIENT_METRIC, RPC_LABELS, RPC_SERVER_METRIC, Labels, SeriesSurvey, SurveyedSeries

_GRPC_RESOLVER = re.compile(r"^(?:dns|xds|passthrough|kubernetes):///")
_PUBLIC_DOMAIN = re.compile(r".+\.(?:com|net|org|io|info|biz|cloud|[a-z]{2})")
_BUILT_IN_INTERFACES = ("grpc.", "opentelemetry.")
"""The prefixes of interfaces for health checks and telemetry, which are no dependencies."""
_POD_OF_SET = re.compile(r"-[0-9]+$")
_HEADLESS = re.compile(r"-(?:headless|hl)$")


class PeerNames:
    """Resolves the host names that clients use: those of Kubernetes, Cloud Map, Consul and Docker Swarm."""

    def __init__(self, draft: TopologyDraft, survey: SeriesSurvey, parts: tuple[FormerName, ...]) -> None:
        self._draft = draft
        self._own_domains = {Address.of(each.target[1]).host.partition(".")[2] for each in survey.targets}
        self._own_domains |= {find_series_namespace(each.labels) for each in (*survey.targets, *survey.senders)}
        self._parts: dict[str, set[ServiceName]] = defaultdict(set)
        for each in parts:
            self._parts[each.name].add(each.service)

    def service_at(self, text: str, namespace: str, reason: str) -> ServiceName | None:
        """Return the service that a client in a namespace reaches at an address, or None if it is unknown."""
        text = _GRPC_RESOLVER.sub("", text)
        address = Address.of(text)
        for name, place in _names_in(address.host, namespace):
            if f"{name}-{place}" in self._parts.get(name, ()):
                return ServiceName(f"{name}-{place}")
        if self._is_foreign(address.host):
            return self._foreign_server(text, reason)
        # In Consul's `v2.orders.service.consul`, the first word is a tag that another service may be named after.
        exact = self._draft.find_service(text) or self._draft.find_service(f"{address.host}:{address.port}")
        by_name = (
            self._draft.find_service(name) for name, _ in _names_in(address.host, namespace) if name != address.name
        )
        return exact or next(filter(None, by_name), None) or self._draft.service_at(text, reason)

    def _is_foreign(self, host: str) -> bool:
        is_in_cluster = "svc" in host.split(".")
        return bool(_PUBLIC_DOMAIN.fullmatch(host)) and not is_in_cluster and _domain(host) not in self._own_domains

    def _foreign_server(self, text: str, reason: str) -> ServiceName | None:
        """Return the service at a public address. The host `api.stripe.com` is not the service that is named `api`."""
        address, draft = Address.of(text), self._draft
        if known := draft.find_service(text) or draft.find_service(address.host):
            return known
        found = draft.service_at(text, reason)
        is_namesake = (
            found is not None and found == draft.find_service(address.name) and not draft.services[found].program
        )
        return None if is_namesake else found


def find_rpc_calls(
    reports: Iterable[tuple[ServiceName, SurveyedSeries]],
) -> Iterator[tuple[ServiceName, ServiceName, str]]:
    """Yield the caller, the callee and the interface of each RPC whose interface only one service offers."""
    servers: dict[str, set[ServiceName]] = defaultdict(set)
    clients: dict[tuple[ServiceName, str], None] = {}
    for service, sample in reports:
        interface = next(filter(None, map(sample.labels.get, RPC_LABELS)), "")
        if not interface or interface.startswith(_BUILT_IN_INTERFACES):
            continue
        if CLIENT_METRIC.fullmatch(sample.name):
            clients[service, interface] = None
        elif RPC_SERVER_METRIC.fullmatch(sample.name):
            servers[interface].add(service)
    for client, interface in clients:
        if len(servers[interface]) == 1:
            yield client, min(servers[interface]), interface


def find_series_namespace(labels: Labels) -> str:
    """Return the namespace of a series. OpenTelemetry puts it in front of the job."""
    job = labels.get("exported_job") or labels.get("job", "")
    return next(filter(None, map(labels.get, load_label_roles().namespaces)), job.rpartition("/")[0])


def _domain(host: str) -> str:
    return host.partition(".")[2]


def _names_in(host: str, namespace: str) -> Iterator[tuple[str, str]]:
    """Yield each service name and namespace that a host name can mean, the most likely first."""
    words = host.removeprefix("tasks.").split(".")
    if "svc" in words[2:]:
        at = words.index("svc", 2)
        names, namespace = words[: at - 1], words[at - 1]
    elif words[-1] == "consul" and "service" in words[1:]:
        names = [words[words.index("service", 1) - 1]]
    else:
        names, namespace = words[:1], words[1] if len(words) > 1 else namespace
    yield _HEADLESS.sub("", names[-1]), namespace
    if len(names) > 1:
        yield _POD_OF_SET.sub("", names[0]), namespace
