"""Keeps the alert secret that Setup creates, and the stored choice of who may send alerts."""

import secrets
from contextlib import suppress
from typing import Self

from cryptography.fernet import InvalidToken
from pydantic import BaseModel

from ..settings import AlertAccess, Settings
from ..store import Database
from ..store.keys import ValueKey
from ..store.manual_changes import record_settings_change

SECRET_LENGTH = 48
OPENNESS: dict[AlertAccess, int] = {"secret": 0, "known": 1, "anybody": 2}
"""Orders the choices by how much a sender without a secret can do."""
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
        encrypted: A secret from a configuration file, which is used instead of the derived one.
        was_revoked: Whether an admin has ever revoked a secret.
        was_restricted: Whether an admin has ever taken access from senders without a secret.
    """

    seed: str = ""
    access: AlertAccess = "secret"
    encrypted: str = ""
    was_revoked: bool = False
    was_restricted: bool = False

    def reveal(self, database: Database) -> str:
        """Return the secret, or an empty string if there is none. With another key, it is another secret."""
        if self.encrypted:
            with suppress(InvalidToken):  # A restore without the keys reports that the secret has changed.
                return database.cipher.decrypt(self.encrypted).decode()
        return database.seal(f"alert secret {self.seed}".encode())[:SECRET_LENGTH] if self.seed else ""

    def replace_secret(self, database: Database, secret: str) -> Self:
        """Return a copy that has this secret."""
        encrypted = database.cipher.encrypt(secret.encode()).decode("ascii")
        return self.model_copy(update={"seed": secrets.token_hex(16), "encrypted": encrypted})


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
        self.value = saved.reveal(self._database)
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
                await unit.values.put(ALERT_SECRET, saved.model_copy(update={"seed": secrets.token_hex(16)}))
                await record_settings_change(unit, by, "created the alert secret")
        await self.load()

    async def set_access(self, by: str, access: AlertAccess) -> None:
        """Choose who may send alerts."""
        async with self._database.write() as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
            was_restricted = saved.was_restricted or OPENNESS[access] < OPENNESS[saved.access]
            changed = saved.model_copy(update={"access": access, "was_restricted": was_restricted})
            await unit.values.put(ALERT_SECRET, changed)
            await record_settings_change(unit, by, _CHANGES[access])
        await self.load()

    async def revoke(self, by: str) -> None:
        """Delete the secret. This does not change who needs one."""
        async with self._database.write() as unit:
            saved = await unit.values.get(ALERT_SECRET) or SavedAlertSecret()
            revoked = saved.model_copy(update={"seed": "", "encrypted": "", "was_revoked": True})
            await unit.values.put(ALERT_SECRET, revoked)
            await record_settings_change(unit, by, "revoked the alert secret")
        await self.load()


def resolve_alert_access(settings: Settings, saved: AlertSecret | SavedAlertSecret | None) -> AlertAccess:
    """Return who may send alerts. The settings take precedence over the stored choice."""
    if settings.alert_access:
        return settings.alert_access
    return "secret" if settings.alert_secrets or saved is None else saved.access
