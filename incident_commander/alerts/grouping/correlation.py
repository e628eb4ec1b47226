"""Assigns an alert to an incident by scoring what the two have in common, and explains the decision.

Everything that the alert shares with an incident adds to that incident's score. Relations have fixed weights. Examples
are a shared rule, service or machine, and a call between two services. A value such as a namespace is weighted by how
rare it is among the sender's alerts, measured in bits. As a result, a value that appears in nearly all alerts adds
nothing. Times are on the incident's clock.

Grouped alerts are not merged, so each keeps its own status.
"""

from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from math import log2
from typing import NamedTuple

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.incident import Incident
from incident_commander.core.store import GroupingDecision, SenderCounts, Tie
from incident_commander.core.telemetry import Topology
from incident_commander.core.utilities.grouping import group_by

from ..naming.aws_resources import AwsResources
from ..naming.identity import AlertIdentity, are_stages_apart, extract_name_words, load_identity_rules
from ..naming.known_names import KnownNames, list_earlier_service_names
from .relations import (
    RELATIONS,
    GroupingSubject,
    Kind,
    get_grouping_key_kind,
    get_grouping_key_name,
    get_grouping_key_value,
    infer_relation,
    is_elsewhere,
)

MIN_SCORE_TO_JOIN = 4.0
"""The minimum score that an alert needs to join an incident."""

SAME_SERVICE_WITHIN = timedelta(minutes=60)
"""Alerts for the same service or machine that start within this time of each other are grouped into one incident."""

RELATED_WITHIN = timedelta(minutes=20)
"""The maximum time between the starts of related alerts on different services or machines for them to be grouped.

The limit is short because a cascading failure reaches the next service in minutes, not hours.
"""

COMES_AND_GOES_WITHIN = timedelta(minutes=30)
"""An ended incident is reopened if one of its alerts fires again within this time."""

NOT_OVER_WITHIN = timedelta(minutes=5)
"""How long after an incident ends it can still be reopened by a different alert.

The alert must be about the same service or a direct neighbour in the call graph.
"""

COMES_AND_GOES = "The problem is intermittent."
_NOT_OVER = "The problem had not ended."

MAX_CALLS_APART = 3
"""The maximum number of hops between related services. In a small topology, a higher limit would relate every service
to every other.
"""

LEARNT_INCIDENTS = 20
"""The number of incidents that a sender must have had before shared labels count towards grouping.

With fewer incidents, a rare label value cannot be distinguished from a value that appears in all of the sender's
alerts.
"""

_COMPOSITE_ALARM_SCORE = 12.0
"""The score of a composite alarm and its part. It is the highest, because the alarm's author stated the relation."""

_SAME_RULE_SCORE = 11.0
"""The score of a rule that fires again for the same resource. It outranks another rule for that resource."""

_SAME_RESOURCE_SCORE = 8.0
"""The score of alerts for the same service or machine. It outranks a call between two services."""

_CALL_PATH_SCORE = 7.0
"""The score of services that calls connect, before the penalty. It is still enough at `MAX_CALLS_APART` hops."""

_PENALTY_PER_HOP = 0.5
"""The amount that each hop subtracts from `_CALL_PATH_SCORE`, so that the nearest service's incident is preferred."""

_RELATED_SCORE = 5.0
"""The score of a service and its machine, group or suspect. It is enough for a match, but below any call path."""

_CLOSE = 1.5
"""The score that is added when two alerts start at the same time.

It decreases as the gap between their starts grows, and reaches 0 at RELATED_WITHIN.
"""

_STRANGERS = 2.0
"""The amount that is subtracted from the score if two alerts share only a label and are about different resources."""

_STRONG: tuple[Kind, ...] = ("rule", "service", "machine", "alarm", "part")
"""The kinds of grouping key that are strong enough to produce a match on their own."""

_EXPECTED: Mapping[Kind, float] = {"namespace": 4.0, "word": 8.0, "label": 1.0}
"""The assumed number of distinct values of each kind of grouping key.

This number is the prior for estimating a value's rarity when a sender has had only a few incidents.
"""


@dataclass(frozen=True, slots=True)
class IncidentMatch:
    """The incident that an alert belongs to, with the reason.

    Attributes:
        after_end: The reason for reopening the incident if the alert started after it ended. None if the incident is
            open.
    """

    incident: Incident
    reason: str
    weight: float
    after_end: str | None

    @property
    def ended_at(self) -> datetime:
        """The time at which the incident ended, or the latest possible time if the incident is open."""
        return (self.after_end and self.incident.ended_at) or datetime.max.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class _Evidence:
    weight: float
    words: str
    tie: Tie
    gap: timedelta


class _Hop(NamedTuple):
    """One step along a call, either down to a dependency or up to a caller."""

    service: str
    is_down: bool
    is_inferred: bool
    is_assumed: bool

    def may_follow(self, last: _Hop) -> bool:
        if self.is_down == last.is_down:
            return True
        return not (self.is_inferred or last.is_inferred) if self.is_down else not (self.is_assumed or last.is_assumed)


class CallPaths:
    """The shortest call paths between services of a topology, in either direction.

    Inferred calls relate fewer services. Two services are not related merely because they have the same caller, such as
    a proxy, or because they are both assumed to use the same server.

    Attributes:
        services: The names of the services that were not merely discovered, as earlier versions named them.
    """

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        self.services = frozenset(
            name for each in topology.established().services for name in each.groups or [each.name]
        ) | {each.name for each in topology.former_names if each.was_listed and each.is_joined}
        self.services |= {earlier for _, earlier in topology.renamed}
        self.aws = AwsResources(topology)
        self.names = KnownNames(topology)
        self._aliases = list_earlier_service_names(topology)
        self._neighbours: dict[str, list[_Hop]] = {}
        self._from: dict[str, Mapping[str, tuple[str, ...]]] = {}
        assumed = {(each.service, each.value): each.is_assumed for each in topology.inferred if each.about == "call"}
        for call in topology.calls:
            known = call in assumed, assumed.get(call, False)
            self._neighbours.setdefault(call[0], []).append(_Hop(call[1], True, *known))
            self._neighbours.setdefault(call[1], []).append(_Hop(call[0], False, *known))

    def within_reach(self, service: str | None) -> Mapping[str, tuple[str, ...]]:
        """Return the path to each service that is at most MAX_CALLS_APART hops away, including the service itself."""
        if service is None:
            return {}
        if service not in self._from:
            self._from[service] = self._ways(service)
        return self._from[service]

    def names_near(self, about: AlertIdentity) -> Iterator[str]:
        """Yield the names under which an incident may have the services within reach of an alert, nearest first."""
        own_aliases = self._aliases.get(about.service or "", ())
        # These names are looked up in every namespace, where the alert's own service may have a namesake.
        left_out = own_aliases if about.namespace else ()
        return (name for name in self.within_reach(about.service) if name not in left_out)

    def _ways(self, service: str) -> Mapping[str, tuple[str, ...]]:
        ways: dict[str, tuple[str, ...]] = {service: (service,)}
        reached = deque[tuple[tuple[str, ...], _Hop | None]]([((service,), None)])
        taken: set[_Hop] = set()
        while reached:
            way, last = reached.popleft()
            for hop in self._neighbours.get(way[-1], ()) if len(way) <= MAX_CALLS_APART else ():
                if hop not in taken and hop.service not in way and (last is None or hop.may_follow(last)):
                    taken.add(hop)
                    ways.setdefault(hop.service, (*way, hop.service))
                    reached.append(((*way, hop.service), hop))
        by_resource = {own: way for name, way in ways.items() for own in self.aws.own_names(name)}
        by_alias = {alias: way for name, way in ways.items() for alias in self._aliases.get(name, ())}
        return ways | by_resource | by_alias


def find_best_incident_match(
    new: GroupingSubject,
    ties: Sequence[Tie],
    paths: CallPaths,
    counts: SenderCounts,
    decisions: Sequence[GroupingDecision] = (),
) -> IncidentMatch | None:
    """Return the incident that has the most in common with an alert, or None if no incident scores high enough.

    Open incidents are preferred. Among ended incidents, the most recently ended is preferred.

    Args:
        ties: The incidents that share a grouping key with the alert, each with that key.
        counts: How often the alert's values occur among the sender's alerts.
        decisions: Earlier manual grouping decisions about alerts of the same rule.
    """
    by_incident = group_by((tie for tie in ties if not _is_apart(tie, new, decisions)), lambda tie: tie.incident.id)
    ways = paths.within_reach(new.about.service)
    matches = [
        match
        for shared in by_incident.values()
        if (match := _Weighing(new, shared, ways, counts, decisions).match()) is not None
    ]
    return max(matches, key=lambda match: (match.ended_at, match.weight), default=None)


def select_lookup_keys(
    new: GroupingSubject, counts: SenderCounts, decisions: Sequence[GroupingDecision]
) -> dict[str, datetime | None]:
    """Return the grouping keys by which candidate incidents are looked up. Keys that most incidents share are excluded.

    Returns:
        The cut-off time for each key, before which a shared key does not count. None means no time limit.
    """
    learnt = {decision.relation for decision in decisions if decision.together}
    leading: dict[str, datetime | None] = dict.fromkeys(new.keys.asked)
    for each in new.keys.own:
        if get_grouping_key_kind(each) in _STRONG or (learnt and infer_relation(each, new.about.names) in learnt):
            leading[each] = None
    most: dict[Kind, float] = {}
    for bits, each in sorted((_bits(each, counts), each) for each in select_rarity_weighted_keys(new.keys.own)):
        most[get_grouping_key_kind(each)] = bits
        if sum(most.values()) + _CLOSE >= MIN_SCORE_TO_JOIN:
            leading.setdefault(each, new.alert.starts_at - RELATED_WITHIN)
    return leading


def _is_apart(tie: Tie, new: GroupingSubject, decisions: Sequence[GroupingDecision]) -> bool:
    """Return whether earlier manual decisions prevent this shared key from grouping the alert with an incident.

    This is the case if people have separated the alert's rule from every rule in `tie.rules`. A decision counts only if
    the separated alerts were at least as closely related as this key implies.
    """
    distance = RELATIONS.index(infer_relation(tie.key, new.about.names))
    apart = {
        decision.other_than(new.alert.name)
        for decision in decisions
        if not decision.together and RELATIONS.index(decision.relation) <= distance
    }
    return bool(apart) and apart.issuperset(tie.rules)


def same_environment(about: AlertIdentity, incident: Incident, *, same_namespace: bool) -> bool:
    """Return whether an alert and an incident might be in the same environment.

    Production is assumed if no label specifies an environment.
    """
    if are_places_apart(about, incident) or are_stages_apart(about.namespace or "", incident.namespace or ""):
        return False
    stages = {scope.get("environment", "production") for scope in (about.scope, incident.scope)}
    return len(stages) == 1 or same_namespace


def are_places_apart(about: AlertIdentity, incident: Incident) -> bool:
    """Return whether an alert and an incident specify different environments, clusters, accounts or tenants."""
    return any(incident.scope.get(kind, name) != name for kind, name in about.scope.items())


class _Weighing:
    """Scores what an alert and one incident have in common."""

    def __init__(
        self,
        new: GroupingSubject,
        ties: Sequence[Tie],
        ways: Mapping[str, tuple[str, ...]],
        counts: SenderCounts,
        decisions: Sequence[GroupingDecision],
    ) -> None:
        self._alert, self._about, self._own = new.alert, new.about, new.keys.own
        self._ties, self._ways, self._counts = ties, ways, counts
        self._joined = {each.other_than(new.alert.name): each for each in decisions if each.together}
        self._incident = ties[0].incident

    def match(self) -> IncidentMatch | None:
        incident = self._incident
        if any(are_stages_apart(name, other) for name in self._about.names for other in incident.services):
            return None
        same_namespace = any(get_grouping_key_kind(tie.key) == "namespace" for tie in self._ties)
        if not same_environment(self._about, incident, same_namespace=same_namespace):
            return None
        strong = [evidence for tie in self._ties for evidence in (self._strong(tie), self._learnt(tie)) if evidence]
        found = max(strong, key=lambda evidence: (evidence.weight, -evidence.gap), default=None) or self._by_values()
        if found is None or found.weight < MIN_SCORE_TO_JOIN:
            return None
        when = f"within {format_time_gap(found.gap)} of" if found.gap >= timedelta(seconds=1) else "at the same time as"
        reason = f"{found.words} This alert started {when} {found.tie.rules[-1]}."
        after_end = COMES_AND_GOES if self._alert.name in found.tie.rules else _NOT_OVER
        return IncidentMatch(incident, reason, found.weight, None if found.tie.open else after_end)

    def _learnt(self, tie: Tie) -> _Evidence | None:
        """Score a shared key based on earlier manual decisions to group alerts of the same two rules."""
        decision = next((self._joined[rule] for rule in tie.rules if rule in self._joined), None)
        if decision is None or not tie.open or infer_relation(tie.key, self._about.names) != decision.relation:
            return None
        why = f" ({decision.reason})" if decision.reason else ""
        words = f"{decision.by} grouped this alert with {decision.other_than(self._alert.name)} before{why}."
        return self._near(9.0, words, tie, self._gap(tie))

    def _strong(self, tie: Tie) -> _Evidence | None:
        """Score a shared key that is enough for a match on its own. Return None if the key is weak or too old."""
        kind, value = get_grouping_key_kind(tie.key), get_grouping_key_value(tie.key)
        gap = self._gap(tie)
        if kind == "rule":
            return _Evidence(_SAME_RULE_SCORE, f"The same rule fired for {value}.", tie, gap)
        may_reopen = kind in ("service", "machine") and self._begins_moments_after_the_end()
        if not (tie.open or may_reopen):
            return None
        if value in self._about.names and is_elsewhere(tie.key, self._about):
            return None
        if kind == "service":
            return self._by_service(value, tie, gap)
        if kind == "part":
            return _Evidence(_COMPOSITE_ALARM_SCORE, f"{value} is part of a composite alarm.", tie, gap)
        if kind == "alarm" and tie.key in self._own and self._alert.contributor_of:
            return self._lasting(_SAME_RULE_SCORE, f"The alert is for another time series of {value}.", tie, gap)
        if tie.key not in self._own:
            return self._by_related_key(kind, value, tie, gap)
        if kind == "machine":
            return self._lasting(_SAME_RESOURCE_SCORE, f"The alert is for the same host, {value}.", tie, gap)
        return None

    def _by_service(self, service: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        """Score a service of the incident that is the alert's service, or a few calls away from it."""
        path = self._ways.get(service, ())
        if service in self._about.names or len(path) == 1:
            return self._lasting(_SAME_RESOURCE_SCORE, f"The alert is for the same service, {service}.", tie, gap)
        hops = len(path) - 1
        if not path or (hops > 1 and not tie.open):
            return None
        reason = f"The services are {hops} hop{'s' if hops > 1 else ''} apart ({', '.join(path)})."
        return self._near(_CALL_PATH_SCORE - hops * _PENALTY_PER_HOP, reason, tie, gap)

    def _by_related_key(self, kind: Kind, value: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        """Score a key that belongs to something related to the alert, such as the machine that its service runs on."""
        if kind == "alarm":
            return _Evidence(_COMPOSITE_ALARM_SCORE, f"The composite alarm includes {value}.", tie, gap)
        if kind == "machine":
            return self._near(_RELATED_SCORE, f"The service runs on {value}, which also has an alert.", tie, gap)
        if kind == "suspect":
            return self._near(_RELATED_SCORE, f"The incident's diagnosis leads to {value}.", tie, gap)
        if kind == "runs on":
            return self._near(_RELATED_SCORE, f"An affected service runs on {value}.", tie, gap)
        both_have_services = self._about.names and self._incident.services
        if kind in ("group", "member") and not both_have_services:
            return self._near(_RELATED_SCORE, f"The alert belongs to the same group, {value}.", tie, gap)
        return None

    def _begins_moments_after_the_end(self) -> bool:
        ended_at = self._incident.ended_at
        return ended_at is not None and self._alert.starts_at <= ended_at + NOT_OVER_WITHIN

    def _near(self, weight: float, words: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        if gap > RELATED_WITHIN or self._is_old_and_mild(gap):
            return None
        return _Evidence(weight + _closeness(gap), words, tie, gap)

    def _lasting(self, weight: float, words: str, tie: Tie, gap: timedelta) -> _Evidence | None:
        """Score an alert that is about the same service or host as the incident, or return None if it starts too late.

        There is no time limit if the incident's severity is high or critical and is at least as high as the alert's.
        """
        severe = SEVERITIES.index(self._incident.severity) <= min(1, SEVERITIES.index(self._alert.severity))
        if (gap > SAME_SERVICE_WITHIN and not severe) or self._is_old_and_mild(gap):
            return None
        return _Evidence(weight + _closeness(gap), words, tie, gap)

    def _is_old_and_mild(self, gap: timedelta) -> bool:
        """Return whether the incident is too old for a new, more severe alert to join it.

        This applies only if the incident's severity is low or `gap` exceeds RELATED_WITHIN.
        """
        worse = SEVERITIES.index(self._alert.severity) < SEVERITIES.index(self._incident.severity)
        old = self._alert.starts_at - self._incident.began_at > SAME_SERVICE_WITHIN
        return worse and old and (self._incident.severity == "low" or gap > RELATED_WITHIN)

    def _by_values(self) -> _Evidence | None:
        """Score the shared namespace, words and labels together.

        A single shared value is enough for a match only if that value is rare.
        """
        if not self._ties[0].open:
            return None
        best: dict[Kind, tuple[float, Tie]] = {}
        namesake = self._words_of_namesake()
        for tie in self._ties:
            kind = get_grouping_key_kind(tie.key)
            if kind == "word" and get_grouping_key_value(tie.key) in namesake:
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
        words = " and ".join(_describe_shared_key(kind, tie.key) for kind, (_, tie) in best.items())
        return self._near(weight, f"The alerts share {words}.", nearest, self._gap(nearest))

    def _words_of_namesake(self) -> frozenset[str]:
        """Return the words in the name of the alert's service, if the incident has a different service with that name.

        Two services with the same name are different if they are in different namespaces. If the incident has no such
        service, return an empty set.
        """
        same = [
            tie.key
            for tie in self._ties
            if get_grouping_key_kind(tie.key) == "service" and get_grouping_key_value(tie.key) in self._about.names
        ]
        if not same or any(not is_elsewhere(each, self._about) for each in same):
            return frozenset()
        return frozenset(word for each in same for word in extract_name_words(get_grouping_key_value(each)))

    def _are_strangers(self, tie: Tie) -> bool:
        """Return whether the alert and the incident are about different resources, although they share a label.

        The resources are also assumed to differ if the incident has an alert from the same rule, because some other
        label must then distinguish the two alerts.
        """
        return bool(self._about.names and self._incident.services) or self._alert.name in tie.rules

    def _gap(self, tie: Tie) -> timedelta:
        return max(tie.first_at - self._alert.starts_at, self._alert.starts_at - tie.last_at, timedelta())


def select_rarity_weighted_keys(keys: Iterable[str]) -> Collection[str]:
    """Return the keys that are weighted by their rarity."""
    return [each for each in keys if get_grouping_key_kind(each) in _EXPECTED]


def _bits(value: str, counts: SenderCounts) -> float:
    """Return the rarity of a value among the sender's alerts, in bits."""
    kind = get_grouping_key_kind(value)
    if kind == "label" and counts.incidents < LEARNT_INCIDENTS:
        return 0.0
    if kind == "word" and get_grouping_key_value(value) in load_identity_rules().common_words:
        return 0.0
    return max(0.0, log2((counts.incidents + _EXPECTED[kind]) / (counts.values.get(value, 0) + 1)))


def _closeness(gap: timedelta) -> float:
    return _CLOSE * max(0.0, 1 - gap / RELATED_WITHIN)


def _describe_shared_key(kind: Kind, tie: str) -> str:
    value = get_grouping_key_value(tie)
    return f"the word {value!r} in their names" if kind == "word" else f"the {get_grouping_key_name(tie)} {value!r}"


def format_time_gap(gap: timedelta) -> str:
    """Format a duration for display, such as `90 s` or `12 min`."""
    seconds = round(gap.total_seconds())
    return f"{seconds} s" if seconds < 120 else f"{round(seconds / 60)} min"
