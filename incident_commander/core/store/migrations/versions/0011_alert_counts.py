"""Extend an index, so that counting an incident's firing alerts needs only the index."""

from alembic import op

revision = "0011"
down_revision = "0010"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the status column to the index of alerts by incident."""
    op.create_index("ix_alerts_incident_id_status", "alerts", ["incident_id", "status"])
    op.drop_index("ix_alerts_incident_id", table_name="alerts")


def downgrade() -> None:
    """Restore the earlier index."""
    op.create_index("ix_alerts_incident_id", "alerts", ["incident_id"])
    op.drop_index("ix_alerts_incident_id_status", table_name="alerts")
