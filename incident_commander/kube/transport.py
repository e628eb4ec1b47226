"""Sends one request with the official client, and never repeats it."""

from collections.abc import Mapping

from kubernetes.client import ApiClient, Configuration
from kubernetes.client.exceptions import ApiException
from pydantic import JsonValue
from urllib3 import Retry
from urllib3.exceptions import ConnectTimeoutError, HTTPError

from .errors import KubeError


class Transport:
    """The connections to one API server, with one set of credentials."""

    def __init__(self, configuration: Configuration, connections: int) -> None:
        configuration.retries = Retry(total=False)
        configuration.connection_pool_maxsize = connections
        self.host = configuration.host
        self._client = ApiClient(configuration)
        self._client.user_agent = "incident-commander"

    def send(self, path: str, query: Mapping[str, str], patch: JsonValue, seconds: float) -> tuple[int, bytes]:
        """GET a path, or PATCH it if there is a JSON patch, and return status and body. Blocks.

        Raises:
            KubeError: no complete answer came.
        """
        method, url, headers, _, _ = self._client.param_serialize(
            "GET" if patch is None else "PATCH",
            path,
            query_params=list(query.items()),
            header_params={"Content-Type": "application/json-patch+json", "Accept-Encoding": "gzip"},
            auth_settings=["BearerToken"],
        )
        # A token file usually ends with a newline.
        headers = {name: "".join(value.splitlines()) for name, value in headers.items()}
        try:
            answer = self._client.call_api(method, url, headers, patch, _request_timeout=seconds)
            return answer.status, answer.read()
        except (HTTPError, ApiException, OSError) as error:
            raise KubeError(
                f"no answer from {self.host}: {' '.join(str(error).split())}",
                "check the address, the network and the cluster's certificate",
                nothing_done=isinstance(error, ConnectTimeoutError),  # which a refused connection is too
            ) from error

    def close(self) -> None:
        """Close the idle connections."""
        self._client.close()
