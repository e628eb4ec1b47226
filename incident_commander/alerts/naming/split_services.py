"""Finds the part of a split service that an alert is about, by the labels that also tell the parts' metrics apart."""

from collections import defaultdict
from collections.abc import Mapping

from incident_commander.core.telemetry import FormerName, Topology

from .identity import AlertIdentity, names_service, normalise_label_name


class SplitServices:
    """The services that discovery found under one name, such as the tasks of the job `ecs`."""

    def __init__(self, topology: Topology) -> None:
        parts = [each for each in topology.former_names if not each.aliases]
        self._split_from = {str(each.service): each.name for each in parts}
        self._by_mark: dict[tuple[str, str], list[FormerName]] = defaultdict(list)
        for each in parts:
            label, value = each.labels[0] if each.labels else ("", each.name)
            self._by_mark[normalise_label_name(label), value].append(each)

    def split_from(self, service: str) -> str:
        """Return the name that a service shared with others, or an empty string."""
        return self._split_from.get(service, "")

    def part_for(self, about: AlertIdentity, labels: Mapping[str, str]) -> str:
        """Return the part that an alert is about, or an empty string if its labels do not identify one."""
        if not self._by_mark:
            return ""
        read = {normalise_label_name(name): value for name, value in labels.items()}
        marks = (*read.items(), ("", about.service or ""))
        fitting = [each for mark in marks for each in self._by_mark.get(mark, ()) if _fits(each, about, read)]
        best = max(fitting, key=lambda each: len(each.labels) + bool(each.namespace), default=None)
        return best.service if best else ""


def _fits(part: FormerName, about: AlertIdentity, labels: Mapping[str, str]) -> bool:
    has_labels = all(labels.get(normalise_label_name(name)) == value for name, value in part.labels)
    is_in_namespace = part.namespace in ("", about.namespace)
    is_of_job = part.job is not None and labels.get("job", part.job) == part.job
    others = labels.keys() - {normalise_label_name(name) for name, _ in part.labels}
    has_old_name = about.service == part.name or (is_of_job and not names_service(others))
    return has_labels and is_in_namespace and has_old_name
