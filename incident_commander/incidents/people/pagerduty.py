"""Applies acknowledgements and other changes from PagerDuty's v3 webhooks to the incidents that were triggered
there.
"""

import hmac
from collections.abc import Awaitable, Callable, Sequence

from pydantic import (
    BaseModel,
    Field,
    JsonValue,
    SecretStr,
)

from incident_commander.core.base import IncidentId, UtcDatetime
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.reason_codes import read_coded_reason
from incident_commander.core.record import reopens_incident
from incident_commander.core.store import Database
from incident_commander.core.store.keys import KeyFamily, StoredMoment
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.oncall.decisions.teams import Responder, load_responder_share
from incident_commander.oncall.routes.routing import Routing

from .assignment import record_acknowledgement, withdraw_assignment
from .manual import ManualControl

ACKNOWLEDGED = "acknowledged in PagerDuty"
UNACKNOWLEDGED = "no longer acknowledged in PagerDuty"
REASSIGNED = "reassigned in PagerDuty"
RESOLVED = "resolved in PagerDuty"
REOPENED = "reopened in PagerDuty"
_ALSO_OURS = ("incident.acknowledged", "incident.resolved")
"""The event types that PagerDuty also sends when this installation itself acknowledges or resolves an incident.

In that case, the event's `agent` field names the integration instead of a person.
"""
EVENT_TYPES = (
    *_ALSO_OURS, "incident.unacknowledged", "incident.reopened",
    "incident.reassigned", "incident.escalated", "incident.delegated",
)  # fmt: skip
MAX_NAME_LENGTH = 40
_ID = "^[A-Za-z0-9-]{1,64}$"


class _Agent(BaseModel):
    id: str
    type: str
    summary: str | None = None

    @property
    def person(self) -> str:
        if self.type not in ("user", "user_reference"):
            return ""
        name = format_as_one_line(self.summary or "", MAX_NAME_LENGTH) or "Somebody"
        return f"{name} (PagerDuty {format_as_one_line(self.id, MAX_NAME_LENGTH)})"

    @property
    def names(self) -> tuple[str, ...]:
        """The names that the routes or an account may have for this user."""
        return (self.id, self.summary) if self.summary else (self.id,)


class _Incident(BaseModel):
    id: str = Field(pattern=_ID)
    incident_key: str | None = None
    resolve_reason: JsonValue = None
    status: str | None = None
    assignees: list[_Agent] | None = None


class WebhookEvent(BaseModel):
    """A PagerDuty webhook event whose type is in EVENT_TYPES."""

    id: str = Field(pattern=_ID)
    event_type: str
    occurred_at: UtcDatetime
    agent: _Agent | None = None
    data: _Incident

    @property
    def person(self) -> str:
        """The name and PagerDuty id of the user who caused the event.

        It is empty if an integration or a timeout caused it.
        """
        return self.agent.person if self.agent else ""

    @property
    def holder(self) -> _Agent | None:
        """The user who has acknowledged the incident after this event, or None if it is unacknowledged."""
        if self.event_type == "incident.acknowledged":
            return self.agent if self.person else None
        assignees = self.data.assignees if self.data.status == "acknowledged" else None
        return assignees[0] if assignees and assignees[0].person else None


class _AppliedEvent(BaseModel):
    outcome: str


_APPLIED = KeyFamily("pagerduty/{}/{}", _AppliedEvent)
_NEWEST = KeyFamily("pagerduty/{}/newest", StoredMoment, empty_is_missing=True)


class PagerDutyWebhooks:
    """Verifies and applies webhooks.

    Args:
        secrets: The signing secret of each webhook subscription.
        alert_keys: Reads the dedup keys of a PagerDuty incident, for events without an `incident_key`.
        routing: The routes. An acknowledgement in PagerDuty stops only the chains that paged through PagerDuty.
    """

    def __init__(
        self,
        database: Database,
        manual: ManualControl,
        secrets: Sequence[SecretStr],
        alert_keys: Callable[[str], Awaitable[Sequence[str]]],
        routing: Routing,
    ) -> None:
        self._routing = routing
        self._database = database
        self._manual = manual
        self._secrets = [secret.get_secret_value().encode() for secret in secrets if secret]
        self._alert_keys = alert_keys

    def is_signed(self, body: bytes, signatures: str) -> bool:
        """Return whether any of the comma-separated signatures is valid for the body and one of the secrets."""
        valid = [f"v1={hmac.digest(secret, body, 'sha256').hex()}".encode() for secret in self._secrets]
        return any(hmac.compare_digest(sent.strip().encode(), each) for sent in signatures.split(",") for each in valid)

    async def apply(self, event: WebhookEvent) -> str:
        """Apply the event to the incidents it refers to, and describe what was done. Raises AlertsUnreadable."""
        if not event.person and event.event_type in _ALSO_OURS:
            return "ignored: no person did this"
        reason = event.data.resolve_reason
        if isinstance(reason, dict) and reason.get("type") == "merge_resolve_reason":
            return "ignored: it was merged into another PagerDuty incident"
        keys = [event.data.incident_key] if event.data.incident_key else await self._alert_keys(event.data.id)
        async with self._database.read() as unit:
            found = [await unit.incidents.find(IncidentId(key)) for key in keys if key.isprintable()]
        outcomes = [
            self._explain_refusal(event, incident) or await self._apply(event, incident.id)
            for incident in found
            if incident and incident.traits.staffed
        ]
        return "; ".join(outcomes) or "ignored: it was not triggered by this installation"

    def _explain_refusal(self, event: WebhookEvent, incident: Incident) -> str:
        """Return why the account of a PagerDuty user forbids an event, or an empty string if it does not.

        PagerDuty's own roles decide for a user who has no account here.
        """
        if event.agent is None or not event.person:
            return ""
        account = next(filter(None, map(self._routing.directory.account_of, event.agent.names)), None)
        if account is None:
            return ""
        if event.event_type == "incident.resolved" and not account.rights.has("respond", incident.established_services):
            return f"ignored: {account.name} needs the responder role for a service of {incident.id}"
        return f"ignored: the access of {account.name} was revoked" if account.is_revoked and event.holder else ""

    async def _apply(self, event: WebhookEvent, incident_id: IncidentId) -> str:
        async with self._database.read() as unit:
            if await unit.values.has(_APPLIED.of(incident_id, event.id)):
                return "ignored: it was received before"
            newest = await unit.values.get(_NEWEST.of(incident_id))
            if newest and newest.at > event.occurred_at:
                return "ignored: a later event was received before it"
            if any(_overrides(each, event) for each in await unit.ledger.of_incident(incident_id)):
                return f"ignored: {incident_id} has changed since"
        try:
            outcome = f"{await self._change(event, incident_id)} {incident_id}"
        except NotPossible as refusal:
            outcome = f"ignored: {refusal}"
        # After a crash before this write PagerDuty repeats the event, which then changes nothing.
        async with self._database.write() as unit:
            await unit.values.put(_APPLIED.of(incident_id, event.id), _AppliedEvent(outcome=outcome))
            await unit.values.put(_NEWEST.of(incident_id), StoredMoment(at=event.occurred_at))
        return outcome

    async def _change(self, event: WebhookEvent, incident_id: IncidentId) -> str:
        by = event.person or "PagerDuty"
        if event.event_type == "incident.resolved":
            await self._manual.close(incident_id, by, RESOLVED, via_pagerduty=True)
            return "closed"
        reopened = event.event_type == "incident.reopened"
        if reopened:
            await self._manual.reopen(incident_id, by, REOPENED, via_pagerduty=True)
        if event.holder:
            holder = self._routing.directory.recognise(*event.holder.names) or event.holder.person
            pagers = [name for name, channel in self._routing.channels.items() if channel.acknowledges]
            share = await load_responder_share(self._database, self._routing, incident_id, Responder(holder, pagers))
            await record_acknowledgement(
                self._database, incident_id, holder, by, ACKNOWLEDGED, via_pagerduty=True, share=share
            )
        else:
            reason = UNACKNOWLEDGED if reopened or event.event_type == "incident.unacknowledged" else REASSIGNED
            await withdraw_assignment(self._database, incident_id, by, reason, via_pagerduty=True)
        return "reopened" if reopened else "took" if event.holder else "released"


def _overrides(ours: Event, theirs: WebhookEvent) -> bool:
    """Return whether a later change in this installation makes a delayed webhook obsolete."""
    if ours.recorded_at <= theirs.occurred_at or read_coded_reason(ours.kind, ours.payload).via_pagerduty:
        return False
    if theirs.event_type == "incident.reopened":
        return ours.kind == "incident.status_changed" and ours.payload.get("to") in ("resolved", "closed")
    if ours.kind in ("incident.taken", "incident.released"):
        return theirs.event_type != "incident.resolved"
    return reopens_incident(ours)
