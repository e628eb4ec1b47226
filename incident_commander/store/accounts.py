"""Stores accounts, and the hashes of their sessions, API tokens and invitations."""

from datetime import datetime
from typing import Literal

from pydantic import Field
from sqlalchemy import delete
from sqlmodel import col, select

from ..domain.base import Digest, UtcDatetime, Value
from .repository import Repository
from .tables import AccountRow, CredentialRow


class Account(Value):
    """A person who may sign in.

    Attributes:
        roles: Those that an admin gave; the identity provider's `groups` may give more.
        subject: Who the person is at the identity provider; empty for an account with a password.
    """

    name: str
    roles: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    subject: str = ""
    password_hash: str = Field(default="", repr=False)
    revoked: bool = False


class Credential(Value):
    """What a secret grants.

    Attributes:
        operator_token: For a session without an account, the hash of the operator token that began it.
    """

    digest: Digest
    kind: Literal["session", "token", "invitation"]
    name: str
    label: str = ""
    scopes: tuple[str, ...] = ()
    operator_token: Digest | None = None
    created_at: UtcDatetime
    expires_at: UtcDatetime

    @property
    def id(self) -> str:
        """Names it in lists and in the ledger."""
        return self.digest[:12]


class StoredAccounts(Repository):
    """The accounts and credentials within one transaction. Letter case does not count in names."""

    async def get(self, name: str) -> Account | None:
        """The account with that name, if there is one."""
        row = await self._session.get(AccountRow, name.lower()) if name.isprintable() else None
        return None if row is None else Account.model_validate_json(row.document)

    async def all(self) -> list[Account]:
        """All accounts, by name."""
        documents = await self._session.scalars(select(AccountRow.document).order_by(AccountRow.key))
        return [Account.model_validate_json(document) for document in documents]

    async def exist(self) -> bool:
        """Whether there is any account."""
        return await self._session.scalar(select(AccountRow.key).limit(1)) is not None

    async def put(self, account: Account) -> None:
        """Store an account, replacing the one of the same name."""
        await self._session.merge(AccountRow(key=account.name.lower(), document=account.model_dump_json()))
        await self._session.flush()

    async def credential(self, digest: Digest, now: datetime) -> Credential | None:
        """The credential with that hash, unless it has expired."""
        row = await self._session.get(CredentialRow, digest)
        return None if row is None or row.expires_at <= now else Credential.model_validate_json(row.document)

    async def credentials(self, name: str, now: datetime) -> list[Credential]:
        """An account's valid credentials, the newest first."""
        valid = (CredentialRow.account == name.lower(), CredentialRow.expires_at > now)
        documents = await self._session.scalars(select(CredentialRow.document).where(*valid))
        return sorted(map(Credential.model_validate_json, documents), key=lambda each: each.created_at, reverse=True)

    async def add(self, credential: Credential) -> None:
        """Store a credential, and delete its account's expired ones."""
        account = "" if credential.operator_token else credential.name.lower()
        expired = (col(CredentialRow.account) == account, col(CredentialRow.expires_at) <= credential.created_at)
        await self._session.execute(delete(CredentialRow).where(*expired))
        digest, document = credential.digest, credential.model_dump_json()
        self._session.add(
            CredentialRow(digest=digest, account=account, expires_at=credential.expires_at, document=document)
        )
        await self._session.flush()

    async def remove(self, *digests: Digest) -> None:
        """Delete credentials."""
        await self._session.execute(delete(CredentialRow).where(col(CredentialRow.digest).in_(digests)))
