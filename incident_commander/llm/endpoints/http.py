"""Creates the HTTP client for a model endpoint."""

import httpx2

from incident_commander.core.utilities.http import RoutingTransport

from .endpoint import ModelEndpoint

CONNECT_SECONDS = 5.0
_SENT_HEADERS = frozenset(
    {"host", "accept", "accept-encoding", "content-type", "content-length", "user-agent", "anthropic-version"}
)


def create_endpoint_client(endpoint: ModelEndpoint) -> httpx2.AsyncClient:
    """Return a client that does not follow redirects and sends no credentials other than the endpoint's own key.

    The vendors' libraries add keys, account IDs and headers from variables such as OPENAI_API_KEY. These values may be
    meant for another program and another host, so the client removes them from each request.
    """

    async def authenticate(request: httpx2.Request) -> None:
        for name in set(request.headers) - _SENT_HEADERS:
            del request.headers[name]
        request.headers.update(endpoint.credentials)

    return httpx2.AsyncClient(
        transport=RoutingTransport(httpx2),  # type: ignore[arg-type]  # Both libraries have the same interface.
        timeout=httpx2.Timeout(None, connect=CONNECT_SECONDS),
        event_hooks={"request": [authenticate]},
    )
