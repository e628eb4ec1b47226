"""Fills a SQLite store with copies of the original incidents. Each copy has its own ID, title and times."""

import hashlib
import json
import re
import shutil
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from pydantic_core import to_json

from incident_commander.core.base import Digest
from incident_commander.core.configuration.secret_key import build_database, load_ledger_key
from incident_commander.core.settings import Settings
from incident_commander.core.store import upgrade_schema
from incident_commander.core.store.chain import GENESIS, build_head_message, build_seal_message
from incident_commander.core.store.ledger_key import LedgerKey
from incident_commander.core.store.ledger_verification import HEAD_ID, ChainPosition
from incident_commander.core.store.upkeep.checkpoint import move_checkpoint
from incident_commander.incidents.follow_up import note_missing_postmortems
from incident_commander.incidents.impact.history import FACTS_CHECKPOINT
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.server.operating.remasking import mask_earlier_texts

DATABASE_FILE = "incident-commander.db"
_EVENTS, _FACTS = "ledger_events", "incident_facts"
_OF_INCIDENT = {
    "incidents": "id = :incident",
    "named_values": "instr(name, :incident)",
    **dict.fromkeys(("alerts", "certificates", "notified", "outcomes", "search_texts"), "incident_id = :incident"),
    _FACTS: "incident_id = :incident",
    _EVENTS: "incident_id = :incident ORDER BY sequence",
}
"""The tables to copy, and how to find an incident's rows. Its grouping keys are deleted a day after it has ended."""
_MINUTE = r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d"
_BEFORE_PAYLOAD = "actor", "clock", "incident_id", "key", "kind", "occurred_at"
_AFTER_PAYLOAD = "previous_hash", "recorded_at", "sequence"

_Row = dict[str, Any]


def build_store_settings(data_dir: Path) -> Settings:
    """Return the settings of a data folder, whatever the environment variables say."""
    return Settings.model_construct().model_copy(update={"data_dir": data_dir})


def list_even_times(count: int, start: datetime, end: datetime) -> list[datetime]:
    """Return `count` times, of which the first is `start` and the last is before `end`."""
    return [start + (end - start) * number / count for number in range(count)]


async def copy_incidents(originals_dir: Path, data_dir: Path, opened_at: Sequence[datetime]) -> None:
    """Create a data folder with one incident for each of the times, as a server would have left it.

    The originals take turns, so that each of their alerts returns again and again.
    """
    settings = build_store_settings(data_dir)
    shutil.copytree(build_store_settings(originals_dir).keys_dir, settings.keys_dir)
    upgrade_schema(settings.resolved_database_url())
    chain = _Chain(load_ledger_key(settings))
    with closing(sqlite3.connect(data_dir / DATABASE_FILE)) as store:
        store.executescript("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA cache_size=-300000")
        _fill(store, _read_originals(originals_dir), opened_at, chain)
        store.executescript("PRAGMA journal_mode=WAL")
    database = build_database(settings)
    async with database.keep_open():
        await move_checkpoint(database, chain.position)
        await mask_earlier_texts(database)
        await note_missing_postmortems(database)
        await LocalMemory(database, settings.memory).store_totals()
        await LedgerResults(database).count_all(store=True)


class _Text(NamedTuple):
    """A text in pieces. Every second piece differs in each copy."""

    pieces: list[str]

    def fill(self, replacements: Mapping[str, str]) -> str:
        pieces = self.pieces.copy()
        pieces[1::2] = map(replacements.__getitem__, pieces[1::2])
        return "".join(pieces)


class _Original:
    """The rows of an incident, prepared for copying."""

    def __init__(self, source: sqlite3.Connection, incident: sqlite3.Row) -> None:
        self._id, self._title = incident["id"], incident["title"]
        self._opened_at = datetime.fromisoformat(f"{incident['opened_at']}Z")
        self._varying = re.compile(f"({self._id}|{re.escape(self._title)}|{_MINUTE})")
        self._minutes: dict[str, datetime] = {}
        self._rows: list[tuple[str, _Row]] = []
        for table, condition in _OF_INCIDENT.items():
            for row in source.execute(f"SELECT * FROM {table} WHERE {condition}", {"incident": self._id}):
                self._rows.append((table, self._prepare(dict(row))))

    def _prepare(self, row: _Row) -> _Row:
        if isinstance(row.get("id"), int):
            del row["id"]  # The database numbers these rows.
        for name, value in row.items():
            if isinstance(value, str) and len(pieces := self._varying.split(value)) > 1:
                row[name] = _Text(pieces)
                minutes = set(pieces[1::2]) - {self._id, self._title}
                self._minutes |= {minute: datetime.fromisoformat(minute) for minute in minutes}
        return row

    def copy(self, number: int, opened_at: datetime, *, is_first: bool) -> Iterator[tuple[str, _Row]]:
        """Yield each row of a copy with its table."""
        shift = timedelta(minutes=(opened_at - self._opened_at) // timedelta(minutes=1))
        replacements = {text: (at + shift).isoformat(text[10], "minutes") for text, at in self._minutes.items()}
        replacements[self._id] = f"inc-{hashlib.sha256(str(number).encode()).hexdigest()[:12]}"
        replacements[self._title] = self._title if is_first else f"{self._title}, {opened_at:%-d %b %Y, %H:%M}"
        for table, row in self._rows:
            filled = {name: value.fill(replacements) for name, value in row.items() if isinstance(value, _Text)}
            yield table, row | filled


class _Chain:
    """Chains events like the ledger, but without parsing their payloads, which would take ten times as long."""

    def __init__(self, key: LedgerKey) -> None:
        self._key = key
        self.events, self._last_hash = 0, GENESIS
        self.position = ChainPosition(1, GENESIS)

    def append(self, row: _Row) -> None:
        self.events += 1
        self.position = ChainPosition(self.events, self._last_hash)
        row |= {"sequence": self.events, "previous_hash": self._last_hash}
        before = to_json({name: row[name] for name in _BEFORE_PAYLOAD})
        after = to_json({name: row[name] for name in _AFTER_PAYLOAD})
        hashed = b'%b,"payload":%b,%b' % (before[:-1], row["payload"].encode(), after[1:])
        row["hash"] = self._last_hash = Digest(hashlib.sha256(hashed).hexdigest())
        row["seal"] = self._key.seal(build_seal_message(self._last_hash))

    def sign_head(self) -> _Row:
        signature = self._key.sign(build_head_message(self.events, self._last_hash))
        return {"id": HEAD_ID, "events": self.events, "last_hash": self._last_hash, "signature": signature}


def _read_originals(data_dir: Path) -> list[_Original]:
    with closing(sqlite3.connect(data_dir / DATABASE_FILE)) as source:
        source.row_factory = sqlite3.Row
        return [_Original(source, row) for row in source.execute("SELECT * FROM incidents ORDER BY title").fetchall()]


def _fill(
    store: sqlite3.Connection, originals: Sequence[_Original], opened_at: Iterable[datetime], chain: _Chain
) -> None:
    for number, moment in enumerate(opened_at):
        original = originals[number % len(originals)]
        rows = list(original.copy(number, moment, is_first=number < len(originals)))
        sequences = {"first_sequence": chain.events + 1}
        sequences["last_sequence"] = chain.events + sum(table == _EVENTS for table, _ in rows)
        for table, row in rows:
            if table == _EVENTS:
                chain.append(row)
            elif table == _FACTS:
                row["document"] = to_json(json.loads(row["document"]) | sequences).decode()
            _insert(store, table, row)
    store.execute(f"INSERT INTO day_totals (day) SELECT DISTINCT date(counted_at) || ' 00:00:00.000000' FROM {_FACTS}")
    _insert(store, "ledger_head", chain.sign_head())
    _insert(store, "named_values", {"name": FACTS_CHECKPOINT.name, "document": json.dumps({"sequence": chain.events})})
    store.commit()


def _insert(store: sqlite3.Connection, table: str, row: _Row) -> None:
    store.execute(f"INSERT INTO {table} ({','.join(row)}) VALUES ({','.join('?' * len(row))})", tuple(row.values()))
