"""Finds the outcome of the request that a line of an access log describes, in text or in fields."""

import re
from collections.abc import Iterator, Sequence
from functools import cache, cached_property, lru_cache
from pathlib import Path
from typing import Literal, NamedTuple

from pydantic import field_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.utilities.grouping import group_pairs

from ..fields import Fields, coerce_text
from .level_table import Level

MAX_REQUEST_CHARACTERS = 10_000
"""A status is looked for in this much of a line. Servers refuse a request line of more than about 8,000 characters."""
MAX_PATH_CHARACTERS = 200
"""A message quotes this much of a path. The whole path stays in its field."""

_METHOD = "(?:GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS|CONNECT|TRACE|PROPFIND)"
_REQUEST_LINE = re.compile(rf"({_METHOD}) (\S+)")
_STATUS = re.compile(r"([1-5]\d\d)(?:\.0)?(?: [A-Za-z ]+)?")
_MAY_HAVE_STATUS = re.compile(r"(?<![\d.])\d{3}(?![\d.])|\" 0 | -1 ")
"""A quick test that rules out most other lines."""
_STATUS_PAIR = re.compile(r"(?i:status|code)\"?[=:] ?\"?\w")
_PAIR = re.compile(r"(?<![\w.-])([\w.-]++)\"?(?:=|: ?)(?:\"([^\"]*+)\"|([^\s,;\"]*+))")
_PUNCTUATION = re.compile(r"[\W_]")
_NO_RESPONSE = ("0", "-1")
"""The statuses that Envoy and HAProxy log if the connection ended before a response."""

_Role = Literal["status", "vague_status", "method", "path", "request_line", "grpc_status", "grpc_method"]


class LoggedRequest(NamedTuple):
    """A request in a log line.

    Attributes:
        level: ERROR if the server failed, WARN if there was no response or a proxy denied it, and otherwise INFO.
        summary: A description such as `GET /cart 502`, or an empty string if the line has only a status.
        start: Where the request begins in a line of text.
    """

    level: Level
    summary: str = ""
    start: int = 0


class _Table(Value):
    formats: tuple[re.Pattern[str], ...]
    fields: dict[_Role | Literal["other_objects"], tuple[str, ...]]
    grpc_errors: dict[str, int]

    @field_validator("formats")
    @classmethod
    def _with_methods(cls, formats: tuple[re.Pattern[str], ...]) -> tuple[re.Pattern[str], ...]:
        if wrong := [each.pattern for each in formats if each.groups != 1]:
            raise ValueError(f"the format {wrong[0]!r} needs exactly one group, for the status")
        return tuple(re.compile(each.pattern.replace("METHOD", _METHOD)) for each in formats)

    @cached_property
    def grpc_error_names(self) -> dict[str, str]:
        """The name of each error, by its number and by its plain spelling."""
        return {key: name for name, code in self.grpc_errors.items() for key in (str(code), _plain(name))}


def find_request_in_text(line: str) -> LoggedRequest | None:
    """Return the request that a plain text line describes, or None if it has no status."""
    line = line[:MAX_REQUEST_CHARACTERS].partition("\n")[0]
    for pattern in _table().formats if _MAY_HAVE_STATUS.search(line) else ():
        if found := pattern.search(line):
            is_refused = found[1] in _NO_RESPONSE or "_DENIED" in found[0].partition("/")[0]
            return LoggedRequest("WARN" if is_refused else _level(found[1]), start=found.start())
    return _request_in_pairs(line) if _STATUS_PAIR.search(line) else None


def find_request_in_fields(named: Fields) -> LoggedRequest | None:
    """Return the request that flattened fields describe, or None if they have no status."""
    candidates = [(rank, role, name) for name in named for rank, role in _roles(name)]
    values = group_pairs((role, coerce_text(named[name])) for _, role, name in sorted(candidates))
    if not values:
        return None
    return (
        _grpc_failure(values) or _http_request(values) or (LoggedRequest("INFO") if "grpc_status" in values else None)
    )


def _request_in_pairs(line: str) -> LoggedRequest | None:
    """Read pairs such as `method=GET status=502` among other text. A status alone may be that of anything."""
    pairs = list(_PAIR.finditer(line))
    request = find_request_in_fields({pair[1]: pair[2] or pair[3] for pair in pairs})
    if request is None or not request.summary:
        return None
    return request._replace(start=next(pair.start() for pair in pairs if _roles(pair[1])))


def _http_request(values: dict[_Role, list[str]]) -> LoggedRequest | None:
    method, path = _method_and_path(values)
    written = [*values.get("status", ()), *(values.get("vague_status", ()) if method else ())]
    status = next((found[1] for each in written if (found := _STATUS.fullmatch(each))), None)
    if status is None and method:
        status = next((each for each in values.get("status", ()) if each in _NO_RESPONSE), None)
    if status is None:
        return None
    summary = " ".join(filter(None, (method, path, status))) if method or path else ""
    return LoggedRequest("WARN" if status in _NO_RESPONSE else _level(status), summary)


def _method_and_path(values: dict[_Role, list[str]]) -> tuple[str, str]:
    method = next((each.upper() for each in values.get("method", ()) if re.fullmatch(_METHOD, each.upper())), "")
    path = next((each for each in values.get("path", ()) if each.startswith(("/", "http://", "https://"))), "")
    if line := next(filter(None, map(_REQUEST_LINE.match, values.get("request_line", ()))), None):
        method, path = method or line[1], path or line[2]
    # A query string often contains a secret.
    return method, path.partition("?")[0][:MAX_PATH_CHARACTERS]


def _grpc_failure(values: dict[_Role, list[str]]) -> LoggedRequest | None:
    errors = _table().grpc_error_names
    error = next((errors[key] for key in map(_plain, values.get("grpc_status", ())) if key in errors), None)
    if error is None:
        return None
    method = values.get("grpc_method", ["gRPC"])[0][:MAX_PATH_CHARACTERS]
    return LoggedRequest("ERROR", f"{method} {error}")


def _level(status: str) -> Level:
    return "ERROR" if status.startswith("5") else "INFO"


@lru_cache(maxsize=4096)
def _roles(name: str) -> tuple[tuple[int, _Role], ...]:
    """Return what a field may contain, each with a rank that is lowest for the preferred name."""
    return tuple(_ranked_roles([_plain(part) for part in name.split(".")]))


def _ranked_roles(parts: Sequence[str]) -> Iterator[tuple[int, _Role]]:
    fields = _table().fields
    if any(word in parent for parent in parts[:-1] for word in fields["other_objects"]):
        return
    endings = ("".join(parts[-2:]), parts[-1])
    for role, names in fields.items():
        ranks = [names.index(ending) for ending in endings if ending in names]
        if ranks and role != "other_objects":
            yield min(ranks), role


def _plain(name: str) -> str:
    return _PUNCTUATION.sub("", name).lower()


@cache
def _table() -> _Table:
    return load_toml(Path(__file__).with_name("access_logs.toml"), _Table)
