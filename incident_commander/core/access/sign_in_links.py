"""Lets whoever runs the server sign in with a link, which works once and for a few minutes.

A link starts the same session as the operator token does. Only the hash of its code is stored.
"""

import secrets
from datetime import UTC, datetime, timedelta

from ..base import Digest, UtcDatetime, Value
from ..store import Database, Unit
from ..store.keys import ValueKey
from .authenticator import Unauthenticated, validate_operator_name
from .token import hash_token

LINK_LIFE = timedelta(minutes=15)
MAX_LINKS = 20
"""How many unused links can be valid at once. A further link replaces the oldest."""


class _Link(Value):
    digest: Digest
    name: str
    expires_at: UtcDatetime


class _UnusedLinks(Value):
    links: tuple[_Link, ...] = ()


_UNUSED = ValueKey("sign-in links", _UnusedLinks)


async def create_sign_in_code(database: Database, name: str) -> str:
    """Return the code of a new link. `name` is what the ledger records for the session.

    Raises:
        Unauthenticated: The name is not valid.
    """
    code = f"icl_{secrets.token_urlsafe(24)}"
    link = _Link(digest=hash_token(code), name=validate_operator_name(name), expires_at=datetime.now(UTC) + LINK_LIFE)
    async with database.write() as unit:
        links = (*await _list_valid_links(unit), link)
        await unit.values.put(_UNUSED, _UnusedLinks(links=links[-MAX_LINKS:]))
    return code


async def redeem_sign_in_code(database: Database, code: str, token_made_at: datetime | None) -> str:
    """Use up a code, and return the name that it was created for. A new operator token ends all earlier links.

    Raises:
        Unauthenticated: The code is wrong, used or expired.
    """
    async with database.write() as unit:
        links = {link.digest: link for link in await _list_valid_links(unit)}
        used = links.pop(hash_token(code), None)
        if used and (token_made_at is None or token_made_at <= used.expires_at - LINK_LIFE):
            await unit.values.put(_UNUSED, _UnusedLinks(links=tuple(links.values())))
            return used.name
    raise Unauthenticated(
        "code",
        "this link has already been used or has expired",
        'run "incident-commander sign-in" on the server to get a new one',
    )


async def _list_valid_links(unit: Unit) -> list[_Link]:
    stored = await unit.values.get(_UNUSED) or _UnusedLinks()
    return [link for link in stored.links if link.expires_at > datetime.now(UTC)]
