"""Finds the incident that an alert belongs to, and stores the grouping keys that match later alerts to it."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from itertools import islice

from incident_commander.core.alert import DISCOVERED_SERVICE, FORMER_SERVICE, REPLACED_SERVICE, Alert
from incident_commander.core.base import IncidentId, RunId, ServiceName
from incident_commander.core.incident import Incident
from incident_commander.core.store import GroupingDecision, SenderCounts, Unit
from incident_commander.core.store.repositories.ties import EXACT_WITHIN
from incident_commander.core.traits import Traits

from ..declared import may_join
from ..naming.identity import AlertIdentity, identify_from_labels
from ..senders import identify_alert_sender
from .correlation import (
    COMES_AND_GOES_WITHIN,
    CallPaths,
    IncidentMatch,
    are_places_apart,
    find_best_incident_match,
    select_lookup_keys,
    select_rarity_weighted_keys,
)
from .relations import GroupingSubject, build_grouping_key, compute_grouping_keys, get_grouping_key_kind

_MAX_NEIGHBOURS = 200
_NO_COUNTS = SenderCounts(0, {})


def identify_alert_subject(sent: Alert, paths: CallPaths) -> GroupingSubject:
    """Identify the service or resource that an alert is about, using the same names as the telemetry."""
    read = identify_from_labels(sent.labels)
    about = identify_from_labels(sent.labels, paths.services) if paths.services else read
    if ("TableName" in sent.labels or "ApiName" in sent.labels) and paths.aws.service_of(sent.labels, None):
        about = read  # the topology of earlier versions seldom had tables and APIs, so they went by the alarm's tag
    if sent.service not in (None, read.service):
        # Its sender or the settings use another name for the service than the labels.
        names = tuple(dict.fromkeys((str(sent.service), *about.names)))
        about = AlertIdentity(names, about.namespace, about.node, about.environment, about.scope)
    labels, before = sent.labels, about.service
    if (
        sent.earlier_labels
        and (former := identify_from_labels(sent.earlier_labels, paths.services).service) in paths.services
    ):
        labels = labels | {FORMER_SERVICE: former}
    joined = paths.names.find_joined_service(about, sent.labels)
    about, is_discovered = paths.names.locate(about, sent.labels)
    if (watched := paths.aws.service_of(sent.labels, about.service)) and watched != about.service:
        # The other name still relates alerts if it is that of a service, and no call connects the two.
        unrelated = paths.services - paths.aws.groups - paths.within_reach(watched).keys()
        about, is_discovered = replace(about, names=(watched, *unrelated & {about.service or ""})), True
    original = _find_original_service(about.service, joined, watched, paths)
    labels = _with_earlier_name(labels, before, about.service, is_discovered=is_discovered)
    if original != about.service:
        labels = _with_original_service(labels, before, original) | {DISCOVERED_SERVICE: about.service or ""}
    named = {"labels": labels, "service": about.service, "namespace": about.namespace, "environment": about.environment}
    alert = sent.updated(named)
    neighbours = islice(paths.names_near(about), _MAX_NEIGHBOURS)
    return GroupingSubject(alert, about, compute_grouping_keys(alert, about, neighbours))


def _find_original_service(
    service: str | None, joined: str | None, watched: ServiceName | None, paths: CallPaths
) -> str | None:
    """Return an alert's service before it was split, joined or renamed. `watched` is that of an alarm's resource."""
    # An alarm has always had the service of the resource that it watches.
    if watched is not None and (joined is None or joined in paths.aws.own_names(watched)):
        return paths.aws.earlier_names.get(watched, watched)
    return service if joined is None else joined


def _with_earlier_name(
    labels: dict[str, str], before: str | None, service: str | None, *, is_discovered: bool
) -> dict[str, str]:
    """Record the name in an alert's labels, if the topology has another one for its service."""
    if service == before:
        return labels
    discovered = {DISCOVERED_SERVICE: service or ""} if is_discovered else {}
    return {FORMER_SERVICE: before or ""} | labels | discovered


def _with_original_service(labels: dict[str, str], before: str | None, original: str | None) -> dict[str, str]:
    """Record the service that was split or joined. A stored alert keeps the one that it has."""
    return {FORMER_SERVICE: before or "", REPLACED_SERVICE: original or ""} | labels


RuleMatches = dict[tuple[object, ...], IncidentMatch]
"""A cache that maps an alert's rule and affected resource to the open incident that it matched.

It is valid only while the same `Unit` is used.
"""


class Grouping:
    """Groups alerts into the incidents of the environment with the key `run`, within one transaction."""

    def __init__(
        self, unit: Unit, run: RunId | None, traits: Traits, paths: CallPaths, matches: RuleMatches | None = None
    ) -> None:
        self._unit = unit
        self._run = run
        self._traits = traits
        self._paths = paths
        self._matches = {} if matches is None else matches
        self._last_stored: dict[IncidentId, object] = {}

    async def prefetch(self, subjects: Sequence[GroupingSubject]) -> Sequence[GroupingSubject]:
        """Load the data for matching these alerts in a few queries.

        Return the alerts whose rule is not in any incident yet.
        """
        subjects = [new for new in subjects if _question(new) not in self._matches]
        if not subjects:
            return ()
        ties, distinct = self._unit.ties, {new.keys: new for new in subjects}.values()
        ended_after = self._ended_after(min(subjects, key=lambda new: new.alert.starts_at))
        await ties.read_keys((each for new in distinct for each in new.keys.decisive), ended_after)
        known: dict[IncidentId, Incident] = {}
        unknown: list[GroupingSubject] = []
        for new in distinct:
            if found := await self._candidates(new, dict.fromkeys(new.keys.decisive)):
                known |= found
            else:
                unknown.append(new)
        await ties.read_incidents(known, {each for new in distinct for each in new.keys.own})
        for sender in {identify_alert_sender(new.alert) for new in unknown} if self._traits.learns else ():
            values = {
                each
                for new in unknown
                if identify_alert_sender(new.alert) == sender
                for each in select_rarity_weighted_keys(new.keys.own)
            }
            await self._unit.senders.counts(sender, values)
        leading = [each for new in unknown for each in select_lookup_keys(new, await self._counts(new), ())]
        await ties.read_keys(leading, ended_after)
        return unknown

    async def match(self, new: GroupingSubject) -> IncidentMatch | None:
        """Return the incident that an alert belongs to. The incident is open, or ended recently enough to be reopened.

        In an alert storm most alerts have the rule and subject of an open incident, so these matches are cached.
        """
        question, decisive = _question(new), new.keys.decisive
        cached = self._matches.get(question)
        if cached is not None and cached.incident is await self._unit.incidents.find(cached.incident.id):
            return cached
        decisions = await self._unit.grouping_decisions.about(new.alert.name) if self._traits.learns else ()
        same = await self._weigh(new, dict.fromkeys(decisive), decisive, _NO_COUNTS, decisions)
        if same is not None and same.after_end is None:
            self._matches[question] = same
            return same
        # Alerts that people grouped although they share only the time are found by their rules.
        joined = dict.fromkeys(
            build_grouping_key("name", each.other_than(new.alert.name)) for each in decisions if each.together
        )
        counts = await self._counts(new)
        leading = select_lookup_keys(new, counts, decisions) | joined
        return await self._weigh(
            new, leading, dict.fromkeys((*new.keys.own, *new.keys.asked, *joined)), counts, decisions
        )

    async def remember(self, new: GroupingSubject, incident_id: IncidentId, *, opened: bool) -> None:
        """Store the keys of an alert that joined an incident, so that later alerts can be matched to it."""
        alert = new.alert
        if self._last_stored.get(incident_id) == (stored := (new.keys.own, alert.name, alert.starts_at)):
            return
        self._last_stored[incident_id] = stored
        keys = new.keys.own
        if alert.is_limited_declaration:  # its author must not be able to attract the alerts of other services
            keys = tuple(own for own in keys if get_grouping_key_kind(own) in ("rule", "service"))
        brought = await self._unit.ties.add(incident_id, keys, alert.name, alert.starts_at, first=opened)
        if brought and self._traits.learns:
            await self._unit.senders.count(
                identify_alert_sender(alert), select_rarity_weighted_keys(brought), new_incident=opened
            )

    async def _weigh(
        self,
        new: GroupingSubject,
        leading: Mapping[str, datetime | None],
        keys: Collection[str],
        counts: SenderCounts,
        decisions: Sequence[GroupingDecision],
    ) -> IncidentMatch | None:
        """Return the best match among the incidents that have one of the `leading` keys.

        Each incident is scored on all of `keys`.
        """
        related = await self._candidates(new, leading)
        candidates = [incident for incident in related.values() if await may_join(self._unit, new.alert, incident)]
        if not candidates:
            return None
        return find_best_incident_match(
            new, await self._unit.ties.between(candidates, keys), self._paths, counts, decisions
        )

    async def _candidates(
        self, new: GroupingSubject, leading: Mapping[str, datetime | None]
    ) -> dict[IncidentId, Incident]:
        ties, ended_after = self._unit.ties, self._ended_after(new)
        await ties.read_keys(leading, ended_after)
        return {
            incident.id: incident
            for each, since in leading.items()
            for incident in await ties.incidents_with(each, self._run, ended_after, since)
            if not are_places_apart(new.about, incident)
        }

    async def _counts(self, new: GroupingSubject) -> SenderCounts:
        if not self._traits.learns:
            return _NO_COUNTS
        return await self._unit.senders.counts(
            identify_alert_sender(new.alert), select_rarity_weighted_keys(new.keys.own)
        )

    def _ended_after(self, new: GroupingSubject) -> datetime | None:
        """Return the cut-off time for reopening: this alert can reopen only incidents that ended after it.

        Return None if incidents in this environment cannot be reopened.
        """
        return new.alert.starts_at - COMES_AND_GOES_WITHIN if self._traits.followed_up else None


def _question(new: GroupingSubject) -> tuple[object, ...]:
    """Return the cache key for a match by rule and subject.

    The start time is rounded in the same way as in the stored grouping keys.
    """
    alert, about = new.alert, new.about
    moment = int(alert.starts_at.timestamp() / EXACT_WITHIN.total_seconds())
    rule = alert.name, alert.severity, alert.is_unverified
    return (new.keys.decisive, *rule, moment, about.names, about.namespace, *about.scope.items())
