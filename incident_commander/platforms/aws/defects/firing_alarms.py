"""Checks an AWS account in the light of its firing alarms, and finds the defects that explain each of them."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import AlertSignal, Window, convert_epoch_to_utc
from incident_commander.core.utilities.graphs import list_reachable
from incident_commander.diagnosis.defects.detected import DetectedDefect
from incident_commander.diagnosis.first_symptoms import FirstSymptoms, SymptomSpan, find_symptom_start, is_clearly_after
from incident_commander.incidents.collecting.observe import LOOKBACK, MAX_WAVE_DURATION, SAME_WAVE

from ..state import add_change_content
from .defects import find_account_causes
from .named_resources import add_named_resources
from .side_notes import add_unusable_balancers, promote_merged_note, promote_note_to_lead
from .view import InspectedAccount


@dataclass(frozen=True, slots=True)
class Symptom:
    """The alert of a firing alarm, and the time at which its metric crossed the threshold."""

    alert: AlertSignal
    start: datetime

    @classmethod
    def of(cls, alert: AlertSignal, latest_start: datetime) -> Symptom:
        """Return the symptom behind an alert. Its series may show that it began before `latest_start`."""
        return cls(alert, min(latest_start, convert_epoch_to_utc(find_symptom_start(alert))))


def compute_symptom_window(starts: Collection[datetime], now: datetime) -> Window:
    """Return the period to read for symptoms that began at some times. Very old ones do not make it longer."""
    first = min((start for start in starts if is_recent(start, now)), default=now)
    return Window(start=min(first, now) - LOOKBACK, end=now)


def is_recent(start: datetime, now: datetime) -> bool:
    """Return whether a symptom is so recent that the logs, metrics and changes from before it are read."""
    return now - start <= MAX_WAVE_DURATION


def find_account_defects(
    account: InspectedAccount, symptoms: Sequence[Symptom], window: Window
) -> list[DetectedDefect]:
    """Return the defects of an account, the most certain first.

    Alarms that began at different times may have different causes, so each wave is checked as an incident of its own.
    The defects that are unrelated to the alarms come from one more check, which knows of no alarm.

    Args:
        account: The account without alerts, and with the changes as they were read.
    """
    causes: list[DetectedDefect] = []
    side_notes: list[DetectedDefect] = []
    for wave in _waves(symptoms, window.end):
        defects = _causes_or_leads(_during(wave, account, window))
        relevant = [defect for defect in defects if defect.explains_alert or not wave]
        causes = _merge_defects(causes, [defect for defect in relevant if not defect.is_latent])
        noted = set(map(_identity, side_notes))
        side_notes += [defect for defect in defects if defect.is_latent and _identity(defect) not in noted]
    with_impact = set(map(_identity, causes))
    others = (promote_merged_note(note, causes) for note in side_notes if _identity(note) not in with_impact)
    return sorted(add_unusable_balancers((*causes, *others), account), key=lambda defect: -defect.certainty)


def explains_symptom(defect: DetectedDefect, symptom: Symptom) -> bool:
    """Return whether a defect affects the service of an alarm, and was not introduced after the alarm fired."""
    fired = symptom.alert.fired_at.timestamp()
    came_later = defect.change is not None and is_clearly_after(defect.change.at.timestamp(), fired)
    return symptom.alert.service in defect.affected and not came_later


def find_underlying_alarms(name: str, children: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the firing alarms that make a composite alarm fire, or else the alarm itself.

    Args:
        children: The firing alarms that the rule of each alarm names.
    """
    reached = list_reachable([name], lambda alarm: children.get(alarm, ()))
    return [alarm for alarm in reached if not children.get(alarm)] or [name]


def _waves(symptoms: Sequence[Symptom], now: datetime) -> Iterator[list[Symptom]]:
    """Yield each wave of recent symptoms, the latest first. Then yield all older symptoms, and finally none."""
    wave: list[Symptom] = []
    recent = (symptom for symptom in symptoms if is_recent(symptom.start, now))
    for symptom in sorted(recent, key=lambda symptom: symptom.start, reverse=True):
        if wave and wave[-1].start - symptom.start > SAME_WAVE:
            yield wave
            wave = []
        wave.append(symptom)
    if wave:
        yield wave
    if older := [symptom for symptom in symptoms if not is_recent(symptom.start, now)]:
        yield older
    yield []


def _during(wave: Sequence[Symptom], account: InspectedAccount, window: Window) -> InspectedAccount:
    """Return an account as the checks see it during an incident with some symptoms."""
    alerts = [symptom.alert for symptom in wave]
    alerting: frozenset[ServiceName] = frozenset(alert.service for alert in alerts if alert.service)
    spans = [SymptomSpan(symptom.alert.service, symptom.start.timestamp()) for symptom in wave]
    account = replace(
        account,
        alerting=alerting,
        abnormal=alerting,
        first_symptoms=FirstSymptoms(alerts=spans, callees=account.dependencies),
    )
    state = account.state
    if wave and is_recent(wave[0].start, window.end):
        account = replace(account, began=min(span.start for span in spans))
        state = add_named_resources(state, account.changes, alerts, account.logs, account.near, account.onset)
    return replace(account, state=state, changes=add_change_content(account.changes, [state], window))


def _causes_or_leads(account: InspectedAccount) -> list[DetectedDefect]:
    defects = find_account_causes(account)
    return [_without_assumed_start(promote_note_to_lead(defect, defects, account), account) for defect in defects]


def _without_assumed_start(defect: DetectedDefect, account: InspectedAccount) -> DetectedDefect:
    """Return a defect as undated if neither an alarm nor AWS says when it began."""
    is_assumed = account.began is None and defect.since == convert_epoch_to_utc(account.onset)
    return replace(defect, since=account.state.at, is_dated=False) if is_assumed else defect


def _merge_defects(known: Sequence[DetectedDefect], new: Sequence[DetectedDefect]) -> list[DetectedDefect]:
    """Return the known defects and the new ones that add something. A repeated one adds its affected services."""
    causes = list(known)
    affected = {service for defect in known for service in defect.affected}
    positions = {(defect.service, defect.subject): position for position, defect in enumerate(known)}
    for defect in new:
        position = positions.get((defect.service, defect.subject))
        is_known_effect = defect.is_symptom and defect.service in affected
        if position is not None:
            causes[position] = replace(causes[position], affected=causes[position].affected | defect.affected)
        elif not is_known_effect:
            causes.append(defect)
    return causes


def _identity(defect: DetectedDefect) -> tuple[str, str, str]:
    """Return what stays the same if a defect is detected for another wave, which may change its wording."""
    return defect.check, defect.subject, defect.service
