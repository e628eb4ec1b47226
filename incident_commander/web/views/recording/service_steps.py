"""The step of a response that each AWS AI service can take, and how to read that step's result from the ledger."""

from collections.abc import Callable
from dataclasses import dataclass

from incident_commander.core.alert import Alert
from incident_commander.core.llm.requests import Passage
from incident_commander.core.llm.usage import ENDPOINT_KINDS, AiService, ReasoningTask
from incident_commander.core.privacy.redaction import PLACEHOLDER
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text

CHANGED_NOTHING = "Changed nothing."
_NOTHING_RELEVANT = "Found nothing relevant."


@dataclass(frozen=True, slots=True)
class StepResult:
    """What a step contributed: a few words, an explanation, the item that it found or wrote, and its source."""

    summary: str
    detail: str = ""
    item: str = ""
    source: str = ""


DescribeResult = Callable[[IncidentRecord], StepResult | None]


@dataclass(frozen=True, slots=True)
class ServiceStep:
    """A service and its step.

    Attributes:
        describe_aws_result: Describes the service's own answers. It returns None if they added nothing.
        describe_local_result: Describes the work of the local implementation. It returns None if that did not run.
    """

    service: AiService
    name: str
    purpose: str
    describe_aws_result: DescribeResult
    describe_local_result: DescribeResult


def _is_local(record: IncidentRecord, task: ReasoningTask) -> bool:
    usage = record.ai_answers.by(task)
    return usage is not None and usage.service is None


def _only_if_local(task: ReasoningTask, describe: DescribeResult) -> DescribeResult:
    return lambda record: describe(record) if _is_local(record, task) else None


def _describe_recalled_incident(record: IncidentRecord) -> StepResult | None:
    recalled = record.recalled
    if not recalled.similar:
        return StepResult("Found no earlier incident.") if _is_local(record, "recall") else None
    cause = record.diagnosis.cause if record.diagnosis else None
    counted = [evidence for evidence in cause.evidence if evidence.signal == "memory"] if cause else []
    facts = [*counted, *(experience.evidence for experience in recalled.experience)]
    when = facts[-1].when if facts else None
    return StepResult(
        f"Recalled {text.format_count(len(recalled.similar), 'earlier incident')}.",
        "That counted as evidence for the cause." if counted else "That did not change the diagnosis.",
        item=facts[-1].what if facts else "",
        source=f"Incident of {when.day} {when:%b %Y}" if when else "",
    )


def _describe_stored_outcome(record: IncidentRecord) -> StepResult | None:
    stored = record.ai_answers.remembered
    return StepResult("Stored the outcome.", item=stored) if stored else None


def _sort_by_search_score(record: IncidentRecord) -> list[Passage]:
    return sorted(record.ai_answers.similar, key=lambda passage: -(passage.score or 0))


def _describe_search(record: IncidentRecord) -> StepResult:
    passages = _sort_by_search_score(record)
    if not passages:
        return StepResult(_NOTHING_RELEVANT)
    # The ledger keeps the passages from an AWS memory in the same list.
    mixed = "" if _is_local(record, "recall") else "Some may come from the memory."
    detail = text.join_sentences(mixed, "This one matches best:")
    return _quote(f"Found {text.format_count(len(passages), 'passage')}.", detail, passages[0])


def _describe_guidance(record: IncidentRecord) -> StepResult:
    guidance = record.ai_answers.guidance
    if guidance is None or not guidance.passages:
        return StepResult(_NOTHING_RELEVANT)
    if guidance.text:
        return StepResult("Suggested a fix.", item=guidance.text, source=guidance.passages[0].title)
    # The step above quotes the best passage already, so another section of the same document is preferred.
    best, shown = guidance.passages[0], [passage.text for passage in _sort_by_search_score(record)[:1]]
    others = (passage for passage in guidance.passages if passage.where == best.where and passage.text not in shown)
    count = text.format_count(len(guidance.passages), "passage")
    return _quote("Searched for a fix.", f"It found {count} and suggests this:", next(others, best))


def _describe_ranking(record: IncidentRecord) -> StepResult:
    ranked = record.ai_answers.similar
    if not ranked:
        return StepResult(_NOTHING_RELEVANT, "None of the search results was about this problem.")
    for place, (passage, searched) in enumerate(zip(ranked, _sort_by_search_score(record), strict=True), start=1):
        if passage != searched:
            return _quote("Reordered the passages.", f"It moved this one up to place {place}:", passage)
    return StepResult(CHANGED_NOTHING, "It ranked the passages in the same order as the search.")


def _quote(summary: str, detail: str, passage: Passage) -> StepResult:
    return StepResult(summary, detail, passage.text, passage.where or passage.title)


def _describe_masking(record: IncidentRecord) -> StepResult | None:
    for event in record.of_kind("alert.grouped"):
        alert = Alert.model_validate(event.payload["alert"]) if "alert" in event.payload else None
        if alert and (masked := next(filter(PLACEHOLDER.search, alert.annotations.values()), None)):
            detail = "This happened when the alert arrived, before it was stored."
            return StepResult("Masked a secret.", detail, masked, f"Alert {alert.name}")
    return _describe_screening(record) if _is_local(record, "guard") else None


def _describe_screening(record: IncidentRecord) -> StepResult:
    findings = dict.fromkeys(record.ai_answers.guarded)
    if not findings:
        return StepResult(CHANGED_NOTHING, "It found nothing to mask or block.")
    return StepResult("Checked the questions and answers.", item="; ".join(findings))


def _format_rating(record: IncidentRecord) -> str:
    severity, pattern = record.ai_answers.severity, record.ai_answers.pattern
    return text.join_sentences(
        f"Severity: {severity.severity}." if severity else "",
        f"Category: {pattern.category.lower()}." if pattern and pattern.category else "",
    )


def _describe_model_rating(record: IncidentRecord) -> StepResult | None:
    calls = (record.ai_answers.by("classify"), record.ai_answers.by("match"))
    is_all_nova = all(call is None or call.service == "Nova" for call in calls)
    return StepResult("Rated the incident.", item=_format_rating(record) if is_all_nova else "")


def _describe_local_rating(record: IncidentRecord) -> StepResult:
    detail = "Without a model, this step repeats the alerts and the built-in checks:"
    return StepResult(CHANGED_NOTHING, detail, _format_rating(record))


def _describe_model_text(record: IncidentRecord) -> StepResult:
    draft, usage = record.ai_answers.draft, record.ai_answers.by("draft")
    if draft and usage and usage.service == "Claude":
        return StepResult("Drafted the summary.", item=draft.text)
    return StepResult("Gave an opinion on the incident.")


def _describe_template_text(record: IncidentRecord) -> StepResult | None:
    update = record.latest("update.published")
    if update is None:
        return None
    return StepResult("A template wrote the summary.", "No model answered.", str(update.payload["body"]))


def _describe_investigation(record: IncidentRecord) -> StepResult | None:
    investigation = record.standing_investigation
    if investigation is None or investigation.conclusion is None:
        return None
    kinds = [ENDPOINT_KINDS[usage.service] for usage in investigation.usage if usage.service in ENDPOINT_KINDS]
    return StepResult(
        "Ran the model's investigation.",
        "Strands is an open-source library, so it always runs locally. The model concluded:",
        investigation.conclusion.title or investigation.conclusion.explanation,
        f"A model behind an {kinds[0]}, not Bedrock" if kinds else "A model on Amazon Bedrock",
    )


SERVICE_STEPS = (
    ServiceStep(
        "Agent memory",
        "Agent memory",
        "Remembers what caused earlier incidents, and what fixed them.",
        _describe_stored_outcome,
        _describe_recalled_incident,
    ),
    ServiceStep(
        "Knowledge Bases",
        "Knowledge Bases",
        "Finds the runbook that matches the symptoms.",
        _describe_search,
        _only_if_local("retrieve", _describe_search),
    ),
    ServiceStep(
        "Q Business",
        "Amazon Q Business",
        "Looks up in your documents how to fix the problem.",
        _describe_guidance,
        _only_if_local("ask", _describe_guidance),
    ),
    ServiceStep(
        "Guardrails",
        "Guardrails",
        "Keeps secrets and hostile instructions away from models.",
        _describe_screening,
        _describe_masking,
    ),
    ServiceStep(
        "Titan embeddings",
        "Titan embeddings",
        "Ranks search results by how similar they are to the incident.",
        _describe_ranking,
        _only_if_local("embed", _describe_ranking),
    ),
    ServiceStep(
        "Nova",
        "Amazon Nova",
        "Gives a quick opinion on the severity and the kind of problem.",
        _describe_model_rating,
        _only_if_local("classify", _describe_local_rating),
    ),
    ServiceStep(
        "Claude",
        "Claude on Bedrock",
        "Investigates unclear causes, and drafts the summary.",
        _describe_model_text,
        _only_if_local("draft", _describe_template_text),
    ),
    ServiceStep(
        "Strands",
        "Strands Agents",
        "Lets a model query metrics, logs and changes with read-only tools.",
        _describe_investigation,
        _describe_investigation,
    ),
)
