"""Calls the search endpoint (`POST /<index>/_search`) of OpenSearch 1 to 3 and Elasticsearch 7 to 9.

https://docs.opensearch.org/latest/api-reference/search-apis/search/ and
https://www.elastic.co/docs/api/doc/elasticsearch/operation/operation-search
"""

from dataclasses import dataclass
from urllib.parse import quote

import httpx
from pydantic import BaseModel, Field, JsonValue, ValidationError

from incident_commander.core.utilities.breaker import Breaker

from ..json_api import ApiError, RateLimitedApi, Remedies, format_server_name
from .documents import UNUSED
from .queries import OTHER_TIMES, TIME, build_error_query, build_time_range_query

REACH = "check the server, the network and IC_OPENSEARCH_URL"
MAX_INDEXES = 40
"""The maximum number of indexes that are searched by a time field other than `@timestamp`.

The limit exists because their names are part of the URL.
"""

_SECONDS = 6
"""The server-side search timeout. It is shorter than the request timeout, so that partial results still arrive."""


@dataclass(frozen=True, slots=True)
class TimeField:
    """A time field, and the indexes whose documents use it."""

    field: str
    index: str


class OpenSearchClient(RateLimitedApi):
    """A client that searches one index pattern. Time ranges are in Unix milliseconds, and their end is exclusive.

    Args:
        index: A comma-separated list of indexes, aliases or data streams. Wildcards are allowed.
    """

    def __init__(self, url: str, http: httpx.AsyncClient, index: str, seconds: float, breaker: Breaker | None) -> None:
        remedies = Remedies(REACH, REACH, "name fewer indexes in IC_OPENSEARCH_INDEX")
        super().__init__(format_server_name("OpenSearch", url), url, http, remedies, seconds, breaker)
        self.index = index
        self.usual = TimeField(TIME, index)

    async def complaints(
        self, clock: TimeField, start: int, end: int, size: int, *, cheap: bool = False
    ) -> SearchResponse:
        """Return the newest error and warning lines in a time range.

        Args:
            cheap: Search only for whole words, which every server allows.

        Raises:
            ApiError: The request failed.
        """
        return await self._newest(
            clock, [build_time_range_query(clock.field, start, end), build_error_query(cheap=cheap)], size, total=False
        )

    async def lines(self, clock: TimeField, start: int, end: int, size: int = 0) -> SearchResponse:
        """Return the newest lines of any level in a time range, and their total count (capped at 10,000).

        Raises:
            ApiError: The request failed.
        """
        return await self._newest(clock, [build_time_range_query(clock.field, start, end)], size, total=True)

    async def other_clocks(self, start: int, end: int) -> tuple[tuple[TimeField, ...], str]:
        """Return the time fields used by lines without `@timestamp`, and any reason why some might be missing.

        Raises:
            ApiError: The request failed.
        """
        spans: dict[str, JsonValue] = {field: build_time_range_query(field, start, end) for field in OTHER_TIMES}
        indexes: JsonValue = {"indexes": {"terms": {"field": "_index", "size": MAX_INDEXES}}}
        found = await self._ask(
            self.index,
            [{"bool": {"should": list(spans.values()), "minimum_should_match": 1}}],
            {"size": 0, "aggs": {field: {"filter": span, "aggs": indexes} for field, span in spans.items()}},
        )
        listed = {field: each.indexes for field, each in found.aggregations.items() if each.indexes.buckets}
        clocks = (TimeField(field, ",".join(sorted(each.key for each in of.buckets))) for field, of in listed.items())
        cut = any(each.sum_other_doc_count for each in listed.values())
        return tuple(clocks), found.trouble or (f"only {MAX_INDEXES} indexes without {TIME} were read" if cut else "")

    def _refusal(self, status: int, body: bytes) -> ApiError:
        try:
            error = _Refusal.model_validate_json(body).error
        except ValidationError:
            error = None
        said = error.text if isinstance(error, Reason) else error or ""
        reason = self._answered(status, said)
        if status == 401:
            return ApiError(reason, "set IC_OPENSEARCH_BASIC_AUTH or IC_OPENSEARCH_API_KEY")
        if status == 403:
            return ApiError(reason, "allow the user or key to read the indexes in IC_OPENSEARCH_INDEX")
        if status in (400, 404):
            return ApiError(reason, "set IC_OPENSEARCH_URL to the server, and IC_OPENSEARCH_INDEX to indexes with logs")
        return ApiError(reason, REACH)

    async def _newest(self, clock: TimeField, filters: list[JsonValue], size: int, *, total: bool) -> SearchResponse:
        more: dict[str, JsonValue] = {
            "size": size,
            "sort": [{clock.field: {"order": "desc", "unmapped_type": "date", "numeric_type": "date"}}],
            "_source": {"excludes": list(UNUSED)},
            **({} if total else {"track_total_hits": False}),
        }
        return await self._ask(clock.index, filters, more)

    async def _ask(self, index: str, filters: list[JsonValue], more: dict[str, JsonValue]) -> SearchResponse:
        body: dict[str, JsonValue] = {"query": {"bool": {"filter": filters}}, "timeout": f"{_SECONDS}s", **more}
        query = {"ignore_unavailable": "true", "allow_no_indices": "true"}
        return await self.ask(SearchResponse, "POST", f"/{quote(index, safe='*,')}/_search", query=query, body=body)


class Reason(BaseModel):
    """An error that the server reports."""

    type: str = ""
    reason: str | None = None
    root_cause: list[Reason] = []

    @property
    def text(self) -> str:
        """The error's type and reason. The root cause is used if there is one, because the outer error is generic."""
        if self.root_cause:
            return self.root_cause[0].text
        return ": ".join(each for each in (self.type, self.reason) if each)


class _Refusal(BaseModel):
    error: Reason | str | None = None


class _Failure(BaseModel):
    index: str | None = None
    reason: Reason = Reason()


class _Shards(BaseModel):
    total: int
    successful: int | None = None
    failed: int = 0
    failures: list[_Failure] = []


class Hit(BaseModel):
    """One document in a search response, with the timestamp used to sort it."""

    index: str = Field(default="", alias="_index")
    id: str = Field(default="", alias="_id")
    document: dict[str, JsonValue] = Field(default={}, alias="_source")
    sort: list[JsonValue] = []


class _Total(BaseModel):
    value: int = 0
    relation: str = "eq"


class _Hits(BaseModel):
    total: _Total | int | None = None
    hits: list[Hit] = []


class _Bucket(BaseModel):
    key: str


class _Indexes(BaseModel):
    buckets: list[_Bucket] = []
    sum_other_doc_count: int = 0


class _ByIndex(BaseModel):
    indexes: _Indexes = _Indexes()


class _Clusters(BaseModel):
    """The outcome of a search across clusters."""

    skipped: int = 0
    partial: int = 0
    failed: int = 0


class SearchResponse(BaseModel):
    """The response to a search."""

    timed_out: bool = False
    shards: _Shards = Field(alias="_shards")
    clusters: _Clusters = Field(default=_Clusters(), alias="_clusters")
    hits: _Hits
    aggregations: dict[str, _ByIndex] = {}

    @property
    def count(self) -> tuple[int, bool]:
        """The number of matching lines, and whether that number is only a lower bound."""
        total = self.hits.total
        if isinstance(total, _Total):
            return total.value, total.relation != "eq"
        return total or 0, False

    @property
    def trouble(self) -> str:
        """The reason why the response might be incomplete, or an empty string if it is complete."""
        if self.shards.failed:
            first = self.shards.failures[0] if self.shards.failures else _Failure()
            why = f" ({first.index or 'an index'}: {first.reason.text[:200]})" if first.reason.text else ""
            return f"{self.shards.failed} of {self.shards.total} shards failed{why}"
        # A shard that no node has does not count as failed.
        if self.shards.successful is not None and (missing := self.shards.total - self.shards.successful) > 0:
            return f"{missing} of {self.shards.total} shards are not available"
        if missing := self.clusters.skipped + self.clusters.partial + self.clusters.failed:
            return f"{missing} of the remote clusters did not answer in full"
        return "the search timed out" if self.timed_out else ""
