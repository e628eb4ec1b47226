"""The official client's configuration, with what that client does not know of."""

from collections.abc import Sequence

from kubernetes.client import Configuration

RENEW_SECONDS = 600.0
"""How often credentials are read again, unless they expire sooner."""


class Connection(Configuration):  # type: ignore[misc]
    """The address of one API server, and one set of credentials.

    Attributes:
        headers: Sent with every request. A name may repeat.
        ignored: A sentence for each field of the kubeconfig that has no effect.
        if_rejected: What to do if the server does not accept the credentials.
        lasts_seconds: How long the credentials may be used.
    """

    headers: Sequence[tuple[str, str]] = ()
    compresses = True
    ignored: Sequence[str] = ()
    if_rejected = "renew the token or certificate"
    lasts_seconds = RENEW_SECONDS
