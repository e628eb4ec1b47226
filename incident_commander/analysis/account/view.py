"""Provides the state of an AWS account together with what the logs, metrics and changes say about its resources."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from statistics import mean

from ...domain.account import AccountState, Resource
from ...domain.base import ServiceName
from ...domain.telemetry import Change, LogRecord
from ..call_graph import reached_from
from ..clues import Clue
from ..first_symptoms import FirstSymptoms
from ..meaning.errors import excerpt_of
from ..words import amount, quoted

LEAD_SECONDS = 1200.0
"""How long before the problem a sign of it may appear. What was there earlier is the baseline."""
LAG_SECONDS = 90.0
"""How long after the start of a problem its cause may be dated, because metrics have one value for each minute."""
DETAIL = 0.08
"""The strength of a clue that shows the impact of a defect."""
_CURRENT_SECONDS = 300.0
"""The age up to which a metric's value or a log line describes the present. CloudWatch is about two minutes behind."""
_WITHOUT_ALERT_SECONDS, _BASELINE_SECONDS = 600.0, 1800.0
_RISEN, _FEWEST_LINES = 3.0, 2
_ID = re.compile(r"(?i)id$|time")
_NUMBERS = re.compile(r"[0-9a-f]{8,}|\d+")


@dataclass(frozen=True, slots=True)
class Logged:
    """An error that has become frequent. `text` is its latest line, and the times are seconds since the epoch."""

    service: ServiceName
    since: float
    until: float
    text: str
    found: re.Match[str]

    @property
    def clue(self) -> Clue:
        """The error as a clue."""
        start = self.text.rfind("\n", 0, self.found.start()) + 1
        line = excerpt_of(self.text[start:].partition("\n")[0], self.found.start() - start)
        return Clue("logs", f"{self.service} logs {quoted(line)}.", DETAIL, self.since)


@dataclass(frozen=True)
class Account:
    """One account and region, as the checks see it.

    Attributes:
        dependencies: The direct dependencies of each service.
        began: When the problem began in seconds since the epoch, or None if the account is checked without an alert.
        abnormal: The services that have an alert or harmful deviations.
    """

    state: AccountState
    logs: Sequence[LogRecord] = ()
    changes: Sequence[Change] = ()
    dependencies: Mapping[ServiceName, frozenset[ServiceName]] = field(default_factory=dict)
    alerting: frozenset[ServiceName] = frozenset()
    began: float | None = None
    abnormal: frozenset[ServiceName] = frozenset()
    first_symptoms: FirstSymptoms = field(default_factory=FirstSymptoms)

    @property
    def now(self) -> float:
        """When the state was read, in seconds since the epoch."""
        return self.state.at.timestamp()

    @property
    def onset(self) -> float:
        """When the problem began or, without an alert, the start of the period that counts as the present."""
        return self.now - _WITHOUT_ALERT_SECONDS if self.began is None else self.began

    @cached_property
    def near(self) -> frozenset[ServiceName]:
        """The alerting services and all that they need."""
        return self.alerting.union(*map(self.needs, self.alerting))

    @cached_property
    def queues(self) -> frozenset[ServiceName]:
        """The services that are queues, topics or streams."""
        return frozenset(each.service for each in self.state.of("queue", "topic", "stream") if each.service)

    def needs(self, service: ServiceName) -> frozenset[ServiceName]:
        """Return the services whose failure a service can show. A queue shows that of its senders and consumers."""
        users = [name for name, called in self.dependencies.items() if service in called and service in self.queues]
        return frozenset(users).union(*(reached_from(each, self.dependencies) for each in (service, *users)))

    def current(self, *kinds: str) -> Iterator[Resource]:
        """Yield the existing resources of some types whose state was read for this diagnosis."""
        return (each for each in self.state.of(*kinds) if each.is_current and not each.is_missing)

    def callers(self, resource: Resource) -> list[ServiceName]:
        """Return the services that call the service of a resource, or one that uses it."""
        users = self.state.users(resource)
        return sorted(name for name, called in self.dependencies.items() if not called.isdisjoint(users))

    def parts_of(self, resource: Resource) -> list[Resource]:
        """Return a resource, the other resources of its service, and those that they use."""
        found = {resource.id: resource}
        found |= {each.id: each for each in self.state.resources if each.service and each.service == resource.service}
        ahead = list(found.values())
        while ahead:
            linked = (self.state.find(link.to) for link in ahead.pop().links)
            new = [each for each in linked if each and not each.service and each.id not in found]
            found |= {each.id: each for each in new}
            ahead += new
        return list(found.values())

    def changes_to(self, resources: Iterable[Resource], before: float) -> list[tuple[Change, Resource]]:
        """Return the changes that took effect in some resources up to a time, the latest first."""
        known = {each.id: each for each in resources}
        made = {(c.reference, c.at): (c, c.call) for c in self.changes if c.call and not c.call.error}
        found = [(change, known[call.resource]) for change, call in made.values() if call.resource in known]
        timely = (each for each in found if each[0].at.timestamp() <= before + LAG_SECONDS)
        return sorted(timely, key=lambda each: each[0].at, reverse=True)

    def is_response(self, change: Change, resource: Resource) -> bool:
        """Return whether a change was made clearly after the first symptoms, so that it cannot be their cause."""
        return self.first_symptoms.before(change.at.timestamp(), self.state.users(resource)) is not None

    def responses_to(self, resources: Iterable[Resource]) -> list[tuple[Change, Resource]]:
        """Return the changes to some resources that were made clearly after the first symptoms, the latest first."""
        return [each for each in self.changes_to(resources, self.now) if self.is_response(*each)]

    def logged(self, services: Collection[ServiceName], pattern: re.Pattern[str]) -> Logged | None:
        """Return the most frequent error of some services that matches a pattern, if it is new or has increased."""
        return next(iter(self.all_logged(services, pattern)), None)

    def all_logged(self, services: Collection[ServiceName], pattern: re.Pattern[str]) -> list[Logged]:
        """Return all new errors of some services that match a pattern, the most frequent first."""
        errors = (each for each in self._errors if each[0] in services)
        return [Logged(*each, found) for each in errors if (found := pattern.search(each[-1]))]

    def value(self, resource: Resource, name: str, part: str = "") -> str:
        """Return a setting or a status of a resource or one of its parts. It falls back on the resources nearby."""
        return next(filter(None, (each.value(f"{part}.{name}" if part else name) for each in self._with(resource))), "")

    def points(self, resource: Resource, name: str, part: str = "") -> Sequence[tuple[float, float]]:
        """Return a metric of a resource or one of its parts. It falls back on the resources nearby."""
        wanted = f"{part}.{name}" if part else name
        return next((m.points for each in self._with(resource) for m in each.measures if m.name == wanted), ())

    def recent(self, points: Sequence[tuple[float, float]]) -> list[float]:
        """Return the values of a metric that describe the present."""
        return [value for at, value in points if at >= self.now - _CURRENT_SECONDS]

    def rise(self, resource: Resource, name: str, part: str = "", *, must_be_new: bool = True) -> Clue | None:
        """Return a clue if a metric is far above its baseline. A minute without a value counts as 0."""
        points = self.points(resource, name, part)
        usual, recent = self._usual(points) if must_be_new else 0.0, self.recent(points)
        least = _RISEN * usual + 1
        if sum(value >= least for value in recent) < 2:
            return None
        high = [at for at, value in points if value >= least and at >= self.onset - LEAD_SECONDS]
        first = next((at for at, after in pairwise(high) if after - at <= 120), high[0])
        what = f"{name} of {part or resource.service or resource.name} rose to {amount(max(recent), '')}."
        return Clue("metrics", what, DETAIL, first)

    def stop(self, resource: Resource, name: str, part: str = "") -> Clue | None:
        """Return a clue if a metric that had values has fallen to nothing."""
        points = self.points(resource, name, part)
        usual = self._usual(points)
        last = max((at for at, value in points if value > usual / 20), default=None)
        if usual < 1 / 2 or last is None or last > self.now - _CURRENT_SECONDS + 60:
            return None
        return Clue("metrics", f"{name} of {resource.service or resource.name} fell to 0.", DETAIL, last + 60)

    def _usual(self, points: Sequence[tuple[float, float]]) -> float:
        end = self.onset - LEAD_SECONDS
        values = [value for at, value in points if end - _BASELINE_SECONDS <= at < end]
        return mean(values) * min(1.0, len(values) / (_BASELINE_SECONDS / 120)) if values else 0.0

    def _with(self, resource: Resource) -> Iterator[Resource]:
        """Yield a resource, what it is a part of or belongs to, and the other end of its messages."""
        state = self.state
        yield resource
        yield from state.referring(resource, "part", "uses")
        yield from state.linked(resource, "queue") if resource.kind == "event_source_mapping" else ()
        yield from (each for mapping in state.referring(resource, "consumes") for each in self._with(mapping))
        yield from state.referring(resource, "calls") if resource.kind == "target_group" else ()

    @cached_property
    def _errors(self) -> list[tuple[ServiceName, float, float, str]]:
        """The fields of `Logged` for each kind of line that has become frequent, the most frequent first."""
        alike: dict[tuple[ServiceName, str], tuple[list[float], str]] = {}
        for record in self.logs:
            # Each field is on a line of its own, so that a quotation has only the field that matters.
            text = "\n".join((record.message, *(value for name, value in record.attributes if not _ID.search(name))))
            times, _ = alike.get(key := (record.service, _NUMBERS.sub("#", text[:400])), ([], ""))
            times.append(record.at.timestamp())
            alike[key] = times, text
        split, found = self.onset - LEAD_SECONDS, []
        for (service, _), (times, text) in alike.items():
            new, old = [at for at in times if at >= split], sum(split - _BASELINE_SECONDS <= at < split for at in times)
            since = self.onset if old else min(new, default=self.onset)
            count = sum(at >= since - LAG_SECONDS for at in new)
            expected = old / _BASELINE_SECONDS * (max(times) - since + LAG_SECONDS) if self.began else 0.0
            if (
                count >= _FEWEST_LINES + _RISEN * expected + (3 if old else 0)
                and max(times) >= self.onset - LAG_SECONDS
            ):
                found.append((count, service, since, max(times), text))
        return [each[1:] for each in sorted(found, reverse=True)]
