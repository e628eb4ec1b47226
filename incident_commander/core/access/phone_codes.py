"""Lets a signed-in browser sign in a phone, with a code that works once and for a few minutes."""

import hmac
import secrets
from datetime import UTC, datetime, timedelta

from ..base import Digest, UtcDatetime, Value
from ..store import Database
from ..store.keys import KeyFamily, ValueKey
from ..store.repositories.accounts import Account, Credential
from .accounts import BadAccount, record_access_change
from .authenticator import Operator, Unauthenticated
from .token import hash_token

CODE_LIFE = timedelta(minutes=5)
"""Long enough to find the phone and unlock it."""


class _StoredCode(Value):
    """The hash of an account's newest code, and the hash of the session that created it."""

    digest: Digest
    session: Digest
    expires_at: UtcDatetime


_CODES = KeyFamily("phone-code/{}", _StoredCode, empty_is_missing=True)


async def create_code(database: Database, who: Operator) -> tuple[str, datetime]:
    """Return a new code, which replaces the account's earlier one, and the time at which the phone's session will end.

    Raises:
        BadAccount: The caller is not signed in with a session of their own account.
    """
    code, now = f"icq_{secrets.token_urlsafe(24)}", datetime.now(UTC)
    async with database.write() as unit:
        session = await unit.accounts.credential(who.proof, now)
        if not who.has_account or session is None or session.kind != "session":
            raise BadAccount(
                "only a browser that signed in with a password or with single sign-on can sign in a phone; "
                "open this site on the phone and sign in there"
            )
        stored = _StoredCode(digest=hash_token(code), session=session.digest, expires_at=now + CODE_LIFE)
        await unit.values.put(_key(who.name), stored)
        await record_access_change(unit, who.name, who.name, "phone sign-in code created")
    return code, session.expires_at


async def redeem_phone_code(database: Database, name: str, code: str, client: str) -> tuple[Account, Credential]:
    """Use up a code. Return its account, and the session that created it.

    The phone's session must have the same start and end, or codes could extend a sign-in forever.

    Raises:
        Unauthenticated: The code is wrong, used or expired, or the session that created it has ended.
    """
    async with database.write() as unit:
        now, account = datetime.now(UTC), await unit.accounts.get(name)
        stored = await unit.values.get(_key(account.name)) if account else None
        if account and stored and stored.expires_at > now and hmac.compare_digest(stored.digest, hash_token(code)):
            session = await unit.accounts.credential(stored.session, now)
            if session is not None:
                await unit.values.delete(_key(account.name))
                await record_access_change(unit, account.name, account.name, "phone sign-in code used", client)
                return account, session
    raise Unauthenticated(
        "code", "this code has already been used or has expired", "show a new one on the account page"
    )


def _key(name: str) -> ValueKey[_StoredCode]:
    return _CODES.of(hash_token(name.lower()))
