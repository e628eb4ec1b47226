"""Tries AI services in order until one answers, falls back to local analysis, and records each call's time and cost."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Annotated, Generic, Protocol, TypeVar

from pydantic import Field

from ..aws import Aws, AwsError, BadAnswer, Place, Rejected
from ..domain.breaker import Breaker, BreakerOpen
from ..domain.provenance import Provenance
from ..domain.reasoning import Answered, Asked
from ..domain.usage import FREE, UNPRICED, AiService, Cost, EndpointService, ReasoningTask, Usage
from .costs.budget import Budget, OverBudget
from .router import Latencies

T = TypeVar("T")

Counted = Annotated[int, Field(ge=0, le=10_000_000)]
"""A number of tokens or other units that a service reports for one call.

The upper limit is far higher than any real count.
"""
LOCAL = Provenance(kind="live", source="local")


class Unusable(Exception):
    """A service answered, but the answer is not valid; the message says why."""


class CallFailed(Exception):
    """A service outside AWS gave no answer; the message says why, and what to do.

    Attributes:
        is_down: Whether the next call is likely to fail too.
        sent: Whether the request reached the service.
    """

    def __init__(self, message: str, *, is_down: bool = True, sent: bool = True) -> None:
        super().__init__(message)
        self.is_down, self.sent = is_down, sent


@dataclass(frozen=True, slots=True)
class Reply(Generic[T]):
    """The response of a service.

    Attributes:
        read: A function that converts the response to the answer, and raises Unusable if it is not valid.
        cost: The cost of the call, even if the answer is not valid.
        intervened: Whether a guardrail in the AWS account intervened in the call.
    """

    read: Callable[[], T]
    cost: Cost = UNPRICED
    input_tokens: int | None = None
    output_tokens: int | None = None
    request_id: str = ""
    intervened: bool = False


@dataclass(frozen=True, slots=True)
class Candidate(Generic[T]):
    """One possible call to an AI service.

    Attributes:
        via: The name that the AWS client uses for the service's endpoint. If `aws` is None, this is the host.
        call: A function that sends the request. It raises AwsError or CallFailed on failure.
        seconds: The timeout of the call.
        hurried: Whether the timeout is shorter than usual. If so, a timeout does not mean that the service is down.
        most: The maximum cost of the call.
        kept: The cached answer to the same question, if there is one.
        sent: The number of requests sent so far.
        most_tokens: The maximum number of tokens that the call may use. They count towards the daily token limit for
            models without a known price. If this is 0, that limit does not apply.
    """

    service: AiService | EndpointService
    via: str
    aws: Aws | None
    call: Callable[[], Awaitable[Reply[T]]]
    seconds: float
    hurried: bool = False
    model: str = ""
    most: Cost = UNPRICED
    kept: Callable[[], Reply[T] | None] = lambda: None
    sent: Callable[[], int] = lambda: 1
    most_tokens: int = 0

    @property
    def name(self) -> str:
        """The candidate's name in failure messages."""
        return f"{self.service} ({self.model})" if self.model else self.service


class Recorder(Protocol):
    """Stores the usage of each call."""

    async def record(self, usage: Usage) -> None: ...


@dataclass(frozen=True, slots=True)
class _Question:
    task: ReasoningTask
    asked: Asked
    fell_back: str


class Reasoner:
    """Tries AI services in order, within the budgets, and falls back to local analysis.

    Args:
        latencies: The measured latencies, which are updated after every call and used to choose between models.
        breaker: Creates a circuit breaker for each service and model.
    """

    def __init__(
        self, recorder: Recorder, budget: Budget, latencies: Latencies, breaker: Callable[[], Breaker] = Breaker
    ) -> None:
        self._recorder = recorder
        self._budget = budget
        self._latencies = latencies
        self._breaker = breaker
        self._breakers: dict[str, Breaker] = {}
        self._is_disconnected = False

    def disconnect(self) -> None:
        """Make no more calls. Each later question gets the local fallback."""
        self._is_disconnected = True

    def resting(self) -> tuple[str, ...]:
        """Return the services and models whose most recent call failed."""
        return tuple(name for name, breaker in self._breakers.items() if breaker.open)

    def problems(self) -> tuple[str, ...]:
        """Return the failure reason for each failing service and model."""
        return tuple(breaker.reason for breaker in self._breakers.values() if breaker.open)

    async def ask(
        self,
        task: ReasoningTask,
        asked: Asked,
        candidates: Iterable[Candidate[T]],
        local: Callable[[], Awaitable[T]],
    ) -> Answered[T]:
        """Return the first valid answer, trying the candidates in their order and then the local fallback.

        A failing service never causes an exception. Instead, the result's usage records contain each failed call and
        the reason for the fallback.
        """
        used: list[Usage] = []
        why: list[str] = []
        for candidate in candidates:
            question = _Question(task, asked, "; ".join(why))
            answer = await self._try(question, candidate, used)
            if isinstance(answer, _Failed):
                why.append(f"{candidate.name}: {answer.reason}")
            else:
                return Answered(answer.value, used[-1].provenance, tuple(used))
        begun = time.perf_counter()
        value = await local()
        usage = Usage(
            task=task,
            agent=asked.agent,
            incident_id=asked.incident_id,
            provenance=LOCAL,
            at=datetime.now(UTC),
            latency_ms=1000 * (time.perf_counter() - begun),
            cost=FREE,
            requests=0,
            fell_back="; ".join(why),
        )
        await self._recorder.record(usage)
        return Answered(value, LOCAL, (*used, usage))

    async def _try(self, question: _Question, candidate: Candidate[T], used: list[Usage]) -> "_Succeeded[T] | _Failed":
        if self._is_disconnected:
            return _Failed("An admin has disconnected or replaced this model.")
        kept = candidate.kept()
        if kept is not None:
            return await self._call(question, candidate, used, kept)
        breaker = self._breakers.setdefault(candidate.name, self._breaker())
        try:
            async with self._budget.reserved(question.asked.incident_id, candidate.most, candidate.most_tokens):
                breaker.enter()
                outcome = await self._call(question, candidate, used, None)
        except (BreakerOpen, OverBudget) as refused:
            return _Failed(str(refused))
        if not isinstance(outcome, _Failed) or outcome.down is False:
            breaker.worked()
        elif outcome.down:
            breaker.failed(outcome.reason)
        return outcome

    async def _call(
        self, question: _Question, candidate: Candidate[T], used: list[Usage], kept: Reply[T] | None
    ) -> "_Succeeded[T] | _Failed":
        place = await _place(candidate)
        at, begun = datetime.now(UTC), time.perf_counter()
        reply: Reply[T] | None = None
        sent = kept is None
        outcome: _Succeeded[T] | _Failed
        try:
            async with asyncio.timeout(candidate.seconds):
                reply = kept or await candidate.call()
            outcome = _Succeeded(reply.read())
        except TimeoutError:
            late = f"gave no answer within {candidate.seconds:.3g} s"
            outcome = _Failed(late, down=None if candidate.hurried else True)
        except AwsError as error:
            sent = error.sent
            outcome = _Failed(str(error), down=not isinstance(error, (Rejected, BadAnswer)))
        except CallFailed as error:
            sent = error.sent
            outcome = _Failed(str(error), down=error.is_down)
        except Unusable as error:
            outcome = _Failed(str(error))
        reason = outcome.reason if isinstance(outcome, _Failed) else ""
        usage = Usage(
            task=question.task,
            agent=question.asked.agent,
            incident_id=question.asked.incident_id,
            service=candidate.service,
            provenance=Provenance(kind="live", source=place.source, available=reply is not None, reason=reason),
            model=candidate.model,
            region=place.region,
            at=at,
            latency_ms=1000 * (time.perf_counter() - begun),
            input_tokens=reply.input_tokens if reply else None,
            output_tokens=reply.output_tokens if reply else None,
            cost=FREE if kept else reply.cost if reply else UNPRICED,
            requests=candidate.sent() if sent else 0,
            request_id=reply.request_id if reply else "",
            cached=kept is not None,
            fell_back=question.fell_back,
            error=reason,
            intervened=reply is not None and reply.intervened,
        )
        used.append(usage)
        self._latencies.add(usage)
        await self._recorder.record(usage)
        return outcome


@dataclass(frozen=True, slots=True)
class _Succeeded(Generic[T]):
    value: T


@dataclass(frozen=True, slots=True)
class _Failed:
    """Why there is no answer.

    Attributes:
        down: Whether the next call is likely to fail too, or None if the timeout was too short to tell.
    """

    reason: str
    down: bool | None = False


async def _place(candidate: Candidate[T]) -> Place:
    """Return the endpoint and region of a candidate.

    If they are not known, the call itself will fail and give the reason.
    """
    if candidate.aws is None:
        return Place(source=candidate.via, region="")
    try:
        return await candidate.aws.place(candidate.via)
    except AwsError:
        return Place(source=f"AWS {candidate.via}", region="")
