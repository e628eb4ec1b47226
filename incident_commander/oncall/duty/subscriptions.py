"""Manages the keys for calendar subscriptions. Calendar apps cannot sign in, so each URL contains its own key."""

import hmac
import json
import logging
import secrets
from dataclasses import dataclass, field
from urllib.parse import urlencode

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
    """The subscription keys of one reader that are currently valid.

    Attributes:
        subscriber: The name of the reader's account. It is empty for the keys that all readers without one share.
        revocations: How often that account was revoked. Anybody may have copied a shared key, so for those the
            revocations of all accounts count.
    """

    secret: str = field(repr=False)
    subscriber: str = ""
    revocations: int = 0

    def of(self, schedule: str, person: str) -> str:
        owner = [self.subscriber, self.revocations] if self.subscriber or self.revocations else []
        return hmac.new(self.secret.encode(), json.dumps([schedule, person, *owner]).encode(), "sha256").hexdigest()[
            :32
        ]

    def build_query(self, schedule: str = "", person: str = "") -> str:
        """Return the query of the URL that opens the calendar of a schedule or of a person."""
        fields = {"schedule": schedule, "person": person, "subscriber": self.subscriber}
        return urlencode({name: value for name, value in fields.items() if value} | {"key": self.of(schedule, person)})


async def load_subscription_keys(database: Database, reader: str = "") -> SubscriptionKeys:
    """Return the keys for the reader with this name. Their secret is created at the first call."""
    if (keys := await _existing(database)) is None:
        async with database.write() as unit:
            keys = await _load_stored_keys(database, unit) or await _store(database, unit, secrets.token_hex(32))
    return await _personalise(database, keys, reader)


async def grants_calendar_access(database: Database, key: str, schedule: str, person: str, subscriber: str) -> bool:
    """Return whether a key grants access to a calendar."""
    keys = await _existing(database)
    keys = keys and await _personalise(database, keys, subscriber)
    return keys is not None and key.isascii() and hmac.compare_digest(key, keys.of(schedule, person))


async def has_calendar_links(unit: Unit) -> bool:
    """Return whether a link to a calendar was ever shown, so that somebody may have one."""
    return await unit.values.has(_SECRET)


async def reset_subscriptions(database: Database, by: str) -> None:
    """Replace all keys, which invalidates every existing subscription URL, and record the reset in the ledger."""
    async with database.write() as unit:
        await _store(database, unit, secrets.token_hex(32))
        payload = {"name": "Calendar subscriptions", "change": "reset", "detail": "Earlier addresses no longer work."}
        await record_manual_change(unit, INSTALLATION, "access.changed", by, {**payload})


async def _personalise(database: Database, keys: SubscriptionKeys, reader: str) -> SubscriptionKeys:
    async with database.read() as unit:
        if account := await unit.accounts.get(reader):
            return SubscriptionKeys(keys.secret, account.name.lower(), account.revocations)
        return SubscriptionKeys(keys.secret, "", sum(other.revocations for other in await unit.accounts.all()))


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
