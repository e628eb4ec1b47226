"""Reads labelled logs in the layout of Loghub (Zhu et al., ISSRE 2023).

A folder contains one folder per system, with `<System>_2k.log` and `<System>_2k.log_structured.csv` in it. As in the
authors' own benchmark, messages and labels are taken from the columns Content and EventId of the CSV file.
"""

import csv
import glob
import io
from dataclasses import dataclass
from pathlib import Path

from ..input_files import BadData, read_text

_ENDING = "_2k.log_structured.csv"
_COLUMNS = ("Content", "EventId")
_MAX_FILE_BYTES = 1 << 30


@dataclass(frozen=True, slots=True)
class LabelledLog:
    """The log messages of one system, and the template label of each. There is at least one message."""

    system: str
    messages: tuple[str, ...]
    events: tuple[str, ...]


def read_labelled_logs(folder: Path) -> tuple[LabelledLog, ...]:
    """Read the logs of every system in a folder, sorted by name.

    Raises:
        BadData: the folder contains no system, or a system's logs cannot be read completely.
    """
    if not folder.is_dir():
        raise BadData(f"{folder} is not a folder; give the one that contains a folder for each system")
    try:
        systems = sorted(each for each in folder.iterdir() if any(each.glob(f"{glob.escape(each.name)}_2k.*")))
        if not systems:
            raise BadData(f"{folder} contains no systems; each is a folder <System> with <System>{_ENDING} in it")
        return tuple(_read(each) for each in systems)
    except OSError as error:
        raise BadData(f"{error.filename or folder}: {error.strerror or error}; make it readable") from error


def _read(system: Path) -> LabelledLog:
    file = system / f"{system.name}{_ENDING}"
    if not file.is_file():
        raise BadData(f"{file} is missing; it has the messages and labels of {system.name}")
    size = file.stat().st_size
    if size > _MAX_FILE_BYTES:
        raise BadData(f"{file} has {size:,} bytes; at most {_MAX_FILE_BYTES:,} are read")
    reader = csv.reader(io.StringIO(read_text(file), newline=""))
    messages: list[str] = []
    events: list[str] = []
    try:
        head = next(reader, [])
        for name in _COLUMNS:
            if head.count(name) != 1:
                raise BadData(
                    f"{file}, line 1: {head.count(name)} columns {name!r}; there must be one, in the head row"
                )
        content, event = (head.index(name) for name in _COLUMNS)
        for row in filter(None, reader):
            if len(row) != len(head):
                raise BadData(f"{file}, line {reader.line_num}: {len(row)} fields; the head has {len(head)}")
            if not row[event].strip():
                raise BadData(f"{file}, line {reader.line_num}: no EventId; every message needs its label")
            messages.append(row[content])
            events.append(row[event])
    except csv.Error as error:
        raise BadData(f"{file}, line {reader.line_num}: {error}; fix the CSV") from error
    if not messages:
        raise BadData(f"{file}, line 1: no rows after the head; there is nothing to score")
    return LabelledLog(system.name, tuple(messages), tuple(events))
