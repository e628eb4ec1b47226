"""Record whether a call to an AI service was for an urgent incident, for which half of the budget is reserved."""

import sqlalchemy as sa

from alembic import op

revision = "0027"
down_revision = "0026"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column. Earlier calls count as not urgent."""
    op.add_column("usage", sa.Column("is_urgent", sa.Boolean(), nullable=False, server_default=sa.false()))


def downgrade() -> None:
    """Drop it."""
    op.drop_column("usage", "is_urgent")
