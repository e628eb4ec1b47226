"""Manages the keys for calendar subscriptions. Calendar apps cannot sign in, so each URL contains its own key."""

import hmac
import json
import secrets
from dataclasses import dataclass, field

from ...domain.event import INSTALLATION
from ...store import Database, Unit
from ...store.manual_changes import append

_NAME = "on-call subscriptions"


@dataclass(frozen=True, slots=True)
class SubscriptionKeys:
    """The subscription keys that are currently valid."""

    secret: str = field(repr=False)

    def of(self, schedule: str, person: str) -> str:
        """Return the subscription key of a calendar."""
        return hmac.new(self.secret.encode(), json.dumps([schedule, person]).encode(), "sha256").hexdigest()[:32]


async def subscription_keys(database: Database) -> SubscriptionKeys:
    """Return the installation's keys. Their secret is created at the first call."""
    async with database.read() as unit:
        if keys := await _stored(unit):
            return keys
    async with database.write() as unit:
        return await _stored(unit) or await _renew(unit)


async def opens(database: Database, key: str, schedule: str, person: str) -> bool:
    """Return whether a key grants access to a calendar."""
    async with database.read() as unit:
        keys = await _stored(unit)
    return keys is not None and key.isascii() and hmac.compare_digest(key, keys.of(schedule, person))


async def reset_subscriptions(database: Database, by: str) -> None:
    """Replace all keys, which invalidates every existing subscription URL, and record the reset in the ledger."""
    async with database.write() as unit:
        await _renew(unit)
        payload = {"name": "Calendar subscriptions", "change": "reset", "detail": "Earlier addresses no longer work."}
        await append(unit, INSTALLATION, "access.changed", by, {**payload})


async def _stored(unit: Unit) -> SubscriptionKeys | None:
    stored = await unit.values.get(_NAME)
    return SubscriptionKeys(str(stored["secret"])) if stored else None


async def _renew(unit: Unit) -> SubscriptionKeys:
    keys = SubscriptionKeys(secrets.token_hex(32))
    await unit.values.put(_NAME, {"secret": keys.secret})
    return keys
