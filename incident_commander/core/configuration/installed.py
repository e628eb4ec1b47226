"""Reads the settings of an installation before its database is open: the variables, and what is saved."""

import sys
from collections.abc import Callable

from cryptography.fernet import InvalidToken
from pydantic import JsonValue

from ..settings import AppliedSettings, BadSettings, Settings, read_settings
from ..store import DatabaseUnusable, LedgerKeyUnusable, UnsupportedDatabase
from ..store.encrypted import EncryptedKey
from ..store.upkeep.before_start import read_value_document
from .saved_variables import SAVED_VARIABLES, UNSAVED_SETTINGS
from .secret_key import load_ledger_key
from .stored import KEYS_FOR_ACTIONS, KEYS_FOR_READING, SECTION_TEXTS, SavedSections


def read_installed_settings(read: Callable[[AppliedSettings | None], Settings] = read_settings) -> Settings:
    """Return the settings that a server would use now, for a command. Nothing is created or migrated.

    If what is saved cannot be read, this prints a warning and returns the variables alone, so that a command can
    still report or repair the problem.

    Args:
        read: Reads the variables, and takes the saved values of the settings that no variable sets.

    Raises:
        BadSettings: A setting is invalid.
    """
    variables = read(None)
    try:
        saved = load_saved_variables(variables)
        texts = _load_value(variables, SECTION_TEXTS)
        keys = _load_value(variables, KEYS_FOR_READING)
        keys_for_actions = _load_value(variables, KEYS_FOR_ACTIONS)
    except UnsupportedDatabase:
        return variables  # Nothing can have been saved there.
    except (DatabaseUnusable, LedgerKeyUnusable, BadSettings) as error:
        sys.stderr.write(f"The saved configuration is not used, because {error}\n")
        return variables
    sections = SavedSections(texts=texts or {}, keys=keys or {}, keys_for_actions=keys_for_actions or {})
    return sections.apply_to(read(saved) if saved else variables)


def load_saved_variables(settings: Settings) -> dict[str, JsonValue]:
    """Return the settings that `config apply` has saved. Raises DatabaseUnusable, LedgerKeyUnusable or BadSettings."""
    saved = _load_value(settings, SAVED_VARIABLES.key)
    return {name: value for name, value in (saved or {}).items() if name not in UNSAVED_SETTINGS}


def _load_value[T](settings: Settings, key: EncryptedKey[T]) -> T | None:
    document = read_value_document(settings.resolved_database_url(), key.stored)
    if document is None:
        return None
    ledger_key = load_ledger_key(settings)
    try:
        return key.content.validate_json(ledger_key.cipher.decrypt(key.stored.parse(document).encrypted))
    except InvalidToken, ValueError:  # The error of a parser can quote a secret.
        raise LedgerKeyUnusable(
            "the saved configuration cannot be decrypted; restore the installation's key, or set the IC_SECRET_KEY "
            "that the other workers have"
        ) from None
