"""Limits how long the server process waits for PostgreSQL to answer.

TCP keepalives detect a peer that has vanished. They cannot detect a proxy that acknowledges packets but no longer
forwards them, and the driver has no time limit of its own for that case.
"""

import asyncio
import contextlib
import logging
import socket
from collections.abc import Awaitable
from typing import Any, Self

from psycopg import AsyncConnection, Connection, OperationalError
from psycopg.abc import PQGen
from psycopg.pq import TransactionStatus

from .url import ANSWER_SECONDS

PING_SECONDS = 8.0
"""How long to wait for the statements that are never slow: the pool's test of a connection, and a rollback."""

_log = logging.getLogger(__name__)


class LimitedConnection(AsyncConnection):
    """A connection that fails like a lost connection if a statement gets no answer in time."""

    answer_seconds = PING_SECONDS

    @classmethod
    async def open(cls, answer_seconds: float, *args: Any, **options: Any) -> Self:  # noqa: ANN401 - the driver's
        """Connect like `connect`, with a time limit for each statement."""
        connection = await cls.connect(*args, **options)
        connection.answer_seconds = answer_seconds
        return connection

    async def wait[T](self, gen: PQGen[T], *args: Any, **options: Any) -> T:  # noqa: ANN401 - the driver's
        """Wait for the server. The driver does all its waiting in this method."""
        seconds = PING_SECONDS if self.autocommit else self.answer_seconds  # only the pool's test uses autocommit
        return await self._limit(super().wait(gen, *args, **options), seconds)

    async def rollback(self) -> None:
        """Roll back with the short limit. SQLAlchemy does this when it closes a session, and ignores cancellations."""
        await self._limit(super().rollback(), PING_SECONDS)

    async def _limit[T](self, answer: Awaitable[T], seconds: float) -> T:
        timer = asyncio.get_running_loop().call_later(seconds, self._disconnect, seconds)
        try:
            return await answer
        finally:
            timer.cancel()

    def _disconnect(self, seconds: float) -> None:
        _log.warning("seconds=<%g> | PostgreSQL did not answer, closing the connection", seconds)
        with contextlib.suppress(OSError, OperationalError), socket.socket(fileno=socket.dup(self.fileno())) as copy:
            copy.shutdown(socket.SHUT_RDWR)  # fails only if the connection has already ended


def limit_blocking_connection(connection: Connection, _record: object) -> None:
    """Make a new connection of the workflow engine fail like a lost one if a statement gets no answer in time."""
    unlimited = connection.wait

    def wait[T](gen: PQGen[T], **options: Any) -> T:  # noqa: ANN401 - the driver's
        try:
            # The driver passes its own timeout, or None, while it waits for notifications.
            return unlimited(gen, **{"timeout": ANSWER_SECONDS, **options})
        except OperationalError:
            if connection.info.transaction_status == TransactionStatus.ACTIVE:
                connection.close()
            raise

    connection.wait = wait  # type: ignore[method-assign, assignment]
