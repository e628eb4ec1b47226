"""Applies what people do in PagerDuty, as its v3 webhooks report it, to the incidents that were triggered there."""

import hmac
from collections.abc import Awaitable, Callable, Sequence

from pydantic import BaseModel, Field, JsonValue, SecretStr

from ...agents.updates import one_line
from ...domain.base import IncidentId, UtcDatetime
from ...domain.event import Event
from ...store import Database
from ..assignment import release, take
from ..manual import ManualControl
from .events import NotPossible

ACKNOWLEDGED = "acknowledged in PagerDuty"
UNACKNOWLEDGED = "no longer acknowledged in PagerDuty"
EVENT_TYPES = ("incident.acknowledged", "incident.unacknowledged", "incident.resolved")
LONGEST_NAME = 40
_ID = "^[A-Za-z0-9-]{1,64}$"


class _Agent(BaseModel):
    id: str
    type: str
    summary: str | None = None


class _Incident(BaseModel):
    id: str = Field(pattern=_ID)
    incident_key: str | None = None
    resolve_reason: JsonValue = None


class WebhookEvent(BaseModel):
    """An event of one of EVENT_TYPES."""

    id: str = Field(pattern=_ID)
    event_type: str
    occurred_at: UtcDatetime
    agent: _Agent | None = None
    data: _Incident

    @property
    def person(self) -> str:
        """The name and PagerDuty id of the user who caused it; empty if an integration or a time-out did."""
        if self.agent is None or self.agent.type not in ("user", "user_reference"):
            return ""
        name = one_line(self.agent.summary or "", LONGEST_NAME) or "Somebody"
        return f"{name} (PagerDuty {one_line(self.agent.id, LONGEST_NAME)})"


class PagerDutyWebhooks:
    """Verifies and applies webhooks.

    Args:
        secrets: The signing secret of each webhook subscription.
        alert_keys: Reads the dedup keys of a PagerDuty incident, for events without an `incident_key`.
    """

    def __init__(
        self,
        database: Database,
        manual: ManualControl,
        secrets: Sequence[SecretStr],
        alert_keys: Callable[[str], Awaitable[Sequence[str]]],
    ) -> None:
        self._database = database
        self._manual = manual
        self._secrets = [secret.get_secret_value().encode() for secret in secrets if secret]
        self._alert_keys = alert_keys

    def is_signed(self, body: bytes, signatures: str) -> bool:
        """Whether one of the comma-separated signatures is that of the body with one of the secrets."""
        valid = [f"v1={hmac.digest(secret, body, 'sha256').hex()}".encode() for secret in self._secrets]
        return any(hmac.compare_digest(sent.strip().encode(), each) for sent in signatures.split(",") for each in valid)

    async def apply(self, event: WebhookEvent) -> str:
        """Take, release or close the event's incidents, and return what was done. Raises AlertsUnreadable."""
        # Our own acknowledge and resolve events come back with the integration as their agent.
        if not event.person and event.event_type != "incident.unacknowledged":
            return "ignored: no person did this"
        reason = event.data.resolve_reason
        if isinstance(reason, dict) and reason.get("type") == "merge_resolve_reason":
            return "ignored: it was merged into another PagerDuty incident"
        keys = [event.data.incident_key] if event.data.incident_key else await self._alert_keys(event.data.id)
        async with self._database.read() as unit:
            found = [await unit.incidents.find(IncidentId(key)) for key in keys if key.isprintable()]
        outcomes = [await self._apply(event, each.id) for each in found if each and each.practice_run is None]
        return "; ".join(outcomes) or "ignored: it was not triggered by this installation"

    async def _apply(self, event: WebhookEvent, incident_id: IncidentId) -> str:
        name = f"pagerduty/{incident_id}/{event.id}"
        async with self._database.read() as unit:
            if await unit.values.get(name) is not None:
                return "ignored: it was received before"
            if any(_overrides(each, event) for each in await unit.ledger.of_incident(incident_id)):
                return f"ignored: {incident_id} has changed since"
        try:
            outcome = await self._change(event, incident_id)
        except NotPossible as refusal:
            return f"ignored: {refusal}"
        # After a crash before this write PagerDuty repeats the event, which then changes nothing.
        async with self._database.write() as unit:
            await unit.values.put(name, {"outcome": outcome})
        return f"{outcome} {incident_id}"

    async def _change(self, event: WebhookEvent, incident_id: IncidentId) -> str:
        by = event.person or "PagerDuty"
        if event.event_type == "incident.acknowledged":
            await take(self._database, incident_id, by, by, ACKNOWLEDGED)
            return "took"
        if event.event_type == "incident.unacknowledged":
            await release(self._database, incident_id, by, UNACKNOWLEDGED)
            return "released"
        await self._manual.close(incident_id, by, "resolved in PagerDuty")
        return "closed"


def reopens(event: Event) -> bool:
    """Whether an event opened an ended incident again."""
    return event.kind == "incident.status_changed" and event.payload.get("from") in ("resolved", "closed")


def _overrides(ours: Event, theirs: WebhookEvent) -> bool:
    """Whether a later change here makes a delayed webhook obsolete."""
    if ours.recorded_at <= theirs.occurred_at:
        return False
    if ours.kind in ("incident.taken", "incident.released") and theirs.event_type != "incident.resolved":
        return ours.payload.get("reason") not in (ACKNOWLEDGED, UNACKNOWLEDGED)
    return reopens(ours)
