"""Extends the official Kubernetes client's configuration with settings that the client does not support."""

import ssl
from collections.abc import Sequence

from kubernetes.client import Configuration

RENEW_SECONDS = 600.0
"""The interval at which credentials are reloaded, unless they expire sooner."""


class ClusterConnection(Configuration):  # type: ignore[misc]
    """The address of one API server, and one set of credentials.

    Attributes:
        headers: Headers to send with every request. The same name may occur more than once.
        encoding: The compression that responses may use.
        ignored: A message for each kubeconfig field that is ignored.
        if_rejected: The advice to show if the server rejects the credentials.
        lasts_seconds: The lifetime of the credentials.
        proxy_url: The kubeconfig's own proxy, which takes precedence over HTTPS_PROXY and NO_PROXY.
        tls_context: The context that holds the client certificate, if that is not in a file.
    """

    headers: Sequence[tuple[str, str]] = ()
    encoding = "gzip"
    ignored: Sequence[str] = ()
    if_rejected = "renew the token or certificate"
    lasts_seconds = RENEW_SECONDS
    proxy_url = ""
    tls_context: ssl.SSLContext | None = None
