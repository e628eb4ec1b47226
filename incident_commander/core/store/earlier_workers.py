"""Finds out whether a worker of version 0.5 still uses the database, as it does during a rolling upgrade.

Such a worker may become the leader at any time, and cannot read the masked values that routes and silences match. It
records its version nowhere, but PostgreSQL shows the last statement of the session in which it contends for the lead.
"""

from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

LEADER_LOCK = 0x1C0DF
"""The arbitrary number of the advisory lock that the leader holds on PostgreSQL."""

_HAS_EARLIER_WORKER = text(
    """
    WITH held AS (SELECT pid, objid::bigint = :lock AS is_leader FROM pg_locks WHERE locktype = 'advisory' AND granted)
    SELECT EXISTS (
        SELECT FROM pg_stat_activity
        WHERE datname = current_database() AND (
            query = 'SELECT pg_try_advisory_lock($1)' AND pid NOT IN (SELECT pid FROM held WHERE NOT is_leader)
            OR query = 'SELECT 1' AND pid IN (SELECT pid FROM held WHERE is_leader)
        )
    )
    """
).bindparams(lock=LEADER_LOCK)
"""Finds a follower or a leader of version 0.5. The workflow engine takes another lock with the same statement."""


async def has_earlier_worker(session: AsyncSession) -> bool:
    """Return whether a worker of version 0.5 is the leader or is waiting to become it. SQLite cannot tell."""
    return session.get_bind().dialect.name == "postgresql" and bool(await session.scalar(_HAS_EARLIER_WORKER))
