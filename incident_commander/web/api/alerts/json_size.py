"""Counts the values in a JSON document without parsing it.

The count is checked first because a parsed body can need 25 times its size in memory.
"""

import codecs
import re

from incident_commander.alerts.parsing.limits import (
    MAX_CONTAINERS,
    MAX_EXTRA_ENTRIES,
    MAX_LABELS,
    MAX_VALUES,
    VALUES_OF_ANY_SHAPE,
)

from ..problems import Refused

SLICE_BYTES = 16 * 1024
"""The number of bytes to scan in one step, which takes a few milliseconds at most."""

_NOT_STRUCTURE = bytes(set(range(256)) - set(b'"[]{},'))
_TOKENS = re.compile(rb"[\[\]{}]|,+")


class TooManyValues(Refused):
    """Raised when a body has more JSON values than the largest valid request."""

    def __init__(self, problem: str) -> None:
        remedy = "send fewer alerts or labels in one request; Alertmanager's setting is `max_alerts`"
        super().__init__(413, "body", "too many values", problem, remedy)


class ValueCounter:
    """Counts the values in a JSON document that arrives in arbitrary chunks. It does not check the syntax."""

    def __init__(self, encoding: str = "utf-8") -> None:
        self._decoder = None if encoding == "utf-8" else codecs.getincrementaldecoder(encoding)("replace")
        self._values = self._containers = self._extra_entries = 0
        self._entries = [1]  # so far, of the document and of each list or object that is still open
        self._in_string = False
        self._open_escape = b""

    def add(self, part: bytes) -> None:
        """Count the next part of the document. Raises TooManyValues as soon as a limit is exceeded."""
        if self._decoder:
            part = self._decoder.decode(part).encode("ascii", "replace")
        entries, structure = self._entries, self._structure(part)
        for smallest in (b"{}", b"[]"):  # they need no turn of the loop below
            found = structure.count(smallest)
            self._containers += found
            self._values += found
            structure = structure.replace(smallest, b"")
        for token in _TOKENS.findall(structure):
            if token in b"[{":
                self._containers += 1
                self._values += 1
                entries.append(1)
            elif token not in b"]}":
                self._values += len(token)
                entries[-1] += len(token)
                if entries[-1] > MAX_LABELS:
                    self._extra_entries += min(len(token), entries[-1] - MAX_LABELS)
            elif len(entries) > 1:
                entries.pop()
        if self._values > VALUES_OF_ANY_SHAPE and self._extra_entries > MAX_EXTRA_ENTRIES:
            raise TooManyValues("the body has far too many alerts, labels or other entries in its lists and objects")
        if self._containers > MAX_CONTAINERS:
            raise TooManyValues(f"the body has more than {MAX_CONTAINERS} lists and objects")
        if self._values > MAX_VALUES:
            raise TooManyValues(f"the body has more than {MAX_VALUES} values")

    def _structure(self, part: bytes) -> bytes:
        """Return the brackets and commas that are not inside strings."""
        part = self._open_escape + part
        if b"\\" in part:
            part = part.replace(b"\\\\", b"").replace(b'\\"', b"")
        self._open_escape = b"\\" if part.endswith(b"\\") else b""
        pieces = part.translate(None, _NOT_STRUCTURE).replace(b'""', b"").split(b'"')
        outside = pieces[self._in_string :: 2]
        self._in_string ^= len(pieces) % 2 == 0
        return b"".join(outside)
