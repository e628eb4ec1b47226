"""Records what a text is where it is written, so that no other code has to understand its words.

A marked text stays a plain string, because it is joined into longer texts and signed. Its mark is found again by the
text itself. A process knows the marks that it has made, those that its worker processes return, and those of the
events that it has read: the ledger stores each mark beside the events that contain its text.
"""

import re
from collections import defaultdict, deque
from collections.abc import Iterable
from functools import partial
from threading import Lock
from typing import Literal, NamedTuple

from cachetools import LRUCache

from .earlier_wording.kinds import EARLIER_PATTERNS, SentenceKind

MAX_MARKS_OF_KIND = 2048
"""How many marks of one kind a process remembers. One diagnosis makes a few dozen."""


class TextMark(NamedTuple):
    """A text and its kind. The `source` of a quotation is the service whose log or diff it comes from, if any."""

    kind: str
    text: str
    source: str = ""


_known: defaultdict[str, LRUCache[TextMark, None]] = defaultdict(partial(LRUCache, MAX_MARKS_OF_KIND))
_new: deque[TextMark] = deque(maxlen=MAX_MARKS_OF_KIND)
_lock = Lock()


def mark_text(kind: SentenceKind | Literal["quotation"], text: str, source: str = "") -> str:
    """Record the kind of a text, and return the text."""
    mark = TextMark(kind, text, source)
    _new.append(mark)
    remember_marks([mark])
    return text


def has_kind(text: str, kind: SentenceKind) -> bool:
    """Return whether a text contains a sentence of this kind."""
    return bool(read_from_mark(text, kind))


def read_from_mark(text: str, kind: SentenceKind) -> str:
    """Return the part of a text that begins with a sentence of this kind, or an empty string if it has none."""
    with _lock:
        starts = [text.index(mark.text) for mark in _known[kind] if mark.text in text]
    if starts:
        return text[min(starts) :]
    earlier = kind in EARLIER_PATTERNS and re.search(EARLIER_PATTERNS[kind], text)
    return text[earlier.start() :] if earlier else ""


def select_marks(texts: Iterable[str]) -> list[TextMark]:
    """Return the known marks that occur in some texts."""
    whole = "\n".join(texts)
    with _lock:
        return sorted(mark for marks in _known.values() for mark in marks if mark.text in whole)


def remember_marks(marks: Iterable[TextMark]) -> None:
    """Add marks that were stored, or that another process has made."""
    with _lock:
        for mark in marks:
            _known[mark.kind][mark] = None


def take_new_marks() -> tuple[TextMark, ...]:
    """Return the marks made since the last call, for a worker process to send with its result."""
    marks = tuple(_new)
    _new.clear()
    return marks
