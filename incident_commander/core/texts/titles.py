"""Gives the title and the quotations of any diagnosis. Every page, message and report words a cause with these.

A title is a clause without a full stop, such as `orders-db is read-only and refuses writes`. A diagnosis that an
earlier version stored has no title and no quotations, so they are derived from its other fields. The results contain
untrusted input, such as the names of services, and are not escaped.
"""

from ..diagnosis.findings import Diagnosis, FaultKind, Hypothesis
from .fault_texts import format_cause_label, format_fault_title
from .title_limit import choose_fitting_title, fits_title, shorten_arn_to_name, shorten_name_in_title

NO_CAUSE_FOUND = "no cause was found"
UNCONFIRMED = "unconfirmed:"
"""The beginning of the title of a lead, which keeps it from reading like a proven cause."""
MIN_LEAD_PROBABILITY = 0.1
"""The probability at which an unproven cause is worth mentioning as a lead."""
_MIN_GUESS_PROBABILITY = 0.2
"""The probability at which a kind of fault is worth mentioning although nothing can be quoted for it."""


def format_diagnosis_title(diagnosis: Diagnosis) -> str:
    """Return the title of a diagnosis, whatever its verdict is."""
    if diagnosis.title:
        return diagnosis.title
    if diagnosis.cause:
        return _leading_statement(diagnosis)
    if diagnosis.place:
        service = diagnosis.place.service
        return shorten_name_in_title(f"{service} is failing; the reason is not known", service)
    is_stored_false_alarm = diagnosis.headline and not diagnosis.quotations and diagnosis.first_failing is None
    if is_stored_false_alarm:
        return "the alert may be misleading"
    return format_lead_title(diagnosis) or NO_CAUSE_FOUND


def format_lead_title(diagnosis: Diagnosis) -> str:
    """Return the title of the most probable cause, marked as unconfirmed, or "" if it is not worth mentioning."""
    if not diagnosis.hypotheses:
        return ""
    lead = diagnosis.hypotheses[0]
    if (diagnosis.location or lead).probability < MIN_LEAD_PROBABILITY:
        return ""
    statements = [_title_of_fault("unknown", lead.service)]
    if diagnosis.headline or find_best_guess(diagnosis):
        statements = [_leading_statement(diagnosis), _title_of_fault(lead.fault, lead.service), *statements]
    return choose_fitting_title(*(f"{UNCONFIRMED} {statement}" for statement in statements))


def format_hypothesis_title(hypothesis: Hypothesis) -> str:
    """Return what a hypothesis states, without saying how certain it is."""
    of_defect = hypothesis.defect.title if hypothesis.defect else ""
    is_failed_node = hypothesis.fault == "node_failure" and hypothesis.defect is not None
    of_node = shorten_name_in_title(f"{hypothesis.service} has failed", hypothesis.service) if is_failed_node else ""
    return choose_fitting_title(
        hypothesis.title, of_defect, of_node, _title_of_fault(hypothesis.fault, hypothesis.service)
    )


def format_capitalised_title(diagnosis: Diagnosis) -> str:
    """Return the title for the start of a sentence. The name of a service or a resource keeps its spelling."""
    title = format_diagnosis_title(diagnosis)
    first_word = title.partition(" ")[0]
    names: set[str] = {each.service for each in diagnosis.hypotheses}
    if diagnosis.location:
        names.add(diagnosis.location.service)
    if diagnosis.defect:
        names.update(diagnosis.defect.object.replace("/", " ").split()[1:])
    first_words = {shorten_arn_to_name(name).partition(" ")[0] for name in names}
    is_name = first_word in first_words or not first_word.removesuffix(":").isalpha()
    return title if is_name else title[:1].upper() + title[1:]


def list_diagnosis_quotations(diagnosis: Diagnosis) -> tuple[str, ...]:
    """Return the measurements or log lines that the title rests on, as clauses."""
    if diagnosis.title:
        return diagnosis.quotations
    if not (diagnosis.headline or diagnosis.cause):
        return ()
    if diagnosis.hypotheses and (defect := diagnosis.hypotheses[0].defect):
        return (defect.what.removesuffix("."),)
    statement, _, quotation = diagnosis.headline.partition(": ")
    if quotation and fits_title(statement):
        return (quotation,)
    return (diagnosis.headline,) if diagnosis.headline else ()


def find_best_guess(diagnosis: Diagnosis) -> Hypothesis | None:
    """Return the most likely cause, if its kind of fault is known and likely enough to be worth mentioning."""
    closest = diagnosis.hypotheses[0] if diagnosis.hypotheses else None
    return closest if closest and closest.fault != "unknown" and closest.probability >= _MIN_GUESS_PROBABILITY else None


def _title_of_fault(fault: FaultKind, service: str) -> str:
    return shorten_name_in_title(format_fault_title(fault, service), service)


def _leading_statement(diagnosis: Diagnosis) -> str:
    leading = diagnosis.hypotheses[0]
    # Earlier versions began the headline with the observation, or else with the kind of fault as a noun.
    stored = diagnosis.headline.partition(": ")[0].partition(", so ")[0]
    if leading.title or leading.defect or stored == format_cause_label(leading):
        return format_hypothesis_title(leading)
    return choose_fitting_title(stored, format_hypothesis_title(leading))
