"""Provides the base class for the clients of repository hosts that have a REST API."""

import time
from collections.abc import Mapping
from typing import ClassVar

import httpx
from pydantic import BaseModel, JsonValue, RootModel, SecretStr

from incident_commander.core.utilities.http import HttpFailed, create_http_client
from incident_commander.core.utilities.retry_after import parse_retry_delay

from ..http_answers import HttpResponse, describe_no_response
from ..json_api import ApiError, Parameters, RateLimitedApi, Remedies
from .host import RepositoryError

AnyJson = RootModel[JsonValue]

_UNSTATED_WAIT_SECONDS = 60.0
_MAX_REDIRECTS = 3
_REDIRECTS = (301, 302, 303, 307, 308)
_UNKNOWN = (400, 404, 409, 422)
"""The statuses with which hosts report an unknown repository or revision."""


class RestClient(RateLimitedApi):
    """A read-only client for the REST API of a repository host.

    Attributes:
        setting: The prefix of the host's settings, such as `IC_GITHUB`.
        needs: The permissions that the token needs.
    """

    setting: ClassVar[str]
    needs: ClassVar[str]
    longest_pause_seconds = 5.0
    max_bytes = 8 * 1024 * 1024  # a comparison of 300 files rarely exceeds one MiB

    def __init__(
        self, name: str, url: str, token: SecretStr | None, headers: Mapping[str, str], seconds: float
    ) -> None:
        # GitLab accepts this header too.
        secret = {"Authorization": f"Bearer {token.get_secret_value()}"} if token is not None else {}
        remedies = Remedies(
            reach=f"check the server, the network and {self.setting}_URL",
            url=f"set {self.setting}_URL to the API of {name}",
            smaller="use a local clone in IC_REPOSITORIES, or send the diff with the deploy",
        )
        super().__init__(name, url, create_http_client(headers={**headers, **secret}), remedies, seconds, None)
        self._has_token = token is not None

    async def _find[A: BaseModel](self, kind: type[A], path: str, query: Parameters | None = None) -> A | None:
        """Return the parsed response, or None for an unknown repository or revision. Raises RepositoryError."""
        try:
            return await self.ask(kind, "GET", path, query=query)
        except ApiError as error:
            if error.status in _UNKNOWN:
                return None
            raise RepositoryError(error.reason, error.remedy) from error

    async def _read[A: BaseModel](self, kind: type[A], repository: str, path: str, query: Parameters) -> A:
        """Like `_find`, but an unknown repository also raises RepositoryError."""
        if (found := await self._find(kind, path, query)) is None:
            remedy = f"correct its name in IC_REPOSITORIES, or set {self.setting}_TOKEN to one with {self.needs}"
            raise RepositoryError(f"{self.name} shows no repository {repository}", remedy)
        return found

    async def _send(self, request: httpx.Request) -> HttpResponse:
        """Follow redirects within the same server. Such redirects occur after a repository is renamed."""
        url = request.url
        for _ in range(_MAX_REDIRECTS + 1):
            answer = await super()._send(request)
            if answer.status not in _REDIRECTS or "location" not in answer.headers:
                return answer
            target = request.url.join(answer.headers["location"])
            if (target.scheme, target.host, target.port) != (url.scheme, url.host, url.port):
                raise ApiError(
                    f"{self.name} at {url.host} redirects to {target.netloc.decode('ascii', 'replace')}",
                    f"correct {self.setting}_URL or the repository's name in IC_REPOSITORIES",
                )
            request = self._http.build_request("GET", target)
        raise ApiError(f"{self.name} at {url.host} redirects in a circle", self._remedies.reach)

    def _refusal(self, status: int, body: bytes) -> ApiError:
        if status not in (401, 403):
            return ApiError(self._answered(status, ""), self._remedies.reach)
        given = "refused the token" if self._has_token else "needs a token"
        return ApiError(f"{self.name} {given} ({status})", f"set {self.setting}_TOKEN to one with {self.needs}")

    def _unanswered(self, request: httpx.Request, error: HttpFailed, begun_at: float) -> ApiError:
        reason = describe_no_response(f"{self.name} at {request.url.host}", error, self._seconds)
        return ApiError(reason, self._remedies.reach, down=True)

    def _pause_after(self, answer: HttpResponse, attempt: int) -> float | None:
        """GitHub also uses status 403 for rate limits, and both hosts give the reset as a Unix time."""
        headers = answer.headers
        exhausted = headers.get("x-ratelimit-remaining") == "0"
        if answer.status != 429 and not (answer.status == 403 and (exhausted or "retry-after" in headers)):
            return None
        if (asked := parse_retry_delay(headers)) is not None:
            return asked
        reset = headers.get("x-ratelimit-reset", headers.get("ratelimit-reset", "")).strip()
        return max(0.0, float(reset[:12]) - time.time()) if reset.isdecimal() else _UNSTATED_WAIT_SECONDS

    def _limited(self, pause: float) -> ApiError:
        reason = f"{self.name} limits the rate of requests; it is asked again in {pause:.0f} s"
        if self._has_token:
            return ApiError(reason, "wait, or use a local clone in IC_REPOSITORIES")
        return ApiError(reason, f"set {self.setting}_TOKEN, which allows more requests")
