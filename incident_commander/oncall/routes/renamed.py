"""Finds the services whose former and present names take different routes."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime

from incident_commander.core.alert import FORMER_SERVICE, Alert
from incident_commander.core.texts.wording import join_with_and

from ..matching import RouteCriteria
from .routing import Routing

MAX_SERVICES = 10


def check_renamed_services(routing: Routing, alerts: Iterable[Alert], now: datetime) -> list[str]:
    """Return a warning for each service of these alerts whose urgent alerts take two routes because of its names."""
    if routing.file is None:
        return []
    numbers = {id(each): str(number) for number, each in enumerate(routing.file.routes, 1)}
    renamed = {(each.service, each.labels[FORMER_SERVICE]): each for each in alerts if FORMER_SERVICE in each.labels}
    warnings = []
    for (present, former), alert in renamed.items():
        routes = routing.routes_for(replace(RouteCriteria.of(alert), severity="critical", assumes_severity=False), now)
        if present != former and len(routes) > 1:
            before = f"was called {former!r}" if former else "had no name"
            warnings.append(
                f"The service {present!r} {before} in an earlier version, so its critical and high alerts take the "
                f"routes {join_with_and([numbers[id(each)] for each in routes])}. To page only the first, give it "
                "both names."
            )
    more = len(warnings) - MAX_SERVICES
    return [*warnings[:MAX_SERVICES], f"The same applies to {more} more."] if more > 0 else warnings
