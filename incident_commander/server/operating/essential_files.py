"""Checks the files that a running server has already read, but that its next start needs."""

from pathlib import Path

from incident_commander.core.access import find_token_source
from incident_commander.core.access.token import FILE as TOKEN_FILE
from incident_commander.core.configuration.secret_key import find_key_files, require_key_file
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.settings import BadSettings, Settings, read_valid_settings

_NO_RESTART = "Correct it before the server is restarted."


def _check_env_file(settings: Settings) -> None:
    """Raise BadSettings if a setting has become invalid since the server started."""
    _, invalid = read_valid_settings()
    if new := [problem for name, problem in invalid.items() if not settings.switched_off(name)]:
        raise BadSettings("; ".join(new))


ESSENTIAL_FILES = (
    ConfigurationSection("settings", (), _NO_RESTART, _check_env_file, files=lambda _: [Path(".env")]),
    ConfigurationSection("secret key", (), _NO_RESTART, require_key_file, files=find_key_files),
    ConfigurationSection(
        "operator token",
        (),
        _NO_RESTART,
        lambda settings: find_token_source(settings.operator_token, settings.keys_dir).digest(),
        files=lambda settings: [settings.keys_dir / TOKEN_FILE],
    ),
)
"""These sections are only watched. They are never switched off."""
