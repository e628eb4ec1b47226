"""Makes sure that a critical or high alert is named in a message, even if it starts no escalation of its own.

Every message about an open incident lists these alerts. Each route has a record of what its people were told, which is
stored like an escalation so that failed deliveries are noted in it:

- `alerts` are the alerts that have been named, and `channels` have received the newest list of them.
- `pages` are those of the last notice to the holder, which was sent at `started_at` and knew the events to `sequence`.
- `milder_since` is the time up to which resolved alerts need no message, because they were muted or are too old.
"""

from collections.abc import Collection, Iterable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.alert import SEVERITIES, URGENT
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import NAMED_PREFIX, Escalation, EscalationStep, NotifiedState
from incident_commander.core.oncall.slack_names import find_aliases

from ..routes.directory import list_channels, select_step_rules
from ..routes.routing import Chain, Routing, Step, list_first_channels
from .addressing import JUST_PAGED, Envelope
from .escalation import ChainProgress, ChannelToPage, walk_escalation_chain
from .fallback import FALLBACK, build_fallback_chain, find_all_missed_time, find_needed_channels
from .history import FiringEpisode, PagingHistory
from .paging_plan import PagingPlan
from .responsibility import Acknowledgement
from .unheard_alerts import AlertsToName, UnheardAlerts
from .updates import ENDED, Change, compute_message_due_time, determine_notified_phase

COMBINED_WITHIN = timedelta(seconds=30)
"""The shortest time between two messages about a route's new alerts, so that a storm causes only a few."""
REPEATS_COMBINED_WITHIN = timedelta(minutes=5)
"""The same for an alert that has already been named, and that fires again or for another instance."""


class LaterAlerts:
    """Adds the messages about an incident's later alerts to a paging plan, and updates the records in that plan.

    Args:
        before: What was sent so far.
    """

    def __init__(
        self,
        plan: PagingPlan,
        incident: Incident,
        history: PagingHistory,
        before: NotifiedState | None,
        routing: Routing,
        silences: Sequence[Silence],
        now: datetime,
    ) -> None:
        self._plan, self._history, self._before, self._routing, self._now = plan, history, before, routing, now
        self._phase = determine_notified_phase(incident, is_acting=history.is_acting)
        self._routes = UnheardAlerts(plan, incident, history, routing, silences, now).collect_routes()
        self._records = {
            key: _with_names(self._find_record(routed), _select_carried(routed)) for key, routed in self._routes.items()
        }
        self._unnamed = {key: self._find_unnamed_resolved(routed) for key, routed in self._routes.items()}

    @property
    def urgent_alerts(self) -> list[FiringEpisode]:
        """The critical and high alerts that every message lists, newest first. Some may have resolved already."""
        alerts: set[FiringEpisode] = set()
        for routed in self._routes.values():
            alerts.update(_select_urgent(routed.active))
        for key, routed in self._routes.items():
            alerts.update(self._unnamed[key], self._find_brief_alerts(routed))
        return sorted(alerts, key=lambda episode: (-episode.newest, episode.identity))

    def page_holders(self) -> None:
        """Add the pages that tell each holder of the alerts which their acknowledgement or pause holds back."""
        is_announced = self._before is not None and self._before.phase not in ENDED
        for key, routed in self._routes.items():
            if routed.acknowledgement is not None and (is_announced or routed.is_paused):
                covered = [
                    episode for episode in _select_urgent(routed.held_episodes) if episode.carried_by != routed.holder
                ]
                self._records[key] = self._page_holder(routed, routed.acknowledgement, covered)

    def update_paged_people(self, addressed: Sequence[Envelope]) -> list[Envelope]:
        """Return the updates that name new alerts to the people who are being paged, and store the records.

        Call this last, because no update is needed for the channels that get one of the `addressed` messages.
        """
        told = set(list_channels(envelope for envelope in addressed if not envelope.resets_pager))
        updates: list[Envelope] = []
        for key, routed in self._routes.items():
            if update := self._update_route(routed, told, addressed):
                updates.append(update)
                told.update(update.channels)
            if routed.muted and not self._unnamed[key]:
                self._records[key] = _skip_resolved(self._records[key], routed.muted)
            if key in self._plan.paged.escalations or self._records[key].alerts or routed.acknowledgement:
                escalations = {**self._plan.paged.escalations, NAMED_PREFIX + key: self._records[key]}
                self._plan.paged = self._plan.paged.updated({"escalations": escalations})
        return updates

    def _find_record(self, routed: AlertsToName) -> Escalation:
        """Return the stored record of a route, or else a new one with the alerts that need no message."""
        records, before = self._plan.paged.of_named_alerts, self._before
        if stored := records.get(NAMED_PREFIX + routed.route.key):
            return stored
        named = _list_named_alerts(records.values())  # the route may have changed
        sequence = max((record.sequence for record in records.values()), default=0)
        acknowledgement = routed.acknowledgement
        known = [episode for episode in routed.held_episodes if acknowledgement and _has_seen(acknowledgement, episode)]
        if before is not None and (before.paged is None or routed.route.key in before.paged.escalations):
            # An earlier version has paged for this route. An upgrade must not send its old alerts again.
            old = [episode for episode in routed.active if episode.newest_at < self._now - COMBINED_WITHIN]
            known += (*old, *routed.unseen)
            sequence = max([sequence, *(episode.newest for episode in old)])
        since = self._now - COMBINED_WITHIN
        since = max(since, self._history.returned_at or since)
        record = Escalation(
            started_at=self._now, sequence=sequence, severity="high", alerts=tuple(named), milder_since=since
        )
        return _with_names(record, known)

    def _find_unnamed_resolved(self, routed: AlertsToName) -> list[FiringEpisode]:
        """Return the alerts of a route that resolved before a message had named them, or their last recurrence."""
        named = set(_list_named_alerts(self._records.values()))
        holder, told_until = routed.acknowledgement, self._records[routed.route.key].sequence
        return [
            episode
            for episode in self._select_resolved(routed)
            if episode.identity not in named
            or (holder and episode.newest > told_until and not _has_seen(holder, episode))
        ]

    def _find_brief_alerts(self, routed: AlertsToName) -> list[FiringEpisode]:
        """Return the alerts that resolved too soon to be sure of a message, and that the holder has not seen."""
        holder = routed.acknowledgement
        return [
            episode
            for episode in self._select_resolved(routed)
            if (episode.resolved_at or self._now) - episode.began_at <= COMBINED_WITHIN
            and not (holder and _has_seen(holder, episode))
        ]

    def _select_resolved(self, routed: AlertsToName) -> list[FiringEpisode]:
        record = self._records[routed.route.key]
        since = record.milder_since or record.started_at
        return [episode for episode in routed.resolved if (episode.resolved_at or since) > since]

    def _page_holder(
        self, routed: AlertsToName, acknowledgement: Acknowledgement, covered: Sequence[FiringEpisode]
    ) -> Escalation:
        record = self._records[routed.route.key]
        own = self._find_holder(acknowledgement.by)
        news = (
            self._find_news(routed, acknowledgement, covered, list_first_channels(own))
            + self._unnamed[routed.route.key]
        )
        if not news or not self._has_come(min(self._notice_due_at(routed, episode) for episode in news)):
            last = self._find_last_notice(routed, acknowledgement, covered) if record.pages else ()
            return self._queue_notice(routed, record, own, last, "new_alert") if last else record
        record = record.updated(
            {"started_at": self._now, "sequence": self._history.sequence, "pages": (), "earlier_channels": ()}
        )
        # Somebody who has just acknowledged is awake, and may have seen these alerts on the incident's page.
        is_aware = self._now - acknowledgement.at < JUST_PAGED and all(
            _has_seen(acknowledgement, episode) for episode in news
        )
        is_aware |= all(episode.carried_by for episode in news)  # Somebody else is already working on these.
        record = _with_names(record, (*covered, *news))
        return self._queue_notice(routed, record, own, news, "more_alerts" if is_aware else "new_alert")

    def _find_last_notice(
        self, routed: AlertsToName, acknowledgement: Acknowledgement, covered: Sequence[FiringEpisode]
    ) -> Sequence[FiringEpisode]:
        """Return the alerts for which the last notice goes on to other people if it does not reach the holder."""
        record = self._records[routed.route.key]
        since = record.started_at - COMBINED_WITHIN
        resolved = [episode for episode in self._find_brief_alerts(routed) if episode.began_at >= since]
        is_answered = acknowledgement.seen > record.sequence  # The notice may have been for an earlier holder.
        if not resolved and not is_answered:
            return covered
        return [*(episode for episode in covered if not _has_seen(acknowledgement, episode)), *resolved]

    def _find_holder(self, name: str) -> Step:
        """Return the holder and whoever covers for them while they are away, if they have a channel."""
        holder = self._routing.directory.anybody(*find_aliases(name))
        if holder is None:
            return ()
        cover = self._routing.recipients_of(holder.name, self._now) if holder.name in self._routing.by_name else ()
        return select_step_rules([person for person in dict.fromkeys((holder, *cover)) if person.is_reachable])

    def _find_news(
        self,
        routed: AlertsToName,
        acknowledgement: Acknowledgement,
        covered: Sequence[FiringEpisode],
        own: Collection[str],
    ) -> list[FiringEpisode]:
        """Return the covered alerts that have not been named to the holder, whose channels are `own`."""
        record, escalation = self._records[routed.route.key], self._plan.paged.escalations.get(routed.route.key)
        named, knows_until = set(record.alerts), acknowledgement.seen
        covered = [episode for episode in covered if not _is_rated_by_holder(acknowledgement, episode)]
        is_left_out = own and record.channels and set(own).isdisjoint(record.channels)
        if is_left_out and escalation is not None and acknowledgement.seen > record.sequence:
            # The later alerts were named only to others, and the holder may have answered the first message.
            knows_until = min(knows_until, escalation.sequence)
            return [episode for episode in covered if episode.identity not in named or episode.newest > knows_until]
        return [
            episode
            for episode in covered
            if episode.identity not in named
            or (episode.newest > record.sequence and not _has_seen(acknowledgement, episode))
        ]

    def _notice_due_at(self, routed: AlertsToName, episode: FiringEpisode) -> datetime:
        record = self._records[routed.route.key]
        due = compute_message_due_time(episode.newest_at, episode.condition.severity, self._phase, self._history)
        if not record.pages:
            return due
        has_fired_before = episode.newest > episode.began or any(
            earlier.ended and earlier.condition == episode.condition for earlier in routed.episodes
        )
        is_repeat = has_fired_before and episode.identity in record.alerts
        return max(due, record.started_at + (REPEATS_COMBINED_WITHIN if is_repeat else COMBINED_WITHIN))

    def _queue_notice(
        self, routed: AlertsToName, record: Escalation, holder: Step, alerts: Sequence[FiringEpisode], change: Change
    ) -> Escalation:
        """Page the holder. Whenever all channels of a step have failed, page the next one instead."""
        lead = min(alerts, key=lambda episode: (*_rank_news(episode), -episode.newest))
        chain = self._chain_for_notice(routed, record, holder, lead)
        channels = set(list_channels(chain.recipients))
        if any(page.channel in channels and page.delivered_at and not page.outcome for page in record.pages):
            return record
        owed = walk_escalation_chain(chain, record.pages, self._now, urgent=False).owed
        if not holder and not record.pages:
            first = self._routing.chain(routed.route, self._now).steps[0]
            shared = (
                *list_first_channels(recipient for recipient in first if not recipient.is_person),
                *self._routing.always,
            )
            owed += (ChannelToPage(0, 0, name) for name in dict.fromkeys(shared) if name not in channels)
        if lead.resolved_at:
            change = "already_resolved"
        elif holder and any(page.step for page in owed):
            change = "holder_unreachable"
        key = NAMED_PREFIX + routed.route.key
        return self._plan.queue(key, record, owed, lead.condition, len(chain.steps), change)

    def _chain_for_notice(self, routed: AlertsToName, record: Escalation, holder: Step, lead: FiringEpisode) -> Chain:
        """Return the holder, then the other people on the route, and then the fallback if they were all missed."""
        routing, now = self._routing, self._now
        chain = routing.chain(routed.route, now)
        needed = find_needed_channels(routing, routed.route, chain, now)
        steps = [holder]
        channels = set(list_channels(holder))
        for step in chain.steps:
            steps.append(tuple(recipient for recipient in step if needed.intersection(recipient.channels)))
            channels.update(list_channels(steps[-1]))
        missed_at = find_all_missed_time([page for page in record.pages if page.channel in channels], now)
        has_fallen_back = any(page.step >= len(steps) for page in record.pages)
        if has_fallen_back or not channels or (missed_at is not None and self._has_come(missed_at)):
            steps += build_fallback_chain(routing, chain, lead.condition.criteria, now).steps
        others = []
        for step in steps[1:]:
            others.append(tuple(recipient for recipient in step if recipient not in holder))
        return Chain((holder, *others), (chain.wait,) * len(steps), rounds=1)

    def _update_route(self, routed: AlertsToName, told: set[str], addressed: Sequence[Envelope]) -> Envelope | None:
        """Note what the channels in `told` learn about a route, and return an update if the others need one now."""
        key = routed.route.key
        record, paged = self._records[key], self._paged_channels(key)
        named = set(record.alerts)
        news = [episode for episode in _select_urgent(routed.unseen) if episode.identity not in named]
        news += () if routed.acknowledgement else self._unnamed[key]
        waiting = [name for name in paged if name not in told]
        if not paged or not news:
            channels = dict.fromkeys((*record.earlier_channels, *(name for name in paged if name in told)))
            self._records[key] = record.updated({"earlier_channels": tuple(channels)})
            return None
        for envelope in addressed:
            envelope.has_new_alerts = True
        if waiting and not self._has_come(min(episode.began_at for episode in news) + COMBINED_WITHIN):
            return None
        self._records[key] = _with_names(record, news).updated({"earlier_channels": tuple(paged)})
        if not waiting:
            return None
        lead = min(news, key=_rank_news)
        change: Change = "already_resolved" if lead.resolved_at else "more_alerts"
        channels_of_update: dict[str, list[EscalationStep]] = {name: [] for name in waiting}
        return Envelope(change, lead.condition.severity, False, channels_of_update, lead.condition, has_new_alerts=True)

    def _paged_channels(self, key: str) -> list[str]:
        """Return the channels that a route has paged, and that still get the updates about the incident."""
        escalations = (self._plan.paged.escalations.get(name) for name in (key, FALLBACK + key))
        paged = set(list_channels(filter(None, escalations)))
        return [name for name in dict.fromkeys((*self._plan.audience, *self._routing.always)) if name in paged]

    def _has_come(self, due: datetime) -> bool:
        """Return whether a deadline has passed. If it has not, look at the incident again then."""
        waiting = ChainProgress(self._now)
        has_come = waiting.has_come(due, REPEATS_COMBINED_WITHIN)
        self._plan.wait_until(waiting.next_at)
        return has_come


def _select_urgent(episodes: Iterable[FiringEpisode]) -> list[FiringEpisode]:
    return [episode for episode in episodes if episode.condition.severity in URGENT]


def _select_carried(routed: AlertsToName) -> list[FiringEpisode]:
    """Return the alerts that need no message, because their holder had acknowledged them in a merged incident."""
    return [episode for episode in routed.active if routed.holder and episode.carried_by == routed.holder]


def _rank_news(episode: FiringEpisode) -> tuple[bool, int]:
    """Return a sort key that puts firing alerts first, and then the most severe ones."""
    return episode.resolved_at is not None, SEVERITIES.index(episode.condition.severity)


def _skip_resolved(record: Escalation, episodes: Iterable[FiringEpisode]) -> Escalation:
    """Note that these resolved alerts need no message, even after their silence has ended."""
    times = (record.milder_since, *(episode.resolved_at for episode in episodes))
    return record.updated({"milder_since": max(at for at in times if at)})


def _has_seen(acknowledgement: Acknowledgement, episode: FiringEpisode) -> bool:
    return bool(episode.carried_by) or acknowledgement.saw(episode.newest, episode.condition)


def _is_rated_by_holder(acknowledgement: Acknowledgement, episode: FiringEpisode) -> bool:
    """Return whether the only news is a severity that the holder has set. That also renews their acknowledgement."""
    is_same_event = (episode.newest, episode.newest_at) == (acknowledgement.seen, acknowledgement.at)
    return is_same_event and _has_seen(acknowledgement, episode)


def _with_names(record: Escalation, episodes: Iterable[FiringEpisode]) -> Escalation:
    names = dict.fromkeys((*record.alerts, *(episode.identity for episode in episodes)))
    return record.updated({"alerts": tuple(names)})


def _list_named_alerts(records: Iterable[Escalation]) -> list[tuple[str, str]]:
    names: list[tuple[str, str]] = []
    for record in records:
        names += record.alerts
    return names
