"""Decides which incident an alert belongs to, by weighing everything they have in common, and gives the reason.

Each shared value adds weight: by the strength of the relation (the same rule, service or machine; calls between
services) or, for values such as a namespace, by how rare the value is among the sender's alerts, in bits: a value that
nearly all of them have adds nothing. Times are on the incident's clock.

Grouped alerts are not merged: each keeps its own status.
"""

from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from math import log2

from ..domain.alert import SEVERITIES
from ..domain.incident import Incident
from ..domain.telemetry import Topology
from ..store import Counts, GroupingDecision, Tie
from .identity import Identity, are_stages_apart, identity_reading, words_of
from .relations import RELATIONS, Kind, Subject, is_elsewhere, kind_of, name_of, relation_by, value_of

ENOUGH = 4.0
"""The minimum weight for an alert to join an incident."""

SAME_SERVICE_WITHIN = timedelta(minutes=60)
"""Alerts of one service or machine this close together are one incident."""

RELATED_WITHIN = timedelta(minutes=20)
"""The same for other related alerts: a cascading failure reaches the next service in minutes, not hours."""

COMES_AND_GOES_WITHIN = timedelta(minutes=30)
"""An alert that fires again this soon after its incident's end reopens the incident."""

NOT_OVER_WITHIN = timedelta(minutes=5)
"""Another alert this soon after an incident's end, for the same service or one call away, reopens the incident."""

COMES_AND_GOES = "The problem is intermittent."
_NOT_OVER = "The problem had not ended."

MAX_CALLS_APART = 3
"""Such as edge to API to database to another caller; in a small topology, more calls would relate everything."""

LEARNT_INCIDENTS = 20
"""How many incidents a sender must have had before shared labels count: until then, all of its alerts may have them."""

_CLOSE = 1.5
"""The weight of starting at the same moment; it falls to 0 at RELATED_WITHIN."""

_STRANGERS = 2.0
"""The weight subtracted from a shared label if the two alerts name different things as broken."""

_STRONG: tuple[Kind, ...] = ("rule", "service", "machine", "alarm", "part")
"""The kinds of an alert's own keys that can be enough by themselves."""

_EXPECTED: Mapping[Kind, float] = {"namespace": 4.0, "word": 8.0, "label": 1.0}
"""The expected number of different values of a new sender: the prior for their rarity."""


@dataclass(frozen=True, slots=True)
class Match:
    """The incident that an alert belongs to, and why.

    Attributes:
        after_end: Why the incident is reopened, if the alert started after its end; None if the incident is open.
    """

    incident: Incident
    reason: str
    weight: float
    after_end: str | None

    @property
    def ended_at(self) -> datetime:
        """The incident's end if the alert started after it; the latest possible time if the incident is open."""
        return (self.after_end and self.incident.ended_at) or datetime.max.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class _Evidence:
    weight: float
    words: str
    tie: Tie
    gap: timedelta


class CallPaths:
    """The shortest call paths between services of a topology, in either direction."""

    def __init__(self, topology: Topology) -> None:
        self.services = frozenset[str](service.name for service in topology.services)
        self._neighbours: dict[str, list[str]] = {}
        self._from: dict[str, Mapping[str, tuple[str, ...]]] = {}
        for caller, callee in topology.calls:
            self._neighbours.setdefault(caller, []).append(callee)
            self._neighbours.setdefault(callee, []).append(caller)

    def within_reach(self, service: str | None) -> Mapping[str, tuple[str, ...]]:
        """The path to each service within MAX_CALLS_APART calls, including the service itself."""
        if service is None:
            return {}
        if service not in self._from:
            self._from[service] = self._ways(service)
        return self._from[service]

    def _ways(self, service: str) -> Mapping[str, tuple[str, ...]]:
        ways: dict[str, tuple[str, ...]] = {service: (service,)}
        reached = deque([service])
        while reached:
            here = reached.popleft()
            if len(ways[here]) > MAX_CALLS_APART:
                continue
            for neighbour in self._neighbours.get(here, ()):
                if neighbour not in ways:
                    ways[neighbour] = (*ways[here], neighbour)
                    reached.append(neighbour)
        return ways


def best_match(
    new: Subject, ties: Sequence[Tie], paths: CallPaths, counts: Counts, decisions: Sequence[GroupingDecision] = ()
) -> Match | None:
    """The incident that an alert has most in common with; None if it has too little in common with any.

    An open incident is preferred to an ended one, and one that ended recently to an older one.

    Args:
        ties: The incidents found by the alert's keys, with the shared key.
        counts: How common these values are among the sender's alerts.
        decisions: People's earlier decisions about alerts of its rule.
    """
    by_incident: dict[str, list[Tie]] = {}
    for tie in ties:
        if not _is_apart(tie, new, decisions):
            by_incident.setdefault(tie.incident.id, []).append(tie)
    ways = paths.within_reach(new.about.service)
    matches = [
        match
        for shared in by_incident.values()
        if (match := _Weighing(new, shared, ways, counts, decisions).match()) is not None
    ]
    return max(matches, key=lambda match: (match.ended_at, match.weight), default=None)


def leading_keys(new: Subject, counts: Counts, decisions: Sequence[GroupingDecision]) -> dict[str, datetime | None]:
    """The keys of which an incident needs at least one to match. Those that most incidents have are not among them.

    Returns:
        Each key with the earliest time at which a tie by it counts; None if any does.
    """
    learnt = {decision.relation for decision in decisions if decision.together}
    leading: dict[str, datetime | None] = dict.fromkeys(new.keys.asked)
    for each in new.keys.own:
        if kind_of(each) in _STRONG or (learnt and relation_by(each, new.about.names) in learnt):
            leading[each] = None
    most: dict[Kind, float] = {}
    for bits, each in sorted((_bits(each, counts), each) for each in counted(new.keys.own)):
        most[kind_of(each)] = bits
        if sum(most.values()) + _CLOSE >= ENOUGH:
            leading.setdefault(each, new.alert.starts_at - RELATED_WITHIN)
    return leading


def _is_apart(tie: Tie, new: Subject, decisions: Sequence[GroupingDecision]) -> bool:
    """Whether people separated alerts of this rule from all rules behind a tie before, at this or a closer relation."""
    distance = RELATIONS.index(relation_by(tie.key, new.about.names))
    apart = {
        decision.other_than(new.alert.name)
        for decision in decisions
        if not decision.together and RELATIONS.index(decision.relation) <= distance
    }
    return bool(apart) and apart.issuperset(tie.rules)


def same_environment(about: Identity, incident: Incident, *, same_namespace: bool) -> bool:
    """Whether an alert and an incident can be in the same environment. Production is assumed if no label says."""
    if are_places_apart(about, incident) or are_stages_apart(about.namespace or "", incident.namespace or ""):
        return False
    stages = {scope.get("environment", "production") for scope in (about.scope, incident.scope)}
    return len(stages) == 1 or same_namespace


def are_places_apart(about: Identity, incident: Incident) -> bool:
    """Whether an alert and an incident name different stages, clusters, accounts or tenants."""
    return any(incident.scope.get(kind, name) != name for kind, name in about.scope.items())


class _Weighing:
    """Weighs what an alert and one incident have in common."""

    def __init__(
        self,
        new: Subject,
        ties: Sequence[Tie],
        ways: Mapping[str, tuple[str, ...]],
        counts: Counts,
        decisions: Sequence[GroupingDecision],
    ) -> None:
        self._alert, self._about, self._own = new.alert, new.about, new.keys.own
        self._ties, self._ways, self._counts = ties, ways, counts
        self._joined = {each.other_than(new.alert.name): each for each in decisions if each.together}
        self._incident = ties[0].incident

    def match(self) -> Match | None:
        incident = self._incident
        if any(are_stages_apart(name, other) for name in self._about.names for other in incident.services):
            return None
        same_namespace = any(kind_of(tie.key) == "namespace" for tie in self._ties)
        if not same_environment(self._about, incident, same_namespace=same_namespace):
            return None
        strong = [evidence for tie in self._ties for evidence in (self._strong(tie), self._learnt(tie)) if evidence]
        found = max(strong, key=lambda evidence: (evidence.weight, -evidence.gap), default=None) or self._by_values()
        if found is None or found.weight < ENOUGH:
            return None
        when = f"within {in_words(found.gap)} of" if found.gap >= timedelta(seconds=1) else "at the same time as"
        reason = f"{found.words} This alert started {when} {found.tie.rules[-1]}."
        after_end = COMES_AND_GOES if self._alert.name in found.tie.rules else _NOT_OVER
        return Match(incident, reason, found.weight, None if found.tie.open else after_end)

    def _learnt(self, tie: Tie) -> _Evidence | None:
        """The weight of a tie from people's earlier decisions to group alerts of the same two rules."""
        decision = next((self._joined[rule] for rule in tie.rules if rule in self._joined), None)
        if decision is None or not tie.open or relation_by(tie.key, self._about.names) != decision.relation:
            return None
        words = (
            f"{decision.by} grouped this alert with {decision.other_than(self._alert.name)} before ({decision.reason})."
        )
        return self._near(9.0, words, tie, self._gap(tie))

    def _strong(self, tie: Tie) -> _Evidence | None:
        """The weight of a tie that is enough by itself, unless it is too old."""
        kind, value = kind_of(tie.key), value_of(tie.key)
        gap, asked = self._gap(tie), tie.key not in self._own
        if kind == "rule":
            return _Evidence(11.0, f"The same rule fired for {value}.", tie, gap)
        if not (tie.open or (kind in ("service", "machine") and self._begins_moments_after_the_end())):
            return None
        if value in self._about.names and is_elsewhere(tie.key, self._about):
            return None
        if kind in ("alarm", "part") and (asked or kind == "part"):
            named = (
                f"The composite alarm includes {value}."
                if kind == "alarm"
                else f"{value} is part of a composite alarm."
            )
            return _Evidence(12.0, named, tie, gap)
        if kind == "service" and value in self._about.names:
            return self._lasting(8.0, f"The alert is for the same service, {value}.", tie, gap)
        if kind == "service" and value in self._ways and (tie.open or len(self._ways[value]) <= 2):
            way = self._ways[value]
            calls = len(way) - 1
            apart = f"The services are {calls} hop{'s' if calls > 1 else ''} apart ({', '.join(way)})."
            return self._near(7.0 - calls / 2, apart, tie, gap)
        if kind == "machine":
            if asked:
                return self._near(5.0, f"The service runs on {value}, which also has an alert.", tie, gap)
            return self._lasting(8.0, f"The alert is for the same host, {value}.", tie, gap)
        if kind == "runs on" and asked:
            return self._near(5.0, f"An affected service runs on {value}.", tie, gap)
        if kind in ("group", "member") and asked and not (self._about.names and self._incident.services):
            return self._near(5.0, f"The alert belongs to the same group, {value}.", tie, gap)
        return None

    def _begins_moments_after_the_end(self) -> bool:
        ended_at = self._incident.ended_at
        return ended_at is not None and self._alert.starts_at <= ended_at + NOT_OVER_WITHIN

    def _near(self, weight: float, words: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        if gap > RELATED_WITHIN or self._is_old_and_mild(gap):
            return None
        return _Evidence(weight + _closeness(gap), words, tie, gap)

    def _lasting(self, weight: float, words: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        """The weight of a tie to the broken thing itself: a severe incident explains all later alerts there."""
        severe = SEVERITIES.index(self._incident.severity) <= min(1, SEVERITIES.index(self._alert.severity))
        if (gap > SAME_SERVICE_WITHIN and not severe) or self._is_old_and_mild(gap):
            return None
        return _Evidence(weight + _closeness(gap), words, tie, gap)

    def _is_old_and_mild(self, gap: timedelta) -> bool:
        """Whether the incident is minor and long open, so that a new, more severe alert is not part of it."""
        worse = SEVERITIES.index(self._alert.severity) < SEVERITIES.index(self._incident.severity)
        old = self._alert.starts_at - self._incident.began_at > SAME_SERVICE_WITHIN
        return worse and old and (self._incident.severity == "low" or gap > RELATED_WITHIN)

    def _by_values(self) -> _Evidence | None:
        """The combined weight of the shared values, none of which is enough by itself unless it is rare."""
        if not self._ties[0].open:
            return None
        best: dict[Kind, tuple[float, Tie]] = {}
        namesake = self._words_of_namesake()
        for tie in self._ties:
            kind = kind_of(tie.key)
            if kind == "word" and value_of(tie.key) in namesake:
                continue
            if kind in _EXPECTED and self._gap(tie) <= RELATED_WITHIN and tie.key in self._own:
                bits = _bits(tie.key, self._counts)
                if bits > best.get(kind, (0.0, tie))[0]:
                    best[kind] = bits, tie
        if not best:
            return None
        weight = sum(bits for bits, _ in best.values())
        if best.keys() == {"label"} and self._are_strangers(best["label"][1]):
            weight -= _STRANGERS
        nearest = min((tie for _, tie in best.values()), key=self._gap)
        words = " and ".join(_shared(kind, tie.key) for kind, (_, tie) in best.items())
        return self._near(weight, f"The alerts share {words}.", nearest, self._gap(nearest))

    def _words_of_namesake(self) -> frozenset[str]:
        """The words of the service's name, if the incident has a service of the same name in another namespace."""
        same = [
            tie.key for tie in self._ties if kind_of(tie.key) == "service" and value_of(tie.key) in self._about.names
        ]
        if not same or any(not is_elsewhere(each, self._about) for each in same):
            return frozenset()
        return frozenset(word for each in same for word in words_of(value_of(each)))

    def _are_strangers(self, tie: Tie) -> bool:
        """Whether both name different things as broken, or belong to one rule that separates them by another label."""
        return bool(self._about.names and self._incident.services) or self._alert.name in tie.rules

    def _gap(self, tie: Tie) -> timedelta:
        return max(tie.first_at - self._alert.starts_at, self._alert.starts_at - tie.last_at, timedelta())


def counted(keys: Iterable[str]) -> Collection[str]:
    """Those keys whose rarity counts."""
    return [each for each in keys if kind_of(each) in _EXPECTED]


def _bits(value: str, counts: Counts) -> float:
    """How rare a value is among the sender's alerts."""
    kind = kind_of(value)
    if kind == "label" and counts.incidents < LEARNT_INCIDENTS:
        return 0.0
    if kind == "word" and value_of(value) in identity_reading().common_words:
        return 0.0
    return max(0.0, log2((counts.incidents + _EXPECTED[kind]) / (counts.values.get(value, 0) + 1)))


def _closeness(gap: timedelta) -> float:
    return _CLOSE * max(0.0, 1 - gap / RELATED_WITHIN)


def _shared(kind: Kind, tie: str) -> str:
    value = value_of(tie)
    return f"the word {value!r} in their names" if kind == "word" else f"the {name_of(tie)} {value!r}"


def in_words(gap: timedelta) -> str:
    """A duration for display: `90 s`, `12 min`."""
    seconds = round(gap.total_seconds())
    return f"{seconds} s" if seconds < 120 else f"{round(seconds / 60)} min"
