"""Queries the HTTP API of a trace server, and explains its errors."""

import httpx
from pydantic import BaseModel

from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import HttpFailed

from ..json_api import ApiError, JsonApi, Parameters, Remedies, format_server_name, summarise_error_body


class TracesClient(JsonApi):
    """A client for Tempo or Jaeger. `product` is the product name, which also determines the names of its settings."""

    at_once = 6
    busy = (429, 503)
    longest_pause_seconds = 5.0

    def __init__(
        self, product: str, url: str, http: httpx.AsyncClient, seconds: float, breaker: Breaker | None
    ) -> None:
        self._product = product
        self._settings = f"IC_{product.upper()}"
        remedies = Remedies(
            reach=f"check the server, the network and {self._settings}_URL",
            url=f"set {self._settings}_URL to the HTTP API of a {product}",
            smaller="look at the largest traces there: an application may record too many spans",
        )
        super().__init__(format_server_name(product, url), url, http, remedies, seconds, breaker)

    async def get[A: BaseModel](self, kind: type[A], path: str, parameters: Parameters | None = None) -> A:
        """Send a GET request, and parse the response as the given model. See `ask`."""
        return await self.ask(kind, "GET", path, query=parameters)

    def _unanswered(self, request: httpx.Request, error: HttpFailed, begun_at: float) -> ApiError:
        """Return the error for an unanswered request. A timeout is not an outage if other requests still succeed."""
        failure = super()._unanswered(request, error, begun_at)
        if error.is_timeout and self._answered_at > begun_at:
            return ApiError(failure.reason, "check its load, or how much it searches at once")
        return failure

    def _refusal(self, status: int, body: bytes) -> ApiError:
        if status in (401, 403):
            prefix = self._settings
            remedy = f"set {prefix}_TOKEN, {prefix}_BASIC_AUTH or, for a tenant, {prefix}_HEADERS"
            return ApiError(f"{self.name} refused the credentials with {status}", remedy, down=True)
        if status == 429:
            remedy = "raise its limits for this tenant, or wait until others have finished"
            return ApiError(f"{self.name} has too many requests (429)", remedy, down=True)
        remedy = self._remedies.url if status < 500 else self._remedies.reach
        if status == 400 and self._product == "Tempo":
            remedy = "correct the condition in IC_TEMPO_MATCH"
        return ApiError(self._answered(status, summarise_error_body(body)), remedy)
