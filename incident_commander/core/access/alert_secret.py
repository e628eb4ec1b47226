"""Keeps the alert secret that Setup creates, and the stored choice of who may send alerts."""

import secrets

from pydantic import BaseModel

from ..settings import AlertAccess, Settings
from ..store import Database
from ..store.keys import ValueKey
from ..store.manual_changes import record_settings_change

SECRET_LENGTH = 48
_CHANGES: dict[AlertAccess, str] = {
    "secret": "made the alert secret required",
    "known": "allowed anybody to start alerts, and known senders to end them",
    "anybody": "allowed anybody to start and end alerts",
}


class SavedAlertSecret(BaseModel):
    """What is stored about the secret.

    Attributes:
        seed: The secret is derived from it with the installation's key, so the database alone does not reveal the
            secret. It is empty if there is no secret.
    """

    seed: str = ""
    access: AlertAccess = "secret"


ALERT_SECRET = ValueKey("saved/alert secret", SavedAlertSecret)


class AlertSecret:
    """A worker's copy of the secret, with which it checks requests without a query."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self.is_loaded = False
        self.value = ""
        self.access: AlertAccess = "secret"

    async def load(self) -> None:
        """Read what any worker has saved."""
        async with self._database.read(urgent=True) as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
        self.value = self._database.seal(f"alert secret {saved.seed}".encode())[:SECRET_LENGTH] if saved.seed else ""
        self.access = saved.access
        self.is_loaded = True

    def compute_fingerprint(self, secret: bytes) -> str:
        """Return a text that identifies any secret without revealing it, or an empty string for an empty secret."""
        return self._database.seal(b"sender fingerprint " + secret)[:16] if secret else ""

    async def create(self, by: str) -> None:
        """Create the secret, unless it exists."""
        async with self._database.write() as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
            if not saved.seed:
                await unit.values.put(ALERT_SECRET, SavedAlertSecret(seed=secrets.token_hex(16), access=saved.access))
                await record_settings_change(unit, by, "created the alert secret")
        await self.load()

    async def set_access(self, by: str, access: AlertAccess) -> None:
        """Choose who may send alerts."""
        async with self._database.write() as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
            await unit.values.put(ALERT_SECRET, SavedAlertSecret(seed=saved.seed, access=access))
            await record_settings_change(unit, by, _CHANGES[access])
        await self.load()

    async def revoke(self, by: str) -> None:
        """Delete the secret. This does not change who needs one."""
        async with self._database.write() as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
            await unit.values.put(ALERT_SECRET, SavedAlertSecret(access=saved.access))
            await record_settings_change(unit, by, "revoked the alert secret")
        await self.load()


def resolve_alert_access(settings: Settings, saved: AlertSecret | SavedAlertSecret | None) -> AlertAccess:
    """Return who may send alerts. The settings take precedence over the stored choice."""
    if settings.alert_access:
        return settings.alert_access
    return "secret" if settings.alert_secrets or saved is None else saved.access
