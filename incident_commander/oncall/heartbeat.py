"""Sends a regular heartbeat that lets an external monitoring service detect an outage of this server.

The heartbeat is sent only while alerts are being accepted and pages are being delivered.
"""

import logging
from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

from pydantic import SecretStr

from incident_commander.alerts import Intake
from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint, get_utc_now
from incident_commander.core.health import HealthRow
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.core.utilities.http import HttpFailed, send_http_request

TIMEOUT_SECONDS = 10.0

log = logging.getLogger(__name__)


class LeaderHeartbeat:
    """The heartbeat that the leader sends.

    Args:
        paging_problem: Returns why pages are not being delivered, or an empty string if they are.
        rows: Receives the result of the last heartbeat, for /health.
    """

    def __init__(
        self, url: SecretStr, intake: Intake, paging_problem: Callable[[], Awaitable[str]], rows: dict[str, HealthRow]
    ) -> None:
        self._url = url.get_secret_value()
        self._host = urlsplit(self._url).hostname
        self._intake = intake
        self._paging_problem = paging_problem
        self._rows = rows

    async def beat(self) -> None:
        """Check every step from alert intake to page delivery, and call the heartbeat URL if all steps work."""
        if problem := await self._path_problem():
            problem = f"no heartbeat is being sent:  {problem}"
        elif not (problem := await self._call()):
            detail = f"{self._host} was last called at {get_utc_now():%H:%M:%S} UTC"
            self._rows["heartbeat"] = HealthRow(name="heartbeat", state="ok", detail=detail)
            return
        log.warning("reason=<%s> | no heartbeat was delivered", problem)
        self._rows["heartbeat"] = HealthRow(name="heartbeat", state="degraded", detail=problem)

    async def _path_problem(self) -> str:
        try:
            if (await self._intake.accept([_probe()])).failed:
                return "a test alert could not be stored"
            return await self._paging_problem()
        except Exception as error:  # noqa: BLE001 - whatever fails here would fail for a real alert too
            return f"a test alert could not be stored: {summarise_database_error(error)}"

    async def _call(self) -> str:
        try:
            answer = await send_http_request("GET", self._url, TIMEOUT_SECONDS, follow_redirects=True)
        except HttpFailed as failure:
            return f"{self._host} was not reached ({failure}); check IC_HEARTBEAT_URL"
        return "" if answer.is_success else f"{self._host} answered {answer.status_code}; check IC_HEARTBEAT_URL"


def _probe() -> Alert:
    """Create a test alert that is stored like a real one. It is already resolved, so it opens no incident."""
    now = get_utc_now()
    return Alert(
        fingerprint=Fingerprint("heartbeat-probe"),
        name="HeartbeatProbe",
        service=None,
        severity="low",
        status="resolved",
        labels={"alertname": "HeartbeatProbe"},
        annotations={},
        starts_at=now,
        ends_at=now,
        source="heartbeat",
        received_at=now,
    )
