"""Gives an alert the name and the machine that the topology has for the service that it is about."""

from collections.abc import Mapping
from dataclasses import replace

from ..domain.telemetry import Topology
from .identity import Identity, identity_reading, usual_label

_OF_TARGET = ("groupname", "instance")
"""The labels that say what an exporter or a probe looked at, the most specific first."""


class KnownNames:
    """The names, addresses and machines of a topology's services."""

    def __init__(self, topology: Topology) -> None:
        self._names = topology.main_names()
        self._runs_on = {str(each.name): each.runs_on for each in topology.services}
        self._machines = {name.lower(): each.name for each in topology.machines for name in (each.name, *each.aliases)}
        self._discovered = {each.value.lower() for each in topology.inferred if each.about == "alias"}
        self._discovered |= {each.service.lower() for each in topology.inferred if each.about == "service"}

    def locate(self, about: Identity, labels: Mapping[str, str]) -> tuple[Identity, bool]:
        """Return an alert's identity under the topology's names, and whether its new name was only discovered."""
        if not self._names and not self._machines:
            return about, False
        instance, own = labels.get("instance", "").lower(), about.service or ""
        # A name that is only a part of the job or the address is a guess, which the exact address improves on.
        is_guess = own.lower() in f"{instance} {labels.get('job', '').lower()}" and not _names_service(labels)
        candidates = (*(labels.get(name, "") for name in _OF_TARGET if is_guess), own)
        found = next((each.lower() for each in candidates if each.lower() in self._names), "")
        machine = self._machines.get((about.node or "").lower()) or self._machines.get(instance)
        if not found or (not own and instance in self._machines and "groupname" not in labels):
            return replace(about, node=machine or about.node), False
        name = own if found == own.lower() and own in self._runs_on else self._names[found]
        machines = self._runs_on[name]
        on_instance = self._machines.get(instance.rpartition(":")[0])
        node = on_instance if on_instance in machines else machine or about.node or next(iter(machines), None)
        names = (name, *(each for each in about.names[1:] if each != name))
        return replace(about, names=names, node=node), found in self._discovered


def _names_service(labels: Mapping[str, str]) -> bool:
    return any(usual_label(name).removeprefix("exported_") in identity_reading().service for name in labels)
