"""Splits kubectl output into JSON or YAML documents and container logs. Lists are read item by item."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import cast

from pydantic import JsonValue

from incident_commander.core.privacy.redaction import redact_secrets

from ..documents import Skipped, UnusableFile
from .fields import END, ITEM, Field

_DECODER = json.JSONDecoder()
_SPACE = re.compile(r"[ \t\n]*")
_START = re.compile(
    r"^[ \t\ufeff]*+(?P<json>\{|\[\s*+[{\]])|^(?:---|- |[\"']?(?:apiVersion|kind|items|metadata)[\"']?:)", re.MULTILINE
)
_ERROR = re.compile(r"^(?:Error from server|error:|Unable to connect|The connection to the server).*", re.MULTILINE)
_NOTICE = re.compile(
    rf"{_ERROR.pattern}|^(?:Warning: |[EWI]\d{{4}} |No resources found|Cluster info dumped|```).*", re.M
)
"""A pattern for the lines that kubectl writes to standard error, and for code fences copied from a chat."""
_LOG = re.compile(r"==== START (logs for container (\S+) of pod (\S+) ====)\n")


@dataclass(frozen=True, slots=True)
class ContainerLog:
    """The log of one container in `kubectl cluster-info dump`. `pod` has the form `namespace/name`."""

    pod: str
    container: str
    text: str


def split_kubectl_output(text: str, skipped: Skipped) -> Iterator[Field | ContainerLog]:
    """Yield the fields of all documents and the logs between them. kubectl's errors are added to `skipped` as gaps.

    Raises:
        Unusable: The rest of the text cannot be read.
    """
    position, line = 0, 1
    while True:
        log = _LOG.search(text, position)
        yield from _documents(text[position : log.start() if log else None], line, skipped)
        if log is None:
            return
        marker = f"==== END {log[1]}"
        end = text.find(marker, log.end())
        if end < 0:
            raise UnusableFile(f"it is cut off in the log of pod {log[3][:300]}")
        yield ContainerLog(log[3], log[2], text[log.end() : end])
        line += text.count("\n", position, end)
        position = end + len(marker)


def _documents(text: str, line: int, skipped: Skipped) -> Iterator[Field]:
    position = 0
    while True:
        start = _START.search(text, position)
        before = text[position : start.start() if start else None]
        _report_errors(before, skipped)
        if start is None:
            if (position or line > 1) and _NOTICE.sub("", before).strip():
                raise UnusableFile("it ends with text that is neither JSON nor YAML")
            return
        if not start["json"]:
            from .yaml_fields import read_yaml_fields  # most files are JSON, and the import takes time

            _report_errors(text[start.start() :], skipped)
            line += text.count("\n", 0, start.start())
            yield from read_yaml_fields(_NOTICE.sub("", text[start.start() :]), line)
            return
        reader = _Json(text, start.start("json"))
        try:
            yield from reader.documents()
        except (ValueError, RecursionError) as error:
            at = error.pos if isinstance(error, json.JSONDecodeError) else reader.position
            problem = "is cut off" if text.find("\n", at, len(text.rstrip())) < 0 else "is not valid JSON"
            raise UnusableFile(f"it {problem} at line {line + text.count(chr(10), 0, at):,}") from error
        position = reader.position


def _report_errors(text: str, skipped: Skipped) -> None:
    if error := _ERROR.search(text):
        skipped.break_off(UnusableFile(f"kubectl reported: {redact_secrets(error[0][:2000])[:300]}"))


class _Json:
    """Reads consecutive JSON documents. Raises ValueError on reaching text that is not JSON."""

    def __init__(self, text: str, position: int) -> None:
        self._text, self.position = text, position

    def documents(self) -> Iterator[Field]:
        while self._next() in ("{", "["):
            if self._takes("["):
                yield from self._items()
            else:
                yield from self._fields()
            yield END, None

    def _fields(self) -> Iterator[Field]:
        self._takes("{")
        while not self._takes("}"):
            name = self._value()
            if not isinstance(name, str) or not self._takes(":"):
                raise ValueError("a field was expected")
            if name == "items" and self._takes("["):
                yield from self._items()
            else:
                yield name, self._value()
            self._takes(",")

    def _items(self) -> Iterator[Field]:
        yield "items", None
        while not self._takes("]"):
            yield ITEM, self._value()
            self._takes(",")

    def _value(self) -> JsonValue:
        self._next()
        value, self.position = _DECODER.raw_decode(self._text, self.position)
        return cast(JsonValue, value)

    def _takes(self, character: str) -> bool:
        is_there = self._next() == character
        self.position += is_there
        return is_there

    def _next(self) -> str:
        if space := _SPACE.match(self._text, self.position):
            self.position = space.end()
        return self._text[self.position : self.position + 1]
