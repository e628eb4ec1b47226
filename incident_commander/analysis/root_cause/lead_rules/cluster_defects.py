"""Suggests the defects of clusters and AWS accounts as root causes, weighted by how well they explain the alerts.

Each check is one rule.
"""

import re
from collections.abc import Iterator
from datetime import timedelta

from ....domain.telemetry import Signal
from ....domain.texts.wording import counted, listed
from ...account.checks import CHECKS as ACCOUNT_CHECKS
from ...clues import Clue, Lead
from ...cluster.checks import CHECKS
from ...cluster.defects import Cause
from ...defects.finding import LATENT, PROBABLE, PROVEN
from ..reading import IncidentReading
from ..registry import FOR_ALL_AGENTS, LEAD_RULES, LeadRule

_EARLIER, _OLD = timedelta(hours=1), timedelta(hours=6)
"""The limits on how long before the alert a defect may have begun.

A defect that is older than `_EARLIER` is a weaker explanation. A defect that is older than `_OLD` does not count.
"""
_READ_WITHIN = timedelta(minutes=2)
"""The maximum expected delay between the end of the observed window and the reading of the cluster's state.

A defect that began after this delay is treated as a separate problem.
"""
_DOUBTFUL = 0.75
"""The factor applied to a defect's strength once for each reason to doubt that the defect explains the alert."""
_ELSEWHERE = 0.3
"""The factor that reduces the strength of a defect in a namespace that is unrelated to the alerting services."""
_CLEAR = 0.5
_DETAIL = 0.08
"""The strength of a clue that describes the effect of a defect."""
_ABOUT_PODS = re.compile(r"kube|pod|replica|container|rollout|deployment", re.IGNORECASE)
_NAMED = 4
_MOST_LEADS = 10
"""The maximum number of defects from one check that are considered as causes."""


def _rule_of(check: str) -> LeadRule:
    def rule(reading: IncidentReading) -> Iterator[Lead]:
        found = [(_strength(cause, reading), cause) for cause in reading.defects if cause.defect.check == check]
        # Once a defect clearly explains the alerts, one without a known connection to them is another problem.
        if found and any(each.explains_alert and _strength(each, reading) > _CLEAR for each in reading.defects):
            found = [(strength, cause) for strength, cause in found if cause.explains_alert]
        for strength, cause in sorted(found, key=lambda each: -each[0])[:_MOST_LEADS]:
            if strength:
                defect, onset = cause.defect, _onset(cause, reading)
                is_guess = cause.explains_alert is False or (
                    bool(defect.account) and cause.finding.certainty < PROBABLE
                )
                effects = () if is_guess else _effects(cause, reading)
                clues = (Clue("account" if defect.account else "cluster", defect.what, strength, onset), *effects)
                yield Lead(defect.service, defect.fault, onset, clues, strength, defect=defect, is_guess=is_guess)

    return rule


for _check in (*CHECKS, *ACCOUNT_CHECKS):
    LEAD_RULES[_check.__name__] = _rule_of(_check.__name__)
    FOR_ALL_AGENTS.add(_check.__name__)


def _strength(cause: Cause, reading: IncidentReading) -> float:
    """Return how well a defect explains the alerts, in [0, 1].

    A defect that scores 0 is reported only as a side note.
    """
    finding, app = cause.finding, cause.finding.app
    age = reading.telemetry.onset_hint - finding.since
    has_alert = not cause.affected.isdisjoint(reading.alerted) or finding.service in reading.alerted
    is_down = app is not None and not app.ready_pods
    # An alert about the pods themselves is explained by their defect, however old it is.
    is_subject = has_alert and (is_down or any(_ABOUT_PODS.search(each.name) for each in reading.telemetry.alerts))
    if finding.is_dated and finding.since > reading.telemetry.window.end + _READ_WITHIN:
        return 0.0
    if finding.certainty <= LATENT or (age > _OLD and finding.is_dated and not is_subject):
        return 0.0
    if age > _EARLIER and cause.explains_alert is not True and not is_subject:
        return 0.0
    is_shown = not finding.is_dated and finding.certainty >= PROVEN
    doubts = (age > _EARLIER and not is_shown, cause.is_covered and not is_subject, cause.explains_alert is False)
    return finding.certainty**2 * (_ELSEWHERE if cause.is_elsewhere else 1.0) * _DOUBTFUL ** sum(doubts)


def _onset(cause: Cause, reading: IncidentReading) -> float:
    """Return when the defect began or, if that is unknown, when the problem began."""
    since = cause.finding.since.timestamp()
    return since if cause.finding.is_dated else max(since, reading.since)


def _effects(cause: Cause, reading: IncidentReading) -> Iterator[Clue]:
    service, app = cause.defect.service, cause.finding.app
    signal: Signal = "account" if cause.defect.account else "cluster"
    yield from cause.finding.signs[:_NAMED]
    if app is not None and app.ready_pods < app.desired_pods:
        wanted, ready = app.counts
        yield Clue("cluster", f"{app.name} has {ready} of {counted(wanted, 'replica')} ready.", _DETAIL)
    for pod in [each.pod for each in cause.finding.explains if each.app is app][:1]:
        # People know these words from kubectl, and search for them.
        states = (state for each in pod.statuses if not each.ready for state in (each.state.waiting, each.ended))
        if reasons := [*dict.fromkeys(state.reason for state in states if state and state.reason)]:
            yield Clue("cluster", f"The status of pod {pod.name} shows {listed(reasons)}.", _DETAIL / 4)
    if (rollout := cause.defect.rollout) and not cause.defect.account:
        change = next((each for each in reading.telemetry.changes if each.reference == rollout), None)
        what = f"The rollout {rollout} introduced the defect" + (f" ({change.summary})." if change else ".")
        yield Clue("changes", what, _DETAIL, change.at.timestamp() if change else None)
    if others := sorted(cause.affected - {service} - reading.alerted):
        more = [counted(len(others) - _NAMED, "other service")] if len(others) > _NAMED else []
        yield Clue(signal, f"The defect also affects {listed([*others[:_NAMED], *more])}.", _DETAIL / 2)
    callers = {name for each in cause.affected for name in reading.graph.dependents(each)}
    if alerting := cause.affected & reading.alerted:
        yield Clue("alerts", f"The defect affects {min(alerting)}, which has an alert.", _DETAIL)
    elif alerting := reading.alerted & callers:
        needed = cause.affected.intersection(reading.graph.dependencies(min(alerting)))
        through = service if service in needed else min(needed)
        yield Clue("topology", f"The alert is for {min(alerting)}, which depends on {through}.", _DETAIL)
