"""Moves an installation's tables on PostgreSQL to another schema, to make room for a restore without deleting them."""

from collections.abc import Iterable

from sqlalchemy import Connection, bindparam, inspect, text

from ..migrations import METADATA
from .derived import is_derived

_TRIGGER_FUNCTIONS = text(
    "SELECT DISTINCT tgfoid::regprocedure::text FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid "
    "WHERE NOT tgisinternal AND relname IN :tables AND pg_table_is_visible(tgrelid)"
).bindparams(bindparam("tables", expanding=True))


def move_tables(connection: Connection, schema: str) -> bool:
    """Move our tables and their triggers to a new schema, and return whether there were any."""
    own = {*METADATA.tables, "alembic_version"}
    tables = [name for name in inspect(connection).get_table_names() if name in own or is_derived(name)]
    if not tables:
        return False
    quote = connection.dialect.identifier_preparer.quote
    connection.exec_driver_sql(f"CREATE SCHEMA {quote(schema)}")
    for function in connection.scalars(_TRIGGER_FUNCTIONS, {"tables": tables}).all():
        connection.exec_driver_sql(f"ALTER FUNCTION {function} SET SCHEMA {quote(schema)}")
    for table in tables:
        connection.exec_driver_sql(f"ALTER TABLE {quote(table)} SET SCHEMA {quote(schema)}")
    return True


def move_workflows(connection: Connection, schemas: Iterable[str], prefix: str) -> None:
    """Rename the workflow engine's schemas, so that no workflow of the replaced database is resumed."""
    quote = connection.dialect.identifier_preparer.quote
    for schema in schemas:
        if inspect(connection).has_schema(schema):
            connection.exec_driver_sql(f"ALTER SCHEMA {quote(schema)} RENAME TO {quote(f'{prefix}_{schema}')}")
