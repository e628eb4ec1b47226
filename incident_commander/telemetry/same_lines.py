"""Recognises the log lines that another source has too, although it may keep their headers and stamp them later."""

from collections.abc import Iterable, Sequence

from incident_commander.core.telemetry import LogRecord

MAX_COMPARED_WORDS = 6
"""How many words at the end of a message's first line are compared. A header changes only its beginning."""
PERIOD_SECONDS = 3
"""Lines count as written at the same time if they are in the same period of this length, or in adjacent ones."""


def remove_known_records(records: Sequence[LogRecord], known: Iterable[LogRecord]) -> list[LogRecord]:
    """Return the records that are not among the known ones."""
    services = {each.service for each in records}
    endings: set[tuple[str, int, tuple[str, ...]]] = set()
    for each in known:
        if each.service in services:
            words = _last_words(each)
            endings.update((each.service, _period(each), words[first:]) for first in range(len(words)))
    if not endings:
        return list(records)

    def is_known(record: LogRecord) -> bool:
        words, period = _last_words(record), _period(record)
        return any((record.service, period + step, words) in endings for step in (-1, 0, 1))

    return [each for each in records if not is_known(each)]


def _last_words(record: LogRecord) -> tuple[str, ...]:
    words = record.message.partition("\n")[0].rsplit(None, MAX_COMPARED_WORDS)[-MAX_COMPARED_WORDS:]
    has_tag = len(words) > 1 and words[0].endswith(":")
    return tuple(words[1:] if has_tag else words)


def _period(record: LogRecord) -> int:
    return int(record.at.timestamp() // PERIOD_SECONDS)
