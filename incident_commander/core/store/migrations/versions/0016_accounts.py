"""Add accounts, and their sessions, API tokens and invitations."""

import sqlalchemy as sa

from alembic import op

revision = "0016"
down_revision = "0015"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the tables."""
    op.create_table(
        "accounts", sa.Column("key", sa.String(), primary_key=True), sa.Column("document", sa.Text(), nullable=False)
    )
    op.create_table(
        "credentials",
        sa.Column("digest", sa.String(), primary_key=True),
        sa.Column("account", sa.String(), nullable=False, index=True),
        sa.Column("expires_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("document", sa.Text(), nullable=False),
    )


def downgrade() -> None:
    """Drop the tables."""
    op.drop_table("credentials")
    op.drop_table("accounts")
