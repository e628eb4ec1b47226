"""Learns from proxies' logs which services are behind them, and which of those serves each site."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import WEB_PORTS, Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis, group_equivalent_names
from incident_commander.core.discovery.listeners import (
    find_backend_service,
    find_listening_service,
    find_only_application,
)
from incident_commander.core.discovery.proxy_logs import ProxyForwarding, parse_proxy_forwarding
from incident_commander.core.telemetry import LogRecord

MAX_FORWARDINGS = 500
"""The maximum number of different destinations that are looked up, because each lookup may visit every service."""


def add_proxied_calls(draft: TopologyDraft, logs: Iterable[LogRecord]) -> None:
    """Add the calls that proxies' logs show, and make the names of their backends aliases."""
    forwardings = list(islice(_distinct_forwardings(draft, logs), MAX_FORWARDINGS))
    for group in group_equivalent_names(_ip_addresses(draft, (each for _, each in forwardings))):
        draft.add_machine(group.name, *(each.alias for each in group.aliases))
    evidence = []
    for proxy, forwarding in forwardings:
        address = _seen_from_outside(draft, proxy, Address.of(forwarding.address))
        reason = f"The log of {proxy} shows requests to {address.socket or address.host or forwarding.backend}."
        if backend := _known_backend(draft, proxy, forwarding, address):
            draft.add_call(proxy, backend, reason)
            evidence += [
                AliasEvidence(Basis.BACKEND, alias, backend, reason) for alias in (forwarding.backend, address.socket)
            ]
        elif backend := _likely_backend(draft, address):
            draft.add_call(proxy, backend, f"{reason} {backend} is the only known service that fits.", assumed=True)
        _add_site(draft, proxy, forwarding.site, backend)
    draft.join(evidence)


def _distinct_forwardings(
    draft: TopologyDraft, logs: Iterable[LogRecord]
) -> Iterator[tuple[ServiceName, ProxyForwarding]]:
    # A proxy may have any name, and an application may have a sidecar.
    proxies = {name for name, each in draft.services.items() if each.kind == "edge" or not each.program}
    forwardings = ((each.service, parse_proxy_forwarding(each)) for each in logs if each.service in proxies)
    return iter(dict.fromkeys((proxy, forwarding) for proxy, forwarding in forwardings if forwarding))


def _ip_addresses(draft: TopologyDraft, forwardings: Iterable[ProxyForwarding]) -> Iterator[AliasEvidence]:
    """Yield the IP addresses that a proxy has logged together with the name of a known machine."""
    for each in forwardings:
        address, machine = Address.of(each.address), draft.machine_of(Address.of(each.host))
        if machine and address.host != "localhost" and not draft.machine_of(address):
            yield AliasEvidence(Basis.HOST, address.host, machine, f"A proxy resolved {each.host} to {address.host}.")


def _seen_from_outside(draft: TopologyDraft, proxy: ServiceName, address: Address) -> Address:
    """Replace `localhost` with the proxy's machine."""
    machines = draft.services[proxy].runs_on
    return replace(address, host=machines[0].lower()) if address.host == "localhost" and machines else address


def _known_backend(
    draft: TopologyDraft, proxy: ServiceName, forwarding: ProxyForwarding, address: Address
) -> ServiceName | None:
    candidates = (
        find_listening_service(draft, address),
        draft.named_like_host(address),
        draft.find_service(forwarding.server),
        find_backend_service(draft, forwarding.backend.partition("@")[0]),
        draft.named_like_host(Address.of(forwarding.backend)),
    )
    return next((each for each in candidates if each and each != proxy), None)


def _likely_backend(draft: TopologyDraft, address: Address) -> ServiceName | None:
    """Return the only service with an address's port, or else the only application on its machine."""
    if address.port not in WEB_PORTS:
        port = f":{address.port}"
        with_port = [name for name, each in draft.services.items() if any(a.endswith(port) for a in each.aliases)]
        if len(candidates := [name for name in with_port if not draft.is_elsewhere(name, address)]) == 1:
            return candidates[0]
    return find_only_application(draft, draft.machine_of(address))


def _add_site(draft: TopologyDraft, proxy: ServiceName, host: str, backend: ServiceName | None) -> None:
    """Connect a site that only a probe knows to the proxy and the backend that serve it."""
    site = draft.find_service(host)
    if site and "." in host and site.lower() == host.lower():
        reason = f"The log of {proxy} shows that it serves this site."
        draft.add_call(site, proxy, reason)
        draft.add_call(site, backend, reason, assumed=(proxy, backend) in draft.assumed_calls())
