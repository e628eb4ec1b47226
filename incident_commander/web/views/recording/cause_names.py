"""Names the possible causes of a diagnosis, so that none of them seems to contradict the change that was blamed.

A leaking deployment is diagnosed as an exhausted pool that the deployment caused. The ranking then also has the kind of
fault "bad deployment" with a tiny probability. That entry does not clear the deployment: it stands for any other way in
which the deployment could have done harm.
"""

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.incidents.event_text.words import format_hypothesis_heading


def format_cause_heading(hypothesis: Hypothesis, diagnosis: Diagnosis) -> str:
    """Return the heading of a possible cause in a ranking."""
    phrase = _rival_phrase(hypothesis, diagnosis)
    return phrase[:1].upper() + phrase[1:] if phrase else format_hypothesis_heading(hypothesis, diagnosis)


def format_cause_phrase(hypothesis: Hypothesis, diagnosis: Diagnosis) -> str:
    """Describe a possible cause in a phrase, such as `a memory leak in orders`."""
    return _rival_phrase(hypothesis, diagnosis) or format_fault_phrase(hypothesis.fault, hypothesis.service)


def blames_same_change(hypothesis: Hypothesis, diagnosis: Diagnosis) -> bool:
    """Return whether a lower-ranked cause says only that the change behind the leading cause was bad."""
    leading = diagnosis.hypotheses[0]
    is_about_a_change = hypothesis.fault in ("bad_deploy", "bad_config") and hypothesis.change is not None
    return hypothesis != leading and is_about_a_change and hypothesis.change == leading.change


def _rival_phrase(hypothesis: Hypothesis, diagnosis: Diagnosis) -> str:
    """Return the phrase for a cause whose usual name would mislead, or else an empty string."""
    if blames_same_change(hypothesis, diagnosis):
        return f"a different fault in {hypothesis.service} from the same change"
    names_no_deployment = hypothesis.fault == "bad_deploy" and hypothesis.change is None
    return f"a bug in {hypothesis.service}" if names_no_deployment and hypothesis != diagnosis.cause else ""
