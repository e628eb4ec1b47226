"""Reads the log lines that a request asks for, and fits them into an answer."""

from __future__ import annotations

import contextlib
import glob
import json
import os
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .collectors.logs import JOURNAL, KERNEL_JOURNAL, Mark, list_journal_matches, list_logs, mark_log
from .errors import CommandFailed
from .history import hold_state_lock, load_state
from .journal import get_entry_time, read_journal_entries
from .limits import (
    MAX_LINE_CHARACTERS,
    MAX_LOG_BYTES,
    MAX_LOG_CHUNKS,
    MAX_LOG_LINES,
    MAX_VERSIONS,
    Json,
    compute_fair_share,
)
from .policy import Policy
from .protocol import fit_answer
from .redaction import HIDDEN, KEY_END, KEY_START
from .system import expand_patterns, open_safely

COMMAND_OR_KEY = re.compile(
    r"(\b(?:COMMAND|WRITTEN)=|\bCMD(?:END)? \(|^Commandline: |\baudit: type=(?:112[34]|13(?:09|19|27)) "
    r"|PRIVATE KEY(?: BLOCK)?-----).+|^[A-Za-z0-9+/]{64}$"
    r"|(?<!\S)(?<![iI][dD]: )(?=\S{0,70}[a-z])(?=\S{0,70}[A-Z])[A-Za-z0-9+/]{64}(?:[A-Za-z0-9+/]{6})?$",
    re.MULTILINE,
)
"""The commands that sudo, cron, apt, the kernel and the probe itself log, and the full lines of a private key."""
KEY_PART = re.compile(r"(?<![\w+/=.-])(?:[A-Za-z0-9+/]{16,}={0,2}|[A-Za-z0-9+/]+={1,2}|(?:[A-Za-z0-9+/]{4})+)(?=\W*$)")
"""The last word of a line that follows the start of a private key."""
MAX_KEY_LINES = 120
"""The length of the largest usual key. A key that was cut off hides no more lines than this."""
TROUBLE = re.compile(
    r"err|fail|warn|fatal|crit|panic|emerg|alert|exception|traceback|caused by|denied|refus|cannot|unable|invalid"
    r"|timeout|timed out|too many|[\s=:\"][45]\d\d[\s,\"]|\"priority\":\"[0-4]",
    re.IGNORECASE,
)
VARIABLE_TEXT = re.compile(r"\b(?![1-5]\d\d\b)\w*\d\w*")
"""Words with digits, except for HTTP statuses. Lines that are the same without them have the same pattern."""
PATTERN_CHARACTERS = 300
TROUBLE_PREFERENCE = 10
"""When lines must be left out, this many lines of an error's pattern are kept for each one of a routine pattern."""


def read_logs(policy: Policy, request: Json) -> list[Json]:
    """Return the requested logs, each as `chunks` of the lines that were written between two samples."""
    with hold_state_lock(policy):
        state = load_state(policy)
    allowed = {log["name"] for log in list_logs(policy, state) if log["is_allowed"]}
    names = list(dict.fromkeys(request["logs"]))
    start, end, logs = request["start"], request["end"], []
    for name in names:
        try:
            if name not in allowed:
                raise PermissionError("the probe has not listed this log")
            max_bytes = MAX_LOG_BYTES // len(names)
            if name.startswith(JOURNAL):
                chunks = _journal_chunks(_select_journal(name, state), start, end, max_bytes)
            else:
                chunks = read_file_chunks(name, state["logs"][name]["history"], start, end, max_bytes)
            logs.append({"name": name, "chunks": chunks[-MAX_LOG_CHUNKS:]})
        except (OSError, ValueError, CommandFailed) as error:
            logs.append({"name": name, "chunks": [], "problem": str(error)})
    return logs


class Piece(NamedTuple):
    """The bytes that were added to a file between two samples."""

    after: float | None
    until: float | None
    path: str
    begin: int
    end: int


def read_file_chunks(path: str, history: list[list[Any]], start: float, end: float, max_bytes: int) -> list[Json]:
    marks = [*(Mark(*row) for row in history), mark_log(path)]
    pieces = [
        piece
        for piece in _pieces_of(path, [marks[0]._replace(at=None, size=0), *marks])
        if (piece.until or 0) >= start and (piece.after or 0) <= end and piece.end > piece.begin
    ]
    share = compute_fair_share([piece.end - piece.begin for piece in pieces], max_bytes)
    chunks = []
    for piece in reversed(pieces):
        lines, is_complete = _lines_between(piece.path, piece.begin, piece.end, share)
        chunks.append({"after": piece.after, "until": piece.until, "lines": lines, "is_complete": is_complete})
    return chunks


def _pieces_of(path: str, marks: Sequence[Mark]) -> Iterator[Piece]:
    """Yield the pieces of a log, newest first. At each rotation, go on in the file that has the earlier lines."""
    rotated = _rotated_files(path)
    file: str | None = path
    for old, new in reversed(list(zip(marks, marks[1:]))):
        is_same_file = new.continues(old)
        if file:
            yield Piece(old.at, new.at, file, old.size if is_same_file else 0, new.size)
        if not is_same_file:
            file = next((name for name, mark in rotated.items() if _is_copy(mark, old)), None)
            if file:
                yield Piece(old.at, new.at, file, old.size, rotated.pop(file).size)


def _rotated_files(path: str) -> dict[str, Mark]:
    """Return the files such as app.log.1 and app.log-20260131, newest first. Compressed ones are left out."""
    times = {}
    for name in expand_patterns([glob.escape(path) + "[.-]*[0-9]"]):
        with contextlib.suppress(OSError):  # It has just been compressed.
            times[name] = os.lstat(name).st_mtime_ns
    return {name: mark_log(name) for name in sorted(times, key=times.__getitem__, reverse=True)[:MAX_VERSIONS]}


def _is_copy(rotated: Mark, original: Mark) -> bool:
    is_same = rotated.head == original.head if original.head else rotated.inode == original.inode
    return is_same and rotated.size >= original.size


def _lines_between(path: str, begin: int, end: int, max_bytes: int) -> tuple[list[str], bool]:
    """Return the last lines that begin in a range of bytes, and whether they are all such lines."""
    with open_safely(path) as file:
        end = min(end, os.fstat(file.fileno()).st_size)
        first = max(begin, end - max_bytes)
        if first > 0:
            file.seek(first - 1)
            file.readline(max_bytes)
        content = file.read(max(0, end - file.tell()))
        if content and not content.endswith(b"\n"):
            content += file.readline(MAX_LINE_CHARACTERS)
    lines = content.replace(b"\0", b"").decode(errors="replace").split("\n")
    return redact_log_lines([_unwrap_docker_line(line.rstrip("\r")) for line in lines if line.strip()]), first == begin


def _unwrap_docker_line(line: str) -> str:
    """Return a line of Docker's json-file in the format of the other runtimes, in which keys can be recognised.

    That also drops `attrs`, where Docker can add variables of the container's environment.
    """
    if not line.startswith('{"log":'):
        return line
    try:
        entry = json.loads(line)
        text = entry["log"].rstrip("\r\n")
        return f"{entry['time']} {entry['stream']} F {text}"
    except (ValueError, KeyError, AttributeError, RecursionError):  # It was cut off, or is not Docker's.
        return line.partition(',"attrs":')[0]


def redact_log_lines(lines: Sequence[str]) -> list[str]:
    """Hide the command lines and private keys in consecutive lines of a log. The server masks all other secrets."""
    shown, key_lines_left = [], 0
    for line in lines:
        line = line[:MAX_LINE_CHARACTERS]
        start, has_end = KEY_START.search(line), KEY_END.search(line)
        if start and "\n" in line[start.end() :]:  # An entry of the journal can have several lines.
            line = line[: start.start()] + HIDDEN
        elif key_lines_left and not has_end:
            line = KEY_PART.sub(HIDDEN, line)
        shown.append(COMMAND_OR_KEY.sub(lambda found: (found[1] or "") + HIDDEN, line))
        key_lines_left = MAX_KEY_LINES if start else max(0, key_lines_left - 1)
        if has_end:
            key_lines_left = 0
    return shown


def _select_journal(log: str, state: Json) -> list[str]:
    """Return the arguments with which journalctl selects the entries of a log."""
    if log == KERNEL_JOURNAL:
        return ["_TRANSPORT=kernel"]  # --dmesg would leave out what happened before a reboot.
    service = log.removeprefix(JOURNAL)
    return list_journal_matches(service, state["services"][service])


def _journal_chunks(matches: Sequence[str], start: float, end: float, max_bytes: int) -> list[Json]:
    """Return entries as lines of JSON with their time, priority and message, in chunks of a minute."""
    entries, is_complete = read_journal_entries(matches, start, end, max_bytes)
    minutes = defaultdict(list)
    for entry, message in zip(entries, redact_log_lines([_message_of(entry) for entry in entries])):
        kept = {key: entry.get(key) for key in ("__REALTIME_TIMESTAMP", "PRIORITY")}
        if "CONTAINER_NAME" in entry:  # A runtime marks all that a container writes to stderr as an error.
            del kept["PRIORITY"]
        line = json.dumps({**kept, "MESSAGE": message}, separators=(",", ":"), ensure_ascii=False)
        minutes[int(get_entry_time(entry)) // 60 * 60].append(line)
    return [{"after": at, "until": at + 60, "lines": own, "is_complete": is_complete} for at, own in minutes.items()]


def _message_of(entry: Json) -> str:
    message = entry.get("MESSAGE") or ""
    if isinstance(message, str):
        return message
    # The journal prints text with control characters as a list of bytes.
    return bytes(code for code in message if isinstance(code, int)).decode(errors="replace")


def fit_logs(logs: Sequence[Json], max_characters: int) -> str:
    """Return the answer with as many of the logs' lines as fit. Each chunk says how many it had."""
    rankings: dict[str, list[tuple[int, int]]] = {}

    def shorten_log(log: Json, room: int) -> Json:
        chunks = [{**chunk, "line_count": len(chunk["lines"])} for chunk in log["chunks"]]
        if sum(_room_for(line) for chunk in chunks for line in chunk["lines"]) <= room:
            return {**log, "chunks": chunks}
        if log["name"] not in rankings:
            rankings[log["name"]] = _ranked_lines(chunks)
        return {**log, "chunks": _with_first_lines(chunks, rankings[log["name"]], room)}

    room = MAX_LOG_LINES * _room_for("")
    return fit_answer(lambda share: {"logs": [shorten_log(log, int(room * share)) for log in logs]}, max_characters)


def _room_for(line: str) -> int:
    """Return what a line counts for. A log with very long lines gets fewer, so that the other logs keep theirs."""
    return max(len(line), PATTERN_CHARACTERS)


def _with_first_lines(chunks: Sequence[Json], ranking: Sequence[tuple[int, int]], room: int) -> list[Json]:
    kept = defaultdict(list)
    for number, index in ranking:
        if room < _room_for(""):
            break
        if (needed := _room_for(chunks[number]["lines"][index])) <= room:
            room -= needed
            kept[number].append(index)
    return [
        {**chunk, "lines": [chunk["lines"][index] for index in sorted(kept[number])]}
        for number, chunk in enumerate(chunks)
    ]


def _ranked_lines(chunks: Sequence[Json]) -> list[tuple[int, int]]:
    """Return the chunk and the index of each line, the most informative one first.

    The first line of each pattern leads. Errors and rare patterns follow, spread over all chunks.
    """
    ranked = []
    in_log: Counter[str] = Counter()
    is_trouble: dict[str, bool] = {}
    for number, chunk in enumerate(chunks):
        in_chunk: Counter[str] = Counter()
        for index, line in enumerate(chunk["lines"]):
            pattern = VARIABLE_TEXT.sub("", line[:PATTERN_CHARACTERS])
            if pattern not in is_trouble:
                is_trouble[pattern] = TROUBLE.search(line, 0, PATTERN_CHARACTERS) is not None
            repetition = in_chunk[pattern] + (in_log[pattern] > 0)
            rank = repetition if is_trouble[pattern] else (repetition + 1) * TROUBLE_PREFERENCE
            ranked.append((rank, -number, index))
            in_chunk[pattern] += 1
            in_log[pattern] += 1
    return [(-negated_number, index) for _, negated_number, index in sorted(ranked)]
