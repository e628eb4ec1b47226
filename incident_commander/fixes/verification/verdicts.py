"""Decides from the outcomes of a fix's checks, and from its alerts, whether it has passed or failed."""

from collections.abc import Mapping, Sequence, Set

from incident_commander.core.alert import Alert
from incident_commander.core.fixes.plan import Check, CheckOutcome
from incident_commander.core.fixes.verdict import FixVerdict, is_decisive, is_harm, is_symptom_check


def decide_verdict(
    checks: Sequence[Check],
    outcomes: Mapping[Check, CheckOutcome],
    alerts: Sequence[Alert],
    unrelated: Set[Check] = frozenset(),
) -> FixVerdict | None:
    """Return the verdict about a fix, or None if an undecided check could still change it.

    Args:
        unrelated: The failed guards that may only show another problem. They leave the decision to a person.
    """
    decisive = [outcome for outcome in outcomes.values() if is_decisive(outcome.check, checks)]
    unmet = [outcome for outcome in decisive if not outcome.met and outcome.check not in unrelated]
    if harm := next(filter(is_harm, unmet), None):
        return FixVerdict(result="failed", reason=f"A safety check failed. {harm.reason}", did_harm=True)
    # A declaration, or an alert that is never resolved, fires on after the problem has ended.
    statuses = {alert.status for alert in alerts if not alert.is_declared and alert.resolves is not False}
    has_improved = any(outcome.met and is_symptom_check(outcome.check) for outcome in outcomes.values())
    if failure := next((outcome for outcome in unmet if _is_failure(outcome, statuses, has_improved)), None):
        return FixVerdict(result="failed", reason=f"The fix did not work. {failure.reason}")
    if any(is_decisive(check, checks) and check not in outcomes for check in checks):
        return None
    if has_improved and statuses == {"resolved"}:  # The problem has ended, whatever else was expected to improve.
        unmet = [outcome for outcome in unmet if outcome.check.alert or not is_symptom_check(outcome.check)]
    if unmet:
        return FixVerdict(result="unknown", reason=f"The fix could not be verified. {unmet[0].reason}")
    if doubtful := next((outcome for outcome in decisive if outcome.check in unrelated), None):
        reason = (
            f"The fix could not be verified. {doubtful.reason} The fix may not be the cause, because "
            f"{doubtful.check.service} was already failing and has no known link to it."
        )
        return FixVerdict(result="unknown", reason=reason)
    return FixVerdict(result="passed")


def has_vanished(outcome: CheckOutcome) -> bool:
    """Return whether a check has failed because its source answers, but no longer has its subject."""
    return outcome.seen and not outcome.met and outcome.observed is None


def _is_failure(outcome: CheckOutcome, statuses: Set[str], has_improved: bool) -> bool:
    """Return whether a check that is not met shows that the problem remains. Contradictory evidence does not."""
    if not outcome.seen:
        return False
    if has_vanished(outcome):
        return True
    if has_improved and "resolved" in statuses:
        return False  # The fix has ended at least a part of the problem, which an undo would bring back.
    if outcome.check.alert or not is_symptom_check(outcome.check):
        return True
    return not has_improved and statuses != {"resolved"}
