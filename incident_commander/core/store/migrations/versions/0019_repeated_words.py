"""Add the labels of alerts to the full-text index, and remove the words that an incident's alerts repeat."""

import sqlalchemy as sa
from pydantic_core import from_json

from alembic import op
from incident_commander.core.store.search.index import create_index, drop_index
from incident_commander.core.store.search.indexed_words import IndexedWords
from incident_commander.core.store.search.words import list_label_words

revision = "0019"
down_revision = "0018"
branch_labels = None
depends_on = None

_ROWS_AT_ONCE = 1000
_TEXTS = sa.table("search_texts", *map(sa.column, ("id", "incident_id", "source", "words", "repeated_words")))
_ALERTS = sa.table("alerts", *map(sa.column, ("incident_id", "fingerprint", "document")))


def upgrade() -> None:
    """Rewrite each row, and build the index again."""
    connection, indexed = op.get_bind(), IndexedWords()
    drop_index(connection)
    op.add_column("search_texts", sa.Column("repeated_words", sa.Text(), nullable=False, server_default=""))
    is_alert = (_ALERTS.c.incident_id == _TEXTS.c.incident_id) & (_ALERTS.c.fingerprint == _TEXTS.c.source)
    alert = sa.select(_ALERTS.c.document).where(is_alert).scalar_subquery()
    query = sa.select(_TEXTS.c.id, _TEXTS.c.incident_id, _TEXTS.c.words, alert).order_by(_TEXTS.c.id)
    rewrite, last = sa.update(_TEXTS).where(_TEXTS.c.id == sa.bindparam("row")), 0
    while batch := connection.execute(query.where(_TEXTS.c.id > last).limit(_ROWS_AT_ONCE)).all():
        rows = [
            {"row": row, **indexed.columns(incident, words, list_label_words(from_json(document or "{}")))}
            for row, incident, words, document in batch
        ]
        connection.execute(rewrite, rows)
        last = batch[-1].id
    create_index(connection)


def downgrade() -> None:
    """Index all words of each row again."""
    op.execute(sa.delete(_TEXTS).where(_TEXTS.c.source == ""))
    op.execute("UPDATE search_texts SET words = trim(words || ' ' || repeated_words)")
    op.drop_column("search_texts", "repeated_words")
