"""What models say of an incident, as it is stored."""

from collections.abc import Sequence
from datetime import UTC, datetime

from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.llm.requests import AiAnswers, Analysis, Suspicion
from incident_commander.core.llm.usage import AiService, ReasoningTask, Usage
from incident_commander.core.provenance import Provenance

NOON = datetime(2026, 11, 29, 12, 0, tzinfo=UTC)
NOVA, CLAUDE = "eu.amazon.nova-pro-v1:0", "eu.anthropic.claude-sonnet-4-6"


def asked(task: ReasoningTask, service: AiService | None, model: str = "", error: str = "") -> Usage:
    """A call on loopback, or a local answer."""
    return Usage(
        task=task,
        agent="diagnosis",
        service=service,
        provenance=Provenance(kind="live", source="loopback" if service else "local"),
        model=model,
        at=NOON,
        latency_ms=1.0,
        error=error,
    )


def suspicions(causes: Sequence[Cause], reason: str = "as the data shows") -> tuple[Suspicion, ...]:
    return tuple(Suspicion(service=each.service, fault=each.fault, reason=reason) for each in causes)


def analysed(*causes: Cause, reason: str = "as the data shows") -> AiAnswers:
    """Nova's analysis; with no cause it is inconclusive."""
    return AiAnswers(analysis=Analysis(suspicions=suspicions(causes, reason)), usage=(asked("analyse", "Nova", NOVA),))
