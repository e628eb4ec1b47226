"""The requests that a recorded run made to a stand-in server in place of the AWS services."""

from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.llm.usage import ReasoningTask, Usage

_REQUESTS: dict[ReasoningTask, tuple[str, str, str]] = {
    "classify": ("Estimates the severity.", "Converse", "the alerts and the abnormal metrics"),
    "match": ("Names the kind of problem.", "Converse", "the alerts, the changes and the evidence"),
    "analyse": ("Gives a second opinion on the cause.", "Converse", "the alerts, the changes and the evidence"),
    "investigate": ("Runs the investigation.", "Converse", "an overview of the incident and a list of tools"),
    "answer": ("Answers a person's question.", "Converse", "the question and the facts of the incident"),
    "draft": ("Drafts the final update.", "Converse", "the subject and the facts of the update"),
    "embed": ("Ranks passages by similarity.", "InvokeModel", "the symptoms and each passage that was found"),
    "retrieve": ("Searches runbooks and postmortems.", "Retrieve", "the incident's title and symptoms"),
    "ask": ("Searches the organisation's documents.", "ChatSync", "a question about the symptoms or the fix"),
    "recall": ("Recalls similar incidents.", "RetrieveMemoryRecords or GetAgentMemory", "the affected service"),
    "remember": ("Stores the outcome.", "CreateEvent or InvokeAgent", "the symptoms, the fix and the result"),
    "guard": ("Checks the input and output of models.", "ApplyGuardrail", "the text to check"),
}
"""The purpose, the API operation and the content of the request for each task."""


class RequestRow(Value):
    """One kind of request to an AWS service. `model` is the model that was asked for, and may be empty."""

    service: str
    purpose: str
    operation: str
    content: str
    model: str


def build_ai_request_rows(usage: Sequence[Usage]) -> tuple[RequestRow, ...]:
    """Return each kind of request that went to a stand-in server, in order of first use."""
    return tuple(dict.fromkeys(_row(each) for each in usage if each.is_stand_in))


def _row(usage: Usage) -> RequestRow:
    purpose, operation, content = _REQUESTS[usage.task]
    return RequestRow(
        service=str(usage.service), purpose=purpose, operation=operation, content=content, model=usage.model
    )
