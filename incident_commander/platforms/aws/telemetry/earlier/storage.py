"""Stores the histories of the resources of an account and region among the database's named values."""

import logging
import zlib
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta

from pydantic import (
    ValidationError,
)

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey

from .history import ResourceHistory

Histories = dict[str, ResourceHistory]
"""The histories of some resources, keyed by their IDs."""

SHARDS = 16
"""The number of values for each account and region. Each has a short transaction, so that alerts never wait long."""
MAX_SHARD_BYTES = 512 * 1024
"""The size of one value. All of them together hold about 10,000 typical resources."""
MAX_UNSEEN_AGE = timedelta(days=7)
"""How long a resource or an account is remembered after it was last seen. This outlasts a stop over a long weekend."""
_log = logging.getLogger(__name__)


class _Shard(Value):
    histories: tuple[ResourceHistory, ...] = ()


class _LastRead(Value):
    at: UtcDatetime


_HISTORIES = KeyFamily("aws-readings/{}/{}", _Shard, exclude_defaults=True)
_LAST_READ = KeyFamily("aws-last-read/{}", _LastRead)


def compute_history_shard(resource_id: str) -> int:
    """Return the number of the value that holds a resource's history."""
    return zlib.crc32(resource_id.encode()) % SHARDS


def prune_histories(histories: Iterable[ResourceHistory], now: datetime) -> Histories:
    """Return the histories of one shard that are recent enough and fit. Those of existing services are kept first."""

    def importance(history: ResourceHistory) -> tuple[bool, bool, str]:
        return history.is_gone, history.service is None, history.id

    kept: Histories = {}
    free_bytes = MAX_SHARD_BYTES
    for history in sorted(histories, key=importance):
        size = len(history.model_dump_json(exclude_defaults=True).encode())
        if size <= free_bytes and now - history.last_seen_at < MAX_UNSEEN_AGE:
            kept[history.id] = history
            free_bytes -= size
    return kept


class StoredHistories:
    """The stored histories of one account and region, which all workers share.

    Args:
        place: The account and the region, as in `111122223333/eu-west-1`.
    """

    def __init__(self, database: Database, place: str) -> None:
        self._database = database
        self._place = place

    async def update(self, shard: int, change: Callable[[Histories], Histories]) -> Histories:
        """Change the histories of one shard in one transaction, and return the result. Damaged ones are replaced."""
        key = _HISTORIES.of(self._place, shard)
        async with self._database.write() as unit:
            stored = await _read_shard(unit, key)
            changed = change(stored)
            if changed != stored:
                await unit.values.put(key, _Shard(histories=tuple(changed.values())))
        return changed

    async def note_reading(self, now: datetime) -> None:
        """Record that this account and region were read, and delete the histories of those that no longer are."""
        async with self._database.write() as unit:
            await unit.values.put(_LAST_READ.of(self._place), _LastRead(at=now))
            for name in await unit.values.names(_LAST_READ.prefix):
                if await _is_abandoned(unit, name, now):
                    await _delete_place(unit, name.removeprefix(_LAST_READ.prefix))


async def _read_shard(unit: Unit, key: ValueKey[_Shard]) -> Histories:
    try:
        shard = await unit.values.get(key) or _Shard()
    except ValidationError as error:
        _log.warning("value=<%s>, errors=<%d> | damaged readings of AWS were discarded", key.name, error.error_count())
        await unit.values.delete(key)
        return {}
    return {history.id: history for history in shard.histories}


async def _is_abandoned(unit: Unit, name: str, now: datetime) -> bool:
    try:
        last = await unit.values.get(_LAST_READ.with_name(name))
        return last is None or now - last.at >= MAX_UNSEEN_AGE
    except ValidationError:
        _log.warning("value=<%s> | damaged readings of AWS were discarded", name)
        return True


async def _delete_place(unit: Unit, place: str) -> None:
    for shard in range(SHARDS):
        await unit.values.delete(_HISTORIES.of(place, shard))
    await unit.values.delete(_LAST_READ.of(place))
