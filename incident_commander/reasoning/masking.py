"""Masks secrets and personal data before a text is sent to a service, and restores them in the answer."""

import re
from collections.abc import Mapping
from functools import partial

from ..domain.texts.secret_patterns import LIKELY_SECRETS, PERSONAL_DATA, SECRETS, is_card

_SHORTEST_HIDDEN = 8
"""The minimum length of a value that `hide` searches for. Shorter values could match ordinary words and numbers."""
_PLACEHOLDER = re.compile(r"\[[A-Z_]+_\d+\]")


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
        self._taken.update(_PLACEHOLDER.findall(masked))

    def mask(self, text: str) -> str:
        """Replace the secrets and personal data in a text with placeholders such as `[EMAIL_1]`."""
        self.reserve(text)
        for kind, pattern in (*SECRETS, *LIKELY_SECRETS, *PERSONAL_DATA):
            text = pattern.sub(partial(self._masked, kind), text)
        return text

    def hide(self, text: str) -> str:
        """Mask a text, and also replace any value that was masked earlier, wherever it appears."""
        text = self.mask(text)
        for value, placeholder in self._placeholders.items():
            if len(value) >= _SHORTEST_HIDDEN:
                text = text.replace(value, placeholder)
        return text

    def unmask(self, text: str) -> str:
        """Replace this conversation's placeholders with their values, for display.

        Other placeholders are left unchanged.
        """
        undone = self.undone
        return _PLACEHOLDER.sub(lambda match: undone.get(match[0], match[0]), text)

    def _masked(self, kind: str, match: re.Match[str]) -> str:
        group = "masked" if "masked" in match.re.groupindex else 0
        value = match[group]
        if kind == "CARD" and not is_card(value):
            return value
        begin, end = match.start(group) - match.start(), match.end(group) - match.start()
        return match[0][:begin] + self._placeholder(kind, value) + match[0][end:]

    def _placeholder(self, kind: str, value: str) -> str:
        if value not in self._placeholders:
            placeholder = ""
            while not placeholder or placeholder in self._taken:
                self._counts[kind] = self._counts.get(kind, 0) + 1
                placeholder = f"[{kind}_{self._counts[kind]}]"
            self._placeholders[value] = placeholder
        return self._placeholders[value]
