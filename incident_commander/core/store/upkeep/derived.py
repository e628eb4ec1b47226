"""Creates the tables and indexes that the database derives from other tables by itself.

They stay right whichever program writes the rows, including a worker of an earlier version and a restore.
"""

from sqlalchemy import Connection, Integer, Text, column, table

from ..search.index import is_part_of_index

_COUNTS, _NAME_INDEX, _PARTS = "ended_counts", "ix_named_values_bytewise", "value_name_parts"
_KEYS = "practice_run", "status", "severity", "environment", "services"
ENDED_COUNTS = table(_COUNTS, *(column(name, Text) for name in _KEYS), column("incidents", Integer))
"""The number of ended incidents for each combination of the columns by which lists are filtered.

`practice_run` is empty for real incidents, and `demo` for those of any demo run. Fixes of risks are not counted.
"""

_KEY = ", ".join(_KEYS)
_KEY_OF = "CASE WHEN {0}.practice_run IS NULL THEN '' ELSE 'demo' END, " + ", ".join(
    f"{{0}}.{key}" for key in _KEYS[1:]
)
_IS_COUNTED = "{0}.ended_at IS NOT NULL AND substr({0}.id, 1, 4) <> 'fix-'"
_IS_ITS_ROW = f"{_IS_COUNTED} AND ({_KEY}) = ({_KEY_OF})"
_ADD = (
    f"INSERT INTO {_COUNTS} SELECT {_KEY_OF}, 0 "
    f"WHERE {_IS_COUNTED} AND NOT EXISTS (SELECT 1 FROM {_COUNTS} WHERE {_IS_ITS_ROW}); "
    f"UPDATE {_COUNTS} SET incidents = incidents + 1 WHERE {_IS_ITS_ROW};"
).format("NEW")
_SUBTRACT = (
    f"UPDATE {_COUNTS} SET incidents = incidents - 1 WHERE {_IS_ITS_ROW}; "
    f"DELETE FROM {_COUNTS} WHERE incidents = 0 AND {_IS_ITS_ROW};"
).format("OLD")
_NEW_HAS_ENDED, _OLD_HAS_ENDED = "NEW.ended_at IS NOT NULL", "OLD.ended_at IS NOT NULL"
_TRIGGERS = {
    "insert": (_NEW_HAS_ENDED, _ADD),
    "update": (f"{_OLD_HAS_ENDED} OR {_NEW_HAS_ENDED}", f"{_SUBTRACT} {_ADD}"),
    "delete": (_OLD_HAS_ENDED, _SUBTRACT),
}

NAME_PARTS = table(_PARTS, column("part", Text), column("name", Text))
"""Each part that follows a slash in the name of a value, so that the values of an incident can be found by its ID."""

_SPLIT_NAME = {
    "sqlite": """json_each('[' || replace(json_quote({0}.name), '/', '","') || ']') AS parts""",
    "postgresql": "unnest(string_to_array({0}.name, '/')) WITH ORDINALITY AS parts (value, key)",
}
_FIRST_KEY = {"sqlite": 0, "postgresql": 1}
_MAX_PART_LENGTH = 64
"""No ID is longer, and PostgreSQL limits the size of an index entry."""


def is_derived(name: str | None) -> bool:
    """Return whether the database derives a table or an index by itself. Backups and schema comparisons skip these."""
    return name in (_COUNTS, _NAME_INDEX, _PARTS) or is_part_of_index(name)


def create_ended_counts(connection: Connection) -> None:
    """Create ENDED_COUNTS with its triggers, and count the existing incidents."""
    columns = ", ".join(f"{key} TEXT NOT NULL" for key in _KEYS)
    connection.exec_driver_sql(f"CREATE TABLE {_COUNTS} ({columns}, incidents INTEGER NOT NULL)")
    # PostgreSQL's usual index would refuse the long list of services that an alert storm can have.
    method = "USING hash" if connection.dialect.name == "postgresql" else ""
    connection.exec_driver_sql(f"CREATE INDEX {_COUNTS}_services ON {_COUNTS} {method} (services)")
    for change, (condition, statements) in _TRIGGERS.items():
        _create_trigger(connection, f"{_COUNTS}_{change}", f"{change} ON incidents", condition, statements)
    connection.exec_driver_sql(
        f"INSERT INTO {_COUNTS} SELECT {_KEY_OF.format('incidents')}, count(*) FROM incidents "
        f"WHERE {_IS_COUNTED.format('incidents')} GROUP BY 1, 2, 3, 4, 5"
    )


def drop_ended_counts(connection: Connection) -> None:
    """Drop ENDED_COUNTS and its triggers."""
    for change in _TRIGGERS:
        _drop_trigger(connection, f"{_COUNTS}_{change}")
    connection.exec_driver_sql(f"DROP TABLE {_COUNTS}")


def create_name_index(connection: Connection) -> None:
    """Index the names of values byte by byte, so that those with a prefix are adjacent. SQLite does so anyway."""
    if connection.dialect.name == "postgresql":
        connection.exec_driver_sql(f'CREATE INDEX {_NAME_INDEX} ON named_values (name COLLATE "C")')


def drop_name_index(connection: Connection) -> None:
    """Drop the index of `create_name_index`."""
    connection.exec_driver_sql(f"DROP INDEX IF EXISTS {_NAME_INDEX}")


def create_name_parts(connection: Connection) -> None:
    """Create NAME_PARTS with its triggers, and fill it from the existing values. A value is never renamed."""
    dialect = connection.dialect.name
    split, options = _SPLIT_NAME[dialect], "WITHOUT ROWID" if dialect == "sqlite" else ""
    connection.exec_driver_sql(f"CREATE TABLE {_PARTS} (part TEXT, name TEXT, PRIMARY KEY (part, name)) {options}")
    add = (
        f"INSERT INTO {_PARTS} SELECT parts.value, {{0}}.name FROM {{1}} {split} "
        f"WHERE parts.key > {_FIRST_KEY[dialect]} AND length(parts.value) <= {_MAX_PART_LENGTH} ON CONFLICT DO NOTHING;"
    )
    old_parts = f"SELECT parts.value FROM {split.format('OLD')}"
    # With IN, PostgreSQL may prefer to read the whole table.
    is_old_part = f"part IN ({old_parts})" if dialect == "sqlite" else f"part = ANY (ARRAY({old_parts}))"
    remove = f"DELETE FROM {_PARTS} WHERE name = OLD.name AND {is_old_part};"
    _create_trigger(connection, f"{_PARTS}_insert", "insert ON named_values", "true", add.format("NEW", ""))
    _create_trigger(connection, f"{_PARTS}_delete", "delete ON named_values", "true", remove)
    connection.exec_driver_sql(add.format("named_values", "named_values,"))


def drop_name_parts(connection: Connection) -> None:
    """Drop NAME_PARTS and its triggers."""
    for change in ("insert", "delete"):
        _drop_trigger(connection, f"{_PARTS}_{change}")
    connection.exec_driver_sql(f"DROP TABLE {_PARTS}")


def _create_trigger(connection: Connection, name: str, change: str, condition: str, statements: str) -> None:
    body = f"BEGIN {statements} END"
    if connection.dialect.name == "postgresql":
        code = f"$$ BEGIN {statements} RETURN NULL; END $$"
        connection.exec_driver_sql(f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS {code}")
        body = f"EXECUTE FUNCTION {name}()"
    connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {change} FOR EACH ROW WHEN ({condition}) {body}")


def _drop_trigger(connection: Connection, name: str) -> None:
    drop = "DROP TRIGGER {}" if connection.dialect.name == "sqlite" else "DROP FUNCTION {}() CASCADE"
    connection.exec_driver_sql(drop.format(name))
