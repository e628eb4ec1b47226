"""Defines the requests to AI services and their answers. The answers are advisory only."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, Self

from pydantic import Field

from ..alert import URGENT, Severity
from ..base import IncidentId, ServiceName, UtcDatetime, Value
from ..diagnosis.findings import FaultKind
from ..incident import Incident
from ..privacy.redaction import TextWithoutSecrets
from ..provenance import Provenance
from .usage import ReasoningTask, Usage

PatternCategory = Literal["Database", "Network", "Application", "Infrastructure", "Security"]
LOCAL_CATEGORIES: Mapping[FaultKind, PatternCategory | None] = {
    "connection_pool_exhaustion": "Database",
    "memory_leak": "Application",
    "overload": "Infrastructure",
    "bad_deploy": "Application",
    "disk_full": "Infrastructure",
    "node_failure": "Infrastructure",
    "dependency_failure": "Network",
    "attack_traffic": "Security",
    "credential_compromise": "Security",
    "certificate_expiry": "Network",
    "noisy_neighbour": "Infrastructure",
    "bad_data": "Application",
    "quota_exhaustion": "Infrastructure",
    "service_down": "Infrastructure",
    "network_fault": "Infrastructure",
    "bad_config": "Application",
    "lock_contention": "Database",
    "slow_queries": "Database",
    "queue_backlog": "Application",
    "slow_instance": "Infrastructure",
    "resource_leak": "Application",
    "cache_failure": "Infrastructure",
    "authentication_failure": "Security",
    "clock_skew": "Infrastructure",
    "unschedulable": "Infrastructure",
    "image_pull_failure": "Infrastructure",
    "probe_failure": "Application",
    "out_of_memory": "Application",
    "routing_misconfiguration": "Network",
    "volume_failure": "Infrastructure",
    "control_plane_failure": "Infrastructure",
    "unknown": None,
}
"""The category of each kind of fault, for the local fallback."""


@dataclass(frozen=True, slots=True)
class Asked:
    """The caller of an AI service. Callers are recorded for budgets and usage reports.

    Attributes:
        incident_id: The incident, or None if the question is not about an incident.
        practice: Whether this is a demo incident. The outcomes of demo incidents are stored separately.
        is_urgent: Whether the call may use the half of the daily budget that is reserved for urgent incidents.
    """

    agent: str
    incident_id: IncidentId | None = None
    practice: bool = False
    is_urgent: bool = False

    @classmethod
    def about(cls, agent: str, incident: Incident) -> Self:
        """Return the caller for an incident. A demo, a self-test or the fix of a risk is never urgent."""
        is_urgent = incident.traits.may_use_models and incident.severity in URGENT
        return cls(agent, incident.id, practice=incident.traits.simulated, is_urgent=is_urgent)


@dataclass(frozen=True, slots=True)
class MeteredAnswer[T_co]:
    """An answer from an AI service, with the usage records of all calls made to obtain it, including failed calls.

    Attributes:
        provenance: The service that answered.
    """

    value: T_co
    provenance: Provenance
    used: tuple[Usage, ...] = ()

    @property
    def fell_back(self) -> str:
        """The reason why the preferred service or model did not answer. Empty if it answered."""
        return self.used[-1].fell_back if self.used else ""


class Suspicion(Value):
    """One suspected cause and the reason for it."""

    service: ServiceName
    fault: FaultKind
    reason: str


class Situation(Value):
    """An incident as it is described to a model. Its text is untrusted input, never an instruction.

    Attributes:
        severity: The highest severity among the alerts.
        services: The known services. An answer that mentions any other service is invalid.
        observations: The observations about the incident, each as one sentence, with the most important first.
        suspicions: The causes that the built-in checks suspect, most likely first.
    """

    title: str
    severity: Severity
    services: tuple[ServiceName, ...] = ()
    observations: tuple[str, ...] = ()
    suspicions: tuple[Suspicion, ...] = ()


class SeverityOpinion(Value):
    """The severity that a model gives an incident."""

    severity: Severity


class PatternOpinion(Value):
    """The category that a model assigns to an incident, with its reasoning.

    Attributes:
        category: The category, or None if it cannot be determined. Answers from a model always have a category.
    """

    category: PatternCategory | None
    reasoning: str


class Analysis(Value):
    """The causes that a model suspects.

    Attributes:
        suspicions: The suspected causes, most likely first. Empty if the model reached no conclusion.
        next_question: What a responder should check next.
    """

    suspicions: tuple[Suspicion, ...] = ()
    next_question: str = ""


class Investigation(Value):
    """The result of an investigation in which a model queried telemetry with read-only tools.

    Attributes:
        suspicions: The suspected causes, most likely first. Empty if the model reached no conclusion.
        looked_at: Readable descriptions of the model's tool calls, in order.
        ended: Why the model stopped. It either had an answer or reached its limit of turns, tokens, cost or time.
    """

    suspicions: tuple[Suspicion, ...] = ()
    summary: str = ""
    looked_at: tuple[str, ...] = ()
    ended: str = ""


class Draft(Value):
    """A draft message for people to read. Every number in the draft comes from the supplied facts."""

    text: str


class Passage(Value):
    """A passage of a document that a search found.

    Attributes:
        where: The URL or name of the document.
        score: The search service's relevance score, or None if the service provides no score.
    """

    title: str
    text: str
    where: str = ""
    score: float | None = None
    updated_at: UtcDatetime | None = None


class Knowledge(Value):
    """An answer from the organisation's own documents, with its source passages.

    The AI services that search documents do not report a confidence for their answers.

    Attributes:
        text: The answer; empty if only passages were found.
    """

    text: str
    passages: tuple[Passage, ...] = ()


class Outcome(Value):
    """How an incident ended, as it is stored in incident memory.

    Attributes:
        pattern: The symptoms, worded so that they can be matched against similar incidents.
        resolution: The action that was taken. Empty if there was none.
        mttr_seconds: The time to recovery on the incident's clock, or None if the incident was not resolved.
        verified: Whether the registered checks confirmed the fix.
    """

    incident_id: IncidentId
    services: tuple[ServiceName, ...]
    fault: FaultKind | None
    pattern: TextWithoutSecrets
    resolution: str
    mttr_seconds: float | None = Field(default=None, ge=0)
    success: bool
    verified: bool
    learnings: str = ""
    ended_at: UtcDatetime


class MemoryStored(Value):
    """Confirmation that an outcome was stored.

    Attributes:
        where: The ID under which the outcome was stored.
        trace: The processing steps that the service reported, if any.
    """

    where: str
    trace: tuple[str, ...] = ()


class Guarded(Value):
    """The result of checking a text with a guardrail.

    Attributes:
        text: The text with its sensitive values replaced by placeholders.
        masked: The original value of each placeholder, so that it can be restored for display.
        findings: Readable descriptions of what the guardrail found.
        blocked: Whether the text must not be used at all.
        grounding: How well the sources support the text, from 0 to 1. None if this was not rated.
    """

    text: str
    masked: dict[str, str] = {}
    findings: tuple[str, ...] = ()
    blocked: bool = False
    grounding: float | None = Field(default=None, ge=0, le=1)


class AiAnswers(Value):
    """The answers that AI services gave about an incident at one stage. They supplement the built-in checks.

    The answers are shown on the pages. Only the suspected causes affect the diagnosis, and their weight is capped. No
    action depends on an answer.

    Attributes:
        knowledge: What the organisation's documents say about such incidents.
        guidance: What those documents say about fixing such incidents.
        similar: Stored outcomes and documents about similar incidents, most similar first.
        draft: A draft message about how the incident ended.
        remembered: The ID under which an AI service stored the incident's outcome.
        trace: The steps that the service reported when it stored the outcome.
        guarded: Readable descriptions of what a guardrail found in the questions or answers.
        trouble: Why a service could not be called. Empty if there was no problem.
        usage: The usage records of all calls, including failed ones.
    """

    severity: SeverityOpinion | None = None
    pattern: PatternOpinion | None = None
    analysis: Analysis | None = None
    investigation: Investigation | None = None
    knowledge: Knowledge | None = None
    guidance: Knowledge | None = None
    draft: Draft | None = None
    similar: tuple[Passage, ...] = ()
    remembered: str = ""
    trace: tuple[str, ...] = ()
    guarded: tuple[str, ...] = ()
    trouble: str = ""
    usage: tuple[Usage, ...] = ()

    def by(self, task: ReasoningTask, agent: str = "") -> Usage | None:
        """Return the usage record of the last call for a task, optionally limited to one agent.

        Return None if there was no such call.
        """
        return next((u for u in reversed(self.usage) if u.task == task and agent in ("", u.agent)), None)

    def with_(self, later: AiAnswers) -> AiAnswers:
        """Merge these answers with those of a later stage. The later answers take precedence."""
        said = {name: value for name, value in later if value not in (None, (), "")}
        both = {"guarded": (*self.guarded, *later.guarded), "usage": (*self.usage, *later.usage)}
        return self.model_copy(update={**said, **both})


NO_AI_ANSWERS = AiAnswers()
