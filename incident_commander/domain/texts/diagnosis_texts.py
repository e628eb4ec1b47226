"""Describes a diagnosis's failing service and changed metrics. These details are useful when the cause is unknown."""

from ..findings import ChangedMetric, Diagnosis, Hypothesis, Location
from . import wording as text
from .fault_texts import cause_words

CHECK_THE_ALERT = "Check the alert's query and recent deployments."
"""The suggested next step when the alert is the only evidence."""
ONLY_A_TEST = "This is a test alert, so it is not investigated. It resolves automatically."
_LEAST_GUESS = 0.2
"""The minimum probability at which an unconfirmed cause is mentioned as the best guess."""


def place_text(place: Location, *, ended: bool = False) -> str:
    """Return a clause such as `tariffs is failing (93% confidence); the reason is not known`.

    The service's name is not capitalised.
    """
    verb = "was" if ended else "is"
    return f"{place.service} {verb} failing ({text.share(place.probability)} confidence); the reason is not known"


def cause_statement(diagnosis: Diagnosis) -> str:
    """Return the cause as a clause, in the words that messages, pages and the postmortem all use.

    It is empty if the diagnosis has no cause. The result contains untrusted input and is not escaped.
    """
    if (cause := diagnosis.cause) is None:
        return ""
    return diagnosis.headline or (cause.defect.what.removesuffix(".") if cause.defect else cause_words(cause))


def lead_statement(diagnosis: Diagnosis) -> str:
    """Return the main observation of a diagnosis without a cause as a sentence, or an empty string."""
    if diagnosis.cause is not None or not diagnosis.headline:
        return ""
    return (
        f"{'Best lead' if diagnosis.has_path else 'Best lead, with no known link to the alert'}: {diagnosis.headline}."
    )


def best_guess(diagnosis: Diagnosis) -> Hypothesis | None:
    """Return the most likely cause, if it is likely enough to be worth mentioning."""
    closest = diagnosis.hypotheses[0] if diagnosis.hypotheses else None
    return closest if closest and closest.fault != "unknown" and closest.probability >= _LEAST_GUESS else None


def finding_statement(diagnosis: Diagnosis) -> str:
    """State the cause, the best lead or the best guess, as messages, pages and the postmortem all do.

    It is empty if there is none of these. The result contains untrusted input and is not escaped.
    """
    if cause := diagnosis.cause:
        return f"{text.one_line(cause_statement(diagnosis), 500)} ({text.share(cause.probability)} confidence)"
    if diagnosis.headline:
        return text.one_line(lead_statement(diagnosis), 500)
    guess = best_guess(diagnosis)
    return f"Best guess: {cause_words(guess)} ({text.share(guess.probability)})" if guess else ""


def changed_subject(changed: ChangedMetric) -> str:
    """Return the service of a changed metric, followed by the instance if the metric belongs to a single instance."""
    return f"{changed.service} ({changed.instance})" if changed.instance else changed.service


def changed_values(changed: ChangedMetric) -> str:
    """Describe how a metric changed, such as `rose from 2 to 340`, including the unit."""
    before, after = text.quantity(changed.before, changed.unit), text.quantity(changed.after, changed.unit)
    if before == after:  # rounding hides the change of a very small or a very steady value
        before, after = (f"{value:.10g} {changed.unit}".rstrip() for value in (changed.before, changed.after))
    return f"{'fell' if changed.after < changed.before else 'rose'} from {before} to {after}"


def changed_text(changed: ChangedMetric) -> str:
    """Return a sentence that describes a changed metric, followed by the metric's help text.

    The result contains untrusted input and is not escaped.
    """
    said = f"{changed.metric} of {changed_subject(changed)} {changed_values(changed)}."
    return f"{said} {text.as_sentence(changed.help.strip())}".rstrip()
