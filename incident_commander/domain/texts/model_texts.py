"""States a model's conclusion in our own words, so that the sentence has none of the model's reasoning or advice."""

from collections.abc import Sequence

from ..base import ServiceName
from ..model_investigation import Conclusion, SuggestedCause
from ..model_opinion import ModelOpinion
from .fault_texts import cause_phrase
from .titles import hypothesis_title
from .wording import share

UNNAMED = ServiceName("a component without telemetry")
"""Replaces the name of such a component, which is untrusted and can come from the data of any service.

The name can also be a host name, which chat programs would turn into a link.
"""

_OUTCOMES = {
    "nothing_wrong": "The model concludes that nothing is wrong",
    "faulty_alert": "The model concludes that the alert rule is faulty",
}


def conclusion_text(conclusion: Conclusion | None, causes: Sequence[SuggestedCause]) -> str:
    """Return one sentence with the outcome and the confidence, or an empty string if the model gave no answer."""
    confidence = f" ({conclusion.confidence} confidence)" if conclusion else ""
    if causes:
        return f"The model suggests {suggested_phrase(causes[0])}{confidence}."
    if conclusion is None:
        return ""
    said = _OUTCOMES.get(conclusion.outcome)
    return f"{said}{confidence}." if said else "The model cannot tell what the cause is."


def suggested_phrase(cause: SuggestedCause) -> str:
    """Describe a suggested cause in a phrase, such as `an outage of pay.example, which has no telemetry`."""
    phrase = f"a problem in {cause.service}" if cause.fault == "unknown" else cause_phrase(cause.fault, cause.service)
    return phrase if cause.is_monitored or cause.service == UNNAMED else f"{phrase}, which has no telemetry"


def without_untrusted_name(cause: SuggestedCause) -> SuggestedCause:
    """Return a cause whose component is `UNNAMED`, unless it is a known one."""
    return cause if cause.is_monitored else cause.updated({"service": UNNAMED})


def opinion_text(opinion: ModelOpinion | None, *, with_name: bool = False) -> str:
    """State the model's conclusion, and that it disagrees if it does. The result is empty if there is no opinion.

    Args:
        with_name: Whether to name a component without telemetry. Without that name, the text is safe for every reader
            of the incident and for every message.
    """
    if opinion is None:
        return ""
    causes = [opinion.suggested] if opinion.suggested else []
    said = conclusion_text(opinion.conclusion, causes if with_name else [*map(without_untrusted_name, causes)])
    return f"The model disagrees with the agents. It {said.removeprefix('The model ')}" if opinion.disagrees else said


def headline_text(opinion: ModelOpinion | None) -> str:
    """State the model's conclusion if it is the incident's headline, with the name of a component without telemetry."""
    return "" if opinion is None or opinion.disagrees else opinion_text(opinion, with_name=True)


def disagreement_text(opinion: ModelOpinion | None) -> str:
    """State the agents' cause and the model's conclusion, or return an empty string if they do not disagree."""
    if opinion is None or (cause := opinion.disputed) is None:
        return ""
    found = f"The agents found that {hypothesis_title(cause)} ({share(cause.probability)} confidence)."
    return f"{found} {opinion_text(opinion)}"
