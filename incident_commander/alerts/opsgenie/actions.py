"""Finds, closes, acknowledges and changes the alerts that were created with a given API key."""

import re
import secrets
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Literal

from incident_commander.core.alert import Alert
from incident_commander.core.base import Digest, Fingerprint, JsonObject
from incident_commander.core.store import Database, StoredAlert, Unit

from ..grouping.events import AlertEvents
from ..grouping.placement import AlertPlacement, find_firing_alert
from ..intake import Intake
from ..parsing.bad_alert import BadAlert
from ..parsing.fields import truncate_alert_text
from .alerts import (
    KEY_TEAM,
    SOURCE,
    TINY_DIGITS,
    belongs_to_api_key,
    build_opsgenie_fields,
    compute_alias_fingerprint,
    read_alert,
)

IdentifierType = Literal["id", "alias", "tiny"]

_ID = re.compile(r"([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})-\d+")
_TINY = re.compile(r"[0-9]{1,9}")
_MAX_USER_CHARACTERS = 100


def build_opsgenie_id(alert: Alert) -> str:
    """Return the Opsgenie-style ID of an alert occurrence, which is a UUID followed by the creation time."""
    return f"{uuid.UUID(alert.fingerprint)}-{round(alert.starts_at.timestamp() * 1000)}"


@dataclass(frozen=True, slots=True)
class OwnAlerts:
    """Gives access to the alerts created with one API key. Alerts created with other keys cannot be read or changed.

    Attributes:
        key: The SHA-256 hash of the API key.
        is_unverified: Whether the caller may only start alerts, or make them more severe.
    """

    intake: Intake
    database: Database
    key: Digest
    is_unverified: bool = False

    async def find(self, identifier: str, kind: IdentifierType) -> StoredAlert | None:
        """Find an alert by its ID, or an open alert by its alias or tiny ID."""
        async with self.database.read() as unit:
            if kind == "tiny":
                start = f"{int(identifier):0{TINY_DIGITS}x}" if _TINY.fullmatch(identifier) else None
                similar = await unit.alerts.fingerprints_from(start) if start else ()
                found = [stored for each in similar for stored in await self._own(unit, each) if _is_open(stored)]
                return found[0] if len(found) == 1 else None
            if kind == "alias" and (known := await self._own(unit, compute_alias_fingerprint(self.key, identifier))):
                return next(filter(_is_open, known), None)
            # In Opsgenie, the alias of an alert that was sent without one is its ID.
            named = _ID.fullmatch(identifier)
            known = await self._own(unit, Fingerprint(uuid.UUID(named[1]).hex)) if named else ()
            return next((stored for stored in known if build_opsgenie_id(stored.alert) == identifier), None)

    async def latest(self, fingerprint: Fingerprint) -> StoredAlert | None:
        """Return the open alert with the given fingerprint, or else its most recent occurrence."""
        async with self.database.read() as unit:
            known = await self._own(unit, fingerprint)
        return next(filter(_is_open, known), known[0] if known else None)

    async def close(self, stored: StoredAlert) -> bool:
        """Resolve an open alert, and return whether the caller was allowed to."""
        now = datetime.now(UTC)
        ended = {"status": "resolved", "ends_at": now, "received_at": now, "is_unverified": self.is_unverified}
        closed = stored.alert.updated(ended)
        acceptance = await self.intake.accept((closed,))
        if failed := acceptance.failed:
            raise BadAlert(
                "identifier", build_opsgenie_id(closed), failed[0].reason, "report this error with the server's log"
            )
        return not acceptance.refused

    async def acknowledge(self, stored: StoredAlert, user: str) -> bool:
        """Acknowledge the incident of an open alert, and return whether it was acknowledged.

        An acknowledgement stops paging for all alerts of an incident. If the incident also has alerts from another
        sender, it is not acknowledged, and a note is added to its timeline instead.
        """
        async with self.intake.transaction(stored.alert.practice_run) as (unit, context):
            firing = await find_firing_alert(unit, stored.alert.fingerprint)
            if firing is None or firing.incident_id is None:
                return False
            if all(
                belongs_to_api_key(each.alert, self.key) for each in await unit.alerts.firing_of(firing.incident_id)
            ):
                await AlertPlacement(unit, context).acknowledge(firing.alert.fingerprint, SOURCE, _actor(user))
                return True
        text = (
            f"The alert {stored.alert.name} was acknowledged by its sender. The incident has alerts of other senders, "
            "so it still needs an acknowledgement."
        )
        await self.note(stored, user, text)
        return False

    async def note(self, stored: StoredAlert, user: str, text: str) -> None:
        """Write a note on the timeline of an alert's incident."""
        if (incident := stored.incident_id) is not None:
            async with self.intake.transaction(stored.alert.practice_run) as (unit, context):
                key = f"{incident}/incident.noted/{secrets.token_hex(8)}"
                payload: JsonObject = {"text": truncate_alert_text(text)}
                AlertEvents(unit, context).append(key, "incident.noted", incident, payload, _actor(user))

    async def change(self, stored: StoredAlert, changed: Callable[[JsonObject], JsonObject]) -> None:
        """Replace fields of an alert, unless it has been closed in the meantime.

        Args:
            changed: A function that takes the current fields and returns the new ones.

        Raises:
            BadAlert: The result is not a valid alert.
        """
        async with self.intake.transaction(stored.alert.practice_run) as (unit, context):
            if (firing := await find_firing_alert(unit, stored.alert.fingerprint)) is None:
                return
            fields = build_opsgenie_fields(firing.alert)
            annotations = firing.alert.as_sent.annotations
            key_team = annotations.get(KEY_TEAM, "")
            alert = read_alert(fields | changed(fields), self.key, datetime.now(UTC), [], key_team)
            if alert.annotations != annotations:
                same = {"starts_at": firing.alert.starts_at, "service": firing.alert.service or alert.service}
                changed_alert = alert.updated({**same, "is_unverified": self.is_unverified})
                await AlertPlacement(unit, context).place(changed_alert)

    async def _own(self, unit: Unit, fingerprint: Fingerprint) -> Sequence[StoredAlert]:
        return [
            each
            for each in await unit.alerts.list_latest_copies(fingerprint)
            if belongs_to_api_key(each.alert, self.key)
        ]


def _is_open(stored: StoredAlert) -> bool:
    return stored.alert.status == "firing"


def _actor(user: str) -> str:
    """Return the name under which a user from an Opsgenie request is recorded.

    The sender can claim to be any user, so the returned name is formatted to differ from every account name.
    """
    return f"{' '.join(truncate_alert_text(user, _MAX_USER_CHARACTERS).split()) or 'Somebody'} (Opsgenie API)"
