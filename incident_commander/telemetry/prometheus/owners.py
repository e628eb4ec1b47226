"""Determines which Prometheus series belong to a service, using the service labels in the query definitions."""

import re
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from itertools import islice

from incident_commander.core.telemetry import FormerName, Suspect

from .naming import POD_WORKLOAD, Naming, ServiceLabel
from .queries import Queries
from .selectors import escape_regex, format_matcher, is_plain, list_name_spellings

_PODS = (ServiceLabel(label="exported_pod", take=POD_WORKLOAD), ServiceLabel(label="pod", take=POD_WORKLOAD))
"""The labels that identify a pod. A pod's series belong to its workload, regardless of which exporter reports them."""
_OF_MACHINE = (
    *(f"node_{part}" for part in ("filesystem", "filefd", "network", "netstat", "nf_conntrack", "systemd", "timex")),
    "scrape_duration",
)
"""The metrics of a machine that are read in addition to the standard ones for its CPU, memory and disks."""
_MAX_ALERT_LABELS = 3
_MAX_ALIASES = 8
_GROUP = re.compile(r"(?<!\\)\((?!\?)[^()]*\)")


@dataclass(frozen=True, slots=True)
class OwnershipRule:
    """A rule that attributes series to a service by the value of one label.

    Attributes:
        pattern: A regular expression for the values of `label` that identify the service. It is valid in both Python
            and PromQL.
        prefixes: The prefixes of the metrics that the rule applies to. If it is empty, the rule applies to all metrics.
    """

    label: str
    pattern: str
    prefixes: tuple[str, ...] = ()

    @property
    def matchers(self) -> str:
        """The matchers that select these series."""
        names = f',__name__=~"(?:{"|".join(self.prefixes)})_.+"' if self.prefixes else ""
        return format_matcher(self.label, "=~", self.pattern) + names

    @property
    def opposite(self) -> str:
        """The matcher that excludes these series."""
        return format_matcher(self.label, "!~", self.pattern)

    def selects(self, labels: Mapping[str, str]) -> bool:
        """Return whether `matchers` would select a series with these labels."""
        value = labels.get(self.label)
        if value is None or not re.fullmatch(self.pattern, value):
            return False
        return not self.prefixes or labels.get("__name__", "").startswith(tuple(f"{p}_" for p in self.prefixes))


class Owner:
    """Recognises the series of one service.

    Attributes:
        claims: The rules that select the service's series. They might also select unrelated series, which `owns` then
            rejects.
        names: The names under which its series may be stored.
    """

    def __init__(
        self, suspect: Suspect, queries: Queries, naming: Naming | None = None, parts: Sequence[FormerName] = ()
    ) -> None:
        self._service = suspect.service
        self._naming = naming or queries.naming
        self.names = (suspect.service, *suspect.aliases[:_MAX_ALIASES])
        plain = [name for name in self.names if name == suspect.service or ":" not in name]
        own_parts = [each for each in parts if each.service == suspect.service and not each.aliases]
        self._marked = [each for each in own_parts if each.job is not None and each.labels and not each.namespace]
        # The series of one installation have the name that all installations share.
        shared = [each.name for each in own_parts if each.job is None]
        of_platform = [
            OwnershipRule(label, escape_regex(value))
            for each in own_parts
            if each.job is not None
            for label, value in each.labels[:1]
        ]
        general = [
            _claim(
                ServiceLabel(label=name, take=each.take), [*plain, *dict.fromkeys(shared)], ending=self._naming.ending
            )
            for each in queries.labels
            for name in list_name_spellings((each.label, *each.otherwise), self._naming.dotted)
            if is_plain(name) or name in self._naming.dotted
        ]
        unconditional = {each.label for each in queries.labels if each.when is None}
        self._specific = (
            *(_claim(label, plain) for label in _PODS),
            *(_claim(label, self.names, prefixes) for label, prefixes in _of_exporters(queries)),
            *islice(_of_alerts(suspect, unconditional), _MAX_ALERT_LABELS),
        )
        self.claims = tuple(dict.fromkeys((*general, *of_platform[:_MAX_ALIASES], *self._specific)))
        if suspect.is_machine:
            hosts = f"(?:{'|'.join(map(escape_regex, self.names))})(?::[0-9]+)?"
            self.claims = self._specific = (OwnershipRule("instance", hosts, _OF_MACHINE),)

    def owns(self, labels: Mapping[str, str]) -> bool:
        """Return whether a series belongs to the service.

        If labels conflict, the label with higher precedence is used.
        """
        if self._naming.service_of(labels) in self.names or self._is_reported(labels):
            return True
        if any(each.selects(labels) for each in self._specific):
            return self._naming.part_of(self._service, labels) == self._service
        # A service's own metric may have a label `job` or `service`, which Prometheus renames.
        scraped = {name: value for name, value in labels.items() if not name.startswith("exported_")}
        return self._naming.service_of(scraped) == self._service and not self._naming.scrapers.is_forwarder(
            self._service
        )

    def _is_reported(self, labels: Mapping[str, str]) -> bool:
        """Return whether a series is the report of an agent or an exporter on this service."""
        parts = [each for each in self._marked if all(labels.get(name) == value for name, value in each.labels)]
        if not parts:
            return False
        name = self._naming.service_of(labels)
        return self._naming.scrapers.is_forwarder(name) or any(each.name == name for each in parts)


def _of_alerts(suspect: Suspect, general: Set[str]) -> Iterator[OwnershipRule]:
    """Yield a claim for each additional alert label that identifies the suspected service.

    Examples are the name of a proxy backend and the address of an instance.
    """
    address = re.compile(rf"(?:[a-z]+://)?{re.escape(suspect.service)}(?:-[0-9]+)?(?:[.:/].*)?")
    for name, value in sorted(set(suspect.labels)):
        is_named = address.fullmatch(value) if name == "instance" else value == suspect.service
        if is_named and name.isidentifier() and name not in general:
            yield OwnershipRule(name, escape_regex(value))


def _of_exporters(queries: Queries) -> Iterator[tuple[ServiceLabel, tuple[str, ...]]]:
    """Yield the labels that identify a service only for certain exporters, with their metric prefixes."""
    prefixes: dict[ServiceLabel, set[str]] = {}
    named = [(each.named_by, tuple(each.names)) for each in queries.readings]
    named += [(each.named_by, (*each.counters, *each.histograms)) for each in queries.requests]
    for labels, names in named:
        for label in labels:
            prefixes.setdefault(label, set()).update(name.partition("_")[0] for name in names)
    pods = {label.label for label in _PODS}
    for label, words in prefixes.items():
        usable = tuple(sorted(word for word in words if word.isidentifier()))
        if usable and label.label.isidentifier() and label.label not in pods:
            yield label, usable


def _claim(
    label: ServiceLabel, names: Sequence[str], prefixes: tuple[str, ...] = (), ending: str = ""
) -> OwnershipRule:
    """Build a claim for the label values from which `take` extracts the service name.

    If the `take` pattern cannot be inverted, the claim matches all values that contain the name.
    """
    name = escape_regex(names[0]) if len(names) == 1 else f"(?:{'|'.join(map(escape_regex, names))})"
    pattern, replaced = _GROUP.subn(lambda _: name + ending, label.take)
    return OwnershipRule(label.label, pattern if replaced else f".*{name}.*", prefixes)
