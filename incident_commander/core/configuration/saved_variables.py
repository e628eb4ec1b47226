"""Stores the settings that `config apply` has saved. They apply at the next start, unless a variable sets them."""

from collections.abc import Mapping

from pydantic import JsonValue

from ..files.sections import SECTIONS
from ..store import Database, Unit
from ..store.encrypted import EncryptedKey, EncryptedValues

UNSAVED_SETTINGS = frozenset(
    {
        *("data_dir", "cache_dir", "recordings_dir", "database_url", "workflow_database_url", "worker_slot"),
        *("secret_key", "operator_token", "api_token"),
        *("host", "port", "public_url", "backend_url", "allowed_origins", "trusted_proxies"),
        *("notify_file", *(section.setting for section in SECTIONS.values())),
    }
)
"""The settings that are needed before the database can be read, and those that name the file of a section."""

SAVED_VARIABLES = EncryptedKey("saved/variables", dict[str, JsonValue])


async def read_saved_variables(database: Database, unit: Unit) -> dict[str, JsonValue]:
    """Return the saved settings by their names, with secrets as plain text. Raises Unreadable."""
    values = await EncryptedValues(database, unit).get(SAVED_VARIABLES)
    return values or {}


async def write_saved_variables(database: Database, unit: Unit, values: Mapping[str, JsonValue]) -> None:
    """Replace the saved settings."""
    await EncryptedValues(database, unit).put(SAVED_VARIABLES, dict(values) or None)
