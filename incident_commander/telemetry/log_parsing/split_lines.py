"""Joins the parts into which container runtimes split a line of more than 8 or 16 KiB."""

import json
import re
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import NamedTuple

from incident_commander.core.utilities.grouping import group_pairs

from ..fields import Fields

CRI_PREFIX = re.compile(r"(?P<time>\d{4}-\d\d-\d\dT\S{8,30}) (?P<stream>std(?:out|err)) (?P<tag>[FP])(?: |$)")
"""A pattern for the prefix that containerd and CRI-O add to each line. The tag `P` marks a part that is continued."""

MIN_DOCKER_PART_BYTES = 16_000
"""Docker splits a line after 16 KiB. A shorter text without a line break is a whole line from a collector."""

_SECOND = slice(len("2024-03-07T09:30:05"))
_DOCKER_START = '{"log":'
_TAG_FIELDS = ("logtag", "_p")
"""The fields in which Fluent Bit and Fluentd keep the tag of the CRI format."""


class _Part(NamedTuple):
    """A line of a container's log file. `fields` is None unless it was written by Docker."""

    second: str
    stream: str
    text: str
    is_continued: bool
    line: str
    fields: Fields | None = None


_NO_PART = _Part("", "", "", is_continued=False, line="")


def is_container_line(line: str) -> bool:
    """Return whether a line is in the CRI format, or in that of Docker's `json-file` driver."""
    return _part_of(line) is not None


def join_split_lines(lines: Iterable[str], *, earlier: Iterable[str] = (), is_end: bool = True) -> list[str]:
    """Return the lines of a container's log, with each split line joined and dated like its first part.

    Within each second, the lines of a stream are kept together, so that the other stream does not interrupt a trace.

    Args:
        earlier: The preceding lines, which may contain the beginning of a split line.
        is_end: Whether the log ends here. Otherwise, an unfinished line is left to the reader of the following lines.
    """
    unfinished: dict[str, list[_Part]] = {}
    for earlier_part in filter(None, map(_part_of, earlier)):
        _add(earlier_part, unfinished)
    whole: list[_Part] = []
    for line in lines:
        part = _part_of(line)
        if part is None:  # It stays next to the previous line.
            whole.append((whole[-1] if whole else _NO_PART)._replace(line=line))
        elif parts := _add(part, unfinished):
            whole.append(_join_parts(parts))
    if is_end:
        whole += map(_join_parts, unfinished.values())
    return [line for _, second in groupby(whole, key=lambda each: each.second) for line in _by_stream(second)]


def join_split_documents(documents: Iterable[tuple[str, Fields]]) -> Iterator[tuple[str, Fields]]:
    """Join the split lines among the documents of a collector. Each comes with its place in the file."""
    unfinished: dict[str, list[tuple[str, Fields]]] = {}
    for place, fields in documents:
        tag = next((fields[name] for name in _TAG_FIELDS if name in fields), None)
        if tag not in ("P", "F"):
            yield place, fields
            continue
        writer = json.dumps([fields.get(name) for name in ("stream", "kubernetes", "service", "app")])
        unfinished.setdefault(writer, []).append((place, fields))
        if tag == "F":
            yield _joined_document(unfinished.pop(writer))
    yield from map(_joined_document, unfinished.values())


def _add(part: _Part, unfinished: dict[str, list[_Part]]) -> list[_Part]:
    """Add a part to the unfinished line of its stream. Return the line's parts if it is now complete."""
    unfinished.setdefault(part.stream, []).append(part)
    return [] if part.is_continued else unfinished.pop(part.stream)


def _part_of(line: str) -> _Part | None:
    if prefix := CRI_PREFIX.match(line):
        return _Part(prefix["time"][_SECOND], prefix["stream"], line[prefix.end() :], prefix["tag"] == "P", line)
    if not line.startswith(_DOCKER_START):
        return None
    try:
        fields: Fields = json.loads(line)
    except ValueError, RecursionError:  # The line was cut off, or is not Docker's.
        return None
    text, stream = fields["log"], fields.get("stream")
    if not isinstance(text, str) or not isinstance(stream, str):
        return None
    is_continued = not text.endswith("\n") and len(text.encode(errors="replace")) >= MIN_DOCKER_PART_BYTES
    return _Part(str(fields.get("time"))[_SECOND], stream, text, is_continued, line, fields)


def _join_parts(parts: list[_Part]) -> _Part:
    first = parts[0]
    if len(parts) == 1:
        return first
    rest = "".join(part.text for part in parts[1:])
    if first.fields is None:
        return first._replace(line=first.line + rest)
    return first._replace(line=json.dumps({**first.fields, "log": first.text + rest}, ensure_ascii=False))


def _by_stream(parts: Iterable[_Part]) -> list[str]:
    streams = group_pairs((part.stream, part.line) for part in parts)
    return [line for lines in streams.values() for line in lines]


def _joined_document(parts: list[tuple[str, Fields]]) -> tuple[str, Fields]:
    place, first = parts[0]
    if len(parts) == 1:
        return place, first
    name = "log" if "log" in first else "message"
    texts = (text for _, fields in parts if isinstance(text := fields.get(name), str))
    return place, {**first, name: "".join(texts)}
