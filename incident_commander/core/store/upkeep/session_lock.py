"""The leader's lock on PostgreSQL.

This advisory lock is released when its session ends, and does not depend on any worker's clock.
"""

import asyncio

from psycopg import AsyncConnection
from psycopg.conninfo import make_conninfo

from ..dialect import ABANDONED_MS
from ..earlier_workers import LEADER_LOCK
from ..url import build_blocking_database_url

PING_SECONDS = 2.0
ANSWER_SECONDS = 8.0
"""How long the leader waits for PostgreSQL to answer before it gives up its leadership.

This is well below the time after which PostgreSQL would end the session and release the lock.
"""

_TRY_LOCK, _PING = "SELECT pg_try_advisory_lock(%s) AS has_lock", "SELECT 1 AS has_answered"
"""The column names tell these statements from those of earlier versions, which `has_earlier_worker` looks for."""
_END_WHEN_SILENT = "SELECT set_config(name, %s, false) FROM pg_settings WHERE name = 'idle_session_timeout'"


class SessionLock:
    """Implements `LeaderLock`. The server releases the lock when its holder dies or is silent for ABANDONED_MS."""

    def __init__(self, url: str) -> None:
        parsed = build_blocking_database_url(url)
        _, options = parsed.get_dialect()().create_connect_args(parsed)
        self._address = make_conninfo(**options)
        self._connection: AsyncConnection | None = None

    async def acquire(self) -> bool:
        if self._connection is None:
            self._connection = await AsyncConnection.connect(self._address, autocommit=True)
            await self._ask(_END_WHEN_SILENT, str(ABANDONED_MS))
        return await self._ask(_TRY_LOCK, LEADER_LOCK) == (True,)

    async def hold(self) -> None:
        while True:
            # Nothing is sent here, but unlike a sleep this raises as soon as the connection ends.
            async for _ in self._connected().notifies(timeout=PING_SECONDS):
                pass
            await self._ask(_PING)

    async def release(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            # Wait for a cancelled query to end. Closing a socket that uvloop still watches can abort the process.
            async with connection.lock:
                await connection.close()

    async def _ask(self, query: str, *parameters: object) -> tuple[object, ...] | None:
        # Shielded: a cancelled query waits for the server again, which would delay the resignation.
        asking = asyncio.create_task(self._connected().execute(query.encode(), parameters))
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                return await (await asyncio.shield(asking)).fetchone()
        finally:
            asking.cancel()

    def _connected(self) -> AsyncConnection:
        if self._connection is None:
            raise ConnectionError("the leader's lock was released")
        return self._connection
