"""Finds out whether a worker of an earlier version still uses the database, as it does during a rolling upgrade.

Such a worker may become the leader at any time. One of version 0.5 cannot read the masked values that routes and
silences match, and one of 0.6 cannot read a written fix. They record their version nowhere, but PostgreSQL shows the
last statement of the session in which each contends for the lead.
"""

from typing import Literal

from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

LEADER_LOCK = 0x1C0DF
"""The arbitrary number of the advisory lock that the leader holds on PostgreSQL."""
EarlierVersion = Literal["0.5", "0.6"]

_STATEMENTS: dict[EarlierVersion, dict[str, str | None]] = {
    "0.5": {"contends": None, "pings": None},
    "0.6": {"contends": "SELECT pg_try_advisory_lock($1) AS is_leader", "pings": "SELECT 1 AS is_alive"},
}
"""The statements to look for besides those of version 0.5."""
_HAS_EARLIER_WORKER = text(
    """
    WITH held AS (SELECT pid, objid::bigint = :lock AS is_leader FROM pg_locks WHERE locktype = 'advisory' AND granted)
    SELECT EXISTS (
        SELECT FROM pg_stat_activity
        WHERE datname = current_database() AND (
            query IN ('SELECT pg_try_advisory_lock($1)', :contends)
                AND pid NOT IN (SELECT pid FROM held WHERE NOT is_leader)
            OR query IN ('SELECT 1', :pings) AND pid IN (SELECT pid FROM held WHERE is_leader)
        )
    )
    """
).bindparams(lock=LEADER_LOCK)
"""Finds a follower or a leader by its statement. The workflow engine takes another lock with the statement of 0.5."""


async def has_earlier_worker(session: AsyncSession, newest: EarlierVersion = "0.5") -> bool:
    """Return whether a worker of a version up to `newest` leads or is waiting to lead. SQLite cannot tell."""
    if session.get_bind().dialect.name != "postgresql":
        return False
    return bool(await session.scalar(_HAS_EARLIER_WORKER, _STATEMENTS[newest]))
