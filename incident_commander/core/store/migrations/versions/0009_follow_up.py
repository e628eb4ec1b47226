"""Reopen escalated real incidents whose alerts still fire, so that they are followed up again."""

import json

import sqlalchemy as sa

from alembic import op

revision = "0009"
down_revision = "0008"
branch_labels = None
depends_on = None

_incidents = sa.table(
    "incidents",
    sa.column("id", sa.String),
    sa.column("status", sa.String),
    sa.column("practice_run", sa.String),
    sa.column("ended_at", sa.DateTime(timezone=True)),
    sa.column("document", sa.Text),
)
_alerts = sa.table("alerts", sa.column("incident_id", sa.String), sa.column("status", sa.String))


def upgrade() -> None:
    """Remove the end time of these incidents."""
    connection = op.get_bind()
    firing = sa.select(_alerts.c.incident_id).where(_alerts.c.status == "firing", _alerts.c.incident_id.is_not(None))
    handed_over = sa.select(_incidents.c.id, _incidents.c.document).where(
        _incidents.c.status == "escalated",
        _incidents.c.practice_run.is_(None),
        _incidents.c.ended_at.is_not(None),
        _incidents.c.id.in_(firing),
    )
    for id, document in connection.execute(handed_over).all():
        going_on = json.dumps({**json.loads(document), "ended_at": None}, ensure_ascii=False, separators=(",", ":"))
        connection.execute(_incidents.update().where(_incidents.c.id == id).values(ended_at=None, document=going_on))


def downgrade() -> None:
    """Leave the incidents open. The previous version resumes and ends them."""
