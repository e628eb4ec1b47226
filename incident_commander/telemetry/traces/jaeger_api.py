"""Calls the query API of Jaeger 1 and 2, and of compatible servers such as VictoriaTraces.

https://www.jaegertracing.io/docs/latest/architecture/apis/

`/api` is preferred, because only the newest versions of `/api/v3` can search for failed spans. After Jaeger 2.20,
`/api` no longer lists services or supports searches. The calls between services are at `/api/dependencies` in every
version.
"""

import asyncio
import json
import re
from datetime import timedelta

from pydantic import BaseModel

from incident_commander.core.telemetry import convert_epoch_to_utc

from ..json_api import ApiError
from .client import TracesClient
from .jaeger_spans import JaegerTrace, read_jaeger
from .otlp import OtlpTraces, Several, read_otlp
from .sampling import SamplingPeriod
from .spans import ReportedSpan

_FAILED = json.dumps({"error": "true"})
_NONE_FOUND = re.compile("no traces found|trace not found", re.IGNORECASE)
"""A pattern for the 404 message that API v3 returns when a search has no results.

Any other 404 response means that the path is wrong.
"""


class _Error(BaseModel):
    msg: str = ""


class _Names(BaseModel):
    data: Several[str]


class _Traces(BaseModel):
    data: Several[JaegerTrace]
    errors: Several[_Error] = ()


class _Call(BaseModel):
    parent: str = ""
    child: str = ""


class _Calls(BaseModel):
    data: Several[_Call]


class _NamesV3(BaseModel):
    services: Several[str]


class _TracesV3(BaseModel):
    result: OtlpTraces


class JaegerApi:
    """A client for Jaeger's query API. The client adapts to the server's API version."""

    def __init__(self, client: TracesClient) -> None:
        self._client = client
        self._v3 = False

    async def services(self) -> tuple[str, ...]:
        """Return the names of all services with traces, and detect the API version. Call this before `traces`.

        Raises:
            ApiError: The server does not answer, or is not a Jaeger server.
        """
        try:
            found = (await self._client.get(_Names, "/api/services")).data
            self._v3 = False
        except ApiError as error:
            # For a path that it does not have, Jaeger returns its web page.
            if error.status not in (200, 404):
                raise
            try:
                found = (await self._client.get(_NamesV3, "/api/v3/services")).services
            except ApiError as other:
                raise (other if other.down else error) from other
            self._v3 = True
        return tuple(sorted(set(found)))

    async def traces(
        self, service: str, period: SamplingPeriod, most: int, *, failed: bool = False, slow_ms: float | None = None
    ) -> tuple[list[ReportedSpan], int, str]:
        """Search for a service's traces. Return their spans, the number of unreadable spans, and any error message.

        Args:
            failed: Whether to return only traces in which the service has a failed span.
            slow_ms: If given, only traces in which the service has a span of at least this duration are returned.

        Raises:
            ApiError: The request failed.
        """
        slow = f"{slow_ms:.0f}ms" if slow_ms is not None else ""
        if not self._v3:
            asked = {
                "service": service,
                "start": str(int(period.start * 1e6)),
                "end": str(int(period.end * 1e6)),
                "limit": str(most),
                **({"tags": _FAILED} if failed else {}),
                **({"minDuration": slow} if slow else {}),
            }
            answer = await self._client.get(_Traces, "/api/traces", asked)
            read = [await asyncio.to_thread(read_jaeger, trace) for trace in answer.data]
            said = next((each.msg[:200] or "no reason given" for each in answer.errors), "")
            return [span for spans, _ in read for span in spans], sum(lost for _, lost in read), said
        # These spellings are understood by all versions of the API.
        asked = {
            "query.service_name": service,
            "query.start_time_min": _written(period.start),
            "query.start_time_max": _written(period.end),
            "query.num_traces": str(most),
            **({"query.attributes": _FAILED} if failed else {}),
            **({"query.duration_min": slow} if slow else {}),
        }
        try:
            found = await self._client.get(_TracesV3, "/api/v3/traces", asked)
        except ApiError as error:
            if error.status != 404 or not _NONE_FOUND.search(error.reason):
                raise
            return [], 0, ""
        return *await asyncio.to_thread(read_otlp, found.result), ""

    async def calls(self, end: float, span: timedelta) -> tuple[tuple[str, str], ...]:
        """Return the (caller, callee) pairs in a time span. Some storage backends need a separate job to compute them.

        Raises:
            ApiError: The request failed.
        """
        asked = {"endTs": str(int(end * 1000)), "lookback": str(int(span.total_seconds() * 1000))}
        found = (await self._client.get(_Calls, "/api/dependencies", asked)).data
        return tuple((each.parent, each.child) for each in found if each.parent and each.child)


def _written(seconds: float) -> str:
    return convert_epoch_to_utc(seconds).isoformat(timespec="microseconds").replace("+00:00", "Z")
