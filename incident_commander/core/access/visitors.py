"""Decides what visitors may do without signing in, which IC_ANONYMOUS sets."""

from ..base import Digest
from ..health import HealthRow
from ..settings import Settings
from .authenticator import Operator
from .rights import ROLES, Rights

_RIGHTS = {
    "demo": Rights.everywhere("browse", "practise"),
    "viewer": Rights.everywhere(*ROLES["viewer"]),
    "public": Rights.everywhere("browse"),
    "none": Rights(),
}
_DESCRIPTIONS = {
    "demo": "visitors can run and watch demo incidents; real incidents need a sign-in",
    "viewer": "visitors can read all incidents with their log lines, because IC_ANONYMOUS is viewer",
    "public": "visitors can read only the demo and public incidents",
    "none": "reading needs a sign-in",
}


def build_visitor(settings: Settings) -> Operator:
    """Return the sender of a request who has not signed in. Their address plays no part, because a proxy hides it."""
    hides_logs = settings.anonymous == "demo"  # even those that a public incident quotes
    return Operator("", Digest(""), _RIGHTS[settings.anonymous], log_access=() if hides_logs else None)


def check_visitor_access(settings: Settings) -> HealthRow:
    """Return the health row that says what visitors may see."""
    return HealthRow.valid("sign-in", _DESCRIPTIONS[settings.anonymous])
