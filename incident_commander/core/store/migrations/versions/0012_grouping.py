"""Add the data for grouping alerts: incident grouping keys, sender statistics, and a column for incident titles."""

import json

import sqlalchemy as sa

from alembic import op

revision = "0012"
down_revision = "0011"
branch_labels = None
depends_on = None

_INCIDENTS = sa.table(
    "incidents", sa.column("id", sa.String()), sa.column("title", sa.Text()), sa.column("document", sa.Text())
)

_ALERT_FIELDS = ("namespace", "environment")
_INCIDENT_FIELDS = (*_ALERT_FIELDS, "scope", "no_news_since")


def upgrade() -> None:
    """Create the tables and copy the titles from the documents. The server adds grouping keys for open incidents."""
    op.add_column("incidents", sa.Column("title", sa.Text(), nullable=False, server_default=""))
    connection = op.get_bind()
    for row in connection.execute(sa.select(_INCIDENTS.c.id, _INCIDENTS.c.document)).all():
        title = json.loads(row.document)["title"]
        connection.execute(sa.update(_INCIDENTS).where(_INCIDENTS.c.id == row.id).values(title=title))
    op.create_index("ix_incidents_title", "incidents", ["title"])
    op.create_table(
        "incident_ties",
        sa.Column("incident_id", sa.String(), sa.ForeignKey("incidents.id"), primary_key=True),
        sa.Column("key", sa.Text(), primary_key=True),
        sa.Column("rules", sa.Text(), nullable=False),
        sa.Column("first_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("last_at", sa.DateTime(timezone=True), nullable=False),
    )
    op.create_index("ix_incident_ties_key", "incident_ties", ["key", "last_at"])
    op.create_table(
        "senders",
        sa.Column("id", sa.Text(), primary_key=True),
        sa.Column("heard_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("incidents", sa.Integer(), nullable=False),
    )
    op.create_table(
        "sender_values",
        sa.Column("sender", sa.Text(), primary_key=True),
        sa.Column("value", sa.Text(), primary_key=True),
        sa.Column("incidents", sa.Integer(), nullable=False),
    )


def downgrade() -> None:
    """Drop the tables, and remove the document fields that older versions do not recognise."""
    for table, fields in (("incidents", _INCIDENT_FIELDS), ("alerts", _ALERT_FIELDS)):
        _forget(table, fields)
    op.drop_table("sender_values")
    op.drop_table("senders")
    op.drop_table("incident_ties")
    op.drop_index("ix_incidents_title", table_name="incidents")
    op.drop_column("incidents", "title")


def _forget(table: str, fields: tuple[str, ...]) -> None:
    rows = sa.table(table, sa.column("id"), sa.column("document", sa.Text()))
    connection = op.get_bind()
    for row in connection.execute(sa.select(rows)).all():
        document = {name: value for name, value in json.loads(row.document).items() if name not in fields}
        connection.execute(sa.update(rows).where(rows.c.id == row.id).values(document=json.dumps(document)))
