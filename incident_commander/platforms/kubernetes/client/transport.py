"""Sends single requests with the official Kubernetes client, without retries."""

import ssl
from collections.abc import Mapping
from urllib.parse import unquote, urlsplit

from kubernetes.client import ApiClient
from kubernetes.client.exceptions import ApiException
from pydantic import JsonValue
from urllib3 import HTTPHeaderDict, Retry, make_headers
from urllib3.exceptions import ConnectTimeoutError, HTTPError

from incident_commander.core.utilities.network import find_proxy, find_trusted_bundle

from .connection import ClusterConnection
from .errors import KubeError
from .rights import ACCESS_REVIEW_PATH

_REMEDIES = {
    "Unable to connect to proxy": "check proxy-url in the kubeconfig, or HTTPS_PROXY",
    "mismatch, certificate is not valid": "correct the server's address, or set tls-server-name in the kubeconfig",
    "CERTIFICATE_VERIFY_FAILED": "check the cluster's certificate, and certificate-authority in the kubeconfig",
}
"""The advice for each connection error, keyed by a phrase in the error message."""
_OTHER_REMEDY = "check the address, the network and the cluster's certificate"


class KubernetesTransport:
    """The connections to one API server, with one set of credentials."""

    def __init__(self, configuration: ClusterConnection, connections: int) -> None:
        configuration.retries = Retry(total=False)  # This also keeps the credentials from following a redirect.
        configuration.connection_pool_maxsize = connections
        if not (configuration.ssl_ca_cert or configuration.ca_cert_data):  # A cluster's own authority is the only one.
            configuration.ssl_ca_cert = find_trusted_bundle()
        proxy = _set_proxy(configuration)
        self._route = f"{configuration.host} through the proxy {proxy}" if proxy else configuration.host
        self.connection = configuration
        self._client = ApiClient(configuration)
        self._client.user_agent = "incident-commander"
        if configuration.verify_ssl:  # urllib3's own context would refuse the authorities of older clusters.
            context = configuration.tls_context or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            self._client.rest_client.pool_manager.connection_pool_kw["ssl_context"] = context

    def send(self, path: str, query: Mapping[str, str], patch: JsonValue, seconds: float) -> tuple[int, bytes]:
        """Send a blocking GET request, or a PATCH request if `patch` is given, and return the status and body.

        The only POST request is an access review, which stores nothing. `patch` is then the question.

        Raises:
            KubeError: No complete response was received.
        """
        # API discovery refuses the type of a patch, even in a request without a body.
        method, content = "GET", "application/json"
        if path == ACCESS_REVIEW_PATH:
            method = "POST"
        elif patch is not None:
            method, content = "PATCH", "application/json-patch+json"
        method, url, headers, _, _ = self._client.param_serialize(
            method,
            path,
            query_params=list(query.items()),
            header_params={"Content-Type": content, "Accept-Encoding": self.connection.encoding},
            auth_settings=["BearerToken"],
        )
        # A token file usually ends with a newline.
        headers = HTTPHeaderDict({name: "".join(value.splitlines()) for name, value in headers.items()})
        headers.extend(self.connection.headers)
        try:
            answer = self._client.call_api(method, url, headers, patch, _request_timeout=seconds)
            body = answer.read()
        except (HTTPError, ApiException, OSError) as error:
            said = " ".join(self._hide_token(str(error)).split())
            remedy = next((remedy for words, remedy in _REMEDIES.items() if words in said), _OTHER_REMEDY)
            raise KubeError(
                f"no answer from {self._route}: {said}",
                remedy,
                nothing_done=isinstance(error, ConnectTimeoutError),  # which a refused connection is too
            ) from error
        if answer.status >= 300:
            body = self._hide_token(body.decode(errors="replace")).encode()
        return answer.status, body

    def close(self) -> None:
        """Close the idle connections."""
        self._client.close()

    def _hide_token(self, text: str) -> str:
        """Remove the token from an error, because a proxy in front of the API server may quote the request."""
        token = self.connection.api_key.get("BearerToken", "").partition(" ")[2].strip()
        return text.replace(token, "[hidden]") if token else text


def _set_proxy(connection: ClusterConnection) -> str:
    """Replace the client's own choice of a proxy. Return the proxy's address without its login, or an empty string."""
    url = urlsplit(connection.proxy_url or find_proxy(connection.host) or "")
    address = url._replace(netloc=url.netloc.rpartition("@")[2]).geturl()
    connection.no_proxy = ""
    connection.proxy = url.geturl() if url.scheme.startswith("socks") else address
    if url.username and url.scheme in ("http", "https"):  # urllib3 reads a login from the URL only for SOCKS.
        connection.proxy_headers = make_headers(proxy_basic_auth=unquote(f"{url.username}:{url.password or ''}"))
    return address
