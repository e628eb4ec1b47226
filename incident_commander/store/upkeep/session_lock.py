"""The leader's lock on PostgreSQL: an advisory lock that ends with its session. No worker's clock is involved."""

import asyncio

from psycopg import AsyncConnection

from ..dialect import ABANDONED_MS, CONNECT_TIMEOUT_SECONDS
from ..url import workflow_url

PING_SECONDS = 2.0
ANSWER_SECONDS = 8.0
"""A leader resigns if the server does not answer for so long, well before the server ends its session."""

_LOCK = 0x1C0DF
_END_WHEN_SILENT = "SELECT set_config(name, %s, false) FROM pg_settings WHERE name = 'idle_session_timeout'"


class SessionLock:
    """See `LeaderLock`. The server releases it when its holder dies, or is silent for ABANDONED_MS."""

    def __init__(self, url: str) -> None:
        self._url = workflow_url(url)
        self._connection: AsyncConnection | None = None

    async def acquire(self) -> bool:
        if self._connection is None:
            self._connection = await AsyncConnection.connect(
                self._url, autocommit=True, connect_timeout=CONNECT_TIMEOUT_SECONDS
            )
            await self._ask(_END_WHEN_SILENT, str(ABANDONED_MS))
        return await self._ask("SELECT pg_try_advisory_lock(%s)", _LOCK) == (True,)

    async def hold(self) -> None:
        while True:
            # Nothing is sent here, but unlike a sleep this raises as soon as the connection ends.
            async for _ in self._connected().notifies(timeout=PING_SECONDS):
                pass
            await self._ask("SELECT 1")

    async def release(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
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
