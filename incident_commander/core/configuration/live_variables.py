"""Reads the settings of a live section again when `.env` or the applied configuration file has changed."""

from pathlib import Path

from ..files.env_file import find_invalid_env_lines
from ..settings import BadSettings, Settings, get_setting_default, read_valid_settings
from .origins import is_fixed_until_restart
from .saved_variables import SAVED_VARIABLES, UNSAVED_SETTINGS
from .section import ConfigurationSection
from .section_files import SectionFiles


class LiveVariables:
    """The present values of a live section's settings.

    Attributes:
        settings: The settings of the start, with those values. An invalid value is replaced by its default.
        problem: What is wrong with the invalid values, or an empty string.
    """

    def __init__(self, section: ConfigurationSection, settings: Settings) -> None:
        self.settings, self.problem = settings, ""
        self.env_file = SectionFiles([Path(".env")])
        self._inputs: object = None
        self._names = [
            name
            for name in section.read_settings
            if getattr(settings, name) == get_setting_default(name) or not is_fixed_until_restart(name, settings)
        ]

    def look(self, saved: Settings) -> None:
        """Read the values if they may have changed, given the settings with everything that is saved. This blocks."""
        self.env_file.look(None, "")
        stored = SAVED_VARIABLES.find(saved) or {}
        applied = {name: stored[name] for name in self._names if name in stored and name not in UNSAVED_SETTINGS}
        if self.env_file.is_settling or self._inputs == (applied, self.env_file.settled):
            return
        self._inputs = applied, self.env_file.settled
        try:
            present, invalid = read_valid_settings(applied)
        except BadSettings:
            return  # Nothing is known of the new values. The section `settings` reports the unreadable file.
        is_unset = any(self.settings.is_given(name) and not present.is_given(name) for name in self._names)
        if is_unset and Path(".env").is_file() and (lines := find_invalid_env_lines(Path(".env"))):
            # The variable is probably on that line.
            self.problem = f"Line {lines[0]} of .env is not NAME=value, or has an unclosed quotation mark"
            return
        self.settings = self.settings.with_values_of(present, self._names)
        self.problem = "; ".join(invalid[name] for name in self._names if name in invalid)
