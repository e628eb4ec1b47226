"""The limits of a worker's PostgreSQL connections, and pools that close the connections that they no longer need.

All workers share PostgreSQL's connections, of which it allows 100 by default. docs/running/hosting.md states the
totals.
"""

import threading
import time
from typing import Any

from sqlalchemy.pool import AsyncAdaptedQueuePool, ConnectionPoolEntry, QueuePool

MAX_URGENT_READERS = 3
"""The connections that are reserved for paging. They stay open, so that a page rarely has to connect first."""
MAX_READERS = 5
"""The connections for all other reading. No reader asks for a second one, so they cannot deadlock."""
MAX_ENGINE_CONNECTIONS = 4
"""The pool of the workflow engine. Its migrations need three connections at once."""
MAX_DISPATCHER_CONNECTIONS = 2
"""The connections with which the leader hands work to the followers."""

MAX_IDLE_SECONDS = 30.0
"""How long a spare connection stays open. Closing it at once would make a busy worker reconnect all the time."""


class ShrinkingPool(QueuePool):
    """A pool that closes its idle connections whenever it lends another one. It needs no timer.

    It always lends the connection that was used last, so that the spare ones become idle.
    """

    _sqla_logger_namespace = "sqlalchemy.pool.ShrinkingPool"

    def __init__(self, creator: Any, **options: Any) -> None:  # noqa: ANN401 - SQLAlchemy's
        options["use_lifo"] = True
        super().__init__(creator, **options)
        self._idle_since: dict[ConnectionPoolEntry, float] = {}
        self._closing = threading.RLock()

    def _do_get(self) -> ConnectionPoolEntry:
        lent = super()._do_get()
        with self._closing:  # Another thread must not start to use a connection that is being closed.
            self._idle_since.pop(lent, None)
            for entry, since in self._idle_since.copy().items():
                if time.monotonic() - since > MAX_IDLE_SECONDS:
                    del self._idle_since[entry]
                    entry.close()  # The entry stays in the pool, and reconnects when it is lent again.
        return lent

    def _do_return_conn(self, record: ConnectionPoolEntry) -> None:
        self._idle_since[record] = time.monotonic()
        super()._do_return_conn(record)


class AsyncShrinkingPool(ShrinkingPool, AsyncAdaptedQueuePool):
    """The same pool for asyncio. The driver closes a connection without waiting, so no other task runs meanwhile."""
