"""Parses a diff into files, hunks and changed lines, omitting lines that have no effect at run time.

It accepts unified diffs, and informal diffs that name a file or function between `@@` markers. Whitespace, comments,
imports, logging, metrics and span attributes are ignored.
"""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

_GIT_METADATA = ("diff ", "index ", "new file", "deleted file", "similarity", "rename ", "\\ No newline")
_BLOCK_DELIMITERS = frozenset(("{", "}", "(", ")", "});", "})", "},", ");", "]", "];", "end", "else{", "}else{"))
_HUNK_HEADER = re.compile(r"^@@+(?P<ranges>\s*-\d+(?:,\d+)?\s+\+\d+(?:,\d+)?\s*@@+)?(?P<rest>.*)$")
_PATH = re.compile(
    r"(?:[\w.@+-]+/)+[\w.@+-]+|[\w-]+\.(?:go|py|java|ts|tsx|js|rb|rs|ya?ml|toml|json|sql|mod|sum|tf|conf)\b"
)
_COMMENT = re.compile(r"^\s*(//|#(?!\[)|\*|/\*|\*/|--\s|;|<!--|\"\"\"|''')")
_TRAILING_COMMENT = re.compile(r"\s+(//|#)\s.*$")
_IMPORT = re.compile(
    r"^\s*(import\b|from\s+[\w.]+\s+import\b|package\s|using\s+[\w.]+;|#include|require\s*\(|\)\s*$|\"[\w./@-]+\"\s*$)"
)
_TELEMETRY_CALL = re.compile(
    r"\b(log|logger|logging|slog|zap|LOG|console)\s*\.\s*\w+\s*\(|\bfmt\.Print|\bprint(ln|f)?\s*\(|"
    r"\bspan\.\w+\(|SetAttributes\(|set_attribute\(|prometheus\.|promauto\.|\bmetrics?\.\w+\(|statsd\.|"
    r"\.(Inc|Observe|inc|observe|labels|WithLabelValues)\s*\(|\bmeter\.|\btracer\."
)
_NON_RUNTIME_FILES = re.compile(
    r"(?i)(^|/)(docs?|documentation|\.github|\.ci|\.circleci|testdata|tests?|__tests__|spec|fixtures|i18n|locales?|"
    r"translations)/|"
    r"_test\.|\.test\.|\.spec\.|test_[^/]*\.py$|Test\.java$|\.(md|rst|adoc|txt|svg|png|css|scss|less|html)$|"
    r"(^|/)(codeowners|license|changelog|readme|makefile|\.golangci\.ya?ml|\.editorconfig|\.gitignore|\.prettierrc|"
    r"\.eslintrc[^/]*|\.pre-commit-config\.yaml)[^/]*$"
)
DEPENDENCIES = re.compile(
    r"(^|/)(go\.(mod|sum)|package(-lock)?\.json|yarn\.lock|pnpm-lock\.yaml|requirements[^/]*\.txt|poetry\.lock|"
    r"pyproject\.toml|Pipfile(\.lock)?|Cargo\.(toml|lock)|pom\.xml|build\.gradle(\.kts)?|Gemfile(\.lock)?|composer\.json)$"
)


@dataclass(frozen=True, slots=True)
class Hunk:
    """A contiguous block of changes in one file.

    Attributes:
        path: The file's path, or an empty string if the diff does not give it.
        section: The function or section named in the hunk's header.
        lines: The (sign, text) pairs in order, where the sign is a space, `-` or `+`.
    """

    path: str
    section: str
    lines: tuple[tuple[str, str], ...]

    @property
    def removed(self) -> tuple[str, ...]:
        """The lines that the hunk removes."""
        return tuple(text for sign, text in self.lines if sign == "-")

    @property
    def added(self) -> tuple[str, ...]:
        """The lines that the hunk adds."""
        return tuple(text for sign, text in self.lines if sign == "+")


def read_diff(text: str, files: tuple[str, ...] = ()) -> tuple[Hunk, ...]:
    """Return the hunks of a diff. If the diff names no file, the first entry in `files` is used as the path."""
    path = files[0] if files else ""
    section = ""
    lines: list[tuple[str, str]] = []
    hunks: list[Hunk] = []
    for line in text.splitlines():
        if _is_metadata(line):
            continue
        header = _read_header(line, path)
        if header is None:
            lines.append(_split_sign(line))
            continue
        hunks.append(Hunk(path, section, tuple(lines)))
        path, section = header
        lines = []
    hunks.append(Hunk(path, section, tuple(lines)))
    return tuple(hunk for hunk in hunks if hunk.lines)


def is_quiet(path: str) -> bool:
    """Return whether a file has no effect at run time, such as documentation, a test or a stylesheet."""
    return bool(_NON_RUNTIME_FILES.search(path)) and not DEPENDENCIES.search(path)


def normalise_code_line(line: str) -> str:
    """Return a line without whitespace and trailing comment, or an empty string if it has no effect at run time."""
    if _COMMENT.match(line) or _IMPORT.match(line):
        return ""
    text = re.sub(r"\s+", "", _TRAILING_COMMENT.sub("", line))
    return "" if text in _BLOCK_DELIMITERS else text


def emits_telemetry(line: str) -> bool:
    """Return whether a line only emits telemetry, such as a log message, a metric or a span attribute."""
    return bool(_TELEMETRY_CALL.search(line))


def list_changed_lines(hunk: Hunk) -> tuple[list[str], list[str]]:
    """Return a hunk's removed and added lines of logic, excluding lines that appear on both sides."""
    return remove_matching_lines(_logic_lines(hunk.removed), _logic_lines(hunk.added), key=normalise_code_line)


def remove_matching_lines(
    removed: list[str], added: list[str], key: Callable[[str], str]
) -> tuple[list[str], list[str]]:
    """Return the removed and added lines, after cancelling out pairs of lines that have the same `key`."""
    on_both_sides = Counter(map(key, removed)) & Counter(map(key, added))
    return _without(removed, on_both_sides, key), _without(added, on_both_sides, key)


def quote_code_line(line: str, max_length: int = 70) -> str:
    """Return the beginning of a line of code, in quotation marks."""
    return repr(line.strip()[:max_length])


def _is_metadata(line: str) -> bool:
    if line.startswith("--- "):
        # A removed SQL comment begins in the same way as the header with the old file's name.
        return bool(re.match(r"--- (a/|/dev/null|\")", line) or _PATH.search(line))
    return line.startswith(_GIT_METADATA)


def _read_header(line: str, current_path: str) -> tuple[str, str] | None:
    """Return the path and section of the hunk that a line begins, or None if the line is not a header."""
    if line.startswith("+++ "):
        path = line.removeprefix("+++ ").strip().removeprefix("b/")
        return (current_path if path == "/dev/null" else path), ""
    header = _HUNK_HEADER.match(line)
    if header is None:
        return None
    section = header["rest"].replace("@@", " ").strip()
    is_informal = header["ranges"] is None
    if is_informal and (path_match := _PATH.match(section)):
        return path_match.group(), section[path_match.end() :].lstrip(": ")
    return current_path, section


def _split_sign(line: str) -> tuple[str, str]:
    if line.startswith(("+", "-", " ")):
        return line[0], line[1:]
    return " ", line


def _without(lines: list[str], counts: Counter[str], key: Callable[[str], str]) -> list[str]:
    """Return the lines, omitting as many lines with each key as `counts` gives."""
    to_omit = Counter(counts)
    remaining = []
    for line in lines:
        line_key = key(line)
        if to_omit[line_key] > 0:
            to_omit[line_key] -= 1
        else:
            remaining.append(line)
    return remaining


def _logic_lines(lines: tuple[str, ...]) -> list[str]:
    """Return the lines that affect behaviour. A statement that emits telemetry is omitted, even if it spans lines."""
    logic: list[str] = []
    open_brackets = 0
    for line in lines:
        if open_brackets > 0 or emits_telemetry(line):
            opened = sum(map(line.count, "({["))
            closed = sum(map(line.count, ")}]"))
            open_brackets = max(0, open_brackets + opened - closed)
        elif normalise_code_line(line):
            logic.append(line)
    return logic
