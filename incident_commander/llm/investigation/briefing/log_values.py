"""Finds the values that differ between the lines of a group, such as hosts, paths and durations."""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice, pairwise

from incident_commander.core.telemetry import LogRecord
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.llm.masking import Masks

from .log_groups import SimilarLogLines

_WORD = re.compile(r"""[^\s"'(),;\[\]{}<>?&]+""")
_NUMBER = re.compile(r"(?:[\w.]+=)?(\d{1,9}(?:\.\d+)?)[a-zµ]{0,3}")
_NO_CATEGORY = re.compile(
    r"\d\d:\d\d:\d\d|^\d{4}-\d\d-\d\d|^(?:[\w.]+=)?\d+\.\d+[a-zµ]{0,3}$|^\d?$|^[\d+-]*/[\d/+-]*$|^\W+$"
)
"""Matches the words that are not worth counting: times, dates, measurements, punctuation and single digits."""
_MAX_READ_CHARACTERS, _MAX_VALUE_LENGTH, _MAX_VALUES = 600, 70, 4
_MIN_SHARE = 0.15
"""A value is shown if this share of the lines before or since the onset has it. Rarer values are mostly IDs."""
_MIN_LINES_OF_ID = 3
"""A word with digits is shown only if this many lines have it, because one request often writes two lines."""
_MIN_SHIFT = 0.3
"""A value has shifted if its share of the lines changed by this much at the onset."""
_MIN_STANDARD_ERRORS = 4.0
"""The change must also be this many standard errors, because a group has many values that could shift by chance."""
_MIN_LINES_TO_COMPARE = 10
"""With fewer lines before or since the onset, shares and medians differ by chance."""
_MIN_FACTOR = 3.0
"""A number has shifted if its median is this many times larger or smaller since the onset."""


@dataclass(frozen=True, slots=True)
class Difference:
    """A value that differs between the lines of a group.

    Attributes:
        text: The value, and how it compares before and since the onset.
        words: The words of the lines that `text` quotes.
    """

    text: str
    words: tuple[str, ...]
    has_shifted: bool


def find_log_differences(group: SimilarLogLines) -> list[Difference]:
    """Return the most telling values that differ within a group, those that shifted at the onset first."""
    texts = [_text(each) for each in group.lines]
    if len(set(texts)) == 1:
        return []
    words = [_words(each) for each in texts]

    def is_public(word: str) -> bool:
        """A secret is recognised by the words around it, so it would not be masked once it stands alone."""
        having = [text for text, own in zip(texts, words, strict=True) if word in own]
        return all(word in Masks().mask(each) for each in {having[0], having[-1]})

    numbers = (each for each in _shifted_numbers(words, group.before) if all(map(is_public, each.words)))
    counted = (each for each in _counted_values(words, group.before) if all(map(is_public, each.words)))
    found = [*islice(numbers, _MAX_VALUES // 2)]
    found += islice(counted, _MAX_VALUES - len(found))
    return found


def format_log_differences(group: SimilarLogLines, found: Sequence[Difference]) -> list[str]:
    """Return the line that follows a group's own line, or no line if nothing differs."""
    return (
        [f"{group.service}: Those lines differ, for example: {'; '.join(each.text for each in found)}"] if found else []
    )


def _text(line: LogRecord) -> str:
    return " ".join((line.message, *map("=".join, line.attributes)))


def _words(text: str) -> list[str]:
    """Return the whole words at the beginning of a text."""
    words = _WORD.findall(text[:_MAX_READ_CHARACTERS])
    return words[:-1] if len(text) > _MAX_READ_CHARACTERS else words


def _counted_values(words: Sequence[Sequence[str]], before: int) -> Iterator[Difference]:
    """Yield the frequent words that some lines lack. Of words that always appear together, one is enough."""
    since = len(words) - before
    early, late = (Counter(word for line in part for word in set(line)) for part in (words[:before], words[before:]))

    def shares(word: str) -> tuple[float, float]:
        return early[word] / max(1, before), late[word] / max(1, since)

    def has_shifted(word: str) -> bool:
        if min(before, since) < _MIN_LINES_TO_COMPARE:
            return False
        share = (early[word] + late[word]) / len(words)
        standard_error = math.sqrt(share * (1 - share) * (1 / before + 1 / since))
        return abs(shares(word)[1] - shares(word)[0]) >= max(_MIN_SHIFT, _MIN_STANDARD_ERRORS * standard_error)

    def is_telling(word: str) -> bool:
        count, may_be_id = early[word] + late[word], any(map(str.isdigit, word))
        is_frequent = max(shares(word)) >= _MIN_SHARE and count >= (_MIN_LINES_OF_ID if may_be_id else 2)
        return is_frequent and count < len(words) and not _NO_CATEGORY.search(word)

    def rank(word: str) -> tuple[object, ...]:
        return not has_shifted(word), -late[word], -early[word], -len(word), word

    covered: set[tuple[bool, ...]] = set()
    for word in sorted(filter(is_telling, early.keys() | late.keys()), key=rank):
        if (lines := tuple(word in line for line in words)) not in covered:
            covered.add(lines)
            text = f"{shorten_text(word, _MAX_VALUE_LENGTH, '...')} in {early[word]} before and {late[word]} since"
            yield Difference(text, (word,), has_shifted(word))


def _shifted_numbers(words: Sequence[Sequence[str]], before: int) -> Iterator[Difference]:
    places: defaultdict[tuple[int, int], tuple[list[tuple[float, str]], ...]] = defaultdict(lambda: ([], []))
    for index, line in enumerate(words):
        for place, word in enumerate(line):
            if number := _NUMBER.fullmatch(word):
                places[len(line), place][index >= before].append((float(number[1]), word))
    for early, late in places.values():
        is_typical = 2 * len(late) >= len(words) - before and min(len(early), len(late)) >= _MIN_LINES_TO_COMPARE
        if is_typical and not _is_counter([value for value, _ in (*early, *late)]):
            usual, now = sorted(early), sorted(late)
            if _is_far_below(usual, now) or _is_far_below(now, usual):
                old, new = usual[len(usual) // 2][1], now[len(now) // 2][1]
                yield Difference(f"a number whose median is {old} before and {new} since", (old, new), has_shifted=True)


def _is_far_below(low: Sequence[tuple[float, str]], high: Sequence[tuple[float, str]]) -> bool:
    """Return whether the medians of two sorted lists are far apart, and their middle halves do not overlap."""
    is_apart = high[len(high) // 2][0] > _MIN_FACTOR * low[len(low) // 2][0]
    return is_apart and high[len(high) // 4][0] > low[3 * len(low) // 4][0]


def _is_counter(values: Sequence[float]) -> bool:
    """Return whether numbers mostly rise from one line to the next, as IDs do."""
    rises = sum(later > earlier for earlier, later in pairwise(values))
    return 3 * rises > 2 * len(values)
