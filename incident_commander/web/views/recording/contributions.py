"""What each AWS AI service is for, what its step contributed to a recorded run, and who did that work."""

from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.llm.usage import Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Recording

from ..incident.insights import truncate_external_text
from ..local_times import Verbatim
from .service_steps import CHANGED_NOTHING, SERVICE_STEPS, ServiceStep, StepResult

Origin = Literal["recorded", "emulated", "local", "failed", "unused"]

_LABELS: dict[Origin, str] = {
    "recorded": "AWS",
    "emulated": "Emulated",
    "local": "Local",
    "failed": "No answer",
    "unused": "Not used",
}
_WITHOUT_RESULT: dict[Origin, str] = {
    "emulated": "The request went to a mock server, not to AWS.",
    "failed": "The request failed.",
}
_NOTES: dict[Origin, str] = {
    "local": "Local steps were done by our own implementation, not by AWS.",
    "emulated": "Emulated requests went to a mock server.",
}


class Contribution(Value):
    """One service's step in a run.

    Attributes:
        purpose: What the service is for, in one sentence.
        origin: Who did the work.
        text, detail: What the step contributed in a few words, and an explanation.
        item, source: What it found or wrote, exactly as the ledger has it, and where that comes from.
        anchor: The ID of the step on the AI services tab.
    """

    service: str
    name: str
    purpose: str
    origin: Origin
    origin_text: str
    text: str
    detail: str = ""
    item: Verbatim = ""
    source: Verbatim = ""
    anchor: str


class ContributionsView(Value):
    """Every supported service. `note` explains their labels."""

    services: tuple[Contribution, ...] = ()
    note: str = ""
    is_investigated: bool = False


def build_contributions_view(recording: Recording) -> ContributionsView:
    """Return the step of every AWS AI service in a recording, including steps that did not run."""
    record = recording.shown_record
    services = tuple(_build_contribution(step, record) for step in SERVICE_STEPS)
    is_investigated = bool(record and record.standing_investigation)
    return ContributionsView(services=services, note=_explain_labels(services), is_investigated=is_investigated)


def _explain_labels(services: tuple[Contribution, ...]) -> str:
    origins = {row.origin for row in services}
    return text.join_sentences(*(note for origin, note in _NOTES.items() if origin in origins))


def _build_contribution(step: ServiceStep, record: IncidentRecord | None) -> Contribution:
    origin, result = _find_result(step, record) if record else ("unused", None)
    result = result or StepResult(CHANGED_NOTHING, _WITHOUT_RESULT.get(origin, ""))
    return Contribution(
        service=step.service,
        name=step.name,
        purpose=step.purpose,
        origin=origin,
        origin_text=_LABELS[origin],
        text=result.summary,
        detail=result.detail,
        item=truncate_external_text(result.item),
        source=truncate_external_text(result.source),
        anchor=f"service-{step.service.lower().replace(' ', '-')}",
    )


def _find_result(step: ServiceStep, record: IncidentRecord) -> tuple[Origin, StepResult | None]:
    """Return who did a step's work, and its result. A result is attributed to AWS only if that service answered."""
    calls = [usage for usage in record.ai_usage if _name_called_service(usage) == step.service]
    if any(not call.error and not call.is_stand_in for call in calls):
        return "recorded", step.describe_aws_result(record)
    if local_result := step.describe_local_result(record):
        return "local", local_result
    if any(call.is_stand_in for call in calls):
        return "emulated", None
    return ("failed" if calls else "unused"), None


def _name_called_service(usage: Usage) -> str | None:
    """Return the service that got a call. Strands is a library, and its calls go to a model on Bedrock."""
    if usage.service == "Strands":
        return "Nova" if "nova" in usage.model else "Claude"
    return usage.service
