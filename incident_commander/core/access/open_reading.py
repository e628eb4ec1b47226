"""Decides what visitors may read, and checks whether that needs a warning in `doctor`, the log and the Setup page."""

from ..health import HealthRow
from ..settings import Settings
from .origins import find_network_host

NAME = "sign-in"
_REMEDY = (
    "to require a sign-in, run `incident-commander people invite NAME admin`, set IC_ANONYMOUS=none, and restart the "
    "server"
)
_CHOSEN = {
    "viewer": "visitors can read all incidents with their log lines, because IC_ANONYMOUS is viewer",
    "public": "visitors can read only the demo and public incidents",
    "none": "reading needs a sign-in",
}


def is_open_by_default(settings: Settings) -> bool:
    """Return whether other machines can read incidents although no admin has chosen that.

    Visitors then see no log lines, diffs or model's text.
    """
    return not settings.is_given("anonymous") and bool(find_network_host(settings))


def check_visitor_access(settings: Settings) -> HealthRow:
    """Return the health row for visitors' access. Its state is `degraded` if it is open by default."""
    if settings.is_given("anonymous"):
        return HealthRow.valid(NAME, _CHOSEN[settings.anonymous])
    if host := find_network_host(settings):
        detail = f"anybody who can reach this server at {host} can read incidents, except their log lines; {_REMEDY}"
        return HealthRow(name=NAME, state="degraded", detail=detail)
    detail = "anybody on this machine can read incidents; before others can reach the server, set IC_ANONYMOUS=none"
    return HealthRow(name=NAME, state="off", detail=detail)


def warn_of_open_reading(settings: Settings) -> tuple[str, ...]:
    """Return a warning if other machines can read incidents by default, and an empty tuple otherwise."""
    return (f"no sign-in is required: {check_visitor_access(settings).detail}",) if is_open_by_default(settings) else ()
