"""What a language model's investigation added to the built-in checks."""

from incident_commander.core.llm.investigation import TOOL_UNAVAILABLE, ModelInvestigation
from incident_commander.core.llm.opinion import Agreement
from incident_commander.core.llm.usage import ENDPOINT_KINDS
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.model_texts import describe_model_conclusion

from .parts import PictureNode

_AGREEMENTS: dict[Agreement, str] = {
    "agree": "It found the same cause as the built-in checks.",
    "agree_in_part": "It agrees with the built-in checks in part.",
    "found_nothing": "The built-in checks did not confirm its conclusion.",
    "disagree": "It disagrees with the built-in checks.",
}


def build_model_node(record: IncidentRecord) -> PictureNode:
    """Return the node with the model's conclusion. It is empty unless a real model reached one."""
    investigation = record.standing_investigation
    if investigation is None or not investigation.has_answer:
        return PictureNode()
    conclusion = investigation.conclusion
    own_words = f"“{conclusion.title}”" if conclusion and conclusion.title else ""
    return PictureNode(
        id="model",
        label=_source(investigation),
        title=own_words or describe_model_conclusion(conclusion, investigation.suggestions),
        notes=(text.join_sentences(_work(investigation), _comparison(record, investigation)),),
        tab="services",
        anchor="model-trace",
    )


def _source(investigation: ModelInvestigation) -> str:
    endpoint = next((each.service for each in investigation.usage if each.service in ENDPOINT_KINDS), None)
    return f"From an {ENDPOINT_KINDS[endpoint]}, not Bedrock" if endpoint else "From Amazon Bedrock"


def _work(investigation: ModelInvestigation) -> str:
    calls = sum(step.kind == "tool" and step.title != TOOL_UNAVAILABLE for step in investigation.steps)
    return f"It made {text.format_count(calls, 'lookup')}." if calls else ""


def _comparison(record: IncidentRecord, investigation: ModelInvestigation) -> str:
    opinion, fix, chosen = record.model_opinion, investigation.fix, record.chosen
    if opinion is None:
        return ""
    if opinion.agreement == "agree" and fix and chosen and fix.plan.action == chosen.action:
        return "It reached the same cause and fix as the agents."
    return _AGREEMENTS[opinion.agreement]
