"""Add an index for finding an incident's few non-alert events among thousands of alert events."""

from alembic import op

revision = "0014"
down_revision = "0013"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the index."""
    op.create_index("ix_ledger_events_incident_kind", "ledger_events", ["incident_id", "kind", "sequence"])


def downgrade() -> None:
    """Drop the index."""
    op.drop_index("ix_ledger_events_incident_kind", table_name="ledger_events")
