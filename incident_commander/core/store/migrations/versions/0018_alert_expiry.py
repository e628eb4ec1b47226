"""Add an expiry time for unresolved alerts, and a key that matches a resolution to an alert whose fields differ."""

import sqlalchemy as sa

from alembic import op

revision = "0018"
down_revision = "0017"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns. They are empty for stored alerts, which therefore do not expire."""
    op.add_column("alerts", sa.Column("expires_at", sa.DateTime(timezone=True), nullable=True))
    op.add_column("alerts", sa.Column("likeness", sa.String(), nullable=True))
    op.create_index("ix_alerts_expires_at", "alerts", ["expires_at"])
    op.create_index("ix_alerts_likeness", "alerts", ["likeness"])


def downgrade() -> None:
    """Drop the columns."""
    for column in ("likeness", "expires_at"):
        op.drop_index(f"ix_alerts_{column}", "alerts")
        op.drop_column("alerts", column)
