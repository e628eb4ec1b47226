"""Mark the data as that of version 0.8, so that earlier versions refuse to start on it. No table changes."""

revision = "0026"
down_revision = "0025"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Do nothing but raise the stored revision."""


def downgrade() -> None:
    """Do nothing but lower the stored revision."""
