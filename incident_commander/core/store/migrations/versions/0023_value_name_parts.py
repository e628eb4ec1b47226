"""Index the parts of the names of values, so that an incident's values are found without reading all names."""

from alembic import op
from incident_commander.core.store.upkeep import derived

revision = "0023"
down_revision = "0022"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table, and fill it."""
    derived.create_name_parts(op.get_bind())


def downgrade() -> None:
    """Drop the table."""
    derived.drop_name_parts(op.get_bind())
