"""What admins confirm or correct about the services. It takes precedence over discovery, but not over the file."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import NamedTuple, get_args

from incident_commander.core.discovery.hosts import Address
from incident_commander.core.telemetry import ServiceKind, Topology
from incident_commander.telemetry.connected import get_file_topology
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.topology_file import StatedService, Statements

from .coverage import MAX_SHOWN_ITEMS, MAX_SHOWN_SERVICES, Coverage

KINDS = tuple(kind for kind in get_args(ServiceKind) if kind != "unknown")
_SENTENCES = {
    "service": "{} is a service", "kind": "{} has the kind {}", "call": "{} calls {}", "machine": "{} runs on {}",
    "not_call": "{} does not call {}", "alias": "{1} is another name for {0}", "tool": "{} is not a service",
}  # fmt: skip


class TopologyClaim(NamedTuple):
    """One item of a topology, in the form of `Inference.key`. As a string, it is a sentence without a full stop."""

    service: str
    about: str
    value: str = ""

    def __str__(self) -> str:
        return _SENTENCES[self.about].format(self.service, self.value)

    @property
    def subject(self) -> tuple[str, ...]:
        """The question that the claim answers. A claim replaces those of lower rank that have the same subject."""
        if self.about in ("call", "not_call"):
            return "call", self.service, self.value
        if self.about in ("kind", "machine"):
            return self.about, self.service
        return "name", (self.value or self.service).lower()

    @property
    def can_be_stated(self) -> bool:
        """Whether the names are printable and, in a call, contain none of the separators of `Statements.calls`."""
        separators = (",", "->") if self.subject[0] == "call" else ()
        names = (self.service, self.value) if self.value else (self.service,)
        return all(n and n.isprintable() and n == n.strip() and not any(s in n for s in separators) for n in names)

    @property
    def is_lasting(self) -> bool:
        """Whether the claim is worth storing. An IP address is not, because it may move to another service."""
        address = Address.of(self.value if self.about == "alias" else "")
        return self.can_be_stated and bool(address.name or not address.host)


def add_saved_corrections(sources: Sources, saved: Statements) -> Sources:
    """Add the saved statements to the sources of the topology, except those that the topology file overrides."""
    if not (claims := list_saved_claims(saved)):
        return sources
    file = get_file_topology(sources)
    decided, main = {each.subject for each in list_topology_claims(file)}, file.main_names()
    names = {c.value.lower(): main.get(c.service.lower(), c.service) for c in claims if c.about == "alias"} | main
    renamed = (
        TopologyClaim(
            names.get(name.lower(), name), about, names.get(value.lower(), value) if "call" in about else value
        )
        for name, about, value in claims
    )
    stated = convert_to_statements(each for each in renamed if each.subject not in decided).topology("Setup page")
    # A correction adds or removes single calls, so it is no complete list.
    corrections = _Stated(stated.with_unknown_calls())
    return replace(sources, topology=(*sources.topology, corrections))


def list_unconfirmed_claims(coverage: Coverage, *, assumed: bool = False) -> list[TopologyClaim]:
    """Return the inferred items that are shown and can be confirmed. `assumed` includes the assumed calls."""
    shown = (each for service in coverage.services[:MAX_SHOWN_SERVICES] for each in service.inferred[:MAX_SHOWN_ITEMS])
    claims = [TopologyClaim(*each.key) for each in shown if assumed or not each.is_assumed]
    claims += (
        TopologyClaim(name, "tool") for name, reason in list(coverage.ignored.items())[:MAX_SHOWN_ITEMS] if reason
    )
    return [each for each in claims if each.is_lasting]


def hash_unconfirmed_claims(coverage: Coverage) -> str:
    """Return a digest of the items that can be confirmed, or an empty string if there are none."""
    digests = (
        convert_to_statements(sorted(list_unconfirmed_claims(coverage, assumed=each))).content_digest()
        for each in (False, True)
    )
    return "".join(digests) if list_unconfirmed_claims(coverage, assumed=True) else ""


def list_saved_claims(saved: Statements) -> list[TopologyClaim]:
    """Return the saved items. That a name is a service is listed only if nothing else is saved about the service."""
    bare = {name for name, facts in saved.services.items() if facts == StatedService()}
    return [
        each for each in list_topology_claims(saved.topology("")) if each.about != "service" or each.service in bare
    ]


def list_topology_claims(topology: Topology) -> list[TopologyClaim]:
    """Return everything that a topology says."""
    claims = []
    for each in topology.services:
        claims += [
            TopologyClaim(each.name, "service"),
            *[TopologyClaim(each.name, "kind", each.kind)] * (each.kind != "unknown"),
        ]
        claims += (TopologyClaim(each.name, "machine", name) for name in each.runs_on)
        claims += (TopologyClaim(each.name, "alias", name) for name in each.aliases)
    claims += (TopologyClaim(caller, "call", callee) for caller, callee in topology.calls)
    claims += (TopologyClaim(caller, "not_call", callee) for caller, callee in topology.not_calls)
    return [*claims, *(TopologyClaim(name, "tool") for name in topology.not_services)]


def convert_to_statements(claims: Iterable[TopologyClaim]) -> Statements:
    """Return the claims as statements, without validating them."""
    unique = list(dict.fromkeys(claims))
    services: dict[str, StatedService] = {}
    for name, about, value in (each for each in unique if each.about in ("service", "kind", "machine", "alias")):
        old = services.get(name, StatedService())
        more = {"machine": {"runs_on": (*old.runs_on, value)}, "alias": {"aliases": (*old.aliases, value)}}
        services[name] = old.updated({"kind": value} if about == "kind" else more.get(about, {}))
    return Statements.model_construct(
        calls=tuple(f"{each.service} -> {each.value}" for each in unique if each.about == "call"),
        not_calls=tuple(f"{each.service} -> {each.value}" for each in unique if each.about == "not_call"),
        not_services=tuple(each.service for each in unique if each.about == "tool"),
        services=services,
    )


@dataclass
class _Stated:
    stated: Topology

    async def topology(self) -> Topology:
        return self.stated

    service_names = topology
