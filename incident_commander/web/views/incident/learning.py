"""Shows the weights that an installation has learned, and what a person said about the cause of an incident."""

from collections.abc import Sequence
from typing import NamedTuple

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.labels import CauseLabel, LearnedWeight, LocalWeights, StatedFault
from incident_commander.core.diagnosis.stated_faults import find_diagnosed_fault, list_concluded_faults
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.label_texts import describe_cause_label
from incident_commander.core.texts.model_texts import UNNAMED
from incident_commander.diagnosis.learning.local_weights import MAX_RULES
from incident_commander.incidents.event_text.base import capitalise_prose
from incident_commander.incidents.event_text.words import describe_label_action

from ..local_times import Verbatim
from ..pages.address import build_incident_href

SHOWN_TEACHERS = 3
"""How many incidents are linked for each weight; `GET /api/learning` returns all of them."""
NOTHING = "nothing"
"""The option in the list of faults that means nothing was wrong."""


class LabelRow(Value):
    """A cause that a person has confirmed or stated. `said` is a sentence that names the person and the cause."""

    incident: str
    title: Verbatim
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


class ConfirmButton(Value):
    """A button that confirms the diagnosis with the digest `diagnosis`, or the conclusion of `model_investigation`.

    It `is_separate` unless the built-in checks and the model have the same answer.
    """

    text: str
    is_separate: bool = True
    diagnosis: str = ""
    model_investigation: str = ""


class CorrectionForm(Value):
    """The initial values of the fields in which a person states the cause."""

    service: str = ""
    fault: str = "unknown"
    link_to: str = ""
    second_service: str = ""
    second_fault: str = "unknown"


class LabelView(Value):
    """The data for the controls that confirm or correct the cause of an incident.

    Attributes:
        buttons: One button for each answer that can be confirmed. The incident's answer comes first.
        said: The cause that a person has confirmed or stated, or an empty string if there is none. If nothing can be
            learned from that cause, the text also says why.
    """

    buttons: tuple[ConfirmButton, ...] = ()
    form: CorrectionForm = CorrectionForm()
    said: str = ""


def build_learning_view(learned: LocalWeights) -> LearningView:
    labels = {
        each.incident: LabelRow(
            incident=each.incident, title=each.title, href=build_incident_href(each.incident), said=_said(each)
        )
        for each in learned.labels
    }
    weights = tuple(_weight(each, labels) for each in learned.weights)
    return LearningView(summary=_summary(learned), weights=weights, labels=tuple(labels.values()))


def build_cause_label_view(record: IncidentRecord) -> LabelView:
    """Return the cause that a person has given for an incident, and the answers that a person can confirm."""
    answers, label = _answers(record), record.label
    said = f"{_said(label)} {label.unusable}".rstrip() if label else ""
    if label is None and not answers:
        return LabelView()
    is_earlier = label is not None and record.standing_label is None
    said = f"Before the incident was reopened, {said}" if is_earlier else said
    form = _form(label.faults if label and not (is_earlier and answers) else answers[0].faults)
    return LabelView(buttons=tuple(each.button for each in answers), form=form, said=said)


def format_cause_label_notice(label: CauseLabel) -> str:
    """Return the confirmation message for a person who has confirmed or corrected a cause."""
    done = f"{capitalise_prose(describe_label_action(label))}: {describe_cause_label(label)}."
    return f"{done} {label.unusable or 'The agents will use it to improve future diagnoses.'}"


def _said(label: CauseLabel) -> str:
    return f"{label.by} {describe_label_action(label)}: {describe_cause_label(label)}."


class _Answer(NamedTuple):
    button: ConfirmButton
    faults: tuple[StatedFault, ...]


def _answers(record: IncidentRecord) -> list[_Answer]:
    """Return the conclusions of the built-in checks and the model, the leading one first. Equal ones count once."""
    standing, found = record.standing_investigation, record.diagnosis
    has_conclusion = standing is not None and standing.is_decided
    answers = []
    if found and (diagnosed := find_diagnosed_fault(found)):
        button = ConfirmButton(text="Confirm the built-in checks' cause", diagnosis=found.content_digest())
        answers.append(_Answer(button, (diagnosed,)))
    if standing is None or not has_conclusion:
        return answers
    concluded, number = list_concluded_faults(standing), str(standing.number)
    if answers and answers[0].faults == concluded:
        return [
            _Answer(ConfirmButton(text="Confirm the cause", model_investigation=number, is_separate=False), concluded)
        ]
    of_model = _Answer(ConfirmButton(text="Confirm the model's conclusion", model_investigation=number), concluded)
    opinion = record.model_opinion
    return [of_model, *answers] if opinion and opinion.leads else [*answers, of_model]


def _form(faults: Sequence[StatedFault]) -> CorrectionForm:
    """Return a form that holds the first two faults. The person must name a component without telemetry."""
    if not faults:
        return CorrectionForm(fault=NOTHING)
    first, *others = (each.updated({"service": ""}) if each.service == UNNAMED else each for each in faults)
    form = CorrectionForm(service=first.service, fault=first.fault, link_to=first.link_to or "")
    return form.updated({"second_service": others[0].service, "second_fault": others[0].fault}) if others else form


def _summary(learned: LocalWeights) -> str:
    if not learned.labels:
        return "The default weights are in use. To adjust them, confirm or correct the cause on an incident's page."
    labelled = text.format_count(len(learned.labels), "labelled incident")
    if not learned.weights:
        return f"The default weights are in use. Learning from {labelled} did not change them."
    changed = text.format_count(len(learned.weights), "weight")
    return f"Learning from {labelled} has changed {changed}. At most {MAX_RULES} weights can change."


def _weight(weight: LearnedWeight, labels: dict[str, LabelRow]) -> WeightRow:
    factor, more = abs(weight.local / weight.shipped - 1), len(weight.taught_by) - SHOWN_TEACHERS
    direction = "more" if abs(weight.local) > abs(weight.shipped) else "less"
    return WeightRow(
        rule=weight.rule,
        description=weight.description,
        change=f"The weight changed from {weight.shipped:.2f} to {weight.local:.2f}, so this evidence counts "
        f"{text.format_probability(factor)} {direction}.",
        taught_by=tuple(labels[each] for each in weight.taught_by[:SHOWN_TEACHERS]),
        more=f"and {more} more" if more > 0 else "",
    )
