"""Finds the part of a log that covers a time window by binary search, without reading the rest."""

import math
from bisect import bisect_left
from collections.abc import Callable, Iterator
from itertools import islice, pairwise
from typing import NamedTuple

from ..log_parsing.continuations import CONTINUATION
from .dates import USUAL_STYLE, TimeStyle
from .headers import detect_log_encoding, find_header_zone
from .lines import ParsedLine, carry_timestamps_forward, parse_log_line
from .span_lines import read_span_lines

MAX_WINDOW_BYTES = 8 * 2**20  # of the window, in one file or in the journal of one service
PARTS = 12  # the equal periods that share those bytes if the window has more
DISORDER_SECONDS = 300  # an access log is out of order, because it has the times at which the requests began
_PROBED = 5  # so many entries decide a step of the search, so that a stray time does not mislead it
_BLOCK, _CHUNK = 4096, 2**20
_SPAN = 2**16  # the bytes between two looks at the deadline; all services take turns, so each span delays every log


class Log(NamedTuple):
    """The content of a log. `read` takes a length and an offset, and `near` is the end of the window."""

    read: Callable[[int, int], bytes]
    size: int
    near: float
    style: TimeStyle = USUAL_STYLE
    encoding: str = "utf-8"

    def with_header(self) -> Log:
        """Return this log with the encoding, and unless it has a zone, the zone, that its beginning shows."""
        head = self.read(_BLOCK, 0)
        encoding = detect_log_encoding(head)
        zone = self.style.zone or find_header_zone(head.decode(encoding, "replace"))
        return self._replace(style=self.style._replace(zone=zone), encoding=encoding)

    def after(self, first: int) -> Log:
        """Return the part of this log from an offset on."""
        return self._replace(read=lambda length, offset: self.read(length, first + offset), size=self.size - first)

    def spans(self, start: float, end: float) -> tuple[list[tuple[int, int]], bool]:
        """Return the byte ranges to read for a window, newest first, and whether they are only samples of it."""
        wanted = [(self._before(start - DISORDER_SECONDS), self._after(end + DISORDER_SECONDS))]
        if is_sampled := wanted[0][1] - wanted[0][0] > MAX_WINDOW_BYTES:
            # Every period is sampled, because an error that is missing from the earlier ones would appear to be new.
            edges = [*(self._before(start + (end - start) * part / PARTS) for part in range(PARTS)), self._after(end)]
            wanted, half = [], MAX_WINDOW_BYTES // PARTS // 2
            for first, last in pairwise(sorted(edges)):
                wanted += [(first, first + half), (last - half, last)] if last - first > 2 * half else [(first, last)]
        cuts = (map(self._next_entry, (*range(first, last, _SPAN), last)) for first, last in wanted)
        return sorted((span for each in cuts for span in pairwise(each)), reverse=True), is_sampled

    def lines(self, first: int, last: int) -> Iterator[ParsedLine]:
        """Yield the lines between two offsets."""
        first = self._aligned(first)
        last = min(last, first + 2 * _CHUNK)
        return carry_timestamps_forward(
            read_span_lines(self._text, first, last, self._parsed, is_end=last >= self.size)
        )

    def head(self, length: int) -> list[ParsedLine]:
        """Return the lines in the first bytes."""
        first = self._past_nuls(0)
        return list(self.lines(first, min(self.size, first + length)))

    def tail(self, length: int) -> list[ParsedLine]:
        """Return the whole lines in the last bytes."""
        first = max(0, self.size - length)
        return list(self.lines(first, self.size))[1 if first else 0 :]

    def times(self, offset: int) -> tuple[float, float]:
        """Return the earliest and the latest time of the next few entries. Both are infinite if there are too few."""
        found = [at for _, at in islice(self.list_dated_entries(offset), _PROBED)]
        return (min(found), max(found)) if len(found) == _PROBED else (-math.inf, math.inf)

    def _text(self, first: int, last: int) -> str:
        return self.read(max(0, last - first), first).decode(self.encoding, "replace")

    def _parsed(self, line: str) -> ParsedLine:
        return parse_log_line(line, self.near, self.style)

    def _before(self, moment: float) -> int:
        later = bisect_left(range(0, self.size, _BLOCK), moment, key=lambda offset: self.times(offset)[1])
        return self._past_nuls(max(0, later - 1) * _BLOCK)

    def _after(self, moment: float) -> int:
        return _BLOCK * bisect_left(range(0, self.size, _BLOCK), moment, key=lambda offset: self.times(offset)[0])

    def _next_entry(self, offset: int) -> int:
        return next(self.list_dated_entries(offset), (min(self.size, offset + _CHUNK),))[0]

    def list_dated_entries(self, offset: int) -> Iterator[tuple[int, float]]:
        """Yield the offset and the time of each entry that begins in about a chunk from an offset."""
        offset, pending, length = self._past_nuls(offset), b"", _BLOCK
        newline = "\n".encode(self.encoding)
        is_partial = offset > 0 and self.read(len(newline), offset - len(newline)) not in (newline, bytes(len(newline)))
        while length < _CHUNK and (block := self.read(length, offset + len(pending))):
            *whole, pending = (pending + block + newline * (len(block) < length)).split(newline)
            for raw in whole:
                line = parse_log_line("" if is_partial else raw.decode(self.encoding, "replace"), self.near, self.style)
                if line.at is not None and not CONTINUATION.match(line.text):
                    yield offset, line.at
                offset, is_partial = offset + len(raw) + len(newline), False
            length *= 2

    def _past_nuls(self, offset: int) -> int:
        """Return the end of the NUL bytes at an offset. `copytruncate` can leave gigabytes of them."""
        step = 0
        while self.read(1, offset + step) == b"\0":
            step = 2 * step + 1
        nuls = bisect_left(range(step), True, step // 2, key=lambda more: self.read(1, offset + more) != b"\0")
        return self._aligned(offset + nuls)

    def _aligned(self, offset: int) -> int:
        """Return the beginning of the code unit at an offset. In UTF-16, a unit has two bytes."""
        return offset - offset % len("\n".encode(self.encoding))
