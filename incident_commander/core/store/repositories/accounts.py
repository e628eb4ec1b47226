"""Stores accounts, and the hashes of their sessions, API tokens and invitations."""

from datetime import datetime
from typing import Literal

from pydantic import Field
from sqlalchemy import delete
from sqlmodel import col, select

from incident_commander.core.base import Digest, UtcDatetime, Value

from ..repository import Repository
from ..tables import AccountRow, CredentialRow


class Account(Value):
    """A person who may sign in.

    Attributes:
        roles: The roles that an admin assigned. The identity provider's `groups` may grant more.
        subject: The person's identifier at the identity provider. It is empty for an account with a password.
        past_revocations: How often the person has got their access back after a revocation.
        confirmed_at: When the identity provider or the proxy last confirmed the person and their groups.
        is_suspended: Whether the identity provider has refused to renew the person's last sign-in.
    """

    name: str
    roles: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    subject: str = ""
    password_hash: str = Field(default="", repr=False)
    revoked: bool = False
    past_revocations: int = 0
    confirmed_at: UtcDatetime | None = None
    is_suspended: bool = False

    @property
    def has_joined(self) -> bool:
        """Whether the person has chosen a password or has used single sign-on."""
        return bool(self.password_hash or self.subject)

    @property
    def revocations(self) -> int:
        """How often the access was revoked. Links are signed with it, so that a revocation ends them for good."""
        return self.past_revocations + 1 if self.revoked else self.past_revocations


class Credential(Value):
    """The access that a secret grants: a session, an API token or an invitation.

    Attributes:
        operator_token: If the session has no account, the hash of the operator token that was used to sign in.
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
        """The identifier of the credential in lists and in the ledger."""
        return self.digest[:12]


class StoredAccounts(Repository):
    """Provides access to accounts and credentials within one transaction. Names are case-insensitive."""

    async def get(self, name: str) -> Account | None:
        """Return the account with that name, if there is one."""
        row = await self._session.get(AccountRow, name.lower()) if name.isprintable() else None
        return None if row is None else Account.model_validate_json(row.document)

    async def all(self) -> list[Account]:
        """Return all accounts, sorted by name."""
        documents = await self._session.scalars(select(AccountRow.document).order_by(AccountRow.key))
        return [Account.model_validate_json(document) for document in documents]

    async def exist(self) -> bool:
        return await self._session.scalar(select(AccountRow.key).limit(1)) is not None

    async def put(self, account: Account) -> None:
        """Store an account, replacing any existing account with the same name."""
        await self._session.merge(AccountRow(key=account.name.lower(), document=account.model_dump_json()))
        await self._session.flush()

    async def credential(self, digest: Digest, now: datetime) -> Credential | None:
        """Return the credential with that hash, unless it has expired."""
        row = await self._session.get(CredentialRow, digest)
        return None if row is None or row.expires_at <= now else Credential.model_validate_json(row.document)

    async def credentials(self, name: str, now: datetime) -> list[Credential]:
        """Return an account's valid credentials, newest first."""
        valid = (CredentialRow.account == name.lower(), CredentialRow.expires_at > now)
        documents = await self._session.scalars(select(CredentialRow.document).where(*valid))
        return sorted(map(Credential.model_validate_json, documents), key=lambda each: each.created_at, reverse=True)

    async def add(self, credential: Credential) -> None:
        """Store a credential, and delete the account's expired credentials."""
        account = "" if credential.operator_token else credential.name.lower()
        expired = (col(CredentialRow.account) == account, col(CredentialRow.expires_at) <= credential.created_at)
        await self._session.execute(delete(CredentialRow).where(*expired))
        digest, document = credential.digest, credential.model_dump_json()
        self._session.add(
            CredentialRow(digest=digest, account=account, expires_at=credential.expires_at, document=document)
        )
        await self._session.flush()

    async def remove(self, *digests: Digest) -> None:
        await self._session.execute(delete(CredentialRow).where(col(CredentialRow.digest).in_(digests)))
