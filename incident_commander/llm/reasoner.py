"""Tries AI services in order, falls back to the built-in checks, and records each call's time and cost."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Annotated, Protocol, Self

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, AwsError, BadAnswer, Rejected, ServiceEndpoint
from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.llm.usage import FREE, UNPRICED, AiService, Cost, EndpointService, ReasoningTask, Usage
from incident_commander.core.provenance import Provenance
from incident_commander.core.utilities.breaker import Breaker, BreakerOpen

from .costs.budget import Budget, OverBudget
from .endpoints.retries import (
    MAX_RETRIES,
    MAX_TRIAL_RETRIES,
    compute_retry_wait,
    is_brief_aws_error,
    parse_retry_after_seconds,
)
from .router import Latencies

Counted = Annotated[int, Field(ge=0, le=10_000_000)]
"""A number of tokens or other units that a service reports for one call.

The upper limit is far higher than any real count.
"""
LOCAL = Provenance(kind="live", source="local")


class UnusableAnswer(Exception):
    """A service answered, but the answer is not valid; the message says why."""


class Slip(UnusableAnswer):
    """A model's turn was empty or malformed, so asking again may help. The message has none of the model's text."""


class EndpointCallFailed(Exception):
    """A service outside AWS gave no answer; the message says why, and what to do.

    Attributes:
        is_down: Whether the next call is likely to fail too.
        sent: Whether the request reached the service.
        retry_after: For a brief error, the seconds that the service asked to wait, or 0. None if the error is lasting.
    """

    def __init__(self, message: str, *, is_down: bool = True, sent: bool = True) -> None:
        super().__init__(message)
        self.is_down, self.sent = is_down, sent
        self.retry_after: float | None = None

    def as_brief(self, retry_after: float = 0) -> Self:
        """Mark the error as one that is likely to pass, and return it."""
        self.retry_after = retry_after
        return self


@dataclass(frozen=True, slots=True)
class Reply[T]:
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
class CandidateCall[T]:
    """One possible call to an AI service.

    Attributes:
        via: The name that the AWS client uses for the service's endpoint. If `aws` is None, this is the host.
        call: A function that sends the request. It raises AwsError or CallFailed on failure.
        seconds: The timeout of the call.
        hurried: Whether the timeout is shorter than usual. If so, a timeout does not mean that the service is down.
        max_cost: The maximum cost of the call.
        kept: The cached answer to the same question, if there is one.
        sent: The number of requests that the latest call has sent.
        max_total_tokens: The maximum number of tokens that the call may use. They count towards the daily token
            limit for models without a known price. If this is 0, that limit does not apply.
        after_slip: A function that is given the reason of a `Slip`, and returns the call that asks again, if any.
    """

    service: AiService | EndpointService
    via: str
    aws: Aws | None
    call: Callable[[], Awaitable[Reply[T]]]
    seconds: float
    hurried: bool = False
    model: str = ""
    max_cost: Cost = UNPRICED
    kept: Callable[[], Reply[T] | None] = lambda: None
    sent: Callable[[], int] = lambda: 1
    max_total_tokens: int = 0
    after_slip: Callable[[str], CandidateCall[T] | None] = lambda reason: None

    @property
    def name(self) -> str:
        """The candidate's name in failure messages."""
        return f"{self.service} ({self.model})" if self.model else self.service


class UsageRecorder(Protocol):
    """Stores the usage of each call."""

    async def record(self, usage: Usage, *, is_urgent: bool = False) -> None: ...


@dataclass(frozen=True, slots=True)
class RetryPolicy:
    """How the brief errors of a call are treated, such as a rate limit or a dropped connection.

    They open the circuit breaker only after retries have failed too.

    Attributes:
        until: The monotonic time until which the call is retried, and by which it ends. If this is None, the call is
            made only once.
    """

    until: float | None


@dataclass(frozen=True, slots=True)
class _Question:
    task: ReasoningTask
    asked: Asked
    fell_back: str
    retry_policy: RetryPolicy | None


class Reasoner:
    """Tries AI services in order, within the budgets, and falls back to the built-in checks.

    Args:
        latencies: The measured latencies, which are updated after every call and used to choose between models.
        breaker: Creates a circuit breaker for each service and model.
    """

    def __init__(
        self, recorder: UsageRecorder, budget: Budget, latencies: Latencies, breaker: Callable[[], Breaker] = Breaker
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

    def list_failing_services(self) -> tuple[str, ...]:
        """Return the services and models whose most recent call failed."""
        return tuple(name for name, breaker in self._breakers.items() if breaker.open)

    def problems(self) -> tuple[str, ...]:
        """Return the failure reason for each failing service and model."""
        return tuple(breaker.reason for breaker in self._breakers.values() if breaker.open)

    async def ask[T](
        self,
        task: ReasoningTask,
        asked: Asked,
        candidates: Iterable[CandidateCall[T]],
        local: Callable[[], Awaitable[T]],
        retry_policy: RetryPolicy | None = None,
    ) -> MeteredAnswer[T]:
        """Return the first valid answer, trying the candidates in their order and then the local fallback.

        A failing service never causes an exception. Instead, the result's usage records contain each failed call and
        the reason for the fallback.

        Args:
            retry_policy: How brief errors are treated. Without it, they count like any other failure of a service.
        """
        used: list[Usage] = []
        why: list[str] = []
        waiting = iter(candidates)
        candidate = next(waiting, None)
        while candidate is not None:
            question = _Question(task, asked, "; ".join(why), retry_policy)
            answer = await self._try(question, candidate, used)
            if not isinstance(answer, _Failed):
                return MeteredAnswer(answer.value, used[-1].provenance, tuple(used))
            if (reason := f"{candidate.name}: {answer.reason}") not in why:
                why.append(reason)
            repeat = candidate.after_slip(answer.reason) if answer.is_slip else None
            candidate = repeat or next(waiting, None)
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
        return MeteredAnswer(value, LOCAL, (*used, usage))

    async def _try[T](
        self, question: _Question, candidate: CandidateCall[T], used: list[Usage]
    ) -> _Succeeded[T] | _Failed:
        kept = candidate.kept()
        if kept is not None and not self._is_disconnected:
            return await self._call(question, candidate, used, kept)
        breaker = self._breakers.setdefault(candidate.name, self._breaker())
        until = question.retry_policy.until if question.retry_policy else None
        max_retries = MAX_TRIAL_RETRIES if breaker.open else MAX_RETRIES
        outcome = await self._attempt(question, _shorten_timeout(candidate, until), used, breaker)
        retries = 0
        while retries < max_retries and (wait := _wait_seconds(outcome, retries, until)) is not None:
            await asyncio.sleep(wait)
            retries += 1
            outcome = await self._attempt(question, _shorten_timeout(candidate, until), used, None)
        if not isinstance(outcome, _Failed) or outcome.down is False:
            breaker.record_success()
        elif outcome.down and not _is_excused(outcome, question, retries):
            breaker.record_failure(outcome.reason)
        return outcome

    async def _attempt[T](
        self, question: _Question, candidate: CandidateCall[T], used: list[Usage], breaker: Breaker | None
    ) -> _Succeeded[T] | _Failed:
        """Make one call if the budget and the circuit breaker allow it. The budget is reserved only during the call."""
        if self._is_disconnected:
            return _Failed("An admin has disconnected or replaced this model.", down=None)
        try:
            async with self._budget.reserve(question.asked, candidate.max_cost, candidate.max_total_tokens):
                if breaker is not None:
                    breaker.enter()
                return await self._call(question, candidate, used, None)
        except (BreakerOpen, OverBudget) as refused:
            return _Failed(str(refused), down=None)

    async def _call[T](
        self, question: _Question, candidate: CandidateCall[T], used: list[Usage], kept: Reply[T] | None
    ) -> _Succeeded[T] | _Failed:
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
        except (AwsError, EndpointCallFailed) as error:
            sent, outcome = error.sent, _failure(error)
        except UnusableAnswer as error:
            outcome = _Failed(str(error), is_slip=isinstance(error, Slip))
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
        await self._recorder.record(usage, is_urgent=question.asked.is_urgent)
        return outcome


@dataclass(frozen=True, slots=True)
class _Succeeded[T]:
    value: T


@dataclass(frozen=True, slots=True)
class _Failed:
    """Why there is no answer.

    Attributes:
        down: Whether the next call is likely to fail too, or None if this call does not show that.
        retry_after: See `EndpointCallFailed`.
    """

    reason: str
    down: bool | None = False
    retry_after: float | None = None
    is_slip: bool = False


def _failure(error: AwsError | EndpointCallFailed) -> _Failed:
    if isinstance(error, EndpointCallFailed):
        return _Failed(str(error), error.is_down, error.retry_after)
    retry_after = parse_retry_after_seconds(error.headers) if is_brief_aws_error(error) else None
    return _Failed(str(error), not isinstance(error, (Rejected, BadAnswer)), retry_after)


def _wait_seconds[T](outcome: _Succeeded[T] | _Failed, retries: int, until: float | None) -> float | None:
    """Return the wait before a call is made again, or None if it is not made again."""
    if until is None or not isinstance(outcome, _Failed) or outcome.retry_after is None:
        return None
    return compute_retry_wait(retries, outcome.retry_after, until - time.monotonic())


def _is_excused(failure: _Failed, question: _Question, retries: int) -> bool:
    """Return whether a failure is a single brief error, which does not show that the service is down."""
    return question.retry_policy is not None and failure.retry_after is not None and not retries


def _shorten_timeout[T](candidate: CandidateCall[T], until: float | None) -> CandidateCall[T]:
    """Shorten a call's timeout to the time that is left."""
    if until is None or (seconds_left := max(until - time.monotonic(), 0)) >= candidate.seconds:
        return candidate
    return replace(candidate, seconds=seconds_left, hurried=True)


def fall_back_to[T](value: T) -> Callable[[], Awaitable[T]]:
    """Return the local fallback for a question whose fallback answer is already known."""

    async def local() -> T:
        return value

    return local


async def _place[T](candidate: CandidateCall[T]) -> ServiceEndpoint:
    """Return the endpoint and region of a candidate.

    If they are not known, the call itself will fail and give the reason.
    """
    if candidate.aws is None:
        return ServiceEndpoint(source=candidate.via, region="")
    try:
        return await candidate.aws.place(candidate.via)
    except AwsError:
        return ServiceEndpoint(source=f"AWS {candidate.via}", region="")
