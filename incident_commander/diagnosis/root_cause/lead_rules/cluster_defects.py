"""Suggests the defects of clusters and AWS accounts as root causes, weighted by how well they explain the alerts.

Each check is one rule.
"""

import re
from collections.abc import Iterator
from datetime import timedelta

from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.telemetry import Signal
from incident_commander.core.texts.wording import format_count, join_with_and
from incident_commander.diagnosis.clues import Clue, Lead
from incident_commander.diagnosis.defects.detected import PROBABLE, PROVEN, DetectedDefect
from incident_commander.diagnosis.observations.observation import Observation
from incident_commander.diagnosis.platform import DiagnosedPlatform

from ..incident_reading import IncidentReading
from ..registry import FOR_ALL_AGENTS, LEAD_RULES, LeadRule
from ..resources import SIMULTANEOUS_SECONDS

_MAX_RECENT_AGE = timedelta(hours=1)
"""A defect that began longer than this before the alert is a weaker explanation, because it did not alert sooner."""
_MAX_AGE = timedelta(hours=6)
"""A defect that began longer than this before the alert does not count, unless the alert is about its pods."""
_MAX_READ_DELAY = timedelta(minutes=2)
"""The maximum expected delay between the end of the observed window and the reading of the cluster's state.

A defect that began after this delay is treated as a separate problem.
"""
_MAX_RELEASE_DELAY_SECONDS = 300.0
"""How long after a release a symptom may begin and still be taken for its effect. A rollout takes some minutes."""
_DOUBT_FACTOR = 0.75
"""The factor applied to a defect's strength once for each reason to doubt that the defect explains the alert."""
_ELSEWHERE_FACTOR = 0.3
"""The factor that reduces the strength of a defect in a namespace that is unrelated to the alerting services."""
_CLEAR_STRENGTH = 0.5
"""A defect above this strength clearly explains the alerts. A probable defect exceeds it if nothing is in doubt."""
_DETAIL_STRENGTH = 0.08
"""The strength of a clue that describes the effect of a defect. It is small, because it is not new evidence."""
_SPREAD_STRENGTH = _DETAIL_STRENGTH / 2
"""The strength of the clue that lists other affected services, which says less about the alert."""
_POD_STATUS_STRENGTH = _DETAIL_STRENGTH / 4
"""The strength of the clue that quotes a pod's status, which only repeats the defect in other words."""
_MAX_LISTED = 4
"""The maximum number of signs, and of affected services, that the clues of one defect list."""
_MAX_LEADS = 10
"""The maximum number of defects from one check that are considered as causes."""
_ABOUT_PODS = re.compile(r"kube|pod|replica|container|rollout|deployment", re.IGNORECASE)


def _rule_of(check: str) -> LeadRule:
    def rule(reading: IncidentReading) -> Iterator[Lead]:
        defects = [defect for defect in reading.defects if defect.check == check]
        # Once a defect clearly explains the alerts, one without a known connection to them is another problem.
        if defects and _is_clearly_explained(reading):
            defects = [defect for defect in defects if defect.explains_alert]
        strengths = {defect: _strength(defect, reading) for defect in defects}
        for defect in sorted(defects, key=lambda each: -strengths[each])[:_MAX_LEADS]:
            if strengths[defect]:
                yield _lead(defect, strengths[defect], reading)

    return rule


for _platform in list_platforms(DiagnosedPlatform):
    for _check in _platform.list_check_names():
        LEAD_RULES[_check] = _rule_of(_check)
        FOR_ALL_AGENTS.add(_check)


def _is_clearly_explained(reading: IncidentReading) -> bool:
    return any(defect.explains_alert and _strength(defect, reading) > _CLEAR_STRENGTH for defect in reading.defects)


def _lead(defect: DetectedDefect, strength: float, reading: IncidentReading) -> Lead:
    onset = _onset(defect, reading)
    is_guess = defect.explains_alert is False or (bool(defect.account) and defect.certainty < PROBABLE)
    effects = () if is_guess else _effects(defect, reading)
    clues = (Clue(_signal(defect), defect.what, strength, onset), *effects)
    return Lead(defect.service, defect.fault, onset, clues, strength, defect=defect.stored, is_guess=is_guess)


def _strength(defect: DetectedDefect, reading: IncidentReading) -> float:
    """Return how well a defect explains the alerts, in [0, 1].

    A defect that scores 0 is reported only as a side note.
    """
    began_later = defect.is_dated and defect.since > reading.telemetry.window.end + _MAX_READ_DELAY
    if defect.is_latent or began_later or _follows_failed_releases(defect, reading):
        return 0.0
    age = reading.telemetry.onset_hint - defect.since
    # An alert about the pods themselves is explained by their defect, however old it is.
    is_subject = _is_subject_of_alert(defect, reading)
    if not is_subject and _is_too_old(defect, age):
        return 0.0
    is_proven_now = not defect.is_dated and defect.certainty >= PROVEN
    doubts = [
        age > _MAX_RECENT_AGE and not is_proven_now,
        defect.is_covered and not is_subject,
        defect.explains_alert is False,
    ]
    place_factor = _ELSEWHERE_FACTOR if defect.is_elsewhere else 1.0
    return defect.certainty**2 * place_factor * _DOUBT_FACTOR ** doubts.count(True)


def _follows_failed_releases(defect: DetectedDefect, reading: IncidentReading) -> bool:
    """Return whether an unlinked defect began when each alerting service already failed after its own release."""
    if defect.explains_alert or not defect.is_dated or not reading.alerted:
        return False
    failing = {
        symptom.source
        for symptom in reading.symptoms
        if symptom.is_ongoing
        and symptom.since + SIMULTANEOUS_SECONDS < defect.since.timestamp()
        and _began_with_release(symptom, reading)
    }
    return reading.alerted <= failing


def _began_with_release(symptom: Observation, reading: IncidentReading) -> bool:
    releases = (change for change in reading.telemetry.changes if change.kind == "deploy")
    delays = (symptom.since - release.at.timestamp() for release in releases if release.service == symptom.source)
    return any(-SIMULTANEOUS_SECONDS <= delay <= _MAX_RELEASE_DELAY_SECONDS for delay in delays)


def _is_subject_of_alert(defect: DetectedDefect, reading: IncidentReading) -> bool:
    if defect.affected.isdisjoint(reading.alerted) and defect.service not in reading.alerted:
        return False
    is_down = defect.app is not None and not defect.app.ready_pods
    return is_down or any(_ABOUT_PODS.search(alert.name) for alert in reading.telemetry.alerts)


def _is_too_old(defect: DetectedDefect, age: timedelta) -> bool:
    if not defect.explains_alert:
        return age > _MAX_RECENT_AGE
    return defect.is_dated and age > _MAX_AGE


def _onset(defect: DetectedDefect, reading: IncidentReading) -> float:
    """Return when the defect began or, if that is unknown, when the problem began."""
    since = defect.since.timestamp()
    return since if defect.is_dated else max(since, reading.since)


def _signal(defect: DetectedDefect) -> Signal:
    return "account" if defect.account else "cluster"


def _effects(defect: DetectedDefect, reading: IncidentReading) -> Iterator[Clue]:
    yield from defect.signs[:_MAX_LISTED]
    yield from _missing_replicas(defect)
    yield from _pod_status(defect)
    yield from _rollout(defect, reading)
    yield from _other_services(defect, reading)
    yield from _link_to_alert(defect, reading)


def _missing_replicas(defect: DetectedDefect) -> Iterator[Clue]:
    app = defect.app
    if app is not None and app.ready_pods < app.desired_pods:
        yield Clue(
            "cluster",
            f"{app.name} has {app.ready_pods} of {format_count(app.desired_pods, 'replica')} ready.",
            _DETAIL_STRENGTH,
        )


def _pod_status(defect: DetectedDefect) -> Iterator[Clue]:
    """Quote reasons such as CrashLoopBackOff. People know these words from kubectl, and search for them."""
    pod = next((failing.pod for failing in defect.explains if failing.app is defect.app), None)
    if pod is None:
        return
    unready = (status for status in pod.statuses if not status.ready)
    states = (state for status in unready for state in (status.state.waiting, status.ended))
    if reasons := list(dict.fromkeys(state.reason for state in states if state and state.reason)):
        yield Clue("cluster", f"The status of pod {pod.name} shows {join_with_and(reasons)}.", _POD_STATUS_STRENGTH)


def _rollout(defect: DetectedDefect, reading: IncidentReading) -> Iterator[Clue]:
    if not defect.rollout or defect.account:
        return
    what = f"The rollout {defect.rollout} introduced the defect"
    if change := next((each for each in reading.telemetry.changes if each.reference == defect.rollout), None):
        yield Clue("changes", f"{what} ({change.summary}).", _DETAIL_STRENGTH, change.at.timestamp())
    else:
        yield Clue("changes", f"{what}.", _DETAIL_STRENGTH)


def _other_services(defect: DetectedDefect, reading: IncidentReading) -> Iterator[Clue]:
    others = sorted(defect.affected - {defect.service} - reading.alerted)
    if not others:
        return
    names: list[str] = list(others[:_MAX_LISTED])
    if len(others) > _MAX_LISTED:
        names.append(format_count(len(others) - _MAX_LISTED, "other service"))
    yield Clue(_signal(defect), f"The defect also affects {join_with_and(names)}.", _SPREAD_STRENGTH)


def _link_to_alert(defect: DetectedDefect, reading: IncidentReading) -> Iterator[Clue]:
    if alerting := defect.affected & reading.alerted:
        symptom = "a declared problem" if reading.is_declared else "an alert"
        yield Clue("alerts", f"The defect affects {min(alerting)}, which has {symptom}.", _DETAIL_STRENGTH)
        return
    callers = {caller for service in defect.affected for caller in reading.graph.dependents(service)}
    if alerting := reading.alerted & callers:
        caller = min(alerting)
        dependencies = defect.affected.intersection(reading.graph.dependencies(caller))
        dependency = defect.service if defect.service in dependencies else min(dependencies)
        yield Clue(
            "topology", f"The {reading.alert_noun} is for {caller}, which depends on {dependency}.", _DETAIL_STRENGTH
        )
