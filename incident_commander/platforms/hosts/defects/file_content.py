"""Works out how an edit of a file could show: the texts that errors would contain, and the symptoms it can cause."""

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath

from incident_commander.core.hosts import FileChange
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.diagnosis.changes.amounts import compute_change_factor, parse_amount
from incident_commander.diagnosis.changes.mechanisms import find_setting_signs
from incident_commander.diagnosis.changes.settings import ChangedSetting, extract_identifier_words
from incident_commander.diagnosis.meaning.observation_kinds import SIGNS_OF_NEW_CODE
from incident_commander.diagnosis.observations.observation import ChangeTraits

from .diffs import ChangedLine, count_added, parse_changed_lines

_MAX_LINES = 30
"""Only this many changed lines of a file are compared with the logs, to limit the time that it takes."""
_DISTINCTIVE = re.compile(r"(?=.{5})(?:.*[A-Za-z\d][_./:@-]+[A-Za-z\d].*|.*[a-z][A-Z].*|[A-Za-z]{3,}\d+)|\d{4,}")
"""Matches a text that would not be in an error by chance, such as `max_connections`, `db2.internal` or `8081`."""
_ADDRESS = re.compile(r"://|\d+\.\d+\.\d+\.\d+|[\w\]]:\d{2,5}\b|\.sock\b")
_HOST_AND_PORT = re.compile(r"[\w.-]+:\d{2,5}\b|\d+\.\d+\.\d+\.\d+")
_PROSE = re.compile(r"(?:\b[A-Za-z]+[,.:]? +){4}")
"""Matches a text for people, such as a greeting, whose words say nothing about what a program does."""
_RATE = re.compile(r"(?<=\d)[a-z]*/[a-z]+$")
_BACKUP = re.compile(r"(?:~|\.(?:bak|old|orig|save|swp|tmp|dist|sample|example|dpkg-\w+|rpm\w+|\d+))$")
_WORDS_FOR_AMOUNTS = frozenset(("auto", "default", "infinity", "max", "unlimited"))
_WORDS_FOR_REPORTING = frozenset(("log", "logging", "loglevel", "slowlog", "verbose", "verbosity", "stats"))
_WORDS_FOR_STORAGE = frozenset(
    ("bin", "buffer", "dir", "directory", "file", "flush", "host", "path", "port", "retention", "size", "timeout")
)
"""A setting with one of these words says where or how a log is kept, which can fail. It may be a database's log."""
_WORDS_FOR_ANY_CALL = frozenset((
    "addr", "address", "backend", "client", "conn", "connect", "connection", "deadline", "default", "endpoint", "host",
    "hostname", "max", "ms", "port", "primary", "read", "replica", "s", "sec", "seconds", "secret", "server", "servers",
    "socket", "timeout", "upstream", "uri", "url", "wait", "write",
))  # fmt: skip
"""A setting whose name has only these words, such as `connect_timeout`, may be for any of its service's calls."""
_SIGNS_OF_DENIED_FILE = frozenset(("forbidden", "missing"))


def read_change_traits(change: FileChange, *, has_failed_start: bool) -> ChangeTraits:
    """Return how a change of a file could show."""
    path = PurePosixPath(change.subject)
    if _BACKUP.search(path.name):  # No program is likely to read it, so only an error with its name links it.
        return ChangeTraits(made_after=(change.after or change.at).timestamp(), path=change.subject)
    lines = list(parse_changed_lines(change.diff))[:_MAX_LINES]
    # Such a setting causes no error, unless the program rejects it. The error then has its name or its new word.
    reporting = [line for line in lines if _is_about_reporting(line)]
    effective = [line for line in lines if line not in reporting]
    settings = [_build_setting(line, path) for line in effective]
    searched = [*effective, *(line for line in reporting if not "".join(line.new).isdigit())]
    if not change.diff and change.what != "permissions":
        settings = [_build_setting(ChangedLine(name="", new=("?",)), path)]  # Only its name says what it holds.
    signs, signs_in_calls = find_setting_signs(settings)
    if _restricts_access(change):
        signs |= _SIGNS_OF_DENIED_FILE
    if change.what == "deleted":
        signs |= SIGNS_OF_NEW_CODE  # Whatever the file provided is gone, like a part of the program.
    return ChangeTraits(
        signs=signs,
        signs_in_calls=signs_in_calls,
        has_failed_start=has_failed_start,
        made_after=(change.after or change.at).timestamp(),
        path=change.subject,
        names=frozenset(text for line in lines if line.name for text in _list_spellings(line.name)),
        old_values=frozenset(text for line in effective for text in _list_searched_texts(line.old, line)),
        new_values=frozenset(text for line in searched for text in _list_searched_texts(line.new, line)),
        only_reports=bool(reporting) and not effective and not signs,
        call_words=_collect_call_words(settings),
    )


def is_malformed_edit(diff: str) -> bool:
    """Return whether an edit leaves a bracket or a quotation open, or puts a word in the place of a number."""
    is_complete = "\n\\ " not in diff
    if is_complete and (count_added(diff, "{") != count_added(diff, "}") or count_added(diff, '"') % 2):
        return True
    replaced = ((line.old[0], line.new[0]) for line in parse_changed_lines(diff) if len(line.old) == len(line.new) == 1)
    return any(
        old.isdigit() and new.isalpha() and parse_amount(new) is None and new.lower() not in _WORDS_FOR_AMOUNTS
        for old, new in replaced
    )


def is_distinctive_text(text: str) -> bool:
    """Return whether a text is unlikely to appear in two places by chance."""
    return _DISTINCTIVE.fullmatch(text) is not None


def _collect_call_words(settings: Sequence[ChangedSetting]) -> frozenset[str]:
    """Return the words of the settings that can break calls, or none if one of them does not say what it is for."""
    for_calls = [setting for setting in settings if find_setting_signs([setting])[1]]
    if not all(setting.words - _WORDS_FOR_ANY_CALL for setting in for_calls):
        return frozenset()
    values = (re.findall(r"[a-z\d]+", f"{setting.old} {setting.new}".lower()) for setting in for_calls)
    return frozenset[str]().union(*values, *(setting.words | setting.context_words for setting in for_calls))


def _is_about_reporting(line: ChangedLine) -> bool:
    """Return whether a setting only says what a program logs or counts, and not where that goes."""
    words, values = extract_identifier_words(line.name), " ".join((*line.old, *line.new))
    is_about_storage = bool(words & _WORDS_FOR_STORAGE or "/" in values or _ADDRESS.search(values))
    return bool(words & _WORDS_FOR_REPORTING) and not is_about_storage


def _restricts_access(change: FileChange) -> bool:
    before, now = change.before, change.now
    if before is None or now is None:
        return False
    return (before.user, before.group) != (now.user, now.group) or bool(int(before.mode, 8) & ~int(now.mode, 8))


def _build_setting(line: ChangedLine, path: PurePosixPath) -> ChangedSetting:
    old, new = " ".join(line.old) or None, " ".join(line.new) or None
    file_words = extract_identifier_words(path.name)
    words = extract_identifier_words(f"{line.name} {line.label}")
    if not line.is_assignment:
        words |= file_words  # An entry of a list or a table takes its meaning from its file.
    if line.is_assignment or line.label or not _PROSE.search(line.text):
        words |= _describe_values(line)
    factor = compute_change_factor(old and _RATE.sub("", old), new and _RATE.sub("", new), words)
    return ChangedSetting(words, file_words, line.name, old, new, factor, line.text)


def _describe_values(line: ChangedLine) -> frozenset[str]:
    """Return the words for what the values are, which the name of a setting such as `database` may not say."""
    values = " ".join((*line.old, *line.new))
    words = set() if line.is_assignment else {value for value in (*line.old, *line.new) if value.isalpha()}
    if _ADDRESS.search(values):
        words.add("address")
    if HIDDEN in values and line.old and line.new:  # Other values, such as email addresses, are hidden too.
        words.add("secret")
    return frozenset(words)


def _list_searched_texts(values: Sequence[str], line: ChangedLine) -> Iterator[str]:
    """Yield the texts by which an error would name some values."""
    if _PROSE.search(line.text):
        return
    for value in (value.removesuffix(".") for value in values if HIDDEN not in value):
        yield from _HOST_AND_PORT.findall(value)
        if len(values) == 1 or is_distinctive_text(value):
            yield from _list_spellings(value)


def _list_spellings(text: str) -> tuple[str, ...]:
    """Return how an error would name a text. A common word or a small number counts only in quotes."""
    return (text,) if is_distinctive_text(text) else (f"'{text}'", f'"{text}"')
