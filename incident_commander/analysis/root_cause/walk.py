"""Gives each component a state, and walks from the alerts to the deepest components that fail by themselves.

A full pool or a timeout in front of a slow dependency is an effect. A component without telemetry is not healthy, so
the walk passes through it, and says so if it ends there.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass

from ...domain.base import ServiceName
from ..call_graph import reached_from
from ..observations import Observation
from .lead_rules.caches import asked_instead
from .reading import IncidentReading

CLEAR = 0.6
"""The strength at which a component's own facts can make it a likely cause."""
_DELAYS = 0.35
"""A dependency with a fact of this strength fully explains the effects in its callers."""
_SILENT_ABOUT_CALLERS = frozenset(("error", "new_message", "abandoned", "changed", "setting", "exception", "held"))
"""The forms that do not show that a component delays its callers. They explain only the vaguest symptoms."""
_NO_FAULT = frozenset(("demand", "unmonitored", "monitoring_denied"))
_ORIGINS = frozenset(("demand", "changed", "setting", "held"))
_LATER_SECONDS = 90.0
_PARTLY, _SECOND = 0.3, 0.25
"""How much a dependency's fault discounts a fault that is no effect, and how much a second fact adds to the first."""
_POSSIBLE, _UNKNOWN_PATH, _NO_PATH = 0.85, 0.6, 0.3
"""The weight of a component that a missing call may link to the alerts, and of one that nothing links to them.

The last value applies if the graph is complete.
"""


@dataclass(frozen=True, slots=True)
class State:
    """What is known about a component that has facts.

    Attributes:
        facts: The facts about it. Those that its dependencies explain least come first.
        strength: How clearly it fails by itself, from 0 to about 1.
        waits_for: The dependency that explains its strongest fact, and `explained` is the share that it explains.
        is_linked: Whether a path leads to it from an alert.
        unobserved: Its dependencies that have neither metrics nor logs.
        is_end: Whether it shows a fault that no dependency explains, or could explain if more were observed.
    """

    observations: tuple[Observation, ...]
    strength: float
    waits_for: ServiceName | None
    explained: float
    is_linked: bool
    unobserved: tuple[ServiceName, ...]
    is_end: bool

    @property
    def clearest(self) -> float:
        """The strength of its clearest fact, whatever explains that."""
        return max(each.strength for each in self.observations)


class Walk:
    """The paths that lead from the alerts, and the state of each component that has facts."""

    def __init__(self, reading: IncidentReading) -> None:
        components, seen = reading.components, reading.telemetry
        self._components, self._about = components, defaultdict[ServiceName, list[Observation]](list)
        for fact in reading.observations:
            self._about[fact.about].append(fact)
        self._needs, self._allows = _needs(reading), reading.has_evidence_for
        self._may_need = {name: near | components.may_call(name) for name, near in self._needs.items()}
        machines = {components.machine_at(each.alert.labels) for each in reading.alerts if not each.alert.service}
        starts = {*reading.alerted, *filter(None, machines)}
        starts |= {name for name in self._about if not machines.isdisjoint(components.machines_of(name))}
        self._linked = starts.union(*(reached_from(name, self._needs) for name in starts)) if starts else {*self._about}
        self._possible = set().union(*(reached_from(name, self._may_need) for name in starts))
        self._observed = {*reading.series, *(m.service for m in seen.discovered), *(r.service for r in seen.logs)}
        self.states = {name: self._state(name, facts) for name, facts in tuple(self._about.items())}

    def waits_for(self, name: ServiceName) -> tuple[float, ServiceName | None]:
        """Return the share of a service's problem that a dependency explains, and the name of that dependency."""
        if state := self.states.get(name):
            return state.explained, state.waits_for
        below = (each for each in reached_from(name, self._needs) if each in self.states)
        return max(((min(1.0, self.states[each].strength / CLEAR), each) for each in below), default=(0.0, None))

    def _state(self, name: ServiceName, facts: list[Observation]) -> State:
        known = set(reached_from(name, self._needs))
        deeper = [
            (fact, 1.0 if other in known else _POSSIBLE)
            for other in reached_from(name, self._may_need)
            if other in self._about and self._is_below(other, name, is_known=other in known)
            for fact in self._about[other]
            if fact.kind not in _NO_FAULT
        ]
        shares = {
            fact: max(((sure * _explains(each, fact), each.about) for each, sure in deeper), default=(0.0, name))
            for fact in facts
        }
        left = {fact: fact.strength * (1.0 - shares[fact][0]) for fact in facts}
        first, *others = sorted(facts, key=lambda fact: (fact.kind == "demand", -round(left[fact], 2)))
        is_linked, components = name in self._linked, self._components
        unlinked = _POSSIBLE if name in self._possible else _UNKNOWN_PATH if components.is_partial else _NO_PATH
        strength = left[first] + _SECOND * max((left[each] for each in others), default=0.0)
        explained, by = shares[max(facts, key=lambda fact: fact.strength)]
        dark = sorted(each for each in components.callees(name) - self._observed if components.kind_of(each) != "dns")
        weight = 1.0 if is_linked else unlinked
        # An effect is the cause only if something led to it here, or if everything that it could wait for is seen.
        origins = (*facts, *(each for each, _ in deeper if each.kind == "held"))
        is_led_to = any(each.kind in _ORIGINS and each.strength >= _SECOND for each in origins)
        is_all_seen = not dark and (not components.is_partial or components.is_store(name) or first.kind == "hung")
        is_own = not first.is_effect or (not first.is_vague and (is_led_to or is_all_seen))
        is_clear = min(strength * weight, first.strength / 0.9) >= CLEAR and first.is_placed and explained <= _PARTLY
        is_missed = first.kind not in ("down", "hung", "refused") or self._allows(name, "service_down")
        return State(
            (first, *others), strength * weight, by if explained else None, explained, is_linked, tuple(dark),
            is_own and is_clear and is_missed,
        )  # fmt: skip

    def _is_below(self, other: ServiceName, name: ServiceName, *, is_known: bool) -> bool:
        """Return whether one component may wait for another. In a cycle, the one with the clearer fact is deeper."""
        if name in reached_from(other, self._needs) and not is_known:
            return False
        if name not in reached_from(other, self._needs if is_known else self._may_need):
            return True
        theirs, ours = self._about[other][0], self._about[name][0]
        return (round(theirs.strength, 1), -theirs.since) > (round(ours.strength, 1), -ours.since)


def _needs(reading: IncidentReading) -> Mapping[ServiceName, frozenset[ServiceName]]:
    """Return what each component waits for: its dependencies, its machines, and the consumers of its backlog."""
    components = reading.components
    needs = {name: components.callees(name) | components.machines_of(name) for name in reading.names}
    for name in reading.names:  # the logs of `shop2` are those of an instance of `shop`
        if (whole := ServiceName(name.rstrip("0123456789-_"))) in needs and whole != name:
            needs[whole] |= {name}
    for fact in reading.observations:
        needs[fact.source] = needs.get(fact.source, frozenset()) | {fact.about}
    for queue in (name for name in reading.alerted if components.kind_of(name) == "queue"):
        needs[queue] = needs.get(queue, frozenset()) | components.consumers(queue)
    for misses in (each for each in reading.observations if each.kind == "misses"):
        # A store gets the requests that miss a cache. But if it failed first, or if idle sessions rather than requests
        # take its connections, then it left the cache unfilled.
        earlier = {each.about for each in reading.observations if each.since < misses.since - _LATER_SECONDS / 2}
        held = {each.about for each in reading.observations if each.kind == "held" and each.since <= misses.since}
        for store in filter(components.is_store, asked_instead(misses.about, reading.graph)):
            if not held.isdisjoint({store, *components.callees(store)}):
                needs[misses.about] = needs.get(misses.about, frozenset()) | {store}
            elif store not in earlier:
                needs[store] = needs.get(store, frozenset()) | {misses.about}
    return needs


def _explains(deeper: Observation, fact: Observation) -> float:
    """Return the share of a fact that a fact about a dependency explains."""
    if deeper.since > fact.since + _LATER_SECONDS and (deeper.is_effect or deeper.strength < CLEAR):
        return 0.0
    is_error = fact.signal == "logs" or (fact.series is not None and fact.series.unit == "per_second")
    is_same = deeper.kind == fact.kind or (deeper.kind, fact.kind) == ("memory_limit", "out_of_memory")
    if is_same and is_error and not fact.is_effect:
        return 0.9  # it passes on the error of its dependency
    if fact.kind == "out_of_space":
        return 0.0
    if not fact.is_effect and fact.kind not in ("idle", "misses"):
        is_reported = fact.kind in ("down", "exception", "out_of_memory") and deeper.source == fact.about
        return min(1.0, deeper.strength) * (0.8 if is_reported else 0.0 if deeper.is_effect else _PARTLY)
    if deeper.kind in _SILENT_ABOUT_CALLERS and fact.strength > _DELAYS:
        return deeper.size * (0.6 if deeper.kind in ("changed", "setting") else 0.1)
    return min(1.0, deeper.strength / _DELAYS) * 0.9
