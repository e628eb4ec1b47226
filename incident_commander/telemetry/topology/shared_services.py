"""Finds the evidence that a discovered service is one that a person or another source knows under another name."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.programs import find_program_by_name, get_program
from incident_commander.core.telemetry import Service, Topology
from incident_commander.core.utilities.grouping import group_pairs


def find_shared_services(parts: Sequence[Topology]) -> Iterator[AliasEvidence]:
    """Yield the evidence for joining the discovered services of some topologies with the others.

    A name that is already known becomes the main name. A workload keeps its own name, unless a person chose another.
    """
    known = _KnownServices(parts)
    discovered = [each for part in parts if part.inferred for each in part.services]
    instances: dict[str, set[str]] = defaultdict(set)
    for each in discovered:
        instances[each.program].add(each.name)
    for each in discovered:
        if each.name.lower() in known.stated_aliases:
            continue
        if same := known.under_names_of(each):
            yield from _with_same_name(each, same, known)
        elif each.program and len(instances[each.program]) == 1 and (other := known.only_instance(each)):
            reason = f"The metrics of {other} are stored under the name {each.name}, the only {each.program} server."
            yield AliasEvidence(Basis.ONLY_INSTANCE, each.name, other, reason)


class _KnownServices:
    """The services that a person has stated or that a source reports, without those that were only discovered."""

    def __init__(self, parts: Sequence[Topology]) -> None:
        stated = [each for part in parts if part.is_stated for each in part.services]
        self.stated = {each.name for each in stated}
        self.stated_aliases = {alias.lower() for each in stated for alias in each.aliases}
        self._lists = [{each.name for each in part.established().services} for part in parts]
        listed = (each for part in reversed(parts) for each in part.established().services)
        self._services = {each.name.lower(): each for each in listed if each.name.lower() not in self.stated_aliases}
        resources = (pair for part in parts for account in part.accounts for pair in account.resources)
        self._of_resource = {own.lower(): service.lower() for own, service in resources}
        discovered = (each for part in parts if part.inferred for each in part.services)
        taken = {name.lower() for each in discovered for name in (each.name, *each.aliases)}
        self._by_program = group_pairs(
            (key, service)
            for name, service in self._services.items()
            if name not in taken and (key := find_program_by_name(name))
        )

    def under_names_of(self, service: Service) -> list[str]:
        """Return the known services that have a discovered service's name or alias, or an AWS resource that does."""
        own = [each.lower() for each in (service.name, *service.aliases)]
        names = dict.fromkeys(name if name in self._services else self._of_resource.get(name, name) for name in own)
        return [self._services[name].name for name in names if name in self._services]

    def only_instance(self, service: Service) -> str:
        """Return the one known service that is named after a discovered service's software, or an empty string."""
        # A probe of a port may show only the protocol, such as DNS. The one known server for it is then meant.
        offering = (key for key in self._by_program if service.program in get_program(key).offers)
        candidates = self._by_program.get(service.program) or [
            each for key in offering for each in self._by_program[key]
        ]
        if len(candidates) != 1:
            return ""
        machines = candidates[0].runs_on
        is_elsewhere = machines and service.runs_on and set(machines).isdisjoint(service.runs_on)
        return "" if is_elsewhere else candidates[0].name

    def are_apart(self, one: str, other: str) -> bool:
        """Return whether one source lists both names, and so says that they are two services."""
        return any(one in names and other in names for names in self._lists)


def _with_same_name(service: Service, same: Sequence[str], known: _KnownServices) -> Iterator[AliasEvidence]:
    is_known_itself = same[0].lower() == service.name.lower()
    stated = [name for name in same if name in known.stated]
    if stated and not is_known_itself:
        main = stated[0]
    elif service.is_workload and not is_known_itself:
        main = service.name
    else:
        main = same[0]
    others = (name for name in same if name not in known.stated and not known.are_apart(name, main))
    for name in (service.name, *others):
        if name != main:
            yield AliasEvidence(Basis.NAME, name, main, f"The metrics of {main} are stored under the name {name}.")
