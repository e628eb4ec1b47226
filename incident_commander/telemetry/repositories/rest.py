"""Sends GET requests to the REST API of a host, with limits on time, size and concurrency."""

import asyncio
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

import httpx
from pydantic import BaseModel, SecretStr, ValidationError

from ...domain.breaker import Breaker, BreakerOpen
from ...domain.texts.messages import first_mistake
from ..http_answers import HttpResponse, TooLarge, answer_to, asked_pause, no_answer
from .host import RepositoryError

A = TypeVar("A", bound=BaseModel)

REQUEST_SECONDS = 10.0
MOST_BYTES = 8 * 1024 * 1024
"""The maximum size of a response. A comparison of 300 files rarely exceeds one MiB."""
AT_ONCE = 4
MOST_RETRIES = 2
LONGEST_WAIT_SECONDS = 5.0
"""The longest wait before a retry. If the host asks for a longer wait, all requests fail until that time has passed."""
_UNSTATED_WAIT_SECONDS = 60.0
_MOST_REDIRECTS = 3
_REDIRECTS = (301, 302, 303, 307, 308)


@dataclass(frozen=True, slots=True)
class Api:
    """The connection settings for a repository host's API.

    Attributes:
        title: The host's name in messages, such as `GitHub`.
        url: The API's URL, without a trailing slash.
        setting: The prefix of the host's settings, such as `IC_GITHUB`.
        needs: The permissions that the token needs.
    """

    title: str
    url: str
    token: SecretStr | None
    setting: str
    needs: str


class RestClient:
    """A read-only client for one REST API.

    Args:
        headers: The headers to send with every request, in addition to the token.
        seconds: How long one request may take.
    """

    def __init__(self, api: Api, headers: Mapping[str, str], seconds: float = REQUEST_SECONDS) -> None:
        # GitLab accepts this header too, and httpx never sends it to another server.
        secret = {"Authorization": f"Bearer {api.token.get_secret_value()}"} if api.token is not None else {}
        self._api = api
        self._http = httpx.AsyncClient(headers={**headers, **secret}, timeout=None)
        self._seconds = seconds
        self._breaker = Breaker()
        self._places = asyncio.Semaphore(AT_ONCE)
        self._limited_until = 0.0

    async def get(self, path: str, parameters: Mapping[str, str] | None = None) -> HttpResponse:
        """Send a GET request and return the response.

        The statuses 400, 404, 409 and 422 do not raise an error, because they might simply indicate an unknown
        revision.

        Raises:
            RepositoryError: The request timed out, the response was too large, or it had any other error status.
        """
        url = httpx.URL(f"{self._api.url}{path}", params=parameters)
        async with self._places:
            for attempt in range(MOST_RETRIES + 1):
                self._check_limit()
                answer = await self._ask(url)
                wait = _wait_seconds(answer)
                if wait is None:
                    return self._judged(answer)
                if wait > LONGEST_WAIT_SECONDS or attempt == MOST_RETRIES:
                    self._limited_until = time.monotonic() + wait
                else:
                    await asyncio.sleep(wait)
        self._check_limit()
        raise RepositoryError(f"{self._api.title} limits the rate of requests", self._more())

    def read(self, kind: type[A], reply: HttpResponse) -> A:
        """Parse the body of a response as the given model.

        Raises:
            RepositoryError: The body does not match the API's documentation.
        """
        try:
            return kind.model_validate_json(reply.body)
        except ValidationError as error:
            raise RepositoryError(
                f"{self._api.title} gave an answer that does not match its API: {first_mistake(error, 'the answer')}",
                f"set {self._api.setting}_URL to the API of {self._api.title}",
            ) from error

    async def close(self) -> None:
        await self._http.aclose()

    async def _ask(self, url: httpx.URL) -> HttpResponse:
        try:
            self._breaker.enter()
            async with asyncio.timeout(self._seconds):
                answer = await self._fetch(url)
        except BreakerOpen as rest:
            raise RepositoryError(str(rest), self._reach()) from rest
        except TooLarge as size:
            remedy = "use a local clone in IC_REPOSITORIES, or send the diff with the deploy"
            raise RepositoryError(f"an answer of {self._api.title} is {size}", remedy) from size
        except (httpx.HTTPError, httpx.InvalidURL, TimeoutError) as error:
            reason = no_answer(f"{self._api.title} at {url.host}", error, self._seconds)
            self._breaker.failed(reason)
            raise RepositoryError(reason, self._reach()) from error
        self._breaker.worked()
        return answer

    async def _fetch(self, url: httpx.URL) -> HttpResponse:
        """Fetch a URL and follow redirects within the same host. Such redirects occur after a repository is renamed."""
        for _ in range(_MOST_REDIRECTS + 1):
            answer = await answer_to(self._http, self._http.build_request("GET", url), MOST_BYTES)
            if answer.status not in _REDIRECTS or "location" not in answer.headers:
                return answer
            target = url.join(answer.headers["location"])
            if (target.scheme, target.host, target.port) != (url.scheme, url.host, url.port):
                raise RepositoryError(
                    f"{self._api.title} at {url.host} redirects to {target.netloc.decode('ascii', 'replace')}",
                    f"correct {self._api.setting}_URL or the repository's name in IC_REPOSITORIES",
                )
            url = target
        raise RepositoryError(f"{self._api.title} at {url.host} redirects in a circle", self._reach())

    def _judged(self, answer: HttpResponse) -> HttpResponse:
        status = answer.status
        if httpx.codes.is_success(status) or status in (400, 404, 409, 422):
            return answer
        if status in (401, 403):
            given = "refused the token" if self._api.token is not None else "needs a token"
            raise RepositoryError(
                f"{self._api.title} {given} ({status})", f"set {self._api.setting}_TOKEN to one with {self._api.needs}"
            )
        raise RepositoryError(f"{self._api.title} answered with status {status}", self._reach())

    def _check_limit(self) -> None:
        left = self._limited_until - time.monotonic()
        if left > 0:
            raise RepositoryError(
                f"{self._api.title} limits the rate of requests; it is asked again in {left:.0f} s", self._more()
            )

    def _more(self) -> str:
        if self._api.token is None:
            return f"set {self._api.setting}_TOKEN, which allows more requests"
        return "wait, or use a local clone in IC_REPOSITORIES"

    def _reach(self) -> str:
        return f"check the server, the network and {self._api.setting}_URL"


def _wait_seconds(answer: HttpResponse) -> float | None:
    """Return how long the host asks the client to wait, or None if the response is not about a rate limit.

    GitHub also uses status 403 for rate limits.
    """
    headers = answer.headers
    exhausted = headers.get("x-ratelimit-remaining") == "0"
    if answer.status != 429 and not (answer.status == 403 and (exhausted or "retry-after" in headers)):
        return None
    if (asked := asked_pause(headers)) is not None:
        return asked
    reset = headers.get("x-ratelimit-reset", headers.get("ratelimit-reset", "")).strip()
    return max(0.0, float(reset[:12]) - time.time()) if reset.isdecimal() else _UNSTATED_WAIT_SECONDS
