"""Add an index on the alerts of a service, and store the reason for grouping an alert only in the ledger.

Before this revision, an incident's document also held the reasons for all its alerts. In an alert storm, each new alert
therefore rewrote all earlier reasons.
"""

import json
from collections.abc import Callable

import sqlalchemy as sa

from alembic import op

revision = "0003"
down_revision = "0002"
branch_labels = None
depends_on = None

_INCIDENTS = sa.table("incidents", sa.column("id", sa.String()), sa.column("document", sa.Text()))


def upgrade() -> None:
    """Add the index and remove the reasons from the documents."""
    op.create_index("ix_alerts_service_starts_at", "alerts", ["service", "starts_at"])
    _rewrite(lambda document: document.pop("groupings", None))


def downgrade() -> None:
    """Drop the index and add an empty list to the documents; the reasons are in the ledger."""
    op.drop_index("ix_alerts_service_starts_at", table_name="alerts")
    _rewrite(lambda document: document.setdefault("groupings", []))


def _rewrite(change: Callable[[dict[str, object]], object]) -> None:
    connection = op.get_bind()
    for row in connection.execute(sa.select(_INCIDENTS)).all():
        document = json.loads(row.document)
        change(document)
        connection.execute(sa.update(_INCIDENTS).where(_INCIDENTS.c.id == row.id).values(document=json.dumps(document)))
