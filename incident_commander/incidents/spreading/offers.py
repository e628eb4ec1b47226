"""Defines how the followers offer slots, and stores the terms on which the leader accepts them."""

from incident_commander.core.base import Value
from incident_commander.core.store import Database
from incident_commander.core.store.keys import ValueKey

from .terms import Terms

SCHEMA, VERSION = "dbos_queue", "1"
"""The database schema and the version of the followers' workflows.

Every DBOS process takes recovered workflows from an internal queue, whichever queues it listens to. Followers
therefore use a separate schema, in which the leader's workflows do not exist.
"""
READ, OFFER = "read", "offer"
"""The names of the followers' workflows."""

_TERMS = ValueKey("queue/terms", Terms, empty_is_missing=True)


class FollowerOffer(Value):
    """A follower's slots and the digest of its terms. `beat` increases for as long as the follower is alive.

    An offer is stored in the attributes of an empty workflow, whose ID is the name of the follower's queue. A write to
    the application's tables would take the ledger's lock, and a follower that froze just then would delay paging.
    """

    beat: int = 0
    slots: int = 0
    terms: str = ""
    reads_all: bool = False
    """Whether the follower can read all of its sources."""


async def load_terms(database: Database) -> Terms | None:
    """Return the leader's terms, or None if no leader has stored any."""
    async with database.read() as unit:
        return await unit.values.get(_TERMS)


async def store_terms(database: Database, terms: Terms) -> None:
    """Store the leader's terms if they have changed."""
    if await load_terms(database) != terms:
        await database.try_write(_TERMS, terms)
