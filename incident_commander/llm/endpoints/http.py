"""Creates the HTTP client for a model endpoint."""

import httpx

from incident_commander.core.utilities.http import create_http_client

from .endpoint import ModelEndpoint

CONNECT_SECONDS = 5.0
_SENT_HEADERS = frozenset(
    {"host", "accept", "accept-encoding", "content-type", "content-length", "user-agent", "anthropic-version"}
)


def create_endpoint_client(endpoint: ModelEndpoint) -> httpx.AsyncClient:
    """Return a client that does not follow redirects and sends no credentials other than the endpoint's own key.

    The vendors' libraries add keys, account IDs and headers from variables such as OPENAI_API_KEY. These values may be
    meant for another program and another host, so the client removes them from each request.
    """

    async def authenticate(request: httpx.Request) -> None:
        for name in set(request.headers) - _SENT_HEADERS:
            del request.headers[name]
        request.headers.update(endpoint.credentials)

    return create_http_client(httpx.Timeout(None, connect=CONNECT_SECONDS), before_request=authenticate)
