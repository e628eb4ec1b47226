"""Keeps an operator signed in on a device: the browser has a random secret, the database only its hash."""

import hashlib
import secrets
from datetime import UTC, datetime, timedelta

from ..domain.base import Digest
from ..store import Database
from .authenticator import Operator

REMEMBERED_FOR = timedelta(days=30)


async def remember(database: Database, operator: Operator) -> str:
    """Create the secret of a device. It is as valid as the operator's token, for REMEMBERED_FOR at most."""
    secret, until = secrets.token_urlsafe(32), datetime.now(UTC) + REMEMBERED_FOR
    async with database.write() as unit:
        await unit.values.put(
            _name(secret), {"name": operator.name, "proof": operator.proof, "until": until.isoformat()}
        )
    return secret


async def recall(database: Database, secret: str) -> Operator | None:
    """The operator of a device; None if the secret is unknown or expired. The caller checks the operator's proof."""
    async with database.read() as unit:
        stored = await unit.values.get(_name(secret))
    if stored is None or datetime.fromisoformat(str(stored["until"])) <= datetime.now(UTC):
        return None
    return Operator(str(stored["name"]), Digest(str(stored["proof"])))


async def forget(database: Database, secret: str) -> None:
    """Make a device's secret invalid."""
    async with database.write() as unit:
        await unit.values.delete(_name(secret))


def _name(secret: str) -> str:
    return f"device/{hashlib.sha256(secret.encode(errors='replace')).hexdigest()}"
