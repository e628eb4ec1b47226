"""Sends single requests with the official Kubernetes client, without retries."""

from collections.abc import Mapping

from kubernetes.client import ApiClient
from kubernetes.client.exceptions import ApiException
from pydantic import JsonValue
from urllib3 import HTTPHeaderDict, Retry
from urllib3.exceptions import ConnectTimeoutError, HTTPError

from .connection import ClusterConnection
from .errors import KubeError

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
        configuration.retries = Retry(total=False)
        configuration.connection_pool_maxsize = connections
        self.connection = configuration
        self.host = configuration.host
        self._client = ApiClient(configuration)
        self._client.user_agent = "incident-commander"

    def send(self, path: str, query: Mapping[str, str], patch: JsonValue, seconds: float) -> tuple[int, bytes]:
        """Send a blocking GET request, or a PATCH request if `patch` is given, and return the status and body.

        Raises:
            KubeError: No complete response was received.
        """
        encoding = "gzip" if self.connection.compresses else "identity"
        # API discovery refuses the type of a patch, even in a request without a body.
        content = "application/json" if patch is None else "application/json-patch+json"
        method, url, headers, _, _ = self._client.param_serialize(
            "GET" if patch is None else "PATCH",
            path,
            query_params=list(query.items()),
            header_params={"Content-Type": content, "Accept-Encoding": encoding},
            auth_settings=["BearerToken"],
        )
        # A token file usually ends with a newline.
        headers = HTTPHeaderDict({name: "".join(value.splitlines()) for name, value in headers.items()})
        headers.extend(self.connection.headers)
        try:
            answer = self._client.call_api(method, url, headers, patch, _request_timeout=seconds)
            return answer.status, answer.read()
        except (HTTPError, ApiException, OSError) as error:
            said = " ".join(str(error).split())
            remedy = next((remedy for words, remedy in _REMEDIES.items() if words in said), _OTHER_REMEDY)
            raise KubeError(
                f"no answer from {self.host}: {said}",
                remedy,
                nothing_done=isinstance(error, ConnectTimeoutError),  # which a refused connection is too
            ) from error

    def close(self) -> None:
        """Close the idle connections."""
        self._client.close()
