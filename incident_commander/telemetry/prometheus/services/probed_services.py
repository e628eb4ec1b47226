"""Works out which service is behind the address that each black-box probe requests."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import WEB_PORTS, Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.listeners import find_listening_service, find_only_instance
from incident_commander.core.discovery.programs import find_programs_by_port, get_program

from .components import SurveyedComponents, derive_name_from_job
from .survey import SurveyedSeries

_COMMON_NAMES = frozenset(("api", "app", "auth", "admin", "login", "status", "web", "www"))
"""Names that any site may use for a host or a folder, so they do not identify one of the system's own services."""


def add_probed_services(components: SurveyedComponents) -> None:
    """Make each probed address an alias of its service. A server that is only known from a probe is added."""
    draft, probes = components.draft, _Probes(components)
    evidence: list[AliasEvidence] = []
    sites: dict[int | None, list[str]] = defaultdict(list)
    for probe in components.probes:
        text, address = probe.target[1], Address.of(probe.target[1])
        if service := probes.service_of(probe):
            is_alias_of_machine = bool(draft.machine_of(address)) and not draft.hosts.is_machine(address)
            with_host = is_alias_of_machine and address.port not in WEB_PORTS
            evidence += _addresses(service, text, _reason(text), with_host=with_host)
        elif (machine := draft.machine_of(address)) and not (address.port or address.scheme):
            draft.add_machine(machine, text)
        elif address.host:
            sites[draft.hosts.ip_hashes.get(address.host)].append(text)
    for texts in sites.values():
        evidence += _add_sites(draft, texts, is_only_address=len(sites) == 1)
    draft.join(evidence)


class _Probes:
    """Finds the service of a probe. The other probes show whether a port or a host name can mean only one service."""

    def __init__(self, components: SurveyedComponents) -> None:
        self._draft, self._naming = components.draft, components.naming
        addresses = [Address.of(each.target[1]) for each in components.probes]
        self._servers_on_port: dict[int, set[str | int]] = defaultdict(set)
        for each in addresses:
            server = self._draft.machine_of(each) or min(self._draft.hosts.ips_of(each), default=each.host)
            self._servers_on_port[each.port].add(server)
        hosts = {each.host: each for each in addresses if each.name}
        self._hosts_in_domain = Counter(map(_domain, hosts.values()))
        self._hosts_named = Counter(each.name for each in hosts.values())

    def service_of(self, probe: SurveyedSeries) -> ServiceName | None:
        """Return the service that a probe's labels, its address or its port show, and add it if it is new."""
        draft, text = self._draft, probe.target[1]
        address, labelled = Address.of(text), self._naming.service_of(probe.labels)
        if labelled != derive_name_from_job(probe, self._naming) and (
            service := draft.add_service(labelled, _reason(text))
        ):
            return service
        by_host = self._by_host_name(address)
        by_path = self._by_path(address, has_named_host=by_host is not None)
        return (
            by_path
            or draft.find_service(text)
            or find_listening_service(draft, address)
            or by_host
            or self._by_port(address, text)
        )

    def _by_path(self, address: Address, *, has_named_host: bool) -> ServiceName | None:
        """Return the application that a URL's first folder names, as in `https://example.com/wiki/`."""
        folder = address.path.strip("/").partition("/")[0]
        service = self._draft.find_service(folder)
        if not service or (has_named_host and folder in _COMMON_NAMES):
            return None
        return service if self._draft.services[service].kind in ("api", "unknown") else None

    def _by_host_name(self, address: Address) -> ServiceName | None:
        """Return the service that a host is named after, unless the name may be that of somebody else's site."""
        is_ambiguous = address.name in _COMMON_NAMES or self._hosts_named[address.name] > 1
        is_bare = address.host == address.name or ".svc" in address.host or self._draft.find_service(address.host)
        if is_ambiguous and not is_bare and not self._is_in_main_domain(address):
            return None
        return self._draft.named_like_host(address)

    def _is_in_main_domain(self, address: Address) -> bool:
        (domain, count), *others = self._hosts_in_domain.most_common(2)
        return domain == _domain(address) and not (others and others[0][1] == count)

    def _by_port(self, address: Address, text: str) -> ServiceName | None:
        """Return the server whose software uses a port by default, and add it if there is none."""
        draft, keys = self._draft, self._draft.programs_for(address)
        if not keys or (address.port and len(self._servers_on_port[address.port]) > 1):
            return None
        if draft.running(keys):
            return find_only_instance(draft, address)
        if not (key := _software(keys)):
            return None
        reason = _reason(text)
        if find_programs_by_port(address.port) == [key]:
            reason += f" Port {address.port} is the default port of {key}."
        if service := draft.add_service(key, reason) or draft.add_service(f"{key}-server", reason):
            draft.set_program(service, key, reason)
            draft.place(service, draft.machine_of(address), reason)
        return service


def _add_sites(draft: TopologyDraft, texts: Sequence[str], *, is_only_address: bool) -> Iterator[AliasEvidence]:
    """Attribute the sites on one IP address to the outermost proxy, if they can only be there.

    Several sites behind one proxy stay separate services, because they can fail for unrelated reasons.
    """
    is_only_site = len({Address.of(text).host for text in texts}) == 1
    proxies = _outermost_proxies(draft)
    for text in texts:
        address = Address.of(text)
        front = _front_of(draft, address, proxies, is_only_address=is_only_address)
        only_proxy = f"{front} is the only proxy that can answer it."
        if front and is_only_site:
            # With several proxies, earlier versions made the host name a service, so it has to keep matching.
            was_service = len(proxies) > 1 and not draft.hosts.is_machine(address)
            yield from _addresses(front, text, f"{_reason(text)} {only_proxy}", with_host=was_service)
        elif site := _add_site(draft, address, _reason(text)):
            yield from _addresses(site, text, _reason(text))
            draft.add_call(site, front, only_proxy, assumed=True)


def _outermost_proxies(draft: TopologyDraft) -> list[ServiceName]:
    called = {callee for _, callee in draft.calls}
    return [name for name, each in draft.services.items() if each.kind == "edge" and name not in called]


def _front_of(
    draft: TopologyDraft, address: Address, proxies: Sequence[ServiceName], *, is_only_address: bool
) -> ServiceName | None:
    """Return the only proxy that can answer at an address, or None."""
    if address.scheme not in ("http", "https") and address.port not in WEB_PORTS:
        return None
    machine = draft.machine_of(address)
    fronts = [name for name in proxies if machine in draft.services[name].runs_on or (is_only_address and not machine)]
    if len(fronts) > 1:  # a cache with a port of its own, such as Varnish, is behind the other one
        fronts = [name for name in fronts if not get_program(draft.services[name].program).ports]
    return fronts[0] if len(fronts) == 1 else None


def _add_site(draft: TopologyDraft, address: Address, reason: str) -> ServiceName | None:
    """Add the service of an address at which no known program listens."""
    machine, software = draft.machine_of(address), _software(find_programs_by_port(address.port))
    if address.name and not draft.hosts.is_machine(address):
        name = address.host
    else:
        name = f"{machine if software and machine else address.host}:{address.port or 80}"
    if (site := draft.add_service(name, reason)) and software:
        draft.add_group(site, software)  # earlier versions took all servers on this port for one service
        draft.set_program(site, software, reason)
        draft.place(site, machine, reason)
    return site


def _software(keys: Sequence[str]) -> str:
    """Return the program on a port, or its protocol if several programs use that port."""
    if len(keys) > 1:
        return next(iter(get_program(keys[0]).offers), "")
    return keys[0] if keys else ""


def _addresses(service: ServiceName, text: str, reason: str, *, with_host: bool = False) -> list[AliasEvidence]:
    """Return the evidence for a probed address. `with_host` makes its host name an alias too."""
    address = Address.of(text)
    aliases = (text, address.socket, address.host if with_host and address.name else "")
    return [AliasEvidence(Basis.PROBE, alias, service, reason) for alias in aliases]


def _reason(text: str) -> str:
    return f"A probe requests {text}."


def _domain(address: Address) -> str:
    return address.host.partition(".")[2]
