"""Puts stages, causes, predictions and the results of votes into words."""

from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Hypothesis, Prediction
from incident_commander.core.diagnosis.labels import CauseLabel, StatedFault
from incident_commander.core.fixes.ballot import VOTERS, Tally
from incident_commander.core.fixes.plan import Ended
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import cause_phrase
from incident_commander.core.texts.stored_reasons import current_wording
from incident_commander.core.texts.titles import capitalised_title

from .base import capitalised

ENDED_WORDS: dict[Ended, str] = {
    "applied": "applied",
    "refused": "not applied",
    "dry_run": "only rehearsed",
    "half_done": "half done",
    "unknown": "outcome unknown",
}
ROUND_WORDS = {
    "first": "plans were proposed",
    "disagreement": "the agents disagreed, so they share their evidence",
    "edited": "a person changed the plan",
    "stale": "the votes had expired",
    "renewed": "the incident continues, so it is investigated again",
}
_STAGES = {
    "detect": "Detection",
    "diagnose": "Diagnosis",
    "predict": "Prediction",
    "propose": "Planning",
    "deliberate": "Voting",
    "authorise": "Policy check",
    "execute": "Execution",
    "verify": "Verification",
    "communicate": "Communication",
    "learn": "Review",
}


def stage_words(stage: str) -> str:
    """Return the display name of a stage, for example `Voting` for `deliberate`."""
    return _STAGES.get(stage, text.sentence(stage))


def fault_words(fault: FaultKind, service: str) -> str:
    """Describe a fault in a service in the same format as `cause_words`."""
    return cause_phrase(fault, service).removeprefix("a ").removeprefix("an ")


def label_words(label: CauseLabel) -> str:
    """Describe the cause that a person stated."""
    if label.service is None:
        return "nothing was wrong"
    if label.link_to or label.other_faults:
        return ", and ".join(map(_stated_words, label.faults))
    known_kinds = [kind for kind in label.kinds if kind != "unknown"]
    return " or ".join(fault_words(kind, label.service) for kind in known_kinds) or f"a fault in {label.service}"


def label_action(label: CauseLabel) -> str:
    """Say what the person did, such as `confirmed the cause`."""
    if label.confirms_model:
        return "confirmed the model's conclusion"
    verb = "confirmed" if label.confirms else "stated" if label.occasion else "corrected"
    return f"{verb} the cause"


def _stated_words(stated: StatedFault) -> str:
    is_known = stated.fault != "unknown"
    if stated.link_to is None:
        return fault_words(stated.fault, stated.service) if is_known else f"a fault in {stated.service}"
    kind = f" ({text.words(stated.fault)})" if is_known else ""
    return f"a fault in the link between {stated.service} and {stated.link_to}{kind}"


def cause_title(fault: FaultKind, service: str) -> str:
    """Format a cause as a heading, for example `Memory leak in orders`."""
    return capitalised(fault_words(fault, service))


def hypothesis_heading(hypothesis: Hypothesis, diagnosis: Diagnosis) -> str:
    """Return the heading of a hypothesis in a ranking: the title if it is the cause, or else its kind of fault."""
    if hypothesis == diagnosis.cause:
        return capitalised_title(diagnosis)
    return cause_title(hypothesis.fault, hypothesis.service)


def prediction_words(prediction: Prediction) -> str:
    """Describe what is predicted, for example `checkout error above 5%`."""
    limit = text.quantity(prediction.threshold, prediction.unit)
    return f"{prediction.service} {text.metric_text(prediction.metric)} {prediction.direction} {limit}"


def disagreement_words(tally: Tally) -> str:
    """Return a sentence that explains why a round of voting reached no decision."""
    return "No agent had data to vote." if len(tally.abstained) == len(VOTERS) else current_wording(tally.reason)
