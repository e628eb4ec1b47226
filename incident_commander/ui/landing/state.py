"""The state of the landing page: the health of this installation."""

from urllib.parse import urlsplit

import reflex as rx

from ...domain.health import HealthRow
from ..hosting.links import server_url
from ..operator import CALLER
from ..services import NotRunning, running


class LandingState(rx.State):
    """The health of this installation as one line, read when the page is opened."""

    origin: str = "http://127.0.0.1:8000"
    address: str = "127.0.0.1:8000"
    target_options: str = ""
    health: str = ""
    health_state: str = ""

    @rx.event()
    async def enter(self) -> None:
        """Read the address of this page and the health of the dependencies."""
        self.origin = server_url(self.router)
        scheme, self.address, path, *_ = urlsplit(self.origin)
        self.target_options = "\n      scheme: https" if scheme == "https" else ""
        self.target_options += f"\n      path_prefix: {path}" if path else ""
        if not CALLER.get().rights.has("read"):
            self.health_state, self.health = "off", "Its health is shown to those who may read all incidents."
            return
        try:
            rows = await running().operations.health()
        except NotRunning as error:
            self.health_state, self.health = "down", str(error)
            return
        self.health_state, self.health = summary(rows)


def summary(rows: tuple[HealthRow, ...]) -> tuple[str, str]:
    """The worst state of all dependencies, and a line that names those with problems."""
    troubled = [row for row in rows if row.state in ("down", "degraded")]
    off = [row.name for row in rows if row.state == "off"]
    aside = f" Not configured: {', '.join(off)}." if off else ""
    if not troubled:
        working = [row.name for row in rows if row.state == "ok"]
        return "ok", f"In order: {', '.join(working) or 'nothing reported'}.{aside}"
    worst = "down" if any(row.state == "down" for row in troubled) else "degraded"
    return worst, "; ".join(f"{row.name} {row.state}: {row.detail}" for row in troubled) + f".{aside}"
