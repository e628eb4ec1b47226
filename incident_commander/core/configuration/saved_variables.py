"""Stores the settings that `config apply` has saved. A variable takes precedence over each of them."""

from pydantic import JsonValue

from ..files.sections import SECTIONS
from ..store.encrypted import EncryptedKey
from .saved_value import SavedValue

UNSAVED_SETTINGS = frozenset(
    {
        *("data_dir", "cache_dir", "recordings_dir", "database_url", "workflow_database_url", "worker_slot"),
        *("secret_key", "operator_token", "api_token"),
        *("host", "port", "public_url", "backend_url", "allowed_origins", "trusted_proxies"),
        *("notify_file", *(section.setting for section in SECTIONS.values())),
    }
)
"""The settings that are needed before the database can be read, and those that name the file of a section."""

SAVED_VARIABLES = SavedValue(
    "saved settings",
    EncryptedKey("saved/variables", dict[str, JsonValue]),
    "settings",
    "The settings from the configuration file cannot be decrypted. Restore the installation's key before a restart.",
    keeps_last_good=True,
)
"""The saved settings by their names, with secrets as plain text."""
