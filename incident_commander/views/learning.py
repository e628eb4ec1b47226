"""Shows the weights that an installation has learned, and what a person said about the cause of an incident."""

from ..agents.event_text.words import label_words
from ..analysis.learning.local_weights import MAX_RULES
from ..domain.base import Value
from ..domain.labels import CauseLabel, LearnedWeight, LocalWeights
from ..domain.record import IncidentRecord
from ..domain.texts import wording as text
from .pages.address import incident_href

SHOWN_TEACHERS = 3
"""How many incidents are linked for each weight; `GET /api/learning` returns all of them."""


class LabelRow(Value):
    """A cause that a person has confirmed or stated. `said` is a sentence that names the person and the cause."""

    incident: str
    title: str
    href: str
    said: str


class WeightRow(Value):
    """One learned weight. `more` is the number of contributing incidents that are not listed."""

    rule: str
    description: str
    change: str
    taught_by: tuple[LabelRow, ...]
    more: str


class LearningView(Value):
    """The learned weights, and the confirmed or stated causes that they were learned from."""

    summary: str = ""
    weights: tuple[WeightRow, ...] = ()
    labels: tuple[LabelRow, ...] = ()


class LabelView(Value):
    """The data for the controls that confirm or correct the cause of an incident.

    Attributes:
        diagnosis: The digest of the diagnosis. It is empty if the diagnosis identifies no cause that could be
            confirmed.
        service, fault: The initial values of the correction form.
        said: The cause that a person has confirmed or stated, or an empty string if there is none. If nothing can be
            learned from that cause, the text also says why.
    """

    diagnosis: str = ""
    service: str = ""
    fault: str = "unknown"
    said: str = ""


def learning_view(learned: LocalWeights) -> LearningView:
    labels = {
        each.incident: LabelRow(
            incident=each.incident, title=each.title, href=incident_href(each.incident), said=_said(each)
        )
        for each in learned.labels
    }
    weights = tuple(_weight(each, labels) for each in learned.weights)
    return LearningView(summary=_summary(learned), weights=weights, labels=tuple(labels.values()))


def label_view(record: IncidentRecord) -> LabelView:
    """Return the cause that a person has given for an incident, and the diagnosis that a person can confirm."""
    found, label = record.diagnosis, record.label
    said = f"{_said(label)} {label.unusable}".rstrip() if label else ""
    if found is None or (known := found.cause or found.place) is None:
        return LabelView(said=said)
    fault = found.cause.fault if found.cause else "unknown"
    return LabelView(diagnosis=found.content_digest(), service=known.service, fault=fault, said=said)


def label_notice(label: CauseLabel) -> str:
    """Return the confirmation message for a person who has confirmed or corrected a cause."""
    done = f"{'Confirmed' if label.confirms else 'Corrected'} the cause: {label_words(label)}."
    return f"{done} {label.unusable or 'The agents will use it to improve future diagnoses.'}"


def _said(label: CauseLabel) -> str:
    verb = "confirmed" if label.confirms else "stated" if label.occasion else "corrected"
    return f"{label.by} {verb} the cause: {label_words(label)}."


def _summary(learned: LocalWeights) -> str:
    if not learned.labels:
        return "The default weights are in use. To adjust them, confirm or correct the cause on an incident's page."
    labelled = text.counted(len(learned.labels), "labelled incident")
    if not learned.weights:
        return f"The default weights are in use. Learning from {labelled} did not change them."
    changed = text.counted(len(learned.weights), "weight")
    return f"Learning from {labelled} has changed {changed}. At most {MAX_RULES} weights can change."


def _weight(weight: LearnedWeight, labels: dict[str, LabelRow]) -> WeightRow:
    factor, more = abs(weight.local / weight.shipped - 1), len(weight.taught_by) - SHOWN_TEACHERS
    direction = "more" if abs(weight.local) > abs(weight.shipped) else "less"
    return WeightRow(
        rule=weight.rule,
        description=weight.description,
        change=f"The weight changed from {weight.shipped:.2f} to {weight.local:.2f}, so this evidence counts "
        f"{text.share(factor)} {direction}.",
        taught_by=tuple(labels[each] for each in weight.taught_by[:SHOWN_TEACHERS]),
        more=f"and {more} more" if more > 0 else "",
    )
