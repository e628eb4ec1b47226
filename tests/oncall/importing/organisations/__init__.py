"""Three fictional organisations, each served by a mock of its on-call tool's read API.

Each of `opsgenie`, `pagerduty` and `grafana_oncall` has `serve(now, extra_people=0)`, a context manager that yields
a `server.Mock`. Rotations began on fixed dates up to 2025; overrides and other one-off events lie relative to `now`.
"""

from . import grafana_oncall, opsgenie, pagerduty
from .people import DELETED_USER
from .times import DESIGN_TIME

__all__ = ["DELETED_USER", "DESIGN_TIME", "grafana_oncall", "opsgenie", "pagerduty"]
