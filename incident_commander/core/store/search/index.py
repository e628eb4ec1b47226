"""Manages the full-text index on the `search_texts` table, which uses FTS5 on SQLite and GIN on PostgreSQL.

The database keeps the index up to date, so code that copies or deletes rows of that table can ignore it.
"""

from sqlalchemy import ColumnElement, Connection, cast, column, func, literal_column, table
from sqlalchemy.dialects.postgresql import TSQUERY

from ..tables import SearchTextRow
from .words import Term

TEXTS, INCIDENTS, ALERTS, EVENTS = (
    SearchTextRow.metadata.tables[name] for name in ("search_texts", "incidents", "alerts", "ledger_events")
)
IS_ITS_ALERT = (ALERTS.c.incident_id == TEXTS.c.incident_id) & (ALERTS.c.fingerprint == TEXTS.c.source)
_NAME = "search_index"
_FTS5 = table(_NAME, column("rowid"), column(_NAME))
_ADD = f"INSERT INTO {_NAME} (rowid, words) VALUES (NEW.id, NEW.words);"
_REMOVE = f"INSERT INTO {_NAME} ({_NAME}, rowid, words) VALUES ('delete', OLD.id, OLD.words);"
_CREATE = {
    "sqlite": (
        f"CREATE VIRTUAL TABLE {_NAME} USING fts5"
        "(words, content=search_texts, content_rowid=id, tokenize=ascii, detail=none, columnsize=0)",
        f"INSERT INTO {_NAME} ({_NAME}) VALUES ('rebuild')",
        f"CREATE TRIGGER {_NAME}_insert AFTER INSERT ON search_texts BEGIN {_ADD} END",
        f"CREATE TRIGGER {_NAME}_update AFTER UPDATE ON search_texts BEGIN {_REMOVE} {_ADD} END",
        f"CREATE TRIGGER {_NAME}_delete AFTER DELETE ON search_texts BEGIN {_REMOVE} END",
    ),
    "postgresql": (f"CREATE INDEX {_NAME} ON search_texts USING gin (array_to_tsvector(string_to_array(words, ' ')))",),
}


def has_term(dialect: str, term: Term) -> ColumnElement[bool]:
    """Return the condition that a row of `search_texts` is indexed under a term, which has no ASCII punctuation."""
    if dialect == "sqlite":
        return (TEXTS.c.id == _FTS5.c.rowid) & _FTS5.c[_NAME].match(f'"{term.word}"{"*" * term.is_prefix}')
    query = f"'{term.word}'{':*' * term.is_prefix}"
    words = func.array_to_tsvector(func.string_to_array(TEXTS.c.words, literal_column("' '")))
    return words.bool_op("@@")(cast(query, TSQUERY))


def create_index(connection: Connection) -> None:
    """Create the index, and fill it from the table's existing rows."""
    for statement in _CREATE[connection.dialect.name]:
        connection.exec_driver_sql(statement)


def drop_index(connection: Connection) -> None:
    """Drop the index, and the triggers that update it."""
    is_sqlite = connection.dialect.name == "sqlite"
    for trigger in ("insert", "update", "delete") if is_sqlite else ():
        connection.exec_driver_sql(f"DROP TRIGGER {_NAME}_{trigger}")
    connection.exec_driver_sql(f"DROP {'TABLE' if is_sqlite else 'INDEX'} {_NAME}")


def is_part_of_index(name: str | None) -> bool:
    """Return whether a table or index is part of the full-text index."""
    return (name or "").startswith(_NAME)
