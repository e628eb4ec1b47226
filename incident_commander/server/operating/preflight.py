"""Checks the configuration before `up` or `worker` starts, and for `doctor`. The checks do not create anything."""

import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path

from incident_commander.core.access import find_token_source, require_safe_bind
from incident_commander.core.access.identity import load_group_roles
from incident_commander.core.access.senders import SenderAuthenticator
from incident_commander.core.configuration.doubtful_values import list_doubtful_values
from incident_commander.core.configuration.secret_key import LEDGER_FILE, derive_ledger_key
from incident_commander.core.files.env_file import find_invalid_env_lines, read_env_file
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.files.toml import TomlError, TomlFile
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.core.utilities.network import describe_network_problems

from .data_folder import require_writable
from .parts import PARTS


def require_startable(settings: Settings, host: str) -> None:
    """Check the database, the key and the access settings of a server on `host`. Raises the first error."""
    for check in _ESSENTIAL_CHECKS.values():
        check(settings.model_copy(update={"host": host}))


def describe_ignored_settings() -> Iterator[str]:
    """Describe each variable, and each line of `.env`, that has no effect. Secrets are never shown."""
    yield from describe_network_problems()
    file = Path(".env")
    places = dict.fromkeys(os.environ, "the environment")
    if file.is_file():
        places |= dict.fromkeys(read_env_file(file), ".env")
        yield from (f"line {line} of .env is not NAME=value and is ignored" for line in find_invalid_env_lines(file))
    for name, place in sorted(places.items()):
        field = name.lower().removeprefix("ic_")
        if field != name.lower() and field not in Settings.model_fields:
            (nearest,) = get_close_matches(field, Settings.model_fields, 1, cutoff=0)
            yield f"{name} in {place} is not a setting and is ignored; the nearest is IC_{nearest.upper()}"
        elif name.upper().startswith("REFLEX_") and name.upper() not in os.environ:
            yield f"{name} in {place} is ignored; Reflex reads {name.upper()} only from the environment, so export it"


def describe_doubtful_settings(settings: Settings) -> list[str]:
    """Return a warning for each doubtful value in the settings and their files. Secrets are never shown."""
    tables = {"settings": {name: getattr(settings, name) for name in Settings.model_fields}}
    for name in SECTIONS:
        with suppress(TomlError):  # The costs are not TOML, and a broken file is reported by its part.
            if file := settings.find_file(name):
                tables[name] = TomlFile.read(file).content
    return list_doubtful_values(tables)


def _database(settings: Settings) -> None:
    for url in (settings.database_url, settings.workflow_database_url):
        if url and (file := find_sqlite_file(url)):
            require_writable(file.parent, "the folder in the database's URL")


def _secret_key(settings: Settings) -> None:
    given, file = derive_ledger_key(settings), settings.keys_dir / LEDGER_FILE
    if given is not None and file.exists() and given.fingerprint != given.load(file).fingerprint:
        raise BadSettings(
            f"IC_SECRET_KEY does not match the keys in {settings.keys_dir}; "
            "set it to what `incident-commander secret-key` prints"
        )


def _people(settings: Settings) -> None:
    load_group_roles(settings)
    SenderAuthenticator(settings.alert_secrets)
    if settings.oidc_issuer:
        from incident_commander.core.access.oidc import OidcProvider

        OidcProvider(settings)


def _operator_token(settings: Settings) -> None:
    require_safe_bind(settings.host, find_token_source(settings.operator_token, settings.keys_dir))


_ESSENTIAL_CHECKS: dict[str, Callable[[Settings], object]] = {
    "data": lambda settings: require_writable(settings.data_dir, "IC_DATA_DIR"),
    "database": _database,
    "secret key": _secret_key,
    "access": _people,
    "operator token": _operator_token,
}
CHECKS = _ESSENTIAL_CHECKS | {part.name: part.require_usable for part in PARTS}
"""Everything that must pass before the first start, by name."""
