"""Store an alert's endpoint reports in the alert's own row, so that each alert needs one row instead of two."""

import json
from datetime import datetime

import sqlalchemy as sa

from alembic import op

revision = "0010"
down_revision = "0009"
branch_labels = None
depends_on = None

_BIG = sa.BigInteger().with_variant(sa.Integer(), "sqlite")
_TIME = sa.DateTime(timezone=True)
_TIMES = ("ends_at", "first_received_at", "last_received_at")
_ALERTS = sa.table("alerts", sa.column("id", _BIG), sa.column("doors", sa.Text()))
_DOORS = sa.table(
    "alert_doors",
    sa.column("alert_id", _BIG),
    sa.column("source", sa.String()),
    sa.column("status", sa.String()),
    sa.column("ends_at", _TIME),
    sa.column("first_received_at", _TIME),
    sa.column("last_received_at", _TIME),
    sa.column("deliveries", sa.Integer()),
)


def upgrade() -> None:
    """Move the reports, and drop an index that the unique index on fingerprint and incident makes redundant."""
    op.add_column("alerts", sa.Column("doors", sa.Text(), nullable=False, server_default="[]"))
    connection = op.get_bind()
    doors: dict[int, list[dict[str, object]]] = {}
    for row in connection.execute(sa.select(_DOORS).order_by(_DOORS.c.first_received_at, _DOORS.c.source)).mappings():
        door = {name: _text(value) for name, value in row.items() if name != "alert_id"}
        doors.setdefault(row["alert_id"], []).append(door)
    if doors:
        move = sa.update(_ALERTS).where(_ALERTS.c.id == sa.bindparam("alert")).values(doors=sa.bindparam("moved"))
        connection.execute(move, [{"alert": alert, "moved": json.dumps(each)} for alert, each in doors.items()])
    op.drop_table("alert_doors")
    op.drop_index("ix_alerts_fingerprint", table_name="alerts")


def downgrade() -> None:
    """Move the reports back."""
    op.create_index("ix_alerts_fingerprint", "alerts", ["fingerprint"])
    op.create_table(
        "alert_doors",
        sa.Column("alert_id", _BIG, sa.ForeignKey("alerts.id"), primary_key=True),
        sa.Column("source", sa.String(), primary_key=True),
        sa.Column("status", sa.String(), nullable=False),
        sa.Column("ends_at", _TIME, nullable=True),
        sa.Column("first_received_at", _TIME, nullable=False),
        sa.Column("last_received_at", _TIME, nullable=False),
        sa.Column("deliveries", sa.Integer(), nullable=False),
    )
    connection = op.get_bind()
    rows = [
        {"alert_id": alert, **door, **{name: _time(door[name]) for name in _TIMES}}
        for alert, doors in connection.execute(sa.select(_ALERTS.c.id, _ALERTS.c.doors))
        for door in json.loads(doors)
    ]
    if rows:
        connection.execute(sa.insert(_DOORS), rows)
    op.drop_column("alerts", "doors")


def _text(value: object) -> object:
    """Convert a time to JSON text in UTC, and leave other values unchanged. SQLite returns times without a zone."""
    return f"{value.replace(tzinfo=None).isoformat()}Z" if isinstance(value, datetime) else value


def _time(text: str | None) -> datetime | None:
    return None if text is None else datetime.fromisoformat(text)
