"""Queries the HTTP API of Grafana Loki 2 and 3 (`/loki/api/v1`), enforces request limits, and validates responses.

https://grafana.com/docs/loki/latest/reference/loki-http-api/
"""

from collections.abc import Mapping, Sequence
from typing import Literal
from urllib.parse import quote

import httpx
from pydantic import BaseModel, Field

from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import HttpFailed

from ..json_api import ApiError, JsonApi, Remedies, format_server_name, summarise_error_body

_NANOSECONDS = 1_000_000_000
_REMEDIES = Remedies(
    reach="check the server, the network and IC_LOKI_URL",
    url="set IC_LOKI_URL to the HTTP API of a Loki",
    smaller="restrict what is read with IC_LOKI_MATCH",
)


class LokiStream(BaseModel):
    """Log lines with the same labels and structured metadata.

    Attributes:
        values: The time and text of each line.
    """

    labels: dict[str, str] = Field(alias="stream")
    values: list[tuple[str | int | float, str]]


class LokiClient(JsonApi):
    """A client for the HTTP API of one Loki server."""

    busy = (429,)

    def __init__(self, url: str, http: httpx.AsyncClient, seconds: float, breaker: Breaker | None) -> None:
        super().__init__(
            format_server_name("Loki", url), f"{url.rstrip('/')}/loki/api/v1", http, _REMEDIES, seconds, breaker
        )

    async def label_names(self, start: int, end: int) -> frozenset[str]:
        """Return the label names in use between `start` and `end`, which are Unix seconds.

        Raises:
            ApiError: The request failed.
        """
        return frozenset(await self._names("labels", _span(start, end)))

    async def label_values(self, label: str, selector: str, start: int, end: int) -> Sequence[str]:
        """Return the values of a label in the selected streams.

        Raises:
            ApiError: The request failed.
        """
        return await self._names(f"label/{quote(label, safe='')}/values", {"query": selector, **_span(start, end)})

    async def lines(self, query: str, start: int, end: int, most: int, warnings: set[str]) -> Sequence[LokiStream]:
        """Return the first `most` lines with `start <= t < end` that match a LogQL query.

        Args:
            warnings: A set that collects Loki's warnings about partial responses.

        Raises:
            ApiError: The request failed.
        """
        asked = {"query": query, **_span(start, end), "limit": str(most), "direction": "forward"}
        answer = await self.ask(_LinesAnswer, "GET", "/query_range", query=asked)
        warnings.update(answer.warnings or ())
        return answer.data.result

    async def _names(self, path: str, parameters: Mapping[str, str]) -> Sequence[str]:
        return (await self.ask(_NamesAnswer, "GET", f"/{path}", query=parameters)).data or ()

    def _unanswered(self, request: httpx.Request, error: HttpFailed, begun_at: float) -> ApiError:
        """Return the error for an unanswered request. A log search that times out does not mean that Loki is down."""
        failure = super()._unanswered(request, error, begun_at)
        if error.is_timeout and request.url.path.endswith("/query_range"):
            return ApiError(failure.reason, _REMEDIES.smaller)
        return failure

    def _refusal(self, status: int, body: bytes) -> ApiError:
        said = summarise_error_body(body)
        credentials = "correct IC_LOKI_TOKEN, IC_LOKI_BASIC_AUTH or IC_LOKI_TENANT"
        remedy = {
            400: "correct IC_LOKI_MATCH, or raise its limits for queries",
            401: "set IC_LOKI_TENANT" if "org id" in said else credentials,
            403: credentials,
            429: f"raise its limits for queries, or {_REMEDIES.smaller}",
        }.get(status, _REMEDIES.url if status < 500 else _REMEDIES.reach)
        return ApiError(self._answered(status, said), remedy)


class _Lines(BaseModel):
    kind: Literal["streams"] = Field(alias="resultType")
    result: list[LokiStream]


class _LinesAnswer(BaseModel):
    status: Literal["success"]
    data: _Lines
    warnings: list[str] | None = None


class _NamesAnswer(BaseModel):
    """A response with label names or values. Loki omits `data` if there are none."""

    status: Literal["success"]
    data: list[str] | None = None


def _span(start: int, end: int) -> dict[str, str]:
    return {"start": str(start * _NANOSECONDS), "end": str(end * _NANOSECONDS)}
