"""Checks whether unauthenticated senders can submit alerts. `doctor` and the startup warning use the result."""

from ..health import HealthRow
from ..settings import AlertAccess, Settings
from .origins import find_network_host

_REMEDY = "give every sender a secret, and then require it in Setup or with IC_ALERT_ACCESS=secret"


def check_alert_authentication(settings: Settings, access: AlertAccess) -> HealthRow:
    """Return the health row for alert authentication.

    Its state is `degraded` if other machines can send alerts without a secret.
    """
    name = "alert intake"
    if access == "secret":
        return HealthRow.valid(name, "senders need an alert secret or an admin's token")
    ability = "start alerts" if access == "known" else "start and end alerts"
    if host := find_network_host(settings):
        detail = f"anybody who can reach this server at {host} can {ability}, and page people; {_REMEDY}"
        return HealthRow(name=name, state="degraded", detail=detail)
    detail = f"any program on this machine can {ability}; before others can reach the server, {_REMEDY}"
    return HealthRow(name=name, state="off", detail=detail)
