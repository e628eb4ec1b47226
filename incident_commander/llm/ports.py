"""Defines the interfaces that a model's investigation depends on. No call raises an error."""

from collections.abc import Sequence
from typing import Literal, Protocol

from incident_commander.core.base import ServiceName
from incident_commander.core.llm.requests import Asked, Guarded, MeteredAnswer, Passage


class Telemetry(Protocol):
    """The telemetry that an investigation may read, as text lines, the most important first. No method raises."""

    async def metrics(self, service: ServiceName) -> Sequence[str]: ...

    async def logs(self, service: ServiceName, containing: str) -> Sequence[str]:
        """Return the log lines of a service that contain `containing`, ignoring case.

        An empty string matches all lines.
        """

    async def traces(self, service: ServiceName) -> Sequence[str]: ...

    async def changes(self) -> Sequence[str]: ...

    async def similar_incidents(self) -> Sequence[str]: ...


class Retriever(Protocol):
    async def retrieve(self, asked: Asked, query: str, limit: int) -> MeteredAnswer[tuple[Passage, ...]]:
        """Return the passages that are relevant to a query, starting with the most relevant."""


class Guard(Protocol):
    async def check(
        self, asked: Asked, text: str, source: Literal["input", "output"], grounds: str = "", question: str = ""
    ) -> MeteredAnswer[Guarded]:
        """Check a text for prompt injection, secrets and personal data, and optionally for its grounding.

        Args:
            source: Whether the text is sent to a model or comes from a model.
            grounds: The facts that the text must be based on. If empty, grounding is not checked.
            question: The question that the text answers. The default question asks what happened in the incident.
        """
