"""Creates the HTTP client for a model endpoint."""

import ssl
from functools import cache

import httpx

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

    return httpx.AsyncClient(
        verify=load_trusted_certificates(),
        timeout=httpx.Timeout(None, connect=CONNECT_SECONDS),
        event_hooks={"request": [authenticate]},
    )


@cache
def load_trusted_certificates() -> ssl.SSLContext:
    """Return an SSL context with the default trusted certificates, or with those in SSL_CERT_FILE.

    Loading the certificates blocks, so make the first call in a thread.
    """
    return httpx.create_ssl_context()
