"""Add the stored facts of each incident. The table starts empty, and the leader fills it from the ledger."""

import sqlalchemy as sa

from alembic import op

revision = "0021"
down_revision = "0020"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table."""
    op.create_table(
        "incident_facts",
        sa.Column("incident_id", sa.String(), primary_key=True),
        sa.Column("counted_at", sa.DateTime(timezone=True), nullable=False, index=True),
        sa.Column("document", sa.Text(), nullable=False),
    )


def downgrade() -> None:
    """Drop the table, and the note of how far it was filled."""
    op.drop_table("incident_facts")
    op.execute("DELETE FROM named_values WHERE name = 'incident facts'")
