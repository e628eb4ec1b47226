"""Keeps the alert secret that Setup creates, and whether an admin has required secrets there."""

import secrets

from pydantic import BaseModel

from ..entries import NotSaved
from ..store import Database
from ..store.keys import ValueKey
from ..store.manual_changes import record_settings_change

SECRET_LENGTH = 48


class SavedAlertSecret(BaseModel):
    """What is stored about the secret.

    Attributes:
        seed: The secret is derived from it with the installation's key, so the database alone does not reveal the
            secret. It is empty if there is no secret.
    """

    seed: str = ""
    is_required: bool = False


ALERT_SECRET = ValueKey("saved/alert secret", SavedAlertSecret)


class AlertSecret:
    """A worker's copy of the secret, with which it checks requests without a query. Changes can raise NotSaved."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self.is_loaded = False
        self.value = ""
        self.is_required = False

    async def load(self) -> None:
        """Read what any worker has saved."""
        async with self._database.read(urgent=True) as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
        self.value = self._database.seal(f"alert secret {saved.seed}".encode())[:SECRET_LENGTH] if saved.seed else ""
        self.is_required = saved.is_required
        self.is_loaded = True

    def compute_fingerprint(self, secret: bytes) -> str:
        """Return a text that identifies any secret without revealing it, or an empty string for an empty secret."""
        return self._database.seal(b"sender fingerprint " + secret)[:16] if secret else ""

    async def create(self, by: str) -> None:
        """Create the secret, unless it exists. This refuses no sender."""
        async with self._database.write() as unit:
            if not await unit.values.has(ALERT_SECRET):
                await unit.values.put(ALERT_SECRET, SavedAlertSecret(seed=secrets.token_hex(16)))
                await record_settings_change(unit, by, "created the alert secret")
        await self.load()

    async def set_required(self, by: str, is_required: bool) -> None:
        """Start or stop refusing the senders that have no secret."""
        async with self._database.write() as unit:
            if (saved := await unit.values.get(ALERT_SECRET)) is None:
                raise NotSaved("There is no alert secret yet. Reload the page to create one.")
            saved.is_required = is_required
            await unit.values.put(ALERT_SECRET, saved)
            await record_settings_change(unit, by, f"made the alert secret {'required' if is_required else 'optional'}")
        await self.load()

    async def revoke(self, by: str) -> None:
        """Delete the secret, which must not be required."""
        async with self._database.write() as unit:
            if (saved := await unit.values.get(ALERT_SECRET)) and saved.is_required:
                raise NotSaved("Stop requiring the secret first, because all of its senders would be refused.")
            await unit.values.delete(ALERT_SECRET)
            await record_settings_change(unit, by, "revoked the alert secret")
        await self.load()
