"""Add the totals and indexes that keep the work of a start, an alert or a page from growing with the history."""

import sqlalchemy as sa

from alembic import op
from incident_commander.core.store.upkeep import derived

revision = "0022"
down_revision = "0021"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create them. The leader derives the facts of incidents again, and fills the totals of days from those."""
    op.create_index("ix_alerts_status_fingerprint", "alerts", ["status", "fingerprint", "id"])
    op.create_index("ix_incidents_recorded", "incidents", ["practice_run", "recorded_at"])
    op.create_table(
        "day_totals",
        sa.Column("day", sa.DateTime(timezone=True), primary_key=True),
        sa.Column("document", sa.Text(), nullable=True),
    )
    is_outdated = sa.text("document IS NULL")
    op.create_index(
        "ix_day_totals_outdated", "day_totals", ["day"], sqlite_where=is_outdated, postgresql_where=is_outdated
    )
    op.execute("DELETE FROM incident_facts")
    op.execute("DELETE FROM named_values WHERE name = 'incident facts'")
    derived.create_ended_counts(op.get_bind())
    derived.create_name_index(op.get_bind())


def downgrade() -> None:
    """Drop them."""
    derived.drop_name_index(op.get_bind())
    derived.drop_ended_counts(op.get_bind())
    op.drop_table("day_totals")
    op.drop_index("ix_incidents_recorded", table_name="incidents")
    op.drop_index("ix_alerts_status_fingerprint", table_name="alerts")
