"""Reads YAML documents field by field from the parser's events.

Unlike `yaml.load`, this module returns the items that precede a syntax error, keeps only one item in memory at a time,
and limits alias expansion.
"""

import re
from collections.abc import Iterator

import yaml  # type: ignore[import-untyped]
from pydantic import JsonValue

from ..documents import UnusableFile
from .fields import END, ITEM, Field

_MAX_DEPTH = 100
_TOO_DEEP = f"its values are nested more than {_MAX_DEPTH} levels deep"
_WORDS: dict[str, JsonValue] = {"true": True, "True": True, "false": False, "False": False, "null": None, "~": None}
_WHOLE_NUMBER = re.compile(r"0|-?[1-9][0-9]{0,17}")


def read_yaml_fields(text: str, line: int) -> Iterator[Field]:
    """Yield the fields of all YAML documents in a text. `line` is the line of the file at which the text begins.

    Raises:
        Unusable: The rest of the text cannot be read.
    """
    try:
        yield from _Yaml(text).documents()
    except yaml.YAMLError as error:
        if "nesting depth" in (getattr(error, "problem", None) or ""):  # The parser looks ahead, and has its own limit.
            raise UnusableFile(_TOO_DEEP) from None
        # The parser's own message quotes the line, which may hold a secret.
        mark = getattr(error, "problem_mark", None)
        problem = "is cut off" if mark and mark.line >= text.rstrip().count("\n") else "is not valid YAML"
        raise UnusableFile(f"it {problem}" + (f" at line {line + mark.line:,}" if mark else "")) from None


class _Yaml:
    def __init__(self, text: str) -> None:
        self._next = getattr(yaml, "CBaseLoader", yaml.BaseLoader)(text).get_event
        self._anchors: dict[str, tuple[JsonValue, int]] = {}
        self._size, self._largest = 0, 10 * len(text)
        """The size of the data read so far with aliases expanded, and the limit on that size."""

    def documents(self) -> Iterator[Field]:
        while not isinstance(event := self._next(), yaml.StreamEndEvent):
            if isinstance(event, yaml.MappingStartEvent):
                yield from self._fields()
                yield END, None
            elif isinstance(event, yaml.SequenceStartEvent):
                yield "items", None
                yield from ((ITEM, each) for each in self._values(0))
                yield END, None

    def _fields(self) -> Iterator[Field]:
        # A text that is cut off is often valid YAML. kubectl prints `kind` after `items`, so its absence shows the cut.
        seen, held = set[str](), list[Field]()
        while not isinstance(event := self._next(), yaml.MappingEndEvent):
            name, event = str(self._value(event, 0)), self._next()
            if name in seen and "kind" in seen:  # documents that were appended without `---`
                yield from (*held, (END, None))
                seen, held = set(), []
            seen.add(name)
            if name == "items" and isinstance(event, yaml.SequenceStartEvent):
                yield name, None
                for item in self._values(0):
                    yield from held
                    held = [(ITEM, item)]
            else:
                yield name, self._value(event, 0)
        if "kind" not in seen:
            raise UnusableFile("it is cut off: a document ends without `kind`")
        yield from held

    def _values(self, depth: int) -> Iterator[JsonValue]:
        while not isinstance(event := self._next(), yaml.CollectionEndEvent):
            yield self._value(event, depth)

    def _value(self, event: yaml.Event, depth: int) -> JsonValue:
        before, kind = self._size, type(event)
        value: JsonValue
        if kind is yaml.ScalarEvent:
            value = written = event.value
            self._size += len(written) + 1
            if not event.style:
                value = int(written) if _WHOLE_NUMBER.fullmatch(written) else _WORDS.get(written, written or None)
        elif kind is yaml.AliasEvent:
            return self._alias(event.anchor)
        elif depth > _MAX_DEPTH:
            raise UnusableFile(_TOO_DEEP)
        else:
            self._size += 1
            value = values = list(self._values(depth + 1))
            if kind is yaml.MappingStartEvent:
                value = dict(zip(map(str, values[::2]), values[1::2], strict=True))
                if isinstance(merged := value.pop("<<", None), dict):
                    value = merged | value
        if event.anchor:
            self._anchors[event.anchor] = value, self._size - before
        return value

    def _alias(self, anchor: str) -> JsonValue:
        if anchor not in self._anchors:
            raise UnusableFile("it has a YAML alias without an anchor")
        value, size = self._anchors[anchor]
        self._size += size
        if self._size > self._largest:
            raise UnusableFile("its YAML aliases expand to more than ten times its size")
        return value
