"""States a model's conclusion, either with its own title or in a fixed sentence that has none of its text.

The results are not escaped. They contain whatever the opinion contains, so pass the opinion through
`replace_model_texts` or `prepare_opinion_for_message` first, unless the reader may see the model's text.
"""

import re
from collections.abc import Sequence
from dataclasses import replace

from ..base import ServiceName
from ..incident import Incident
from ..llm.investigation import Conclusion, SuggestedCause
from ..llm.opinion import Agreement, ModelOpinion
from .fault_texts import format_fault_phrase
from .plain_prose import is_plain_prose
from .titles import format_hypothesis_title
from .wording import format_clause_as_sentence, join_sentences, join_with_and

UNNAMED = ServiceName("a component without telemetry")
"""Replaces the name of such a component, which is untrusted and can come from the data of any service.

The name can also be a host name, which chat programs would turn into a link.
"""

WITHHELD = (
    "The model's output can contain data from any service, so it is shown only to people who have access to all "
    "services."
)
"""Replaces a model's explanation for a reader who has access to only some services."""

_OUTCOMES = {"nothing_wrong": "nothing is wrong", "faulty_alert": "the alert rule is faulty"}
FIX_DECLINED = "The model advises against the agents' fix, which it was offered and declined."
_AGREEMENTS: dict[Agreement, str] = {
    "agree": "The built-in checks agree.",
    "agree_in_part": "The built-in checks agree in part.",
    "found_nothing": "The built-in checks found no cause.",
    "disagree": "The built-in checks disagree.",
}


def replace_model_texts(opinion: ModelOpinion) -> ModelOpinion:
    """Return an opinion whose texts are fixed sentences, which are safe for every reader and for every message."""
    untitled = opinion.conclusion.updated({"title": "", "summary": ""})
    return replace(opinion, conclusion=untitled, faults=tuple(map(remove_untrusted_name, opinion.faults)))


def prepare_opinion_for_message(opinion: ModelOpinion, incident: Incident, *, may_quote: bool) -> ModelOpinion:
    """Return an opinion for a notification, the card or Slack.

    It keeps the model's title and summary only if `may_quote` is set, both are plain prose, and they cannot
    quote the diff of a file on a host.
    """
    fixed, said = replace_model_texts(opinion), opinion.conclusion
    if said.may_quote_diffs:
        return fixed
    ends = (name for each in opinion.faults for name in (each.is_monitored and each.service, each.link_to) if name)
    known = {*incident.services, *ends}
    # They are checked together, so that a phone number cannot be split between them.
    is_quotable = (
        may_quote
        and said.title
        and is_plain_prose(join_sentences(*map(format_clause_as_sentence, (said.title, said.summary))), known)
    )
    return replace(fixed, conclusion=said) if is_quotable else fixed


def remove_untrusted_name(cause: SuggestedCause) -> SuggestedCause:
    """Return a cause whose component is `UNNAMED`, unless it is a known one."""
    return cause if cause.is_monitored else cause.updated({"service": UNNAMED})


def describe_model_conclusion(
    conclusion: Conclusion | None, causes: Sequence[SuggestedCause], subject: str = "The model"
) -> str:
    """Return the fixed sentence with the outcome and the confidence, or an empty string if the model gave no answer."""
    confidence = f" ({conclusion.confidence} confidence)" if conclusion else ""
    if causes:
        return f"{subject} suggests {_faults_phrase(causes)}{confidence}."
    if conclusion is None:
        return ""
    said = _OUTCOMES.get(conclusion.outcome)
    return f"{subject} concludes that {said}{confidence}." if said else f"{subject} cannot tell what the cause is."


def format_suggested_cause_phrase(cause: SuggestedCause) -> str:
    """Describe a suggested cause in a phrase, such as `an outage of pay.example, which has no telemetry`."""
    if cause.link_to:
        phrase = f"a broken link between {cause.link_to} and {cause.service}"
    elif cause.fault == "unknown":
        phrase = f"a problem in {cause.service}"
    else:
        phrase = format_fault_phrase(cause.fault, cause.service)
    return phrase if cause.is_monitored or cause.service == UNNAMED else f"{phrase}, which has no telemetry"


def format_opinion_phrase(opinion: ModelOpinion) -> str:
    """State an opinion in our own words, as a phrase that names its faults, or as a clause if it has none."""
    return _faults_phrase(opinion.faults) if opinion.faults else _OUTCOMES[opinion.conclusion.outcome]


def format_safe_opinion(opinion: ModelOpinion, subject: str = "The model") -> str:
    """State an opinion without its title, and without the name of a component that has no telemetry."""
    return describe_model_conclusion(opinion.conclusion, replace_model_texts(opinion).faults, subject)


def format_opinion_title(opinion: ModelOpinion) -> str:
    """Return the model's title without a label, or else our own sentence, which names the model."""
    return opinion.conclusion.title or describe_model_conclusion(opinion.conclusion, opinion.faults)


def format_brief_opinion(opinion: ModelOpinion) -> str:
    """State an opinion for a list or the dashboard, where the title has to come early."""
    said = opinion.conclusion
    titled = said.title and f"The model says: {said.title} ({said.confidence} confidence)."
    return join_sentences(titled or format_opinion_title(opinion), *list_opinion_notes(opinion))


def list_opinion_notes(opinion: ModelOpinion) -> tuple[str, ...]:
    """Return what a title may leave out: simultaneous faults, a broken link, and that it continues an earlier one."""
    notes = []
    if opinion.conclusion.title and opinion.has_several_components and not _title_names_all(opinion):
        notes.append(f"The model suggests {_faults_phrase(opinion.faults)}.")
    if opinion.continues is not None:
        notes.append("The model investigated again to take account of what happened after its earlier conclusion.")
    return tuple(notes)


def describe_checks_agreement(opinion: ModelOpinion) -> str:
    """Say whether the built-in checks agree, agree in part, found nothing, or disagree."""
    return _AGREEMENTS[opinion.agreement]


def describe_built_in_result(opinion: ModelOpinion) -> str:
    """Say whether the built-in checks agree, and state their cause.

    Their cause is left out if it only repeats the model's title.
    """
    is_repetition = opinion.agreement == "agree" and bool(opinion.conclusion.title)
    if opinion.found is None or is_repetition:
        return describe_checks_agreement(opinion)
    return f"{describe_checks_agreement(opinion)} They {_finding(opinion)}."


def format_answer_line(opinion: ModelOpinion) -> str:
    """State an incident's answer in one line, followed by the other opinion."""
    if opinion.leads:
        return f"{format_brief_opinion(opinion)} {describe_built_in_result(opinion)}"
    return f"The built-in checks {_finding(opinion)}. {format_brief_opinion(opinion)}"


def format_model_headline(opinion: ModelOpinion | None) -> str:
    """Return the API's `model_headline`: our sentence about the conclusion, if the checks found no cause."""
    return "" if opinion is None or opinion.found else describe_model_conclusion(opinion.conclusion, opinion.faults)


def format_opinion_with_warning(opinion: ModelOpinion) -> str:
    """Return the fixed sentence, and say that the model disagrees with the checks if an action would need approval."""
    if not (opinion.declines_fix or opinion.disagrees):
        return format_safe_opinion(opinion)
    warning = FIX_DECLINED if opinion.declines_fix else "The model disagrees with the built-in checks."
    return f"{warning} {format_safe_opinion(opinion, 'It')}"


def describe_model_disagreement(opinion: ModelOpinion | None) -> str:
    """State the diagnosed cause and the model's conclusion, or return an empty string if they do not disagree."""
    if opinion is None or not opinion.disagrees:
        return ""
    if opinion.declines_fix:
        return f"{format_opinion_with_warning(opinion)} The built-in checks {_finding(opinion)}."
    return f"The built-in checks {_finding(opinion)}. {format_opinion_with_warning(opinion)}"


def _title_names_all(opinion: ModelOpinion) -> bool:
    """Return whether the model's title names every component of its faults."""
    words = {word.strip(".") for word in re.findall(r"[\w.-]+", opinion.conclusion.title.lower())}
    return all(name.lower() in words for each in opinion.faults for name in (each.service, each.link_to) if name)


def _finding(opinion: ModelOpinion) -> str:
    if (cause := opinion.found) is None:
        return "found no cause"
    return f"found that {format_hypothesis_title(cause)}"


def _faults_phrase(causes: Sequence[SuggestedCause]) -> str:
    """Describe the first cause and the faults that are present at the same time. Alternatives are left out."""
    phrases = [
        format_suggested_cause_phrase(each)
        for each in (causes[0], *(each for each in causes[1:] if each.is_simultaneous))
    ]
    return f"{len(phrases)} simultaneous faults: {join_with_and(phrases)}" if phrases[1:] else phrases[0]
