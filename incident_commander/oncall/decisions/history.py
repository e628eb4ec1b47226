"""Reduces an incident's events to the facts that paging needs: which alerts fire, since when, and who acknowledged
them.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import cast

from incident_commander.core.alert import SEVERITIES, URGENT, Severity, is_worse
from incident_commander.core.base import Digest, Fingerprint, JsonObject
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.event import PAGER, EventKind
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.fixes.written import WrittenFixReview
from incident_commander.core.incident import ACKNOWLEDGER
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.llm.opinion import ModelOpinion, build_model_opinion
from incident_commander.core.oncall.notification import Escalation
from incident_commander.core.oncall.responders import RESPONDER_EVENTS, ResponderRequest
from incident_commander.core.privacy.needed_secrets import UNREADABLE_MATCHER
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.store.repositories.paging import PagingEvent
from incident_commander.core.texts.fault_texts import format_cause_label

from ..steps.receipts import SAME_OUTAGE_WITHIN, AlertReceipts, read_group_receipt
from .conditions import Condition as Condition
from .conditions import ConditionFactory
from .responsibility import Acknowledgement, Assignment, Responsibility, Scope

KINDS: tuple[EventKind, ...] = (
    "incident.opened", "incident.status_changed", "incident.taken", "incident.released", "incident.edited",
    "incident.snoozed", "alert.grouped", "alert.resent", "alert.resolved", "alert.expired", "alert.moved",
    "alert.acknowledged", "diagnosis.made", "approval.requested", "action.requested", "update.published",
    "incident.handed_over", "model.finished", "cause.labelled", "label.withdrawn", *RESPONDER_EVENTS,
    "page.missed", "page.escalated", "fix.reviewed",
)  # fmt: skip
"""The kinds of events that a history is built from."""

_NEVER = datetime.max.replace(tzinfo=UTC)


@dataclass(slots=True, eq=False)
class FiringEpisode:
    """A period in which at least one alert of a condition was firing.

    Attributes:
        began, ended: Sequence numbers of the ledger.
        newest, newest_at: The event at which one of its alerts last began to fire or became more severe, and its time.
        resolved_at: When its last alert resolved or expired. None if that alert was moved or changed its severity.
        was_escalating: Whether the episode was moved from another incident that nobody had acknowledged.
        was_snoozed: Whether that incident was snoozed.
        has_worsened: Whether one of its alerts was milder before, on another route.
        carried_by: Who had acknowledged its alerts in a merged incident. Empty once any other alert has joined it.
        moved_escalations: The unanswered escalations of its alerts in other incidents, by the route's key. The
            `sequence` of each is that of the alert's arrival.
    """

    condition: Condition
    began: int
    began_at: datetime
    newest: int
    newest_at: datetime
    ended: int | None = None
    resolved_at: datetime | None = None
    was_escalating: bool = False
    was_snoozed: bool = False
    has_worsened: bool = False
    carried_by: str = ""
    moved_escalations: dict[str, Escalation] = field(default_factory=dict)
    alerts: set[Fingerprint] = field(default_factory=set)

    @property
    def identity(self) -> tuple[str, str]:
        """The name and the service by which messages identify its alerts."""
        return self.condition.name, self.condition.service


@dataclass(slots=True)
class PagingHistory:
    """An incident's paging history, built from the events that were added so far.

    Attributes:
        firing: The episodes that have not ended, oldest first.
        ended: The episodes that ended after an acknowledgement.
        last_firing: The conditions that were firing just before the last alert ended.
        resolved: The last episode of each critical or high condition whose alerts have resolved.
        first_episodes: The first episode of each alert's name and service, at each severity.
        snoozed: The conditions that were firing when the incident was last snoozed.
        snooze: Who last snoozed the incident, and what they could see.
        asked_at: The time since which a person has been needed.
        restarted: The sequence number of the last event that ended the incident or withdrew an acknowledgement.
        withdrawn: The sequence number of the last withdrawal of an acknowledgement, unless it was made in PagerDuty.
        returned_at: When the incident was last reopened.
        cause_key: Identifies the `cause`, or else the `place`, whatever its wording.
        plan: The plan of the newest approval request, or the model's proposal that this request joins.
        requests: The requests for responders, by ID. They end with the incident.
        receipts: When each alert was received.
        paged_elsewhere: The names of the urgent alerts that had paged in a previous incident, by their fingerprints.
        expiries: The route's key and the time of each expiry of an acknowledgement that is on the timeline.
        was_announced: Whether any message about the incident is on the timeline.
        setback: The event of the last setback of a fix. Only an acknowledgement by somebody who saw it counts.
        revived: While that setback is unanswered and no alert is firing, an episode that escalates in their place.
    """

    conditions: ConditionFactory = field(default_factory=ConditionFactory)
    sequence: int = 0
    firing: dict[Condition, FiringEpisode] = field(default_factory=dict)
    ended: list[FiringEpisode] = field(default_factory=list)
    last_firing: set[Condition] = field(default_factory=set)
    responsibility: Responsibility = field(default_factory=Responsibility)
    resolved: dict[Condition, FiringEpisode] = field(default_factory=dict)
    first_episodes: dict[tuple[tuple[str, str], Severity], FiringEpisode] = field(default_factory=dict)
    snoozed: frozenset[Condition] = frozenset()
    snooze: Acknowledgement | None = None
    ended_since_snooze: bool = False
    asked_at: datetime | None = None
    returned_at: datetime | None = None
    restarted: int = 0
    withdrawn: int = 0
    closed_by_person: bool = False
    was_merged: bool = False
    is_acting: bool = False
    diagnosed_at: datetime | None = None
    cause: str = ""
    place: str = ""
    cause_key: str = ""
    plan: Digest | None = None
    requests: dict[str, ResponderRequest] = field(default_factory=dict)
    receipts: dict[Fingerprint, AlertReceipts] = field(default_factory=dict)
    paged_elsewhere: dict[str, str] = field(default_factory=dict)
    expiries: set[tuple[str, datetime]] = field(default_factory=set)
    was_announced: bool = False
    setback: PagingEvent | None = None
    revived: list[FiringEpisode] = field(default_factory=list)
    _is_setback_unanswered: bool = False
    _diagnosed_cause: Hypothesis | None = None
    _investigation: ModelInvestigation | None = None
    _reviews: list[WrittenFixReview] = field(default_factory=list)
    _recurred_at: datetime | None = None
    _waits_restart_at: datetime | None = None
    _is_labelled: bool = False
    _confirmed_number: int | None = None
    _alerts: dict[Fingerprint, tuple[Severity, Condition]] = field(default_factory=dict)
    """The original severity and the condition of each alert.

    The condition's severity differs from the original one if a person has changed the incident's severity.
    """
    _episodes: int = 0
    """The number of times that an episode has begun or ended, or has gained an alert that its holder must hear of."""

    @property
    def has_several_alerts(self) -> bool:
        """Whether the incident has had several alerts, which other matchers might need to tell apart."""
        return len(self._alerts) > 1

    @property
    def all_conditions(self) -> set[Condition]:
        """The conditions of all alerts that the incident has had, whether or not they are firing."""
        return {condition for _, condition in self._alerts.values()}

    @property
    def ready_copy(self) -> Digest | None:
        """The digest of the command that is ready to copy, unless a person has already stated the cause."""
        standing = self._standing_investigation
        numbers = (None, standing and standing.number)  # A remembered copy has no number.
        copies = [review.fix for review in self._reviews if review.plan.action is None and review.number in numbers]
        return copies[-1] if copies and not self._is_labelled else None

    @property
    def _standing_investigation(self) -> ModelInvestigation | None:
        """The model's newest investigation with an answer, unless it began before the incident recurred."""
        newest = self._investigation
        return None if newest and self._recurred_at and newest.started_at < self._recurred_at else newest

    def select_receipts(self, is_wanted: Callable[[Condition], bool]) -> dict[Fingerprint, AlertReceipts]:
        """Return the receipts of the alerts with certain conditions, whether or not they are firing."""
        wanted = set(filter(is_wanted, self.all_conditions))
        return {key: self.receipts[key] for key, (_, condition) in self._alerts.items() if condition in wanted}

    def model_opinion(self, *, may_be_firing: bool = True, voted_plan: Plan | None = None) -> ModelOpinion | None:
        """Return the model's current conclusion, as in `IncidentRecord.model_opinion`."""
        return build_model_opinion(
            self._standing_investigation,
            self._diagnosed_cause,
            is_labelled=self._is_labelled,
            confirmed_number=self._confirmed_number,
            may_be_firing=may_be_firing,
            voted_plan=voted_plan,
        )

    def add(self, fact: PagingEvent) -> bool:
        """Add the next event, and return whether it may change who is notified. Most alerts in a storm return False."""
        self.sequence, payload, episodes = fact.sequence, fact.payload, self._episodes
        self._restart_waits_if_due(fact.at)
        match fact.kind:
            case "alert.grouped" | "alert.resent":
                self._reported(fact)
            case "alert.resolved" | "alert.expired" | "alert.moved":
                self._stop(Fingerprint(str(payload["fingerprint"])), fact)
                self._note_receipt(fact, is_firing=False)
                self._revive()
            case "incident.status_changed":
                self._status_changed(fact)
            case "incident.taken" if fact.actor != PAGER:
                self._acknowledge(str(payload["by"]), fact, scope=_scope(fact))
                if payload.get("assigned"):
                    self.responsibility.assignment = Assignment(str(payload["by"]), fact.actor, fact.sequence, False)
            case "alert.acknowledged":
                self._acknowledge(str(payload.get("by", ACKNOWLEDGER)), fact)
            case "incident.released" if fact.actor != PAGER:
                self._withdraw(fact)
            case "incident.released" if "setback" in payload:
                self._note_setback(fact)
            case "incident.released" if "expired" in payload:
                self._note_expiry(cast("dict[str, str]", payload["expired"]), fact)
            case "incident.handed_over":
                self.responsibility.hand_over(_handover(fact))
            case kind if kind in RESPONDER_EVENTS:
                self.requests[str(payload["id"])] = ResponderRequest.model_validate(payload)
            case "incident.edited" if payload["field"] == "severity":
                self._rated(cast("Severity", payload["to"]), fact)
            case "incident.snoozed":
                self.snoozed, self.ended_since_snooze = frozenset(self.firing or self.last_firing), False
                self.snooze = Acknowledgement(fact.actor, fact.sequence, fact.at)
            case "diagnosis.made":
                self._diagnosed(Diagnosis.model_validate(payload), fact)
            case "model.finished" if (done := ModelInvestigation.model_validate(payload)).has_answer:
                self._investigation = done
            case "cause.labelled" | "label.withdrawn":
                self._is_labelled = fact.kind == "cause.labelled"
                self._confirmed_number = cast("int | None", payload.get("model_investigation"))
            case "approval.requested":
                self.plan = Digest(str(payload.get("joins", payload["plan"])))
            case "fix.reviewed":
                self._reviews.append(WrittenFixReview.model_validate(payload))
            case "action.requested":
                self.is_acting, self._reviews = True, []
            case "update.published":
                self.was_announced = True
        is_of_alert = fact.kind.startswith("alert.") and fact.kind != "alert.acknowledged"
        return episodes != self._episodes if is_of_alert else fact.kind != "update.published"

    def _restart_waits_if_due(self, at: datetime) -> None:
        if self._waits_restart_at is not None and at >= self._waits_restart_at:
            if self.firing:
                return  # The outage goes on, although its incident was closed.
            self.paged_elsewhere.clear()
            self._waits_restart_at = None
            for receipts in self.receipts.values():
                receipts.first_at = None

    def _reported(self, fact: PagingEvent) -> None:
        payload = fact.payload
        fingerprint, severity = Fingerprint(str(payload["fingerprint"])), cast("Severity", payload["severity"])
        own, condition = self._alerts.get(fingerprint) or (severity, self.conditions.of(payload))
        episode = self.firing.get(condition)
        if episode is None or fingerprint not in episode.alerts or is_worse(severity, own):
            until = datetime.fromisoformat(str(payload["waits_until"])) if "waits_until" in payload else None
            condition = condition._replace(silenced_until=until)
        if severity != own:
            condition = condition._replace(severity=severity, assumes_severity="assumes_severity" in payload)
        is_firing = cast("JsonObject", payload.get("alert") or {}).get("status", "firing") == "firing"
        if is_firing:
            self._fire(fingerprint, condition, fact)
        self._note_receipt(fact, is_firing=is_firing)
        self._alerts[fingerprint] = severity, condition
        if "earlier_paging" in payload:
            self._note_move(fingerprint, condition, fact, is_firing=is_firing)

    def _note_move(self, fingerprint: Fingerprint, condition: Condition, fact: PagingEvent, *, is_firing: bool) -> None:
        """Take over what an alert's previous incident knew about its paging."""
        earlier = cast("JsonObject", fact.payload["earlier_paging"])
        since = datetime.fromisoformat(str(earlier["waiting_since"]))
        # This counts its first delivery in place of the move. The later ones are counted as repeats.
        self.receipts[fingerprint] = AlertReceipts(since, self.receipts[fingerprint].group)
        self.receipts[fingerprint].add(since, is_firing=is_firing)
        if earlier.get("has_paged"):
            self.paged_elsewhere[fingerprint] = condition.name
        escalations = cast("dict[str, JsonObject]", earlier.get("escalations", {})) if is_firing else {}
        for route, stored in escalations.items():
            moved = Escalation.model_validate({**stored, "sequence": fact.sequence})
            self.firing[condition].moved_escalations[route] = moved
            self._episodes += 1

    def _note_receipt(self, fact: PagingEvent, *, is_firing: bool) -> None:
        group, at = read_group_receipt(fact.payload) or ("", fact.at)
        receipts = self.receipts.setdefault(Fingerprint(str(fact.payload["fingerprint"])), AlertReceipts(at, group))
        if fact.kind not in ("alert.expired", "alert.moved"):
            receipts.add(at, is_firing=is_firing)

    def _fire(self, fingerprint: Fingerprint, condition: Condition, fact: PagingEvent) -> None:
        before = self.firing.get(self._alerts[fingerprint][1]) if fingerprint in self._alerts else None
        newest = fact.sequence, fact.at
        if before is not None and fingerprint in before.alerts:
            if not is_worse(condition.severity, before.condition.severity):
                newest = before.newest, before.newest_at
            if before.condition != condition:
                self._stop(fingerprint, fact)
        if condition not in self.firing:
            if not self.firing:
                self.last_firing.clear()
            self.revived = [other for other in self.revived if is_worse(other.condition.severity, condition.severity)]
            self.firing[condition] = FiringEpisode(
                condition,
                fact.sequence,
                fact.at,
                *newest,
                was_escalating="was_escalating" in fact.payload,
                was_snoozed=bool(cast("JsonObject", fact.payload.get("earlier_paging", {})).get("was_snoozed")),
            )
            self._episodes += 1
        episode = self.firing[condition]
        episode.alerts.add(fingerprint)
        episode.has_worsened |= "has_worsened" in fact.payload
        self.first_episodes.setdefault((episode.identity, condition.severity), episode)
        if "acknowledged_by" in fact.payload:
            self._carry_acknowledgement(episode, str(fact.payload["acknowledged_by"]), fact)
        elif newest[0] > episode.newest:
            episode.newest, episode.newest_at = newest
            episode.carried_by = ""
            if self.responsibility.acknowledgements and condition.severity in URGENT:
                self._episodes += 1

    def _carry_acknowledgement(self, episode: FiringEpisode, holder: str, fact: PagingEvent) -> None:
        """Let a person keep the alerts that they had acknowledged in a merged incident, and no others."""
        if episode.began < fact.sequence and not episode.carried_by:
            return  # The episode has this incident's own alerts, which the person may not have seen.
        episode.carried_by = holder
        own = {condition for condition, firing in self.firing.items() if firing.carried_by == holder}
        scope = Scope(services=tuple(sorted({condition.original_service for condition in own})))
        unseen = frozenset(self.firing.keys() - own)
        self.responsibility.carry(
            Acknowledgement(holder, fact.sequence, fact.at, scope=scope, unseen=unseen, is_carried=True)
        )

    def _stop(self, fingerprint: Fingerprint, fact: PagingEvent) -> None:
        episode = self.firing.get(self._alerts[fingerprint][1]) if fingerprint in self._alerts else None
        if episode is None:
            return
        episode.alerts.discard(fingerprint)
        if not episode.alerts:
            del self.firing[episode.condition]
            episode.ended = fact.sequence
            self._episodes += 1
            has_ended = fact.kind in ("alert.resolved", "alert.expired")
            is_unheard = has_ended and "waits_until" in fact.payload  # It ended while its first page was held back.
            self.last_firing.add(episode.condition._replace(silenced_until=_NEVER) if is_unheard else episode.condition)
            if has_ended and not is_unheard and episode.condition.severity in URGENT:
                episode.resolved_at, self.resolved[episode.condition] = fact.at, episode
            if self.responsibility.acknowledgements:
                self.ended.append(episode)

    def _change_firing(self, fact: PagingEvent, **changes: Severity | datetime | bool | None) -> None:
        for episode in tuple(self.firing.values()):
            changed = episode.condition._replace(**changes)  # type: ignore[arg-type]
            for fingerprint in tuple(episode.alerts):
                self._fire(fingerprint, changed, fact)
                self._alerts[fingerprint] = self._alerts[fingerprint][0], changed

    def _acknowledge(self, by: str, fact: PagingEvent, scope: Scope | None = None) -> None:
        seen = cast("int", fact.payload.get("seen", fact.sequence))
        if self.setback is not None and seen < self.setback.sequence:
            return
        silences = read_recorded_silences(fact)
        if any(UNREADABLE_MATCHER in silence.matchers for silence in silences):
            return  # The keys were lost, so it is not known which alerts the person saw. In doubt, they page.
        self.revived, self._is_setback_unanswered = [], False
        self._add_acknowledgement(Acknowledgement(by, seen, fact.at, silences, scope))

    def _withdraw(self, fact: PagingEvent) -> None:
        self.responsibility.release(fact.actor)
        self.restarted = fact.sequence
        if not read_coded_reason(fact.kind, fact.payload).via_pagerduty:
            self.withdrawn = fact.sequence

    def _note_setback(self, fact: PagingEvent) -> None:
        """End all acknowledgements, and have each route start again at its first step."""
        self.setback = fact
        self.restarted = fact.sequence
        self.diagnosed_at = fact.at  # This is a result, so the page does not wait for another diagnosis.
        self.responsibility.acknowledgements = []
        self.responsibility.attended[None] = fact.sequence - 1
        self.revived, self._is_setback_unanswered = [], True
        self._revive()

    def _revive(self) -> None:
        """Keep an unanswered setback escalating without alerts. They also end if the monitoring system stops."""
        fact = self.setback
        if fact and self._is_setback_unanswered and self.last_firing and not (self.firing or self.revived):
            worst = min(self.last_firing, key=lambda last: (SEVERITIES.index(last.severity), last.name, last.service))
            worst = worst._replace(silenced_until=None)
            self.revived = [FiringEpisode(worst, fact.sequence, fact.at, fact.sequence, fact.at)]

    def _note_expiry(self, expired: dict[str, str], fact: PagingEvent) -> None:
        self.expiries.add((expired["route"], datetime.fromisoformat(expired["at"])))
        self.responsibility.expired[expired["route"]] = fact.sequence

    def _add_acknowledgement(self, acknowledgement: Acknowledgement) -> None:
        self.responsibility.acknowledge(acknowledgement)
        oldest = min(given.seen for given in self.responsibility.acknowledgements)
        self.ended = [episode for episode in self.ended if (episode.ended or 0) > oldest]

    def _rated(self, severity: Severity, fact: PagingEvent) -> None:
        """Apply a manually set severity to all current alerts.

        If the person who set the severity had acknowledged the incident, their acknowledgement remains valid. It is not
        extended to the alerts that have begun since.
        """

        def rated(condition: Condition) -> Condition:
            return condition._replace(severity=severity, assumes_severity=False)

        before = tuple(self.firing.values())
        self._change_firing(fact, severity=severity, assumes_severity=False)
        self._alerts = {key: (own, rated(condition)) for key, (own, condition) in self._alerts.items()}
        for acknowledgement in self.responsibility.acknowledgements:
            if acknowledgement.by == fact.actor and not acknowledgement.handed_over:
                unseen = {
                    rated(episode.condition)
                    for episode in before
                    if not acknowledgement.saw(episode.began, episode.condition)
                }
                unseen -= {
                    rated(episode.condition)
                    for episode in before
                    if acknowledgement.saw(episode.began, episode.condition)
                }
                self._add_acknowledgement(
                    replace(acknowledgement, seen=fact.sequence, at=fact.at, unseen=frozenset(unseen))
                )

    def _status_changed(self, fact: PagingEvent) -> None:
        before, status, code = (
            fact.payload.get("from"),
            fact.payload["to"],
            read_coded_reason(fact.kind, fact.payload).code,
        )
        self.is_acting, self.closed_by_person = False, code == "closed_by_person"
        if not {before, status}.isdisjoint(("resolved", "closed")):
            self.revived, self._is_setback_unanswered = [], False
        if "began_at" in fact.payload:
            self._recurred_at, self._reviews = fact.at, []
            self._is_labelled, self._confirmed_number = False, None
        if status in ("escalated", "awaiting_approval") and status != before:
            self.asked_at = fact.at
        if status in ("resolved", "closed"):
            self.ended, self.ended_since_snooze = [], True
            self.responsibility.end()
            self.requests.clear()
            self._waits_restart_at = fact.at if self.closed_by_person else fact.at + SAME_OUTAGE_WITHIN
            self.restarted, self.was_merged = fact.sequence, code == "merged"
            if self.closed_by_person:
                self.responsibility.attended[None] = fact.sequence
            if until := fact.payload.get("silenced_until"):
                self._change_firing(fact, silenced_until=datetime.fromisoformat(str(until)))
            elif code == "merged":
                self.firing.clear()
        elif before in ("resolved", "closed"):
            self.returned_at = fact.at
            self._waits_restart_at = None
            if fact.actor not in ("ingest", PAGER):
                self._change_firing(fact, silenced_until=None)

    def _diagnosed(self, diagnosis: Diagnosis, fact: PagingEvent) -> None:
        self.diagnosed_at, self.is_acting, place = fact.at, False, diagnosis.location
        self._diagnosed_cause = diagnosis.cause
        self.cause = format_cause_label(diagnosis.cause) if diagnosis.cause else ""
        self.place = f"an unknown fault in {place.service}" if place and place.verdict != "inconclusive" else ""
        if cause := diagnosis.cause:
            # A reason without a kind needs an update if the last message named only the failing service.
            self.cause_key = f"{'stated' if cause.fault == 'unknown' else cause.fault}/{cause.service}"
        else:
            self.cause_key = f"unknown/{place.service}" if place and self.place else ""


def read_recorded_silences(fact: PagingEvent) -> tuple[Silence, ...]:
    """Return the silences that were active when an acknowledgement was recorded. Other events have none."""
    return tuple(map(Silence.model_validate, cast("list[JsonObject]", fact.payload.get("silences", []))))


def _handover(fact: PagingEvent) -> Assignment:
    part = _scope(fact)
    to, covered = str(fact.payload["to"]), part or _scope(fact, "teams")
    return Assignment(to, fact.actor, fact.sequence, is_handover=True, scope=covered, is_whole=part is None)


def _scope(fact: PagingEvent, key: str = "scope") -> Scope | None:
    return Scope.model_validate(fact.payload[key]) if key in fact.payload else None
