"""Add the totals of days that a team, a limited role and the tables of Insights need."""

import sqlalchemy as sa

from alembic import op

revision = "0024"
down_revision = "0023"
branch_labels = None
depends_on = None

_COLUMNS = ("by_audience", "responses", "follow_ups", "figures")


def upgrade() -> None:
    """Add them, and mark all days as outdated, so that the leader fills them from the facts of incidents."""
    for name in _COLUMNS:
        op.add_column("day_totals", sa.Column(name, sa.Text(), nullable=True))
    op.execute("UPDATE day_totals SET document = NULL")


def downgrade() -> None:
    """Drop them."""
    for name in _COLUMNS:
        op.drop_column("day_totals", name)
    op.execute("UPDATE day_totals SET document = NULL")
