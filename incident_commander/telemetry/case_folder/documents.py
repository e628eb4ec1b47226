"""Opens the files of a case folder and splits them into entries, each with its line number."""

import gzip
import json
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import JsonValue

from incident_commander.core.files.text import convert_blocks_to_utf8
from incident_commander.core.telemetry import Gap, Signal
from incident_commander.core.utilities.json_texts import skip_json_space

COMPRESSED = ".gz"
"""The suffix of files that are compressed with gzip."""
MAX_UNPACKED_BYTES = 2**30
"""The maximum decompressed size of a file. It prevents a small compressed file from exhausting memory.

An hour of data from 1,000 services is about half this size.
"""
_BLOCK_BYTES = 8 * 2**20
_DECODER = json.JSONDecoder()


class CaseFolderError(Exception):
    """A required part of a case folder is missing or invalid. The message gives the file, the line and the fix."""


class UnusableFile(Exception):
    """A file in a case folder is wholly or partly unreadable. The message gives the reason and the line."""


@dataclass(frozen=True, slots=True)
class CaseFileEntry:
    """One object of a file: a line of NDJSON, or an element of a JSON array.

    Attributes:
        place: Its position, such as `line 17`.
    """

    place: str
    fields: dict[str, JsonValue]


@dataclass(slots=True)
class Skipped:
    """Counts the invalid entries of one file, and stores the first reason.

    Attributes:
        file: The file's name within the folder.
        things: The word for the file's entries, such as `rows` or `lines`.
    """

    file: str
    signal: Signal
    things: str
    count: int = 0
    first: str = ""
    gaps: list[Gap] = field(default_factory=list)

    def skip(self, place: str, reason: str, times: int = 1) -> None:
        """Count one or more invalid entries."""
        if not self.count:
            self.first = f"{place}: {reason}"
        self.count += times

    def break_off(self, error: UnusableFile) -> None:
        """Record a gap for a file that is wholly or partly unreadable."""
        self.gaps.append(
            Gap(
                signal=self.signal,
                reason=f"{self.file}: {error}",
                remedy=f"export {self.file} again; the other files are not affected",
            )
        )

    def list_gaps(self) -> tuple[Gap, ...]:
        """Return the gaps that were recorded for this file."""
        if not self.count:
            return tuple(self.gaps)
        things = self.things if self.count > 1 else {"entries": "entry"}.get(self.things, self.things.rstrip("s"))
        first = f"the first at {self.first}" if self.count > 1 else f"at {self.first}"
        reason = f"{self.file}: {self.count:,} {things} skipped, {first}"
        return (*self.gaps, Gap(signal=self.signal, reason=reason, remedy=f"correct or remove them in {self.file}"))


def read_text(path: Path) -> str:
    """Return the text of a file, without a byte order mark.

    Raises:
        UnusableFile: The file is not a regular file, cannot be opened, is empty, or is not UTF-8.
    """
    content = read_bytes(path)
    try:
        text = content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise UnusableFile(f"line {line} is not UTF-8 text (byte {content[error.start]:#04x})") from error
    if not text.strip():
        raise UnusableFile("the file is empty")
    return text


def read_bytes(path: Path) -> bytes:
    """Return the content of a file as bytes.

    Raises:
        UnusableFile: The path is not a regular file or cannot be opened.
    """
    return b"".join(read_blocks(path, _BLOCK_BYTES))


def read_blocks(path: Path, size_bytes: int) -> Iterator[bytes]:
    """Yield a file in blocks, without a byte order mark. A `.gz` file is decompressed, and UTF-16 becomes UTF-8.

    Raises:
        UnusableFile: The path is not a regular file, or cannot be opened or unpacked.
    """
    return convert_blocks_to_utf8(_stored_blocks(path, size_bytes))


def _stored_blocks(path: Path, size_bytes: int) -> Iterator[bytes]:
    is_packed, n_bytes = path.suffix == COMPRESSED, 0
    try:
        if not path.is_file():  # such as a folder or a pipe
            raise UnusableFile("this is not a file")
        with gzip.open(path) if is_packed else path.open("rb") as file:
            while block := file.read(size_bytes):
                n_bytes += len(block)
                if is_packed and n_bytes > MAX_UNPACKED_BYTES:
                    raise UnusableFile(f"it unpacks to more than {MAX_UNPACKED_BYTES:,} bytes; unpack it with gunzip")
                yield block
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        raise UnusableFile("the file cannot be unpacked: it is cut off, or was not compressed with gzip") from error
    except OSError as error:
        raise UnusableFile(f"the file cannot be opened: {error.strerror or error}") from error


def read_object(path: Path) -> dict[str, JsonValue]:
    """Read a file that contains a single JSON object.

    Raises:
        UnusableFile: The file cannot be read, or does not contain a JSON object.
    """
    document = read_document(path)
    if not isinstance(document, dict):
        raise UnusableFile(f"line 1: this is {_kind(document)}, not a JSON object")
    return document


def read_document(path: Path) -> JsonValue:
    """Read a file that contains a single JSON value.

    Raises:
        UnusableFile: The file cannot be read, or is not JSON.
    """
    text = read_text(path)
    try:
        document: JsonValue = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise UnusableFile(_why_no_json(error, text, 0)) from error
    return document


def read_entries(path: Path, skipped: Skipped) -> Iterator[CaseFileEntry]:
    """Yield the objects in a JSON array, or in the arrays of a JSON object.

    If the file is invalid, the objects before the error are still yielded.
    """
    try:
        text = read_text(path)
        start = skip_json_space(text, 0)
        if text[start] == "[":
            yield from _elements(text, start, skipped)
        else:
            yield from _unwrap_entries(read_object(path), skipped)
    except UnusableFile as error:
        skipped.break_off(error)


def read_lines(path: Path, skipped: Skipped) -> Iterator[CaseFileEntry]:
    """Yield the objects in an NDJSON file, skipping invalid lines. A JSON array is also accepted.

    Raises:
        UnusableFile: The file cannot be read, or is empty.
    """
    content = read_bytes(path)
    if not content.strip():
        raise UnusableFile("the file is empty")
    if content.lstrip().startswith(b"["):
        yield from read_entries(path, skipped)
        return
    for number, line in enumerate(content.split(b"\n"), 1):
        if not line.strip():
            continue
        place = f"line {number}"
        try:
            value: JsonValue = json.loads(line.decode())
        except (ValueError, RecursionError) as error:
            skipped.skip(place, _short_reason(error))
            continue
        yield from _accept_object(place, value, skipped)


def _elements(text: str, start: int, skipped: Skipped) -> Iterator[CaseFileEntry]:
    """Yield the objects of the array that begins at `start`. They are decoded one by one to track line numbers."""
    position, line, counted = skip_json_space(text, start + 1), 1, 0
    if text[position : position + 1] == "]":
        return
    while True:
        line, counted = line + text.count("\n", counted, position), position
        try:
            value, position = _DECODER.raw_decode(text, position)
        except (ValueError, RecursionError) as error:
            raise UnusableFile(_why_no_json(error, text, position)) from error
        yield from _accept_object(f"line {line}", value, skipped)
        position = skip_json_space(text, position)
        if text[position : position + 1] != ",":
            break
        position = skip_json_space(text, position + 1)
    if text[position : position + 1] != "]":
        line += text.count("\n", counted, position)
        end = "ends before its array does" if position >= len(text) else "has something else where a comma belongs"
        raise UnusableFile(f"line {line}: the file {end}; everything before that was read")


def _unwrap_entries(document: dict[str, JsonValue], skipped: Skipped) -> Iterator[CaseFileEntry]:
    """Yield the objects in the arrays of a JSON object, such as `{"commits": [...]}`."""
    arrays = {name: value for name, value in document.items() if isinstance(value, list)}
    if not arrays:
        raise UnusableFile("line 1: this is an object without a list; give a JSON array")
    for name, values in arrays.items():
        for number, value in enumerate(values, 1):
            yield from _accept_object(f"entry {number} of {name!r}", value, skipped)


def _accept_object(place: str, value: JsonValue, skipped: Skipped) -> Iterator[CaseFileEntry]:
    if isinstance(value, dict):
        yield CaseFileEntry(place, value)
    else:
        skipped.skip(place, f"this is {_kind(value)}, not a JSON object")


def _why_no_json(error: Exception, text: str, position: int) -> str:
    line = error.lineno if isinstance(error, json.JSONDecodeError) else text.count("\n", 0, position) + 1
    return f"line {line}: {_short_reason(error)}"


def _short_reason(error: Exception) -> str:
    match error:
        case json.JSONDecodeError():
            said = error.msg.removesuffix(" starting at")
            return f"this is not JSON ({said[0].lower()}{said[1:]})"
        case UnicodeDecodeError():
            return f"this is not UTF-8 text (byte {error.object[error.start]:#04x})"
        case RecursionError():
            return "values are nested too deeply"
        case _:
            return "a number has too many digits"


def _kind(value: JsonValue) -> str:
    match value:
        case None:
            return "null"
        case bool():
            return "true or false"
        case int() | float():
            return "a number"
        case str():
            return "a text"
        case list():
            return "an array"
        case _:
            return "an object"
