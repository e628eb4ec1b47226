"""Reads what a service account's token says about itself, and finds the account of the server's own pod."""

import base64
import os
from pathlib import Path

from pydantic import AwareDatetime, BaseModel

from incident_commander.core.entries import NotSaved

POD_TOKEN = Path("/var/run/secrets/kubernetes.io/serviceaccount/token")
_ACCOUNT_PREFIX = "system:serviceaccount:"


class TokenClaims(BaseModel):
    """The subject and the expiry of a token. Its signature is not verified, so they serve only for advice."""

    sub: str = ""
    exp: AwareDatetime | None = None


def parse_token_claims(token: str) -> TokenClaims:
    """Return the claims of a JSON Web Token. Any other token has none."""
    try:
        _, payload, _ = token.split(".")
        return TokenClaims.model_validate_json(base64.urlsafe_b64decode(f"{payload}=="))
    except ValueError:
        return TokenClaims()


def parse_token_account(token: str) -> str:
    """Return the service account of a token, as `namespace:name`, or an empty string for any other token."""
    subject = parse_token_claims(token).sub
    return subject.removeprefix(_ACCOUNT_PREFIX) if subject.startswith(_ACCOUNT_PREFIX) else ""


def is_in_pod() -> bool:
    """Return whether this server runs inside a cluster."""
    return bool(os.environ.get("KUBERNETES_SERVICE_HOST"))


def has_pod_token() -> bool:
    """Return whether this server's pod can log in to its own cluster."""
    return is_in_pod() and os.access(POD_TOKEN, os.R_OK)


def find_pod_account() -> str:
    """Return the service account of this server's pod, as `namespace:name`. Raises NotSaved if it has no token."""
    account = parse_token_account(POD_TOKEN.read_text()) if has_pod_token() else ""
    if not account:
        raise NotSaved(
            "This server's pod has no service account token. Set `serviceAccount.mountToken` in the Helm chart, or "
            "clear the checkbox for this server's own cluster and paste a kubeconfig."
        )
    return account
