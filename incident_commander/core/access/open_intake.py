"""Checks whether unauthenticated senders can submit alerts. `doctor` and the startup warning use the result."""

from ..health import HealthRow
from ..settings import Settings
from .origins import find_network_host

_REMEDY = "give every sender a secret, and then require it in Setup or with IC_ALERT_SECRETS"


def check_alert_authentication(settings: Settings, *, is_required_in_setup: bool = False) -> HealthRow:
    """Return the health row for alert authentication.

    Its state is `degraded` if other machines can send alerts without a secret.
    """
    name = "alert intake"
    if settings.alert_secrets:
        return HealthRow.valid(name, "senders need a secret from IC_ALERT_SECRETS, or one that Setup has created")
    if is_required_in_setup:
        return HealthRow.valid(name, "senders need the secret that Setup shows")
    if host := find_network_host(settings):
        detail = f"anybody who can reach this server at {host} can send alerts and page people; {_REMEDY}"
        return HealthRow(name=name, state="degraded", detail=detail)
    detail = f"any program on this machine can send alerts; before others can reach the server, {_REMEDY}"
    return HealthRow(name=name, state="off", detail=detail)
