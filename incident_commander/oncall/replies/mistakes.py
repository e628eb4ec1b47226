"""Counts the unusable replies from each number, to limit guessing and to end exchanges with an automatic responder."""

from datetime import datetime, timedelta

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey

from .sent_pages import PREFIX, Expiring

MAX_WRONG_CODES = 5
"""After this many different wrong codes within `WINDOW`, no code from that number is checked."""
MAX_EXPLANATIONS = 10
"""The number of unusable replies within `WINDOW` that get an explanation. Each one costs a text message."""
WINDOW = timedelta(hours=1)


class _Mistake(Value):
    at: UtcDatetime
    wrong_code: str


class _Stored(Expiring):
    mistakes: tuple[_Mistake, ...]


_MISTAKES = KeyFamily(PREFIX + "mistakes/{}", _Stored)


class Mistakes:
    """The recent mistakes of one number, within one write transaction."""

    def __init__(self, unit: Unit, key: ValueKey[_Stored], now: datetime, recent: tuple[_Mistake, ...]) -> None:
        self._unit, self._key, self._now, self._recent = unit, key, now, recent

    @classmethod
    async def of(cls, unit: Unit, sender: str, now: datetime) -> Mistakes:
        """Read the mistakes of a sender, which is identified by a keyed hash of its number."""
        key = _MISTAKES.of(sender)
        stored = await unit.values.get(key)
        mistakes = stored.mistakes if stored else ()
        return cls(unit, key, now, tuple(mistake for mistake in mistakes if now - mistake.at < WINDOW))

    @property
    def is_locked(self) -> bool:
        """Whether the number has sent too many wrong codes."""
        return len(self._wrong_codes) >= MAX_WRONG_CODES

    async def add(self, explanation: str, wrong_code: str = "") -> str:
        """Count a mistake. Return its explanation, or an empty string if the number has had too many."""
        is_explained = len(self._recent) < MAX_EXPLANATIONS
        if is_explained or (wrong_code and wrong_code not in self._wrong_codes):
            mistakes = (*self._recent, _Mistake(at=self._now, wrong_code=wrong_code))
            stored = _Stored(expires_at=self._now + WINDOW, mistakes=mistakes)
            await self._unit.values.put(self._key, stored)
        return explanation if is_explained else ""

    @property
    def _wrong_codes(self) -> set[str]:
        return {each.wrong_code for each in self._recent if each.wrong_code}
