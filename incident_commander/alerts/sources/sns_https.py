"""Fetches signing certificates from SNS and confirms subscriptions, over HTTPS."""

from incident_commander.core.utilities.http import (
    AnswerTooLarge,
    HttpFailed,
    create_http_client,
    guard_http_call,
    read_limited_body,
)

from .sns_trust import SnsRefused, SnsUnavailable

TIMEOUT_SECONDS = 5.0
"""The timeout for a whole request to SNS. SNS itself waits 15 seconds for the response to its delivery."""
MAX_ANSWER_BYTES = 64 * 1024
"""The maximum size of a response from SNS. A certificate is about 2 KB."""


class SnsOverHttps:
    """Calls SNS without following redirects, so that only validated URLs are contacted."""

    async def certificate(self, url: str) -> bytes:
        return await self._get(url)

    async def confirm(self, url: str) -> None:
        await self._get(url)

    async def _get(self, url: str) -> bytes:
        try:
            async with (
                guard_http_call(TIMEOUT_SECONDS),
                create_http_client() as http,
                http.stream("GET", url) as answer,
            ):
                if answer.status_code == 429 or answer.is_server_error:
                    raise SnsUnavailable(f"SNS answered {answer.status_code}")
                if answer.status_code != 200:
                    raise SnsRefused(f"it answered {answer.status_code}")
                return await read_limited_body(answer, MAX_ANSWER_BYTES)
        except AnswerTooLarge:
            raise SnsRefused(f"it answered with more than {MAX_ANSWER_BYTES} bytes") from None
        except HttpFailed as failure:
            raise SnsUnavailable(f"SNS could not be reached: {failure}") from failure
