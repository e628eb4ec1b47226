"""Manages the keys for calendar subscriptions. Calendar apps cannot sign in, so each URL contains its own key."""

import hmac
import json
import logging
import secrets
from dataclasses import dataclass, field

from pydantic import Field

from incident_commander.core.event import INSTALLATION
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import Ciphertext, EncryptedValues, Unreadable
from incident_commander.core.store.keys import NoneIfDamaged, ValueKey
from incident_commander.core.store.manual_changes import record_manual_change

log = logging.getLogger(__name__)


class _StoredSecret(Ciphertext):
    secret: NoneIfDamaged[str] = Field(default=None, exclude=True)  # earlier versions stored it as plain text


_SECRET = ValueKey("on-call subscriptions", _StoredSecret)


@dataclass(frozen=True, slots=True)
class SubscriptionKeys:
    """The subscription keys that are currently valid."""

    secret: str = field(repr=False)

    def of(self, schedule: str, person: str) -> str:
        return hmac.new(self.secret.encode(), json.dumps([schedule, person]).encode(), "sha256").hexdigest()[:32]


async def load_subscription_keys(database: Database) -> SubscriptionKeys:
    """Return the installation's keys. Their secret is created at the first call."""
    if keys := await _existing(database):
        return keys
    async with database.write() as unit:
        return await _load_stored_keys(database, unit) or await _store(database, unit, secrets.token_hex(32))


async def grants_calendar_access(database: Database, key: str, schedule: str, person: str) -> bool:
    """Return whether a key grants access to a calendar."""
    keys = await _existing(database)
    return keys is not None and key.isascii() and hmac.compare_digest(key, keys.of(schedule, person))


async def reset_subscriptions(database: Database, by: str) -> None:
    """Replace all keys, which invalidates every existing subscription URL, and record the reset in the ledger."""
    async with database.write() as unit:
        await _store(database, unit, secrets.token_hex(32))
        payload = {"name": "Calendar subscriptions", "change": "reset", "detail": "Earlier addresses no longer work."}
        await record_manual_change(unit, INSTALLATION, "access.changed", by, {**payload})


async def write_revocation_reminder(database: Database) -> str:
    """Return a reminder that revoking an account does not end subscriptions. It is empty if there can be none."""
    if await _existing(database) is None:
        return ""
    return (
        "Any on-call calendar links that this person copied still work. "
        "To revoke everybody's links, select Reset calendar links on the On call page."
    )


async def _existing(database: Database) -> SubscriptionKeys | None:
    """Return the stored keys. If an earlier version stored their secret as plain text, encrypt it."""
    async with database.read() as unit:
        stored = await unit.values.get(_SECRET)
        if stored is None or stored.secret is None:
            return await _load_stored_keys(database, unit)
    async with database.write() as unit:
        keys = await _load_stored_keys(database, unit)
        return keys and await _store(database, unit, keys.secret)


async def _load_stored_keys(database: Database, unit: Unit) -> SubscriptionKeys | None:
    stored = await unit.values.get(_SECRET)
    try:
        secret = stored and (stored.secret or EncryptedValues(database, unit).decrypt(stored.encrypted, bytes.decode))
        return SubscriptionKeys(secret) if secret else None
    except Unreadable:
        log.warning("the secret of the calendar links cannot be decrypted, so everybody must subscribe again")
        return None


async def _store(database: Database, unit: Unit, secret: str) -> SubscriptionKeys:
    await unit.values.put(_SECRET, _StoredSecret(encrypted=EncryptedValues(database, unit).encrypt(secret.encode())))
    return SubscriptionKeys(secret)
