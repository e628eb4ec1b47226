"""Follows references from a workload to the custom resources behind it, and reads the failures that they report."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property

from ...domain.cluster import KINDS, Autoscaler, Condition, Custom, Event, Ingress, Metadata, Object
from ...domain.cluster.custom import PHASE
from .apps import App
from .output import quote_fully
from .view import Cluster

Key = tuple[str, str, str]
"""The kind, namespace and name of an object. The kind is empty if a reference does not state it."""

_CURRENT = timedelta(minutes=20)
"""The maximum age of a warning that still applies. Controllers retry at least every 1000 seconds."""
_SETTLING, _IN_PROGRESS = timedelta(minutes=2), timedelta(minutes=20)
"""How long an object may be unready without an error, and how long if it says that work is in progress."""
_JOINING = timedelta(minutes=5)
"""How long a new node may take to join the cluster. Until then, its NodeClaim reports that it is not found."""
_DEEPEST = 5
_GOOD = re.compile(
    r"(?<!Not)(Ready|Available|Healthy|Synced|Succeeded|Accepted|Programmed|Reconciled|Valid)$"
    r"|^(ResolvedRefs|Launched|Registered|Initialized|Released)$"
)
_BAD = re.compile(
    r"(?<!No)(Degraded|Fail(ed|ure|ing)|Errors?|Stalled|Terminal|Recoverable|Fallback|Conflicted)$|^Invalid|NotReady"
)
_ERROR = re.compile(
    r"fail|error|exception|unsupported|exceeded|abort|denied|invalid|not ?found|timeout|degraded|unrecover|expired"
    r"|wrong status",
    re.I,
)
_INTENDED = re.compile(r"pause|suspend|hibernat|NoTraffic|ScaledToZero|stopped|disabled", re.IGNORECASE)
_ROUTINE = re.compile(r"Deprecated|Unmaintained|Unverified|ValidationUnknown|ConsistencyCheck|BackupStarted")
"""Matches the reasons of the warnings and conditions that occur while an object works."""
_HELD = re.compile(r"waiting for (rollout to finish|[a-z ]*approval)|object has been modified")
"""Matches the warnings that only say that a controller waits or retries."""
_WORKING = re.compile(
    r"progress|pending|creating|issuing|updating|upgrading|reconciling|provisioning|awaiting|backing.up|modifying"
    r"|setting up|applying|being restarted|promoting",
    re.I,
)
_MENTIONED = re.compile(r'\b([A-Z]\w+) "?([a-z0-9][a-z0-9.-]*[a-z0-9])')
"""Matches an object that a message names, such as `Issuer letsencrypt`."""
_PROVISIONS_NODES = re.compile(r"Node(Pool|Claim|Class)$")


@dataclass(frozen=True, slots=True)
class Report:
    """A failure that an operator reports for one of its objects.

    Attributes:
        said: The messages of the failing condition and of the current warning.
        is_firm: Whether a condition reports the failure. Otherwise only an event does.
    """

    about: Custom
    said: tuple[str, ...]
    since: datetime
    is_firm: bool

    @property
    def is_error(self) -> bool:
        """Whether the operator states an error, rather than only that the object is not ready."""
        reasons = (each.reason for each in self.about.status.conditions)
        return not self.is_firm or any(_ERROR.search(each) for each in (*self.said, *reasons))

    def __str__(self) -> str:
        return f"{self.about.kind} {self.about.name} reports {' and '.join(map(quote_fully, self.said))}."


@dataclass(frozen=True)
class Operators:
    """The custom resources of a cluster, indexed by the objects that they are connected to."""

    cluster: Cluster
    _reports: dict[Key, Report | None] = field(default_factory=dict, init=False)

    @cached_property
    def objects(self) -> list[Custom]:
        """The custom resources, including those that were not read but are known from their warnings."""
        state = self.cluster.state
        found = {key_of(each): each for each in state.of(Custom)}
        read = {kind for kind, _, _ in found}
        for event in state.of(Event):
            about = event.involved_object
            if event.type == "Warning" and "." in about.qualified_kind and about.kind not in {*read, *KINDS}:
                metadata = Metadata(name=about.name, namespace=about.namespace, uid=about.uid)
                found[about.kind, about.namespace, about.name] = Custom.model_construct(
                    metadata=metadata, declared_kind=about.kind, api_version=about.api_version
                )
        return [*found.values()]

    @cached_property
    def of_nodes(self) -> list[Report]:
        """The failures of the objects from which new nodes are created."""
        own = (each for each in self.objects if _PROVISIONS_NODES.search(each.kind))
        found = [report for each in own if not each.metadata.deletion_timestamp and (report := self.report(each))]
        return sorted(found, key=lambda each: not each.about.kind.endswith("Class"))

    def of_apis_in(self, text: str) -> list[Report]:
        """Return the failures of the aggregated APIs, such as `metrics.k8s.io`, that a message mentions."""
        named = (each for each in self._apis if each.name.partition(".")[2] in text)
        return self.reports(sorted(named, key=lambda each: len(each.name))[-1:])

    def named(self, namespace: str, name: str) -> list[Custom]:
        """Return the custom resources with this name. Operators usually give it to the objects that they create."""
        return self._named.get((namespace, name), [])

    def is_current(self, found: Custom) -> bool:
        """Return whether an object is judged by itself, rather than through the custom resource that owns it.

        An owned object is often the record of a past attempt, unless its owner still refers to it and does not fail.
        """
        if all(owner.kind in KINDS for owner in found.metadata.owner_references):
            return True
        return any(
            each.kind == found.kind and each.name == found.name
            for owner in self._owners(found)
            if not self.report(owner)
            for each in owner.references
        )

    def known_as(self, found: Custom) -> Iterator[str]:
        """Yield the names by which an alert may refer to an object: its own, its owners' and its operator's."""
        yield found.name
        for owner in self._owners(found):
            yield from (owner.name, *(each.name for each in owner.references))
        yield found.api_version.partition(".")[0]

    def connected(self, keys: Iterable[Key]) -> list[Custom]:
        """Return the custom resources that are, refer to or belong to one of the given objects."""
        near = (each for kind, *name in keys for k in (kind, "") for each in self._index.get((k, *name), ()))
        return [*{key_of(each): each for each in near}.values()]

    def reports(self, objects: Iterable[Custom]) -> list[Report]:
        """Return the failures of these objects and of those that they depend on, the most distant one first."""
        seen: dict[Key, Report | None] = {}
        layer, failed = [*objects], set[Key]()
        for _ in range(_DEEPEST):
            layer = [*{key_of(each): each for each in layer if key_of(each) not in seen}.values()]
            seen |= {key_of(each): self.report(each) for each in layer}
            # What a failed object owns may only be pending, while something that it owns in turn reports the error.
            failed |= {key_of(e) for e in layer if seen[key_of(e)] or not failed.isdisjoint(with_owner(e))}
            layer = [other for each in layer for other in self._below(each, key_of(each) in failed)]
        return [each for each in reversed(seen.values()) if each]

    def report(self, found: Custom) -> Report | None:
        """Return the failure that an object reports now, if there is one."""
        if (key := key_of(found)) not in self._reports:
            self._reports[key] = _report(found, self.cluster.events(found), self.cluster.now)
        return self._reports[key]

    def keys(self, app: App) -> Iterator[Key]:
        """Yield a workload's own objects, and the Secrets that it uses."""
        cluster, namespace = self.cluster, app.namespace
        services = cluster.services_of(app)
        names = {each.name for each in services}
        ingresses = (each for each in cluster.inside(Ingress, namespace) if not names.isdisjoint(each.services))
        scalers = (e for e in cluster.inside(Autoscaler, namespace) if e.spec.scale_target_ref.name == app.name)
        for each in (app.owner, *services, *ingresses, *scalers):
            yield from with_owner(each)
        yield from (("Secret", namespace, name) for name in app.template.spec.secrets)

    def _owners(self, found: Custom) -> Iterator[Custom]:
        for owner in found.metadata.owner_references:
            yield from (each for each in self.named(found.namespace, owner.name) if each.kind == owner.kind)

    def _below(self, found: Custom, has_failed: bool) -> Iterator[Custom]:
        """Yield what an object refers to or blames and, if it has failed, the newest of each kind that it owns."""
        for each in found.references:
            named = self._named.get((each.namespace or found.namespace, each.name)) or self._named.get(("", each.name))
            yield from (other for other in named or () if each.kind in ("", other.kind))
        report = self.report(found)
        for kind, name in _MENTIONED.findall(" ".join(report.said)) if report else ():
            yield from (other for other in self.named(found.namespace, name) if other.kind == kind)
        owned = sorted(self._owned.get(key_of(found), ()) if has_failed else (), key=lambda each: each.created)
        yield from {each.kind: each for each in owned}.values()

    @cached_property
    def _apis(self) -> list[Custom]:
        return [each for each in self.objects if each.kind == "APIService" and "." in each.name.rstrip(".")]

    @cached_property
    def _named(self) -> Mapping[tuple[str, str], list[Custom]]:
        found: defaultdict[tuple[str, str], list[Custom]] = defaultdict(list)
        for each in self.objects:
            found[each.namespace, each.name].append(each)
        return found

    @cached_property
    def _owned(self) -> Mapping[Key, list[Custom]]:
        found: defaultdict[Key, list[Custom]] = defaultdict(list)
        for each in self.objects:
            for owner in each.metadata.owner_references:
                found[owner.kind, each.namespace, owner.name].append(each)
        return found

    @cached_property
    def _index(self) -> Mapping[tuple[str, ...], list[Custom]]:
        found: defaultdict[tuple[str, ...], list[Custom]] = defaultdict(list)
        for each in self.objects:
            owners = each.metadata.owner_references
            found[key_of(each)].append(each)
            if "Secret" in each.kind or each.kind == "Certificate":  # its Secret has the same name by default
                found["Secret", each.namespace, each.name].append(each)
            if all(owner.kind in KINDS for owner in owners):  # the others are reached through their owners
                for other in (*each.references, *owners):
                    found[other.kind, other.namespace or each.namespace, other.name].append(each)
        return found


def key_of(found: Object) -> Key:
    return found.kind, found.namespace, found.name


def with_owner(found: Object) -> list[Key]:
    """Return the keys of an object and of its owners."""
    return [key_of(found), *((each.kind, found.namespace, each.name) for each in found.metadata.owner_references)]


def _report(found: Custom, events: list[Event], now: datetime) -> Report | None:
    conditions = found.status.conditions
    states = " ".join(each.reason if each.type == PHASE else each.type for each in conditions if each.status == "True")
    failing = [
        each for each in conditions if _has_failed(each, states, now - (each.last_transition_time or found.created))
    ]
    condition = max(failing, key=lambda each: (bool(_ERROR.search(each.reason)), len(each.message)), default=None)
    fine = (each.last_transition_time for each in conditions if each.status == "True" and _GOOD.search(each.type))
    recovered = [] if failing else [*filter(None, fine), *(each.last for each in events if each.type == "Normal")]
    current = (each for each in events if each.type == "Warning" and now - each.last < _CURRENT)
    warning = next((each for each in current if not _ROUTINE.search(each.reason)), None)
    if warning and not failing:
        is_repeated = max(warning.count, warning.series.count) > 1 or warning.first < warning.last
        is_over = any(at > warning.last for at in recovered) or _HELD.search(warning.message)
        warning = warning if is_repeated and not is_over else None
    said = [condition.message or _state(condition)] if condition else []
    if warning and not any(warning.message in each for each in said):
        said = [*(each for each in said if each not in warning.message), warning.message]
    times = (*(each.last_transition_time for each in failing), warning and warning.first)
    since = min((at for at in times if at), default=found.created)
    return Report(found, tuple(said), since, bool(failing)) if said else None


def _state(condition: Condition) -> str:
    state = "" if condition.type == PHASE else f"{condition.type}={condition.status}"
    return f"{state} {condition.reason}".strip()


def _has_failed(condition: Condition, states: str, lasted: timedelta) -> bool:
    """Return whether a condition reports a failure. `states` names the object's phase and its true conditions."""
    if condition.type == PHASE:
        is_stuck = _WORKING.search(condition.reason) and lasted > _SETTLING and _ERROR.search(condition.message)
        return bool(
            is_stuck or _ERROR.search(condition.reason) or re.search("Unable to|cannot|^Unavailable", condition.reason)
        )
    if _BAD.search(condition.type):
        return condition.status == "True" and (condition.reason != "Creating" or lasted > _IN_PROGRESS)
    if condition.status == "True" or _ROUTINE.search(condition.reason):
        return False
    if condition.status == "Unknown" and condition.reason == "NodeNotFound":
        return lasted > _JOINING
    if _ERROR.search(condition.reason) and not re.match("No[A-Z]", condition.reason):
        return True
    if condition.type == "Launched" and condition.reason not in ("", "AwaitingReconciliation"):
        return True  # the reason is the cloud's error, such as Unauthorized
    if condition.type.endswith("Healthy") and (condition.status != "False" or "Progressing" in states):
        return False  # a NodePool has not launched a node yet, or a Rollout is still within its own deadline
    about = f"{condition.reason} {states}"
    if not _GOOD.search(condition.type) or _INTENDED.search(about):
        return False
    return lasted > (
        _IN_PROGRESS if condition.status != "False" or _WORKING.search(f"{about} {condition.message}") else _SETTLING
    )
