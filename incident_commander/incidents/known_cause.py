"""Protects an incident's known cause from an investigation that is not able to judge it."""

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.agents.case import Case

# The other kinds of telemetry only say where to look, or add detail.
_OBSERVED_SIGNALS = frozenset(("metrics", "logs", "traces", "changes", "cluster", "account", "host"))
RELEASE_REPLACED = "A later release has replaced the faulty one."
_CHECK_RECOVERY = "Check that the alerts clear, now that a later release has replaced the faulty one."


def keep_known_cause(record: IncidentRecord, case: Case, found: Diagnosis) -> Diagnosis | None:
    """Return the earlier diagnosis with the present gaps if it is kept, or None if the new one counts.

    Missing data does not disprove a cause. What fails after the alerts have cleared did not cause them. A release
    that was replaced remains the cause until another is proven. A cause that is kept has not been checked, so no fix
    may rest on it.
    """
    known = record.diagnosis
    if known is None or known.cause is None:
        return None
    if record.is_diagnosis_outdated:
        return None  # The alerts have come back, perhaps for another reason.
    # A declared problem has no monitor that could show its end.
    is_over = case.has_cleared and not any(alert.is_declared for alert in case.alerts)
    if found.cause is None and was_release_replaced(record, case):
        return _with_gaps_of(_remove_rollback_advice(known), found)
    if found.cause is None:
        is_kept = is_over or _has_lost_evidence(known.cause, case)
    else:
        is_other = (found.cause.service, found.cause.fault) != (known.cause.service, known.cause.fault)
        is_kept = is_over and is_other and not case.hints
    return _with_gaps_of(known, found) if is_kept else None


def _with_gaps_of(known: Diagnosis, found: Diagnosis) -> Diagnosis:
    return known.updated({"gaps": found.gaps, "late_records": found.late_records})


def was_release_replaced(record: IncidentRecord, case: Case) -> bool:
    """Return whether the release behind a cluster's known defect was replaced after every alert had begun.

    A release that is failing does not count, and neither does a fix of this incident, which has its own verification.
    """
    last = record.latest("diagnosis.made", "action.received")
    if case.hints or last is None or last.kind == "action.received":
        return False
    cause = record.diagnosis.cause if record.diagnosis else None
    if cause is None or cause.defect is None or not cause.defect.is_in_cluster:
        return False
    changes = case.observations.changes
    releases = [change for change in changes if change.kind == "deploy" and change.service == cause.service]
    if all(release.reference != cause.change for release in releases):
        return False
    newest = max(releases, key=lambda release: release.at)
    if newest.reference == cause.change or newest.failure:
        return False
    return all(alert.starts_at < newest.at for alert in case.alerts)


def _remove_rollback_advice(known: Diagnosis) -> Diagnosis:
    """Return a diagnosis without its advice to roll back, which would now undo the later release."""
    cause, *others = known.hypotheses
    defect = cause.defect and cause.defect.updated({"fix": _CHECK_RECOVERY, "command": "", "rollout": ""})
    return known.updated({"hypotheses": (cause.updated({"defect": defect}), *others), "next_question": _CHECK_RECOVERY})


def _has_lost_evidence(cause: Hypothesis, case: Case) -> bool:
    """Return whether nothing at all could be read of a kind of telemetry that showed a cause."""
    failing = {gap.signal for gap in case.observations.gaps if not gap.has_no_source}
    lost = failing - {signal for signal, _, _ in case.observations.sources}
    return any(clue.signal in lost and clue.signal in _OBSERVED_SIGNALS for clue in cause.evidence)
