"""Finds the incident that an alert belongs to, and stores the keys by which later alerts find it."""

from collections.abc import Collection, Sequence
from datetime import datetime

from ..domain.alert import Alert
from ..domain.base import IncidentId, RunId
from ..store import Counts, GroupingDecision, Unit
from ..store.ties import EXACT_WITHIN
from .correlation import COMES_AND_GOES_WITHIN, CallPaths, Match, best_match, counted
from .identity import Identity, identify
from .relations import Subject, key, keys_of
from .senders import sender_of

_MOST_NEIGHBOURS = 200


def subject(sent: Alert, paths: CallPaths) -> Subject:
    """Identify what an alert is about, using the names that telemetry has for it."""
    read, about = identify(sent.labels), identify(sent.labels, paths.services)
    if sent.service not in (None, read.service):
        # Its sender or the settings use another name for the service than the labels.
        names = tuple(dict.fromkeys((str(sent.service), *about.names)))
        about = Identity(names, about.namespace, about.node, about.environment, about.scope)
    named = {"service": about.service, "namespace": about.namespace, "environment": about.environment}
    alert = sent.updated(named)
    neighbours = list(paths.within_reach(about.service))[:_MOST_NEIGHBOURS]
    return Subject(alert, about, keys_of(alert, about, neighbours))


class Grouping:
    """The incidents of one practice run, or the live ones for None, within a transaction."""

    def __init__(self, unit: Unit, run: RunId | None, paths: CallPaths) -> None:
        self._unit = unit
        self._run = run
        self._paths = paths
        self._matches: dict[tuple[object, ...], Match | None] = {}
        self._version = 0
        self._remembered: set[tuple[IncidentId, str, tuple[str, ...], int]] = set()

    async def prefetch(self, subjects: Sequence[Subject]) -> None:
        """Read the data for matching these alerts in a few queries."""
        if not subjects:
            return
        ties, distinct = self._unit.ties, {new.keys for new in subjects}
        ended_after = self._ended_after(min(subjects, key=lambda new: new.alert.starts_at))
        decisive = {key for keys in distinct for key in keys.decisive}
        await ties.prefetch_with(decisive, {key for keys in distinct for key in keys.own}, ended_after)
        unknown = [keys for keys in distinct if not await ties.tied(keys.decisive, ended_after)]
        await ties.prefetch((key for keys in unknown for key in (*keys.own, *keys.asked)), ended_after)

    def forget(self) -> None:
        """Clear the cached matches, because an incident changed."""
        self._matches.clear()

    async def match(self, new: Subject) -> Match | None:
        """The incident that an alert belongs to: an open one, or a recently ended one that is reopened.

        In an alert storm most alerts have the same keys, so the results are cached.
        """
        decisions = await self._unit.grouping_decisions.about(new.alert.name) if self._run is None else ()
        same = await self._match_by(new, new.keys.decisive, decisions)
        if same is not None and same.after_end is None:
            return same
        # Alerts that people grouped although they share only the time are found by their rules.
        joined = tuple(key("name", each.other_than(new.alert.name)) for each in decisions if each.together)
        return await self._match_by(new, (*new.keys.own, *new.keys.asked, *joined), decisions)

    async def _match_by(
        self, new: Subject, keys: Collection[str], decisions: Sequence[GroupingDecision]
    ) -> Match | None:
        ties, ended_after = self._unit.ties, self._ended_after(new)
        tied = await ties.tied(keys, ended_after)
        if not tied:
            return None
        if self._version != ties.version:
            self.forget()
            self._version = ties.version
        question = (
            new.alert.name, new.alert.severity, _moment(new.alert), sender_of(new.alert),
            new.about.names, tuple(new.about.scope.items()), tied, frozenset(tied).difference(new.keys.own),
        )  # fmt: skip
        if question not in self._matches:
            self._matches[question] = await self._weigh(new, dict.fromkeys(tied), decisions, ended_after)
        return self._matches[question]

    async def _weigh(
        self, new: Subject, keys: Collection[str], decisions: Sequence[GroupingDecision], ended_after: datetime | None
    ) -> Match | None:
        ties = await self._unit.ties.of_keys(keys, self._run, ended_after)
        counts = Counts(0, {})
        if self._run is None and counted(keys):
            counts = await self._unit.senders.counts(sender_of(new.alert), counted(new.keys.own))
        return best_match(new, ties, self._paths, counts, decisions)

    async def remember(self, new: Subject, incident_id: IncidentId, *, opened: bool) -> None:
        """Store the keys of an alert that joined an incident, so that later alerts find the incident."""
        tied = (incident_id, new.alert.name, new.keys.own, _moment(new.alert))
        if tied in self._remembered:
            return
        self._remembered.add(tied)
        brought = await self._unit.ties.add(incident_id, new.keys.own, new.alert.name, new.alert.starts_at)
        if self._run is None:
            await self._unit.senders.count(sender_of(new.alert), counted(brought), new_incident=opened)

    def _ended_after(self, new: Subject) -> datetime | None:
        """The earliest end of an incident that an alert can reopen; None: no incident is reopened."""
        return new.alert.starts_at - COMES_AND_GOES_WITHIN if self._run is None else None


def _moment(alert: Alert) -> int:
    """When an alert started, rounded as in the stored ties."""
    return int(alert.starts_at.timestamp() / EXACT_WITHIN.total_seconds())
