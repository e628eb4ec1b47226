"""Says which alerts a step holds back, and until when."""

from datetime import UTC, tzinfo

from ..routes.route import Route
from ..routes.routing_file import RoutingFile
from .holds import StepHold


def describe_step_hold(route: Route, hold: StepHold, zone: tzinfo | None = UTC) -> str:
    """Return a sentence that says which step waits, and for what."""
    options = hold.options
    step = f"Step {options.number} ({', '.join(route.step_names[options.number - 1]) or 'nobody'})"
    if hold.until is None:
        return f"{step} is held until there are {options.describe_count()}."
    return f"{step} is held until {hold.until.astimezone(zone):%a %d %b %H:%M %Z}."


def check_critical_holds(file: RoutingFile) -> list[str]:
    """Return a warning for each step that can hold back a critical alert."""
    warnings: list[str] = []
    for number, route in enumerate(file.routes, 1):
        if not route.mutes and (route.severities is None or "critical" in route.severities):
            warnings += (
                f"Step {options.number} of route {route.format_label(number)} can hold a critical alert, because it "
                f"waits for {options.describe_wait()}."
                for options in route.step_options
                if options.can_hold
            )
    if warnings:
        warnings.append("To page critical alerts at once, give them a route without waits.")
    return warnings
