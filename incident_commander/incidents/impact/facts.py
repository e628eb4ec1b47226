"""Processes ledger events in order and extracts the facts about each incident that the business metrics need."""

from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Literal, NamedTuple, cast

from pydantic import TypeAdapter

from incident_commander.core.alert import URGENT
from incident_commander.core.base import Digest, IncidentId, JsonObject, RunId
from incident_commander.core.diagnosis.findings import Prediction, PredictionOutcome
from incident_commander.core.impact import Assessment, Costs, Range
from incident_commander.core.incident import FIX_PREFIX
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import Comparison
from incident_commander.core.store.chain import Archived
from incident_commander.core.store.repositories.milestones import IncidentScope, Milestone
from incident_commander.core.times import (
    find_incident_start,
    is_response,
    measure_seconds_between,
    read_end_time,
    was_over_when_detected,
)
from incident_commander.core.traits import get_environment_traits

from .model_facts import MODEL_FACT_EVENTS, ModelFacts
from .response_facts import ResponseFacts
from .review import IncidentReview

Ending = Literal["outage", "no_outage", "merged", "aborted"]
Amounts = Literal["measured", "estimated", "all"]
"""Selects which costs of real incidents are included.

`measured` includes impact that was measured and has a price in the cost file. `estimated` also includes measured impact
that has only a default price. `all` also includes upper bounds for impact that was not measured, and is used only by
the API.
"""

MAX_TRANSIENT_SECONDS = 15 * 60
"""An alert that fired for longer, and that a person responded to, may have cleared because of an unrecorded repair."""
_OUTCOMES = TypeAdapter(list[PredictionOutcome])
_PREDICTIONS = TypeAdapter(list[Prediction])
_DIGESTS = TypeAdapter(list[Digest])


class Bounds(NamedTuple):
    """The lower and upper bounds of an amount. Unlike a Range, the bounds may be negative and are fast to add."""

    low: Decimal
    high: Decimal


@dataclass(slots=True)
class IncidentFacts:
    """The facts about one incident. All times except `counted_at` use the incident's own clock.

    Attributes:
        counted_at: The wall-clock time at which the incident was opened. The incident is counted in the reporting
            periods that contain this time.
        began_at: The start of the incident, as `core/times.py` defines it.
        onset_known: False for a demo incident in which no fault was injected, and for a declared incident unless
            metrics show when it began. Such an incident has no time-to-detect figure.
        was_already_firing: Whether its first alarm was firing before its queue was connected. Such an incident has no
            time-to-detect figure either.
        alerted_at: When the first alert began to fire.
        acknowledged_at: When a person first responded.
        was_unpaged: Whether trial mode withheld a page before that, so that the time to respond means nothing.
        recovered_at: When the symptoms last ended, as `core/times.py` defines it.
        recovery_unknown: Whether a person ended an alert, or closed the incident while alerts were firing.
        measuring_since: The wall-clock time at which the incident ended, until its impact has been measured. The
            measurement can move the incident's start.
        handed_over: Whether this is a demo incident that ended because a person was called.
        measured_usd: The part of a real incident's `cost_usd` that is backed by metrics.
        asked_at, answered_at: When a person was first needed, and when a person then acknowledged the incident or
            answered.
        resolved: Whether a verified action ended the incident.
        by_people: Whether a person approved or ordered an action.
        predicted: The deadline of each prediction of something that had not happened yet.
        scored: How many of those predictions were scored. It is None if no prediction of any kind was scored.
        averted: The deadlines of the predictions that did not come true, but would have if nobody had responded.
        of_models: What language models did in a real incident, and the cause that a person gave. It is None if there
            is neither.
        former_services: The names that roles are checked against, or None if no service was renamed.
        first_sequence, last_sequence: The sequence numbers of the first and the last event that the facts include.
    """

    id: IncidentId
    title: str
    is_demo: bool
    counted_at: datetime
    opened_at: datetime
    began_at: datetime
    onset_known: bool = True
    was_already_firing: bool = False
    severity: str = "high"
    services: tuple[str, ...] = ()
    is_test: bool = False
    alerted_at: datetime | None = None
    acknowledged_at: datetime | None = None
    was_unpaged: bool = False
    recovered_at: datetime | None = None
    recovery_unknown: bool = False
    measuring_since: datetime | None = None
    asked_at: datetime | None = None
    answered_at: datetime | None = None
    ended_at: datetime | None = None
    ending: Ending = "outage"
    resolved: bool = False
    handed_over: bool = False
    by_people: bool = False
    alerts: int = 0
    predicted: dict[Digest, datetime] | None = None
    scored: int | None = None
    averted: tuple[datetime, ...] = ()
    cost_usd: Bounds | None = None
    measured_usd: Bounds | None = None
    avoided_usd: Bounds | None = None
    ai_usd: float | None = None
    default_prices: bool = False
    lost_minutes: tuple[tuple[str, Bounds], ...] = ()
    of_models: ModelFacts | None = None
    former_services: tuple[str, ...] | None = None
    first_sequence: int = 0
    last_sequence: int = 0
    response: ResponseFacts = field(default_factory=ResponseFacts)
    review: IncidentReview | None = None

    @property
    def counts(self) -> bool:
        """Whether the incident is included in the metrics.

        Merged incidents, aborted demo runs and test alerts are excluded.
        """
        return self.ending not in ("merged", "aborted") and not self.is_test

    @property
    def is_severe(self) -> bool:
        """Whether the incident has high or critical severity, and was neither a false alarm nor a duplicate."""
        return self.ending == "outage" and self.severity in URGENT

    @property
    def is_outage(self) -> bool:
        """Whether the incident was severe, and did not merely clear by itself without losing requests."""
        is_long = (self.response.firing_seconds or 0) > MAX_TRANSIENT_SECONDS
        may_be_repaired = is_long and self.acknowledged_at is not None
        return self.is_severe and (may_be_repaired or not self.is_harmless)

    @property
    def is_harmless(self) -> bool:
        """Whether the incident cleared by itself, and no lost requests were measured."""
        return self.has_cleared_by_itself and not any(minutes.low for _, minutes in self.lost_minutes)

    @property
    def has_cleared_by_itself(self) -> bool:
        """Whether the senders resolved all alerts, without a fix and without a person closing the incident."""
        response = self.response
        is_helped = response.has_run_fix or response.was_ended_otherwise or self.recovery_unknown
        return self.ended_at is not None and response.firing_seconds is not None and not is_helped

    @property
    def detection_seconds(self) -> float | None:
        """The time from the start until detection, or None if the start is unknown or the problem had already ended."""
        is_late = self.ended_at is not None and was_over_when_detected(self.recovered_at, self.opened_at)
        is_measurable = self.onset_known and not self.was_already_firing and not is_late
        return self.seconds_until(self.opened_at) if is_measurable else None

    @property
    def acknowledge_seconds(self) -> float | None:
        """The time from detection until a person responded, or None if nobody did or trial mode withheld the page."""
        if self.acknowledged_at is None or self.was_unpaged:
            return None
        return measure_seconds_between(self.opened_at, self.acknowledged_at)

    @property
    def escalation_seconds(self) -> float | None:
        """The time from the agents' request for help until a person responded, or None if it is not known."""
        if self.asked_at is None or self.answered_at is None or self.was_unpaged:
            return None
        return measure_seconds_between(self.asked_at, self.answered_at)

    @property
    def resolution_seconds(self) -> float | None:
        """The time from the start until the incident was resolved or closed, or None if it was not."""
        return self.seconds_until(self.ended_at) if self.ended_at and not self.handed_over else None

    @property
    def ticked_at(self) -> datetime | None:
        """When the postmortem was last edited, or None if it has no done follow-up."""
        review = self.review
        return (review.edited_at or self.opened_at) if review and review.done_follow_ups else None

    @property
    def may_have_model_fix(self) -> bool:
        """Whether a fix that a model proposed may have run. It never runs unless a person approves or orders it."""
        return self.by_people and self.of_models is not None and self.of_models.has_proposal

    @property
    def recovery_seconds(self) -> float | None:
        """The time from the first alert until the symptoms ended, or None if it is unknown or may still change."""
        if self.ended_at is None or self.alerted_at is None or self.recovered_at is None or self.recovery_unknown:
            return None
        return measure_seconds_between(self.alerted_at, self.recovered_at)

    def seconds_until(self, moment: datetime) -> float:
        """Return the number of seconds from the incident's start to `moment`."""
        return measure_seconds_between(self.began_at, moment)

    def cost(self, amounts: Amounts) -> Bounds | None:
        """Return the incident's cost, or None if `amounts` excludes it."""
        if self.is_demo or amounts == "all":
            return self.cost_usd
        if not (self.services or self.is_severe):  # earlier releases charged such a warning with the losses of others
            return None
        return self.measured_usd if amounts == "estimated" or not self.default_prices else None

    def saving(self, amounts: Amounts) -> Bounds | None:
        """Return the amount that the automatic fix saved.

        Return None if there was no automatic fix, or if `amounts` excludes the incident's cost.
        """
        return self.avoided_usd if self.cost(amounts) else None


@dataclass(slots=True)
class ImpactHistory:
    """The facts of all incidents, and of the installation.

    Attributes:
        costs: Each version of the cost file with the time at which it was read, oldest first.
        archived_at: When incidents were last archived. Archived incidents are not included in the history.
        last_at: The wall-clock time of the newest event.
    """

    incidents: dict[IncidentId, IncidentFacts] = field(default_factory=dict)
    costs: list[tuple[datetime, Costs]] = field(default_factory=list)
    archived_at: datetime | None = None
    last_at: datetime | None = None

    def add(self, event: Milestone) -> None:
        """Update the history with the next ledger event."""
        self.last_at = event.recorded_at
        if event.kind == "incident.opened" and not event.incident_id.startswith(FIX_PREFIX):
            self.incidents[event.incident_id] = _create_facts(event)
        elif event.kind == "costs.set":
            self.costs.append((event.occurred_at, Costs.model_validate(event.payload)))
        elif event.kind == "incidents.archived":
            # A server that starts later cannot read them, and must come to the same figures.
            for each in Archived.model_validate(event.payload).incidents:
                self.incidents.pop(each, None)
            self.archived_at = event.occurred_at
        elif facts := self.incidents.get(event.incident_id):
            _add(facts, event)
            _add_of_models(facts, event)
            if not facts.is_demo:
                facts.response.add(event)

    def rescope(self, scope: IncidentScope) -> bool:
        """Update an incident's scope and return whether it changed."""
        facts = self.incidents.get(scope.incident_id)
        if facts is None or (facts.severity, facts.services, facts.is_test, facts.former_services) == scope[1:]:
            return False
        _, facts.severity, facts.services, facts.is_test, facts.former_services = scope
        return True


def classify_ending(key: str, change: JsonObject) -> Ending:
    """Classify how an incident ended, based on the key and payload of the event that ended it."""
    if "/regrouped/" in key:
        return "merged"
    if read_coded_reason("incident.status_changed", change).code == "practice_reset":
        return "aborted"
    return "no_outage" if change.get("closure") in ("false_alarm", "duplicate") else "outage"


def _create_facts(event: Milestone) -> IncidentFacts:
    is_demo = get_environment_traits(cast(RunId | None, event.payload.get("practice_run"))).simulated
    stated, service = event.payload.get("began_at"), str(event.payload.get("service") or "")
    alerted_at = datetime.fromisoformat(str(stated)) if stated else event.occurred_at
    return IncidentFacts(
        id=event.incident_id,
        title=redact_text(str(event.payload.get("title", ""))),  # earlier versions stored it unmasked
        is_demo=is_demo,
        counted_at=event.recorded_at if is_demo else event.occurred_at,
        opened_at=event.occurred_at,
        began_at=find_incident_start(alerted_at, event.occurred_at)[0],
        onset_known=not event.payload.get("declared"),
        was_already_firing="was_already_firing" in event.payload,
        alerted_at=min(alerted_at, event.occurred_at),
        severity=str(event.payload.get("severity", "high")),
        services=(service.lower(),) if service else (),
        first_sequence=event.sequence,
        response=ResponseFacts(
            was_urgent=event.payload.get("severity", "high") in URGENT, was_declared="declared" in event.payload
        ),
    )


def _add(facts: IncidentFacts, event: Milestone) -> None:
    payload = event.payload
    match event.kind:
        case "alert.grouped":
            facts.alerts += 1
        case "alert.moved":
            facts.alerts -= 1
        case "incident.edited" if payload.get("field") == "title":
            facts.title = redact_text(str(payload["to"]))
        case "incident.edited" if payload.get("field") == "start":
            facts.opened_at = datetime.fromisoformat(str(payload["detected_at"]))
            facts.began_at, _ = find_incident_start(datetime.fromisoformat(str(payload["to"])), facts.opened_at)
            facts.alerted_at = facts.began_at
        case "alert.resolved" | "alert.expired" if not facts.is_demo:
            _alert_stopped(facts, event)
        case "page.withheld":
            facts.was_unpaged |= facts.acknowledged_at is None
        case "postmortem.written":
            facts.measuring_since = None
        case "incident.status_changed":
            _status_changed(facts, event)
        case kind if is_response(kind, payload):
            _person_came(facts, event)
        case "predictions.made":
            made = _PREDICTIONS.validate_python(payload["predictions"])
            facts.predicted = {each.reference(): each.by for each in made if not each.was_already_true}
        case "predictions.scored":
            _record_prediction_scores(facts, payload)
        case "impact.compared":
            _record_comparison(facts, Comparison.model_validate(payload))
            facts.measuring_since = None
        case "impact.assessed":
            _record_assessment(facts, Assessment.model_validate(payload))


def _add_of_models(facts: IncidentFacts, event: Milestone) -> None:
    if event.kind in MODEL_FACT_EVENTS and not facts.is_demo:
        facts.of_models = facts.of_models or ModelFacts()
    if facts.of_models:
        facts.of_models.add(event)


def _status_changed(facts: IncidentFacts, event: Milestone) -> None:
    status = event.payload.get("to")
    if status in ("escalated", "awaiting_approval") and not facts.acknowledged_at:
        facts.asked_at = facts.asked_at or event.occurred_at
    if status == "closed" and facts.resolved:
        return
    if facts.ending == "merged":  # The merge is undone, but the other incident has adopted the pages.
        facts.response.pages = []
    facts.handed_over = status == "escalated" and facts.is_demo
    ended = status in ("resolved", "closed") or facts.handed_over
    facts.ended_at = read_end_time(event.payload, event.occurred_at) if ended else None
    facts.resolved = status == "resolved"
    facts.ending = classify_ending(event.key, event.payload)
    facts.measuring_since = event.recorded_at if ended else None
    facts.recovery_unknown = ended and (facts.recovery_unknown or bool(event.payload.get("silenced_until")))
    if facts.ending != "outage":
        facts.cost_usd, facts.measured_usd, facts.avoided_usd, facts.lost_minutes = None, None, None, ()


def _alert_stopped(facts: IncidentFacts, event: Milestone) -> None:
    """Record when an alert stopped firing. The milestone has no payload if a person marked the alert as ended."""
    stated = event.payload.get("ends_at")
    at = min(datetime.fromisoformat(str(stated)), event.occurred_at) if stated else event.occurred_at
    facts.recovered_at = max(at, facts.recovered_at or at)
    facts.recovery_unknown |= not event.payload
    response = facts.response
    fired = measure_seconds_between(response.refired_at or facts.alerted_at or facts.opened_at, at)
    response.firing_seconds = max(fired, response.firing_seconds or 0)


def _person_came(facts: IncidentFacts, event: Milestone) -> None:
    if facts.asked_at and not facts.acknowledged_at:
        facts.answered_at = event.occurred_at
    if facts.acknowledged_at is None:
        named = event.payload.get("by", "" if event.kind == "alert.acknowledged" else event.actor)
        facts.acknowledged_at, facts.response.responder = event.occurred_at, str(named)
    facts.by_people |= event.kind in ("approval.answered", "order.accepted")


def _record_prediction_scores(facts: IncidentFacts, payload: JsonObject) -> None:
    outcomes = [each for each in _OUTCOMES.validate_python(payload["outcomes"]) if each.outcome != "unscored"]
    happened, deadlines = _DIGESTS.validate_python(payload.get("happened", [])), facts.predicted or {}
    hits = (each.prediction for each in outcomes if each.outcome == "hit" and each.prediction not in happened)
    facts.scored = sum(each.prediction in deadlines for each in outcomes) if outcomes else None
    facts.averted = tuple(deadlines[each] for each in hits if each in deadlines)


def _record_comparison(facts: IncidentFacts, comparison: Comparison) -> None:
    ours, human = Decimal(str(comparison.ours_usd)), Decimal(str(comparison.human_usd))
    facts.cost_usd, facts.avoided_usd = Bounds(ours, ours), Bounds(human - ours, human - ours)
    facts.recovered_at, facts.recovery_unknown = comparison.recovered_at, False
    facts.onset_known = comparison.mttd_seconds is not None
    facts.began_at, _ = find_incident_start(facts.began_at, facts.opened_at, comparison)


def _record_assessment(facts: IncidentFacts, found: Assessment) -> None:
    def bounds(amount: Range | None) -> Bounds | None:
        return Bounds(amount.low, amount.high) if amount else None

    facts.began_at, _ = find_incident_start(found.began_at, facts.opened_at)
    facts.onset_known |= facts.alerted_at is not None and facts.began_at < facts.alerted_at
    facts.cost_usd, facts.measured_usd = bounds(found.cost_usd), bounds(found.measured_usd)
    facts.avoided_usd, facts.ai_usd = bounds(found.avoided_usd), found.ai_usd
    facts.default_prices = found.has_default_prices
    facts.lost_minutes = tuple((s.service, Bounds(s.lost_minutes.low, s.lost_minutes.high)) for s in found.services)
