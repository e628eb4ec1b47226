"""Queries the Prometheus HTTP API with limits on concurrency, time and size, and validates the responses.

https://prometheus.io/docs/prometheus/latest/querying/api/
"""

import asyncio
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Literal, NamedTuple, Self
from urllib.parse import quote

import httpx
import numpy as np
from pydantic import BaseModel, Field, JsonValue, ValidationError, model_validator

from incident_commander.core.source_links import PrometheusLink
from incident_commander.core.telemetry import FloatArray, Gap, Signal
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import HttpFailed
from incident_commander.core.utilities.shortening import shorten_text

from ..json_api import ApiError, JsonApi, Parameters, Remedies, format_server_name
from .naming import SERVICE, build_service_vector
from .selectors import unquote_label_names

Warnings = tuple[str, ...]
"""The reasons why a response is incomplete. Each reason is reported as a gap."""

MAX_URL_PARAMETERS_LENGTH = 6000
"""The maximum length of a URL's encoded parameters. Proxies reject URLs of 8 KiB."""
PARTIAL_REMEDY = "check that all stores behind this server are up, and that no limit on results is reached"

_LIMIT = re.compile(r"too many|exceed|-search\.max|err-mimir-max", re.IGNORECASE)
"""A pattern for the errors that Prometheus, Thanos, VictoriaMetrics and Mimir return for an expensive query."""
_NO_TENANT = re.compile(rb"no org id|no tenant id", re.IGNORECASE)


@dataclass(frozen=True, slots=True, eq=False)
class RangeSeries:
    """One series in a range response, with only its finite samples. Instances are compared by identity.

    Attributes:
        timestamps: The sample times in ascending order, in Unix seconds on the server's clock. `values` has the same
            shape.
    """

    labels: Mapping[str, str]
    timestamps: FloatArray
    values: FloatArray


@dataclass(frozen=True, slots=True, eq=False)
class RangeAnswer:
    """The series that a range query returned, and any warnings that the data is incomplete."""

    series: tuple[RangeSeries, ...]
    warnings: Warnings


@dataclass(frozen=True, slots=True)
class ScalarSample:
    """The current value of a scalar.

    Attributes:
        value: The value, or NaN if there is none.
        at: The time in Unix seconds on the server's clock. `ahead` is that clock's lead over the local clock, in
            seconds.
    """

    value: float
    at: float
    ahead: float


class MetricMetadata(BaseModel):
    """An exporter's description of a metric. `type` is a value such as `counter`, `gauge` or `unknown`."""

    type: str = "unknown"
    help: str = ""
    unit: str = ""


def convert_warnings_to_gaps(signal: Signal, warnings: Iterable[str]) -> tuple[Gap, ...]:
    """Return a gap for each distinct warning."""
    return tuple(Gap(signal=signal, reason=each, remedy=PARTIAL_REMEDY) for each in dict.fromkeys(warnings))


class PrometheusClient(JsonApi):
    """A client for Prometheus, or for any server with a compatible API.

    Args:
        cloudwatch: Whether the server is CloudWatch, which supports only part of the API.
        is_saved: Whether the URL was entered in a form. Such a URL could point to any server, so errors do not quote
            responses.
        has_pages: Whether the server has a graph page that links can lead to.
    """

    def __init__(
        self,
        url: str,
        http: httpx.AsyncClient,
        seconds: float,
        breaker: Breaker | None,
        cloudwatch: bool,
        is_saved: bool,
        has_pages: bool = False,
    ) -> None:
        self._has_pages = has_pages
        self._is_saved = is_saved
        self._needs_unquoted_labels = False
        self.cloudwatch = cloudwatch
        self._advice = _SAVED if is_saved else _CONFIGURED
        smaller = "restrict what is read with IC_PROMETHEUS_MATCH or IC_PROMETHEUS_QUERIES"
        remedies = Remedies(self._advice.reach, self._advice.url, smaller)
        super().__init__(format_server_name("Prometheus", url), url, http, remedies, seconds, breaker)

    def link(self, query: str, service: str = "") -> PrometheusLink | None:
        """Return the link to a query, or None if the server has no pages. `service` selects one of its series."""
        if not self._has_pages:
            return None
        if not service:
            return PrometheusLink(self._url, query)
        return PrometheusLink(self._url, query, f" and on ({SERVICE}) {build_service_vector(service)}")

    async def scalar(self, query: str, at: float | None = None, seconds: float | None = None) -> ScalarSample:
        """Evaluate a scalar expression now, or at the server time `at`. See `range` for `seconds`.

        Raises:
            ApiError: The request failed.
        """
        asked, when = time.time(), {} if at is None else {"time": f"{at:.3f}"}
        answer = await self._ask(
            _SuccessAnswer[_Scalar | _ScalarAsVector], "query", {"query": query, **when, **self._patience(seconds)}
        )
        ours, data = (asked + time.time()) / 2, answer.data
        # VictoriaMetrics gives a scalar as a vector, which is empty if there is no value.
        nothing = (ours if at is None else at, "NaN")
        then, value = data.result if isinstance(data, _Scalar) else next((each.value for each in data.result), nothing)
        return ScalarSample(value=_number(value), at=then, ahead=then - ours)

    async def vector(self, query: str) -> tuple[list[dict[str, str]], Warnings]:
        """Return the label sets of an expression's current results, and any warnings.

        Raises:
            ApiError: The request failed.
        """
        answer = await self._ask(_SuccessAnswer[_Vector], "query", {"query": query, **self._patience()})
        return [sample.metric for sample in answer.data.result], self._warnings(answer)

    async def range(
        self, query: str, start: float, end: float, step: float, seconds: float | None = None, *, is_exact: bool = False
    ) -> RangeAnswer:
        """Evaluate an expression every `step` seconds from `start` to `end`, both given in server time.

        Args:
            seconds: A server-side timeout for the query, if it should be shorter than the default.
            is_exact: Whether the last value must be for `end`. VictoriaMetrics otherwise rounds a range to its step.

        Raises:
            ApiError: The request failed.
        """
        asked = {
            "query": query,
            "start": f"{start:.3f}",
            "end": f"{end:.3f}",
            "step": f"{step:g}",
            **({"nocache": "1"} if is_exact else {}),
            **self._patience(seconds),
        }
        return await asyncio.to_thread(self._matrix, await self._ask(_SuccessAnswer[_Matrix], "query_range", asked))

    async def document[A: BaseModel](self, path: str, kind: type[A]) -> A:
        """Fetch and parse an endpoint that takes no parameters, such as `rules`.

        Raises:
            ApiError: The request failed.
        """
        return await self._ask(kind, path, {}, method="GET")

    async def names(self, selectors: Sequence[str], start: float, end: float) -> tuple[frozenset[str], Warnings]:
        """Return the names of the selected metrics that have samples between `start` and `end` (server time).

        Raises:
            ApiError: A request failed.
        """
        found: set[str] = set()
        warnings: Warnings = ()
        for some in batch_by_length(
            selectors, lambda each: len(f"&match%5B%5D={quote(each, safe='')}"), MAX_URL_PARAMETERS_LENGTH
        ):
            asked = {"match[]": some, "start": f"{start:.3f}", "end": f"{end:.3f}"}
            answer = await self._ask(_SuccessAnswer[list[str]], "label/__name__/values", asked, method="GET")
            found.update(answer.data)
            warnings = warnings or self._warnings(answer)
        return frozenset(found), warnings

    async def label_names(self, start: float, end: float) -> tuple[frozenset[str], Warnings]:
        """Return the label names of all series that have samples between `start` and `end` (server time).

        Raises:
            ApiError: The request failed.
        """
        answer = await self._ask(
            _SuccessAnswer[list[str]], "labels", {"start": f"{start:.3f}", "end": f"{end:.3f}"}, method="GET"
        )
        return frozenset(answer.data), self._warnings(answer)

    async def series(
        self, selectors: Sequence[str], start: float, end: float, most: int
    ) -> tuple[list[dict[str, str]], Warnings]:
        """Return the labels of up to `most` selected series with samples between `start` and `end` (server time).

        Raises:
            ApiError: The request failed.
        """
        asked = {"match[]": list(selectors), "start": f"{start:.3f}", "end": f"{end:.3f}", "limit": str(most)}
        answer = await self._ask(_SuccessAnswer[list[dict[str, str]]], "series", asked)
        listed = [labels for labels in answer.data[:most] if "__name__" in labels]  # older servers ignore the limit
        return listed, self._warnings(answer)

    async def metadata(self) -> dict[str, MetricMetadata]:
        """Return the type, help text and unit of each metric.

        Histograms and summaries are listed under their base name.

        Raises:
            ApiError: The request failed.
        """
        answer = await self._ask(
            _SuccessAnswer[dict[str, list[MetricMetadata]]], "metadata", {"limit_per_metric": "1"}, method="GET"
        )
        return {name: several[0] for name, several in answer.data.items() if several}

    def _matrix(self, answer: _SuccessAnswer[_Matrix]) -> RangeAnswer:
        found = []
        for series in answer.data.result:
            times, values = np.fromiter(chain.from_iterable(series.values), dtype=np.float64).reshape(-1, 2).T
            finite = np.isfinite(values)
            found.append(RangeSeries(series.metric, times[finite], values[finite]))
        return RangeAnswer(tuple(found), self._warnings(answer))

    def _warnings[Data](self, answer: _SuccessAnswer[Data]) -> Warnings:
        # Some versions of Prometheus and Thanos put remarks on a query there, such as "metric might not be a counter".
        told = [each for each in answer.warnings or () if "PromQL info:" not in each]
        if answer.is_partial and not told:
            told = ["some of its storage nodes did not answer (isPartial)"]
        more = f" (and {len(told) - 1} more)" if len(told) > 1 else ""
        return (f"{self.name} gave a partial answer: {min(told)[:300]}{more}",) if told else ()

    async def _ask[A: BaseModel](
        self, kind: type[A], path: str, asked: Parameters, method: Literal["GET", "POST"] = "POST"
    ) -> A:
        """Send a request. If the server rejects quoted label names, repeat it without the quotes, and remember that."""
        if self._needs_unquoted_labels:
            return await self._request(kind, path, _unquote_parameters(asked), method)
        try:
            return await self._request(kind, path, asked, method)
        except ApiError as error:
            if error.down or (unquoted := _unquote_parameters(asked)) == asked:
                raise
            try:
                answer = await self._request(kind, path, unquoted, method)
            except ApiError:
                raise error from None
        self._needs_unquoted_labels = True
        return answer

    async def _request[A: BaseModel](
        self, kind: type[A], path: str, asked: Parameters, method: Literal["GET", "POST"]
    ) -> A:
        query, form = (asked, None) if method == "GET" else (None, asked)
        return await self.ask(kind, method, f"/api/v1/{path}", query=query, form=form)

    def _unanswered(self, request: httpx.Request, error: HttpFailed, begun_at: float) -> ApiError:
        if self._is_saved and isinstance(error.error, httpx.ProtocolError | httpx.DecodingError):
            return ApiError(f"{self.name} did not give a valid HTTP response", self._remedies.reach, down=True)
        return super()._unanswered(request, error, begun_at)

    def _mistake(self, mismatch: ValidationError) -> str:
        return "" if self._is_saved else super()._mistake(mismatch)

    def _refusal(self, status: int, body: bytes) -> ApiError:
        if _NO_TENANT.search(body[:300]):
            return ApiError(f"{self.name} needs a tenant (status {status})", self._advice.tenant, down=True)
        if status in (401, 403):
            return ApiError(f"{self.name} refused the credentials with {status}", self._advice.credentials, down=True)
        if status == 429:
            return ApiError(f"{self.name} limits the number of requests (status 429)", "wait, or raise its limit")
        try:
            told = _Refusal.model_validate_json(body)
        except ValidationError:
            remedy = self._remedies.reach if httpx.codes.is_server_error(status) else self._remedies.url
            return ApiError(f"{self.name} answered with status {status}", remedy)
        remedy = "correct the query in IC_PROMETHEUS_QUERIES" if status in (400, 422) else self._remedies.reach
        if _LIMIT.search(told.error) and "deadline" not in told.error:
            remedy = "restrict what is read with IC_PROMETHEUS_MATCH, or raise the server's limit"
        # The end is kept, because VictoriaMetrics quotes the whole query before the cause.
        cause = shorten_text(told.error, 300, " ... ", keep_end=200)
        answer = f"with status {status}" if self._is_saved else f"{told.kind}: {cause}"
        return ApiError(f"{self.name} answered {answer}", remedy)

    def _patience(self, seconds: float | None = None) -> dict[str, str]:
        usual = max(1.0, self._seconds - 1)
        return {} if self.cloudwatch else {"timeout": f"{min(usual, seconds or usual):g}s"}


class _Advice(NamedTuple):
    reach: str
    credentials: str
    url: str
    tenant: str


_CONFIGURED = _Advice(
    "check the server, the network and IC_PROMETHEUS_URL",
    "set IC_PROMETHEUS_TOKEN, IC_PROMETHEUS_BASIC_AUTH or IC_PROMETHEUS_HEADERS",
    "set IC_PROMETHEUS_URL to the HTTP API of a Prometheus, with its path prefix, such as Mimir's /prometheus",
    'name it in IC_PROMETHEUS_HEADERS, such as {"X-Scope-OrgID": "shop"}',
)
_SAVED = _Advice(
    "check the URL, and that Incident Commander can reach it",
    "enter a valid token, or a user and password",
    "check that the URL is that of Prometheus, without a path such as /graph",
    'set IC_PROMETHEUS_URL, and name the tenant in IC_PROMETHEUS_HEADERS, such as {"X-Scope-OrgID": "shop"}',
)


class _Sample(BaseModel):
    metric: dict[str, str]


class _Series(BaseModel):
    metric: dict[str, str]
    values: list[tuple[float, float]] = []
    histograms: list[JsonValue] = []

    @model_validator(mode="after")
    def _has_samples(self) -> Self:
        if self.model_fields_set.isdisjoint(("values", "histograms")):
            raise ValueError("a series has neither values nor histograms")
        return self


class _Scalar(BaseModel):
    kind: Literal["scalar"] = Field(alias="resultType")
    result: tuple[float, str]


class _Value(BaseModel):
    value: tuple[float, str]


class _ScalarAsVector(BaseModel):
    kind: Literal["vector"] = Field(alias="resultType")
    result: list[_Value] = Field(max_length=1)


class _Vector(BaseModel):
    kind: Literal["vector"] = Field(alias="resultType")
    result: list[_Sample]


class _Matrix(BaseModel):
    kind: Literal["matrix"] = Field(alias="resultType")
    result: list[_Series]


class _SuccessAnswer[Data](BaseModel):
    status: Literal["success"]
    warnings: tuple[str, ...] | None = None
    is_partial: bool = Field(default=False, alias="isPartial")
    data: Data


class _Refusal(BaseModel):
    kind: str = Field(alias="errorType")
    error: str


def _unquote_parameters(asked: Parameters) -> Parameters:
    """Return the parameters of a request with the label names in its PromQL unquoted."""
    unquoted = dict(asked)
    if "query" in asked:
        unquoted["query"] = unquote_label_names(str(asked["query"]))
    if "match[]" in asked:
        unquoted["match[]"] = [unquote_label_names(each) for each in asked["match[]"]]
    return unquoted


def _number(text: str) -> float:
    """Parse the value of a sample. Return NaN if it has no numeric value, as with a histogram."""
    try:
        return float(text)
    except ValueError:
        return float("nan")


def batch_by_length(texts: Sequence[str], length_of: Callable[[str], int], longest: int) -> Iterator[list[str]]:
    """Split texts into batches whose total length is at most `longest`. A longer text is a batch of its own."""
    some: list[str] = []
    length = 0
    for text in texts:
        if some and length + length_of(text) > longest:
            yield some
            some, length = [], 0
        some.append(text)
        length += length_of(text)
    if some:
        yield some
