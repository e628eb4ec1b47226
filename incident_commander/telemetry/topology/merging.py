"""Combines the topologies of several sources. What a person states comes first, and what was inferred comes last."""

from collections.abc import Iterable, Mapping, Sequence
from functools import reduce

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.joining import group_equivalent_names
from incident_commander.core.telemetry import AccountNames, Inference, Machine, Service, Topology
from incident_commander.core.utilities.grouping import group_by

from .former_names import add_inherited_facts, merge_former_names
from .shared_services import find_shared_services


def merge_topologies(parts: Sequence[Topology]) -> Topology:
    """Combine the services, calls and gaps of several topologies, with one name for each service."""
    ordered = sorted(parts, key=lambda part: not part.is_stated)
    stated = [part for part in ordered if part.is_stated]
    better, reasons = _better_names(ordered)
    if (restored := [_restore_machine_names(part, ordered, better) for part in ordered]) != ordered:
        return merge_topologies(restored)
    former_names = merge_former_names(ordered, better)
    ordered = [_rename_services(part, better) for part in ordered] if better else ordered
    known = [part.established() for part in ordered]
    wanted = {each.name for part in known for each in part.services}
    denied = {name for part in stated for name in part.not_services}
    not_services = {name for part in ordered for name in part.not_services} - wanted | denied
    not_calls = {call for part in ordered for call in part.not_calls}
    versions = group_by((each for part in known for each in part.services), lambda service: service.name)
    facts = {name: reduce(_merge_service, several) for name, several in versions.items()}
    services = dict(facts)
    for service in (each for part in ordered if part.inferred for each in part.services):
        first = services.get(service.name, service)
        services[service.name] = _merge_without_tier(first, service).with_tier(first.known_tier)
    with_known_calls = _with_known_calls(ordered)
    services = {name: each.updated({"calls_known": name in with_known_calls}) for name, each in services.items()}
    calls = dict.fromkeys(call for part in ordered for call in part.calls if not_services.isdisjoint(call))
    merged = Topology(
        services=tuple(each for name, each in services.items() if name not in not_services),
        calls=tuple(call for call in calls if call not in not_calls and call[0] != call[1]),
        gaps=tuple(gap for part in parts for gap in part.gaps),
        source="; ".join(dict.fromkeys(part.source for part in parts if part.source)),
        machines=_machines(each for part in ordered for each in part.machines),
        not_services=tuple(sorted(not_services)),
        not_calls=tuple(sorted(not_calls)),
        former_names=former_names,
        renamed=tuple(dict.fromkeys(pair for part in ordered for pair in part.renamed)),
        accounts=tuple(each for part in ordered for each in part.accounts),
        ip_hashes=tuple(each for part in ordered for each in part.ip_hashes),
    )
    if not (inferred := [*reasons, *(each for part in ordered for each in part.inferred)]):
        return merged
    certain = Topology(services=tuple(facts.values()), calls=tuple(call for part in known for call in part.calls))
    by_hand = {(each.name, "alias", alias) for part in stated for each in part.services for alias in each.aliases}
    remaining = _claims(merged) - {claim for claim in _claims(certain) if claim[1] != "alias"} - by_hand
    remaining -= {(name, "tool", "") for name in denied}
    unique = {each.key: each for each in reversed(inferred) if each.key in remaining}
    return add_inherited_facts(merged.updated({"inferred": tuple(reversed(unique.values()))}))


def _restore_machine_names(found: Topology, parts: Sequence[Topology], better: Mapping[str, ServiceName]) -> Topology:
    """Name a server after its machine again if a person or another source knows it, so that they still mean it."""
    # Only such a server is a part of a split service whose new name already meant that service.
    split = {(former.name, former.service) for former in found.former_names if not former.aliases}
    restored = {
        former.service.lower(): former.name
        for former in found.former_names
        if former.service in former.aliases
        and (former.name, former.service) in split
        and any(_is_known(name, parts, better) for name in (former.name, former.service))
    }
    if not restored:
        return found
    inferred = (
        Inference(service=name, about="alias", value=job, reason="It is the only server of this job.")
        for job, name in restored.items()
    )
    former_names = (
        former.updated({"service": restored.get(former.service.lower(), former.service)})
        for former in found.former_names
        if former.name != restored.get(former.service.lower())
    )
    unsplit = found.updated({"inferred": (*found.inferred, *inferred), "former_names": tuple(former_names)})
    return _rename_services(unsplit, restored)


def _is_known(name: ServiceName, parts: Sequence[Topology], better: Mapping[str, ServiceName]) -> bool:
    return name.lower() in better or any(name == known.name for part in parts for known in part.established().services)


def _with_known_calls(parts: Sequence[Topology]) -> set[ServiceName]:
    """Return the services whose calls a person has listed, or that no source reports with calls that may be missing.

    Discovery finds servers that traces and the platform's inventory do not know of, so its doubt prevails over them.
    Beside discovery, a source that lists services but no calls, such as log files, does not vouch for them either.
    """
    by_person = {name for part in parts if part.is_stated for name in part.services_with_known_calls()}
    doubted = {each.name for part in parts if not part.is_stated for each in part.services if not each.calls_known}
    vouching = [part for part in parts if part.calls or not doubted]
    trusted = {each.name for part in vouching for each in part.services if each.calls_known}
    return by_person | (trusted - doubted)


def _better_names(parts: Sequence[Topology]) -> tuple[dict[str, ServiceName], list[Inference]]:
    """Return the name that replaces each other name of a service, and the reasons for those that nobody stated."""
    stated = [each for part in parts if part.is_stated for each in part.services]
    better = {alias.lower(): each.name for each in reversed(stated) for alias in each.aliases}
    reasons: list[Inference] = []
    evidence = list(find_shared_services(parts))
    for group in group_equivalent_names(evidence):
        name = ServiceName(group.name)
        better |= {each.alias.lower(): name for each in group.aliases}
        reasons += (
            Inference(service=name, about="alias", value=each.alias, reason=each.reason) for each in group.aliases
        )
    # Names that differ only in letter case need no evidence.
    respelt = {
        each.name.lower(): ServiceName(each.name) for each in evidence if each.alias.lower() == each.name.lower()
    }
    # A service that stays apart is no longer the alias of a discovered one.
    apart = {each.name.lower(): each.name for part in parts for each in part.established().services}
    aliases = {alias.lower() for part in parts if part.inferred for each in part.services for alias in each.aliases}
    return {name: apart[name] for name in aliases & apart.keys()} | respelt | better, reasons


def _rename_services(part: Topology, better: Mapping[str, ServiceName]) -> Topology:
    def name(old: str) -> ServiceName:
        return better.get(old.lower(), ServiceName(old))

    def service(old: Service) -> Service:
        new = name(old.name)
        kept = (alias for alias in (old.name, *old.aliases) if alias != new and better.get(alias.lower(), new) == new)
        return old.updated({"name": new, "aliases": tuple(kept)})

    def account(old: AccountNames) -> AccountNames:
        resources = tuple((own, name(service)) for own, service in old.resources)
        return old.updated({"services": tuple(map(name, old.services)), "resources": resources})

    inferred = (
        each.updated({"service": name(each.service), "value": name(each.value) if each.about == "call" else each.value})
        for each in part.inferred
    )
    return part.updated(
        {
            "services": tuple(map(service, part.services)),
            "calls": tuple((name(caller), name(callee)) for caller, callee in part.calls),
            "not_calls": tuple((name(caller), name(callee)) for caller, callee in part.not_calls),
            "not_services": tuple(each for each in part.not_services if each.lower() not in better),
            "inferred": tuple(inferred),
            "accounts": tuple(map(account, part.accounts)),
            "renamed": tuple((name(present), earlier) for present, earlier in part.renamed),
        }
    )


def _merge_service(known: Service, other: Service) -> Service:
    """Combine two versions of a service. The first known tier applies, unless customers use the service directly."""
    tier = other.known_tier if known.known_tier is None or other.tier <= 1 else known.known_tier
    return _merge_without_tier(known, other).with_tier(tier)


def _merge_without_tier(known: Service, other: Service) -> Service:
    return Service(
        name=known.name,
        kind=other.kind if known.kind == "unknown" else known.kind,
        program=known.program or other.program,
        runs_on=known.runs_on or other.runs_on,
        aliases=tuple(dict.fromkeys((*known.aliases, *other.aliases))),
        groups=tuple(dict.fromkeys((*known.groups, *other.groups))),
        is_workload=known.is_workload or other.is_workload,
    )


def _machines(machines: Iterable[Machine]) -> tuple[Machine, ...]:
    aliases: dict[str, dict[str, None]] = {}
    for each in machines:
        aliases.setdefault(each.name, {}).update(dict.fromkeys(each.aliases))
    return tuple(Machine(name=name, aliases=tuple(others)) for name, others in aliases.items())


def _claims(topology: Topology) -> set[tuple[str, str, str]]:
    """Return everything that a topology says, in the form of `Inference.key`."""
    claims = {(str(caller), "call", str(callee)) for caller, callee in topology.calls}
    claims.update((name, "tool", "") for name in topology.not_services)
    for each in topology.services:
        claims.update(((each.name, "service", ""), (each.name, "kind", each.kind)))
        claims.update((each.name, "machine", name) for name in each.runs_on)
        claims.update((each.name, "alias", name) for name in each.aliases)
    return claims
