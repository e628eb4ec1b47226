"""OpenSearch or Elasticsearch as a telemetry source: its port and its state."""

import re
import time
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from urllib.parse import urlsplit

from ...domain.breaker import Breaker
from ...domain.ports import SourceUnavailable
from ...domain.telemetry import Incomplete, LogRecord, Window
from ..json_api import REQUEST_SECONDS, ApiError, JsonApi, checked_secret, checked_url
from ..source import LastSeen, SourceMisconfigured, SourceState
from .logs import OpenSearchLogs
from .search import REACH, Search, refusal

CHECKED_MINUTES = 15

_INDEX = re.compile(r"^[^\s/\\?#\"|]+$")


@dataclass(frozen=True, slots=True)
class OpenSearchAt:
    """An OpenSearch or Elasticsearch, and what to read.

    Attributes:
        index: The indexes with logs, with commas and wildcards.
        basic_auth: `user:password`; api_key: a key of Elasticsearch, encoded or as `id:key`.
    """

    url: str
    index: str
    basic_auth: str = ""
    api_key: str = ""


class OpenSearchSource:
    """See LogsPort and Source. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker for a server that is down; None: a new one.
        now: The current time in Unix seconds; nothing later is read.

    Raises:
        SourceMisconfigured: a setting is not valid.
    """

    def __init__(
        self,
        at: OpenSearchAt,
        seconds: float = REQUEST_SECONDS,
        breaker: Breaker | None = None,
        now: Callable[[], float] = time.time,
    ) -> None:
        url = checked_url("IC_OPENSEARCH_URL", at.url, "https://127.0.0.1:9200")
        if not _INDEX.match(at.index):
            raise SourceMisconfigured(f"IC_OPENSEARCH_INDEX is {at.index!r}; give names with commas, such as logs-*")
        place = urlsplit(url)
        name = f"OpenSearch {place.netloc}{place.path.rstrip('/')}"
        api = JsonApi(
            name,
            url,
            _credentials(at),
            reach=REACH,
            refusal=partial(refusal, name),
            smaller="name fewer indexes in IC_OPENSEARCH_INDEX",
            seconds=seconds,
            breaker=breaker,
        )
        self._search = Search(api, at.index)
        self._logs = OpenSearchLogs(self._search, now)
        self._last = LastSeen(name)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """See LogsPort."""
        try:
            found = await self._logs.logs(window)
        except SourceUnavailable as error:
            self._last.note("down", f"{error.gap.reason}; {error.gap.remedy}")
            raise
        if isinstance(found, Incomplete):
            self._last.note("degraded", f"{found.gaps[0].reason}; {found.gaps[0].remedy}")
        else:
            self._last.note("ok", f"{len(found)} error and warning lines read")
        return found

    def seen(self) -> SourceState:
        """See Source."""
        return self._last.state

    async def check(self) -> SourceState:
        """See Source."""
        try:
            count, more, gaps = await self._logs.probe(CHECKED_MINUTES * 60)
        except ApiError as error:
            return self._last.note("down", f"{error.reason}; {error.remedy}")
        if gaps:
            return self._last.note("degraded", f"{gaps[0].reason}; {gaps[0].remedy}")
        if not count:
            detail = f"{self._search.index} has no lines of the last {CHECKED_MINUTES} minutes; set IC_OPENSEARCH_INDEX"
            return self._last.note("degraded", detail)
        detail = f"{'over ' if more else ''}{count:,} lines in the last {CHECKED_MINUTES} minutes"
        return self._last.note("ok", detail)

    async def close(self) -> None:
        """See Source."""
        self._logs.close()
        await self._search.close()


def _credentials(at: OpenSearchAt) -> dict[str, str]:
    """The header with the credentials, if there are any."""
    if at.basic_auth and at.api_key:
        raise SourceMisconfigured("IC_OPENSEARCH_BASIC_AUTH and IC_OPENSEARCH_API_KEY are both set; keep one")
    if at.api_key:
        key = checked_secret("IC_OPENSEARCH_API_KEY", at.api_key)
        return {"Authorization": f"ApiKey {b64encode(key.encode()).decode() if ':' in key else key}"}
    if at.basic_auth:
        if ":" not in at.basic_auth:
            raise SourceMisconfigured("IC_OPENSEARCH_BASIC_AUTH is not user:password")
        return {"Authorization": f"Basic {b64encode(at.basic_auth.encode()).decode()}"}
    return {}
