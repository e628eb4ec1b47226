"""Removes what a lost key has encrypted from a restored database, and says what must be entered again."""

import json
from collections.abc import Iterator

from sqlalchemy import Connection, delete, select

from incident_commander.core.access.alert_secret import ALERT_SECRET
from incident_commander.core.access.refresh_tokens import PREFIX as REFRESH_TOKENS
from incident_commander.core.privacy import encrypted_fields
from incident_commander.core.store.masked_values import PREFIX as MASKED_VALUES
from incident_commander.core.store.repositories.personal_channels import SAVED_CHANNELS
from incident_commander.core.store.tables import ValueRow
from incident_commander.core.texts.wording import join_with_and

_TABLES = ValueRow.metadata.tables
_VALUES = _TABLES["named_values"]
_CIPHERTEXT = '{"encrypted":"gAAAAA'
"""How a value begins that is encrypted as a whole. A Fernet token always begins with these letters."""
_ENCRYPTED_FIELDS = f'"{encrypted_fields.FIELD}":'
_TITLES = {
    "saved/routes": "The on-call routes, with their schedules, people and channels.",
    "saved/notifications": "The notification channels of Setup.",
    "saved/channel templates": "The providers of email, text messages and calls.",
    "saved/variables": "The settings that were saved with `config apply` or in the browser.",
    "saved/sections": "The saved policy, connected systems, topology, status page and other sections.",
    "saved/keys": "The generated keys for reading. Install new ones on the hosts.",
    "saved/metrics": "The Prometheus connection.",
    "saved/ai": "The language model.",
    "saved/services": "The corrections to the services.",
    "on-call subscriptions": "The calendar links. Everybody must subscribe again.",
}
_NOT_ENTERED = (MASKED_VALUES, "last good/", "saved/push key", "saved/secret references", REFRESH_TOKENS)
"""The prefixes of encrypted values that the server creates again by itself."""
_USELESS = (SAVED_CHANNELS.name, "last import", "ledger/checkpoint", "saved/routes revision")
"""The values that are not encrypted as a whole, but that mean nothing without the key."""


def remove_encrypted_values(connection: Connection) -> tuple[str, ...]:
    """Delete the values that cannot be decrypted any more, and return a sentence for each thing to enter again."""
    is_encrypted = _VALUES.c.document.startswith(_CIPHERTEXT)
    names = [
        name
        for name in connection.scalars(select(_VALUES.c.name).where(is_encrypted))
        if not name.startswith(_NOT_ENTERED)
    ]
    lost = (
        *(title for name, title in _TITLES.items() if name in names),
        *_describe_dependent_values(connection),
        *(f'The stored value "{name}".' for name in names if name not in _TITLES),
    )
    connection.execute(delete(_VALUES).where(is_encrypted | _VALUES.c.name.in_(_USELESS)))
    return lost


def _describe_dependent_values(connection: Connection) -> Iterator[str]:
    def read(name: str) -> str:
        return connection.scalar(select(_VALUES.c.document).where(_VALUES.c.name == name)) or "{}"

    if ALERT_SECRET.parse(read(ALERT_SECRET.name)).seed:
        yield "The alert secret has changed. Copy the new one from Setup to each sender, or its alerts are refused."
    if people := sorted(json.loads(read(SAVED_CHANNELS.name))):
        yield f"The phone numbers, addresses and push devices of {join_with_and(people)}."
    if connection.scalar(select(_VALUES.c.name).where(_VALUES.c.name.startswith(REFRESH_TOKENS)).limit(1)):
        yield "The refresh tokens of single sign-on. Its users must sign in again within a day to keep their access."
    if _ENCRYPTED_FIELDS in read("imported heartbeats"):
        yield "The secrets in the descriptions of imported heartbeats."
    if any(_ENCRYPTED_FIELDS in read(name) for name in ("silences", "silences with patterns")):
        yield "The silences with conditions on labels, which now match nothing."
    events, incidents = _TABLES["ledger_events"].c, _TABLES["incidents"].c
    is_open = events.incident_id.in_(select(incidents.id).where(incidents.ended_at.is_(None)))
    calls = select(events.sequence).where(
        is_open, events.kind == "call.set", events.payload.contains(_ENCRYPTED_FIELDS)
    )
    if connection.scalar(calls.limit(1)):
        yield "The links to the calls of open incidents."
