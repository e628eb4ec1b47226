"""Puts a diagnosis into sentences: its cause or lead, its quotations, the failing service and the changed metrics."""

from ..diagnosis.findings import ChangedMetric, Diagnosis, Location
from . import wording as text
from .fault_texts import get_fault_text
from .missing_data import describe_missing_data
from .titles import (
    NO_CAUSE_FOUND,
    UNCONFIRMED,
    find_best_guess,
    format_capitalised_title,
    format_diagnosis_title,
    format_lead_title,
    list_diagnosis_quotations,
)

CHECK_THE_ALERT = "Check the alert's query and recent deployments."
"""The suggested next step when the alert is the only evidence."""
ASK_THE_DECLARER = "Check recent deployments, and ask the person who declared the incident what they saw."
"""The same when a declaration is the only evidence."""
ONLY_A_TEST = "This is a test alert, so it is not investigated. It resolves automatically."
_MAX_LINE_CHARACTERS = 1200
"""A limit for absurd input only. The analysis has already shortened each quotation around its decisive part."""


def describe_failing_service(place: Location, *, ended: bool = False) -> str:
    """Return a clause such as `tariffs is failing; the reason is not known`.

    The service's name is not capitalised.
    """
    verb = "was" if ended else "is"
    return f"{place.service} {verb} failing; the reason is not known"


def describe_cause_or_lead(diagnosis: Diagnosis) -> str:
    """State the cause with its probability, or else the best lead, in sentences without quotations.

    It is empty if there is neither. The result contains untrusted input and is not escaped.
    """
    title = format_diagnosis_title(diagnosis)
    if cause := diagnosis.cause:
        return (
            f"{text.format_as_one_line(title, _MAX_LINE_CHARACTERS)} "
            f"({text.format_probability(cause.probability)} confidence)."
        )
    if diagnosis.place:
        title = find_lead_title(diagnosis)
    if title in ("", NO_CAUSE_FOUND):
        return ""
    is_unlinked = title.startswith(UNCONFIRMED) and not diagnosis.has_path
    link = " It has no known link to the alert." if is_unlinked else ""
    return text.format_clause_as_sentence(text.format_as_one_line(title, _MAX_LINE_CHARACTERS)) + link


def find_lead_title(diagnosis: Diagnosis) -> str:
    """Return the title of the first hypothesis if `describe_cause_or_lead` presents it as a lead, or else ""."""
    if diagnosis.place:
        return format_lead_title(diagnosis) if has_finding(diagnosis) else ""
    title = format_diagnosis_title(diagnosis)
    return title if title.startswith(UNCONFIRMED) else ""


def has_finding(diagnosis: Diagnosis) -> bool:
    """Return whether a diagnosis says more than the alert does."""
    return bool(diagnosis.cause or diagnosis.headline or find_best_guess(diagnosis))


def format_quotation_lines(diagnosis: Diagnosis) -> tuple[str, ...]:
    """Return the quotations of a diagnosis, each as one printable line. They are not escaped."""
    title = format_diagnosis_title(diagnosis)
    quotations = (_without_title(each, title) for each in list_diagnosis_quotations(diagnosis))
    return tuple(text.format_as_one_line(each, _MAX_LINE_CHARACTERS) for each in quotations)


def list_quotations_beyond_alert(diagnosis: Diagnosis | None) -> tuple[str, ...]:
    """Return the quotations for a page that shows the alert's own text, without those that only repeat that text."""
    quotations = format_quotation_lines(diagnosis) if diagnosis else ()
    return tuple(
        each
        for each in quotations
        if not each.startswith(("the alert ", "the problem was declared ")) or ". Its value is " in each
    )


def _without_title(quotation: str, title: str) -> str:
    """Drop an introduction that repeats the title. If it adds one name, such as that of an operation, keep the name."""
    introduction, _, quoted = quotation.partition(": ")
    words, title_words = introduction.split(), title.removeprefix(UNCONFIRMED).split()
    added = [word for word in words if word not in title_words]
    is_repetition = [word for word in words if word not in added] == title_words
    if not quoted or not is_repetition or len(added) > 1 or any(word.islower() for word in added):
        return quotation
    return ": ".join((*added, quoted))


def format_evidence_sentence(diagnosis: Diagnosis, label: str = "Evidence") -> str:
    """Return the quotations as a sentence that follows the title. It is not escaped.

    It is empty if nothing but the alert could be quoted, because every message about an incident names the alert.
    """
    quotations = format_quotation_lines(diagnosis) if has_finding(diagnosis) else ()
    return text.add_full_stop(f"{label}: {'; '.join(quotations)}") if quotations else ""


def format_shared_evidence(diagnosis: Diagnosis) -> str:
    """Return the quotations and the missing data for a team's channel. A confidential cause has no quotations."""
    is_confidential = diagnosis.cause is not None and get_fault_text(diagnosis.cause.fault).withheld != ""
    evidence = "" if is_confidential else format_evidence_sentence(diagnosis)
    return text.join_sentences(evidence, describe_missing_data(diagnosis))


def format_diagnosis_paragraph(diagnosis: Diagnosis) -> str:
    """Return the title, followed by the result of `format_shared_evidence`. The result is not escaped."""
    title = text.format_as_one_line(format_capitalised_title(diagnosis), _MAX_LINE_CHARACTERS)
    return text.join_sentences(f"{title}.", format_shared_evidence(diagnosis))


def describe_metric_subject(changed: ChangedMetric) -> str:
    """Return the service of a changed metric, followed by the instance if the metric belongs to a single instance."""
    return f"{changed.service} ({changed.instance})" if changed.instance else changed.service


def describe_value_change(changed: ChangedMetric) -> str:
    """Describe how a metric changed, such as `rose from 2 to 340`, including the unit."""
    before, after = (
        text.format_quantity(changed.before, changed.unit),
        text.format_quantity(changed.after, changed.unit),
    )
    if before == after:  # rounding hides the change of a very small or a very steady value
        before, after = (f"{value:.10g} {changed.unit}".rstrip() for value in (changed.before, changed.after))
    return f"{'fell' if changed.after < changed.before else 'rose'} from {before} to {after}"


def describe_changed_metric(changed: ChangedMetric) -> str:
    """Return a sentence that describes a changed metric, followed by the metric's help text.

    The result contains untrusted input and is not escaped.
    """
    said = f"{changed.metric} of {describe_metric_subject(changed)} {describe_value_change(changed)}."
    return f"{said} {text.format_clause_as_sentence(changed.help.strip())}".rstrip()
