"""Add the columns for searching, filtering and sorting the incident list."""

import json

import sqlalchemy as sa

from alembic import op

revision = "0015"
down_revision = "0014"
branch_labels = None
depends_on = None

_TEXTS = ("severity", "environment", "services", "words", "taken_by")
_INCIDENTS = sa.table("incidents", *map(sa.column, ("id", "document", *_TEXTS)))
_EVENTS = sa.table("ledger_events", *map(sa.column, ("sequence", "incident_id", "kind", "payload")))


def upgrade() -> None:
    """Add the columns, and fill them from the documents and from the ledger's assignments."""
    for name in _TEXTS:
        op.add_column("incidents", sa.Column(name, sa.Text(), nullable=False, server_default=""))
    op.add_column("incidents", sa.Column("snoozed_until", sa.DateTime(timezone=True), nullable=True))
    op.add_column("incidents", sa.Column("public", sa.Boolean(), nullable=True))
    op.create_index("ix_incidents_public", "incidents", ["public"])
    op.create_index("ix_incidents_ended", "incidents", ["practice_run", "ended_at", "recorded_at"])
    connection, holders = op.get_bind(), _holders()
    for row in connection.execute(sa.select(_INCIDENTS.c.id, _INCIDENTS.c.document)).all():
        incident, holder = json.loads(row.document), holders.get(row.id, "")
        environment = (incident.get("environment") or "").lower()
        services = incident.get("services", ())
        filled = {
            "severity": incident.get("severity", ""),
            "environment": environment,
            "services": "\n".join(("", *services, "")).lower(),
            "words": " ".join((row.id, incident["title"], environment, holder, *services)).lower(),
            "taken_by": holder,
            "document": json.dumps(incident | {"taken_by": holder}) if holder else row.document,
        }
        connection.execute(sa.update(_INCIDENTS).where(_INCIDENTS.c.id == row.id), filled)


def _holders() -> dict[str, str]:
    unnamed = {"incident.released": "", "alert.acknowledged": "Somebody in PagerDuty"}
    events = sa.select(_EVENTS).where(_EVENTS.c.kind.in_(("incident.taken", *unnamed))).order_by(_EVENTS.c.sequence)
    return {
        event.incident_id: unnamed[event.kind] if event.kind in unnamed else json.loads(event.payload)["by"]
        for event in op.get_bind().execute(events)
    }


def downgrade() -> None:
    """Drop the columns, and remove the document fields that earlier versions reject."""
    connection, added = op.get_bind(), ("taken_by", "snoozed_until", "pinned", "held_open", "public")
    for row in connection.execute(sa.select(_INCIDENTS.c.id, _INCIDENTS.c.document)).all():
        document = json.dumps({name: value for name, value in json.loads(row.document).items() if name not in added})
        connection.execute(sa.update(_INCIDENTS).where(_INCIDENTS.c.id == row.id), {"document": document})
    for index in ("ix_incidents_public", "ix_incidents_ended"):
        op.drop_index(index, table_name="incidents")
    for name in (*_TEXTS, "snoozed_until", "public"):
        op.drop_column("incidents", name)
