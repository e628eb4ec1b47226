"""The state of the landing page: the health of this installation."""

import reflex as rx

from incident_commander.core.health import HealthRow
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.web.views.dashboard.health import build_health_summary

from ..operator import CALLER
from ..services import NotRunning, get_running_services


class LandingState(rx.State):
    """A one-line summary of this installation's health. It is loaded when the page is opened."""

    health: str = ""
    health_state: str = ""

    @rx.event()
    async def enter(self) -> None:
        """Read the health of the dependencies."""
        if not CALLER.get().rights.has("read"):
            self.health_state, self.health = "off", "Health is shown to people who can read all incidents."
            return
        try:
            rows = await get_running_services().operations.health()
        except NotRunning as error:
            self.health_state, self.health = "down", capitalise_first_letter(str(error))
            return
        self.health_state, self.health = summary(rows)


def summary(rows: tuple[HealthRow, ...]) -> tuple[str, str]:
    """Return the worst state of any dependency, and a summary line.

    The line lists the dependencies by state and says what is wrong.
    """
    health = build_health_summary(rows)
    lines = [f"{group.text}: {group.names}" for group in health.groups]
    lines += [
        capitalise_first_letter(row.detail).removesuffix(".") for row in rows if row.state in ("down", "degraded")
    ]
    return health.state, " ".join(f"{line}." for line in lines)
