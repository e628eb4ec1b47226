"""Records the services that version 0.4 found where discovery now finds another one, because people have used them.

The rules for probes are those of that version. They decide nothing about the topology, and must not be improved.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import WEB_PORTS, Address
from incident_commander.core.discovery.programs import find_programs_by_port, get_program
from incident_commander.core.telemetry import FormerName
from incident_commander.core.utilities.grouping import group_pairs

from .components import SurveyedComponents, derive_name_from_job
from .former_draft import list_target_aliases
from .survey import SurveyedSeries


class JoinedNames:
    """The former services of a survey's targets. Create it before the probed services are added to the draft."""

    def __init__(self, components: SurveyedComponents, parts: Sequence[FormerName], before: TopologyDraft) -> None:
        self._components, self._draft = components, components.draft
        self._split_from: dict[str, str] = {each.service: each.name for each in parts}
        self._scraped = dict(self._changed_names(before)) | dict(self._scraped_names())
        self._probed = self._probed_names()

    def former_names(self) -> tuple[FormerName, ...]:
        """Return each former service whose names and addresses now mean another service."""
        aliases = group_pairs(
            ((former, present), alias)
            for alias, former in (self._probed | self._scraped).items()
            if (present := self._draft.find_service(alias)) and present.lower() != former.lower()
        )
        successors, split = Counter(former for former, _ in aliases), set(self._split_from.values())
        for (former, present), known in aliases.items():
            is_gone = self._draft.find_service(former) in (None, present)
            if is_gone and successors[former] == 1 and former not in split:
                known.append(former)
        return tuple(
            FormerName(name=ServiceName(former), service=present, aliases=tuple(dict.fromkeys(known)))
            for (former, present), known in aliases.items()
        )

    def _scraped_names(self) -> Iterator[tuple[str, str]]:
        """Yield the names and addresses of each joined service, with that service."""
        for name, targets in self._components.joined.items():
            if name in self._split_from:
                continue  # its former name is that of the split service
            yield name.lower(), name
            for alias in (alias for each in targets for alias in list_target_aliases(each, self._components.naming)):
                if alias not in self._draft.services and self._draft.find_service(alias) == self._draft.find_service(
                    name
                ):
                    yield alias.lower(), name

    def _changed_names(self, before: TopologyDraft) -> Iterator[tuple[str, str]]:
        """Yield each name that meant another service before, whichever rule has joined or separated it since."""
        split = {*self._split_from, *self._split_from.values()}
        for service in self._draft.services.values():
            for alias in (service.name, *service.aliases):
                # An alert kept a name that was unknown, but it was not named after an unknown address.
                former = before.find_service(alias) or ("" if Address.of(alias).port else alias)
                if former not in ("", service.name) and split.isdisjoint((former, service.name)):
                    yield alias.lower(), former

    def _probed_names(self) -> dict[str, str]:
        names: dict[str, str] = {}
        sites: dict[int | None, list[str]] = defaultdict(list)
        for probe in self._components.probes:
            text, address = probe.target[1], Address.of(probe.target[1])
            is_machine = self._draft.machine_of(address) and not (address.port or address.scheme)
            if name := self._program_behind(probe):
                names[text] = self._split_from.get(name, name)
            elif address.host and not is_machine:
                sites[self._draft.hosts.ip_hashes.get(address.host)].append(text)
        for texts in sites.values():
            names |= _site_names(self._draft, texts, is_only_address=len(sites) == 1)
        return {text.lower(): name for text, name in names.items()}

    def _program_behind(self, probe: SurveyedSeries) -> str:
        naming, text = self._components.naming, probe.target[1]
        address, labelled = Address.of(text), naming.service_of(probe.labels)
        if labelled != derive_name_from_job(probe, naming):
            return self._former(labelled) or labelled
        folder = address.path.strip("/").partition("/")[0]
        by_path = self._draft.find_service(folder)
        if by_path and self._draft.services[by_path].kind in ("api", "unknown"):
            return self._former(folder)
        by_host = self._draft.named_like_host(address) and (self._former(address.host) or self._former(address.name))
        return self._former(text) or self._former(address.socket) or by_host or _server_on_port(self._draft, address)

    def _former(self, alias: str) -> str:
        return self._scraped.get(alias.lower()) or self._draft.find_service(alias) or ""


def _server_on_port(draft: TopologyDraft, address: Address) -> str:
    """Return the only server whose software uses a port by default, or else the name of that software or protocol."""
    keys, machine = draft.programs_for(address), draft.machine_of(address)
    running = draft.running(keys, machine)
    nearby = [name for name in running if not machine or machine in (draft.services[name].runs_on or (machine,))]
    if nearby:
        return nearby[0] if len(nearby) == 1 else ""
    if len(keys) == 1:
        return "" if draft.find_service(keys[0]) else keys[0]
    shared = find_programs_by_port(address.port)
    return next(iter(get_program(shared[0]).offers), "") if shared and not running else ""


def _site_names(draft: TopologyDraft, texts: Sequence[str], *, is_only_address: bool) -> Mapping[str, str]:
    """Name the sites on one IP address. The only site behind the only proxy was that proxy."""
    addresses = {text: Address.of(text) for text in texts}
    machine = draft.machine_of(addresses[texts[0]])
    called = {callee for _, callee in draft.calls}
    proxies = [each for each in draft.services.values() if each.kind == "edge" and each.name not in called]
    fronts = [each.name for each in proxies if machine in each.runs_on or (is_only_address and not machine)]
    is_proxy = len(fronts) == len({each.host for each in addresses.values()}) == 1

    def name(address: Address) -> str:
        if is_proxy and (address.scheme in ("http", "https") or address.port in WEB_PORTS):
            return fronts[0]
        is_named = address.name and not draft.hosts.is_machine(address)
        return address.host if is_named else f"{address.host}:{address.port or 80}"

    return {text: name(address) for text, address in addresses.items()}
