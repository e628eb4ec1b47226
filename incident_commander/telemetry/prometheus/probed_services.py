"""Works out which service is behind the address that each black-box probe requests."""

from collections import defaultdict

from ...domain.base import ServiceName
from ...domain.discovery.draft import Address, Draft
from ...domain.discovery.programs import program, programs_at
from .components import Components, job_name
from .survey import PROBED_ADDRESS, Survey

_WEB_PORTS = (0, 80, 443)


def add_probed_services(components: Components, survey: Survey) -> None:
    """Make each probed address an alias of its service. A server that is only known from a probe is added."""
    draft = components.draft
    # The exporter reports a hash of the IP address that it resolved, which shows the names that share a machine.
    hashes = {each.target: each.value for each in survey.roles if each.name == PROBED_ADDRESS and each.value}
    machines = {value: draft.machine_of(Address.of(target[1])) for target, value in hashes.items()}
    machines |= {value: name for target, value in hashes.items() if (name := draft.machine_of(Address.of(target[1])))}
    sites: dict[float | None, list[str]] = defaultdict(list)
    for probe in components.probes:
        text, address = probe.target[1], Address.of(probe.target[1])
        reason, named = f"A probe requests {text}.", components.naming.service_of(probe.labels)
        machine = machines.get(hashes.get(probe.target, 0.0)) or draft.machine_of(address)
        service = draft.add_service(named, reason) if named != job_name(probe, components.naming) else None
        service = service or _by_path(draft, address) or draft.service_at(text, reason) or _by_port(draft, text, reason)
        if service:
            _add_address(draft, service, text, reason)
        elif machine and not (address.port or address.scheme):
            draft.add_machine(machine, text)
        elif address.host:
            sites[hashes.get(probe.target)].append(text)
    for value, texts in sites.items():
        _add_sites(draft, texts, machines.get(value or 0.0, ""), is_only_address=len(sites) == 1)


def _by_path(draft: Draft, address: Address) -> ServiceName | None:
    """Return the application that a URL's first folder names, as in `https://example.com/wiki/`."""
    found = draft.named(address.path.strip("/").partition("/")[0])
    return found if found and draft.services[found].kind in ("api", "unknown") else None


def _by_port(draft: Draft, text: str, reason: str) -> ServiceName | None:
    """Add a server whose port shows only its protocol, because several programs use that port."""
    address = Address.of(text)
    keys = programs_at(address.port)
    if len(keys) < 2 or draft.running(keys) or not (protocols := program(keys[0]).offers):
        return None
    if service := draft.add_service(protocols[0], reason) or draft.add_service(f"{protocols[0]}-server", reason):
        draft.set_program(service, protocols[0], reason)
        draft.place(service, draft.machine_of(address), reason)
    return service


def _add_sites(draft: Draft, texts: list[str], machine: str, *, is_only_address: bool) -> None:
    """Attribute the sites on one IP address to the outermost proxy, if they can only be there.

    Several sites behind one proxy stay separate services, because they can fail for unrelated reasons.
    """
    called = {callee for _, callee in draft.calls}
    fronts = [name for name, each in draft.services.items() if each.kind == "edge" and name not in called]
    fronts = [name for name in fronts if machine in draft.services[name].runs_on or (is_only_address and not machine)]
    hosts = {Address.of(text).host for text in texts}
    for text in texts:
        address, reason = Address.of(text), f"A probe requests {text}."
        is_web = address.scheme in ("http", "https") or address.port in _WEB_PORTS
        front = fronts[0] if len(fronts) == 1 and is_web else None
        if front and len(hosts) == 1:
            _add_address(draft, front, text, f"{reason} {front} is the only proxy that can answer it.")
            continue
        is_named = address.name and not draft.machine_of(address)
        if site := draft.add_service(address.host if is_named else f"{address.host}:{address.port or 80}", reason):
            _add_address(draft, site, text, reason)
            draft.add_call(site, front, f"{front} is the only proxy that can answer it.", assumed=True)


def _add_address(draft: Draft, service: ServiceName, text: str, reason: str) -> None:
    address = Address.of(text)
    draft.add_alias(service, text, reason)
    if address.port:
        draft.add_alias(service, f"{address.host}:{address.port}", reason)
