"""Reads and writes personal channels, channel templates and the push key, encrypted with the installation's key."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from hashlib import sha256

from pydantic import TypeAdapter

from incident_commander.core.store import Database, Unit
from incident_commander.core.store.encrypted import EncryptedKey, EncryptedValues, Unreadable
from incident_commander.core.store.repositories.personal_channels import load_encrypted_channels, put_encrypted_channels

from ..channels.web_push import PushKey, Subscription
from .templates import ChannelTemplate

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Device:
    """A browser that receives push notifications."""

    name: str
    subscription: Subscription

    @property
    def id(self) -> str:
        """An identifier that does not reveal the subscription."""
        return sha256(self.subscription.endpoint.encode()).hexdigest()[:16]


@dataclass(frozen=True, slots=True)
class PersonalAddress:
    """A person's number or address on the channel template that is called `name`."""

    name: str
    recipient: str = field(repr=False)

    @property
    def id(self) -> str:
        """An identifier that stays the same when the recipient changes."""
        return f"address/{self.name}"


@dataclass(frozen=True, slots=True)
class ExpiredDevice:
    """A push device that gets no more pages. It is listed until its owner removes it or adds it again."""

    name: str
    reason: str
    is_announced: bool = False

    @property
    def id(self) -> str:
        """An identifier within the account."""
        return f"expired/{self.name}"

    @property
    def advice(self) -> str:
        """What happened, and what the owner should do."""
        return f"{self.name} no longer gets pages, because {self.reason}. Add the device again."


Entry = Device | PersonalAddress | ExpiredDevice
_ENTRIES = TypeAdapter(tuple[Entry, ...])
_TEMPLATES = EncryptedKey("saved/channel templates", tuple[ChannelTemplate, ...])
_PUSH_KEY = EncryptedKey("saved/push key", PushKey)


class PersonalValues:
    """The stored values within one transaction.

    Attributes:
        unreadable: Whether a value could not be decrypted. Such a value is logged and treated as missing.
    """

    def __init__(self, database: Database, unit: Unit) -> None:
        self._values, self._unit = EncryptedValues(database, unit), unit
        self.unreadable = False

    async def version(self) -> object:
        """Return a value that changes whenever a channel or a template changes."""
        return await load_encrypted_channels(self._unit.values), await self._unit.values.document(_TEMPLATES.stored)

    async def entries(self, account: str) -> tuple[Entry, ...]:
        """Return an account's devices and addresses."""
        encrypted = (await load_encrypted_channels(self._unit.values)).get(account.lower())
        return self._decrypted(account, encrypted) if encrypted else ()

    async def all_entries(self) -> dict[str, tuple[Entry, ...]]:
        """Return the devices and addresses of each account that may sign in, by its name in lower case."""
        active = {each.name.lower() for each in await self._unit.accounts.all() if not each.revoked}
        return {
            account: self._decrypted(account, encrypted)
            for account, encrypted in (await load_encrypted_channels(self._unit.values)).items()
            if account in active
        }

    async def put_entries(self, account: str, entries: tuple[Entry, ...]) -> None:
        """Replace an account's devices and addresses."""
        encrypted = self._values.encrypt(_ENTRIES.dump_json(entries)) if entries else None
        await put_encrypted_channels(self._unit.values, account, encrypted)

    async def templates(self) -> dict[str, ChannelTemplate]:
        """Return the channel templates by name."""
        with self._reading(_TEMPLATES.stored.name):
            return {each.name: each for each in await self._values.get(_TEMPLATES) or ()}
        return {}

    async def put_templates(self, templates: dict[str, ChannelTemplate]) -> None:
        await self._values.put(_TEMPLATES, tuple(templates.values()))

    async def key(self) -> PushKey | None:
        """Return the push key, or None if there is none yet."""
        with self._reading(_PUSH_KEY.stored.name):
            return await self._values.get(_PUSH_KEY)
        return None

    async def put_key(self, key: PushKey) -> None:
        await self._values.put(_PUSH_KEY, key)

    def _decrypted(self, account: str, encrypted: str) -> tuple[Entry, ...]:
        with self._reading(f"channels of {account}"):
            return self._values.decrypt(encrypted, _ENTRIES.validate_json)
        return ()

    @contextmanager
    def _reading(self, name: str) -> Iterator[None]:
        try:
            yield
        except Unreadable:
            log.error("value=<%s> | it cannot be decrypted, so it is not used; enter it again", name)
            self.unreadable = True
