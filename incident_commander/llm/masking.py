"""Gives numbered placeholders to what the redactor finds in a text for a service, and restores them in the answer.

Logs and alerts are already masked. This covers the rest, such as people's questions, runbooks and authors' addresses.
"""

from collections.abc import Mapping

from incident_commander.core.privacy.redaction import PLACEHOLDER, redact_text, restore_redacted_values

_MIN_HIDDEN_VALUE_LENGTH = 8
"""The minimum length of a value that `hide` searches for. Shorter values could match ordinary words and numbers."""


class Masks:
    """The placeholders of one conversation; the same value always has the same placeholder."""

    def __init__(self) -> None:
        self._placeholders: dict[str, str] = {}
        self._counts: dict[str, int] = {}
        self._taken: set[str] = set()

    @property
    def undone(self) -> Mapping[str, str]:
        """The original value that each placeholder stands for."""
        return {placeholder: value for value, placeholder in self._placeholders.items()}

    def reserve(self, masked: str) -> None:
        """Make sure that the placeholders in a text are not given to any other value."""
        self._taken.update(PLACEHOLDER.findall(masked))

    def mask(self, text: str) -> str:
        """Replace the secrets and personal data in a text with placeholders such as `[EMAIL_1]`."""
        self.reserve(text)
        return redact_text(text, self._placeholder)

    def hide(self, text: str) -> str:
        """Mask a text, and also replace any value that was masked earlier, wherever it appears."""
        text = self.mask(text)
        for value, placeholder in self._placeholders.items():
            if len(value) >= _MIN_HIDDEN_VALUE_LENGTH:
                text = text.replace(value, placeholder)
        return text

    def unmask(self, text: str) -> str:
        """Replace this conversation's placeholders with their values, for display.

        Other placeholders are left unchanged.
        """
        return restore_redacted_values(text, self.undone)

    def unmask_contacts(self, text: str) -> str:
        """Restore only the email addresses and phone numbers in a text. The placeholder of a secret always stays."""
        contacts = {key: value for key, value in self.undone.items() if key.startswith(("[EMAIL_", "[PHONE_"))}
        return restore_redacted_values(text, contacts)

    def _placeholder(self, kind: str, value: str) -> str:
        if value not in self._placeholders:
            placeholder = ""
            while not placeholder or placeholder in self._taken:
                self._counts[kind] = self._counts.get(kind, 0) + 1
                placeholder = f"[{kind}_{self._counts[kind]}]"
            self._placeholders[value] = placeholder
        return self._placeholders[value]
