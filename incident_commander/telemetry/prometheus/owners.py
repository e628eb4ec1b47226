"""Works out which series of a Prometheus belong to a service, by the labels that name services in the catalogue."""

import json
import re
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass
from itertools import islice

from ...domain.telemetry import Suspect
from .naming import POD_WORKLOAD, Label
from .queries import Queries

_PODS = (Label(label="exported_pod", take=POD_WORKLOAD), Label(label="pod", take=POD_WORKLOAD))
"""The series about a pod belong to its workload, whoever reports them."""
_MOST_ALERT_LABELS = 3
_GROUP = re.compile(r"(?<!\\)\((?!\?)[^()]*\)")


@dataclass(frozen=True, slots=True)
class Claim:
    """One way in which series name a service.

    Attributes:
        pattern: The values of `label` that name it, for Python and for PromQL.
        prefixes: The first words of the metrics in which the label has this meaning; empty: all.
    """

    label: str
    pattern: str
    prefixes: tuple[str, ...] = ()

    @property
    def matchers(self) -> str:
        """The matchers that select these series."""
        names = f',__name__=~"(?:{"|".join(self.prefixes)})_.+"' if self.prefixes else ""
        return f"{self.label}=~{json.dumps(self.pattern, ensure_ascii=False)}{names}"

    @property
    def opposite(self) -> str:
        """The matcher that excludes these series."""
        return f"{self.label}!~{json.dumps(self.pattern, ensure_ascii=False)}"

    def selects(self, labels: Mapping[str, str]) -> bool:
        """Whether `matchers` selects a series."""
        value = labels.get(self.label)
        if value is None or not re.fullmatch(self.pattern, value):
            return False
        return not self.prefixes or labels.get("__name__", "").partition("_")[0] in self.prefixes


class Owner:
    """Recognises the series of one service.

    Attributes:
        claims: Together they select all of its series, and some that `owns` rejects.
    """

    def __init__(self, suspect: Suspect, queries: Queries) -> None:
        self._service = suspect.service
        self._naming = queries.naming
        general = [
            _claim(Label(label=name, take=each.take), self._service, ending=self._naming.ending)
            for each in queries.labels
            for name in (each.label, *each.otherwise)
            if name.isidentifier()
        ]
        unconditional = {each.label for each in queries.labels if each.when is None}
        self._specific = (
            *(_claim(label, self._service) for label in _PODS),
            *(_claim(label, self._service, prefixes) for label, prefixes in _of_exporters(queries)),
            *islice(_of_alerts(suspect, unconditional), _MOST_ALERT_LABELS),
        )
        self.claims = tuple(dict.fromkeys((*general, *self._specific)))

    def owns(self, labels: Mapping[str, str]) -> bool:
        """Whether a series belongs to the service: not if only a label with less precedence than another names it."""
        if self._naming.service_of(labels) == self._service or any(each.selects(labels) for each in self._specific):
            return True
        # A service's own metric may have a label `job` or `service`, which Prometheus renames.
        scraped = {name: value for name, value in labels.items() if not name.startswith("exported_")}
        return self._naming.service_of(scraped) == self._service and not self._naming.scrapers.is_forwarder(
            self._service
        )


def _of_alerts(suspect: Suspect, general: Set[str]) -> Iterator[Claim]:
    """The other labels by which its alerts name it: a proxy's backend, or the address of a server or of a probe."""
    address = re.compile(rf"(?:[a-z]+://)?{re.escape(suspect.service)}(?:-[0-9]+)?(?:[.:/].*)?")
    for name, value in sorted(set(suspect.labels)):
        is_named = address.fullmatch(value) if name == "instance" else value == suspect.service
        if is_named and name.isidentifier() and name not in general:
            yield Claim(name, escaped(value))


def _of_exporters(queries: Queries) -> Iterator[tuple[Label, tuple[str, ...]]]:
    """The labels that name a service only in the metrics of some exporters, with the first words of those metrics."""
    prefixes: dict[Label, set[str]] = {}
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


def _claim(label: Label, service: str, prefixes: tuple[str, ...] = (), ending: str = "") -> Claim:
    """The label's values from which `take` takes the service; for an unusual `take`, those that contain its name."""
    name = escaped(service)
    pattern, replaced = _GROUP.subn(lambda _: name + ending, label.take)
    return Claim(label.label, pattern if replaced else f".*{name}.*", prefixes)


def escaped(text: str) -> str:
    """A regular expression for exactly this text. `re.escape` also escapes spaces, which Prometheus refuses."""
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)
