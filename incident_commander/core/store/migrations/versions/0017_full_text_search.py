"""Add the full-text index over alerts and notes, and remove the accents from the searchable titles."""

import json
from collections.abc import Callable, Iterator

import sqlalchemy as sa

from alembic import op
from incident_commander.core.store.search.index import create_index, drop_index
from incident_commander.core.store.search.words import build_index_text, fold_case_and_accents, list_searchable_texts

revision = "0017"
down_revision = "0016"
branch_labels = None
depends_on = None

_ROWS_AT_ONCE = 1000
_INCIDENTS = sa.table("incidents", *map(sa.column, ("id", "words", "document")))
_ALERTS = sa.table("alerts", *map(sa.column, ("id", "incident_id", "fingerprint", "name", "service", "document")))
_EVENTS = sa.table("ledger_events", *map(sa.column, ("sequence", "incident_id", "kind", "payload")))


def upgrade() -> None:
    """Create the table, fill it from the stored alerts and notes, and index it."""
    texts = op.create_table(
        "search_texts",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True, autoincrement=True),
        sa.Column("incident_id", sa.Text(), nullable=False),
        sa.Column("source", sa.Text(), nullable=False),
        sa.Column("words", sa.Text(), nullable=False),
    )
    connection = op.get_bind()
    for batch in _batches(sa.select(_ALERTS).where(_ALERTS.c.incident_id.is_not(None))):
        rows = [(row["incident_id"], row["fingerprint"], _alert_words(row)) for row in batch]
        connection.execute(texts.insert(), [_text(*row) for row in rows])
    for batch in _batches(sa.select(_EVENTS).where(_EVENTS.c.kind == "incident.noted")):
        rows = [(row["incident_id"], f"note/{row['sequence']}", _note_words(row["payload"])) for row in batch]
        connection.execute(texts.insert(), [_text(*row) for row in rows])
    op.create_index("ix_search_texts_source", "search_texts", ["incident_id", "source"])
    create_index(connection)
    _rewrite_titles(fold_case_and_accents)


def downgrade() -> None:
    """Drop the index and its table, and restore the accents."""
    drop_index(op.get_bind())
    op.drop_table("search_texts")
    _rewrite_titles(str.lower)


def _rewrite_titles(normalised: Callable[[str], str]) -> None:
    for batch in _batches(sa.select(_INCIDENTS)):
        for row in batch:
            incident = json.loads(row["document"])
            names = (incident.get(name) or "" for name in ("title", "environment", "taken_by"))
            words = normalised(" ".join((row["id"], *names, *incident.get("services", ()))))
            if words != row["words"]:
                op.execute(sa.update(_INCIDENTS).where(_INCIDENTS.c.id == row["id"]).values(words=words))


def _batches(query: sa.Select[*tuple[object, ...]]) -> Iterator[list[sa.RowMapping]]:
    """Yield the rows of a query in batches, ordered by the first column."""
    key = query.selected_columns[0]
    rest = query = query.order_by(key).limit(_ROWS_AT_ONCE)
    while batch := list(op.get_bind().execute(rest).mappings()):
        yield batch
        rest = query.where(key > batch[-1][key.name])


def _text(incident_id: str, source: str, words: str) -> dict[str, str]:
    return {"incident_id": incident_id, "source": source, "words": words}


def _alert_words(row: sa.RowMapping) -> str:
    alert = json.loads(row["document"])
    return build_index_text(
        list_searchable_texts(row["name"], row["service"], alert.get("labels", {}), alert.get("annotations", {}))
    )


def _note_words(payload: str) -> str:
    return build_index_text([json.loads(payload).get("text", "")])
