"""Keeps all recordings of a system in one small file, `recordings.tar.xz`.

The archive holds `labels.json`, which lists every label set once, and a folder for each scenario with `recording.json`,
`samples.bin` (see `samples.py`) and `logs/`.
"""

import dataclasses
import gzip
import io
import json
import lzma
import re
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import accumulate, pairwise
from pathlib import Path

from . import samples
from .description import System
from .isolation import PROJECT
from .prometheus.vectors import Labels, Vector
from .recording import LogFile, Recording
from .runs import FOLDER

NAME = "recordings.tar.xz"
MOST_BYTES = 4_000_000
_LABELS = "labels.json"
_LOCAL_PATH = re.compile(
    rf"(?<![\w.])(?:{re.escape(str(PROJECT))}|{re.escape(str(FOLDER))}|/root|/home/[\w.-]+|/Users/[\w.-]+)/".encode()
)
_COMPRESSION = ({"id": lzma.FILTER_LZMA2, "preset": 9, "pb": 0, "lc": 4, "nice_len": 273},)

Files = dict[str, bytes]


class CannotPack(Exception):
    """The recordings must not be published as they are."""


def scenarios(system: System, raw: bool = False) -> list[str]:
    """Return the names of the packed scenarios, or with `raw`, of the runs and trials on this machine."""
    if raw:
        return list(_runs(system, "trials") | _runs(system, "runs"))
    return [name.split("/")[0] for name in _files(system) if re.fullmatch(r"[^/]+/recording\.json", name)]


def load(system: System, scenario: str, raw: bool = False) -> Recording:
    """Return one of `scenarios`. A run is preferred to a trial."""
    if raw:
        return Recording.from_run((_runs(system, "trials") | _runs(system, "runs"))[scenario])
    files = _files(system)
    facts, labels = json.loads(files[f"{scenario}/recording.json"]), json.loads(files[_LABELS])
    own = [labels[number] for number in accumulate(facts.pop("series"))]
    logs = {
        path: _log_file(files[f"{scenario}/logs{path}"], growth, facts["start"])
        for path, growth in facts.pop("logs").items()
    }
    return Recording(series=Vector(own, *samples.decode(files[f"{scenario}/samples.bin"])), logs=logs, **facts)


def new_runs(system: System) -> list[Recording]:
    """Return the finished runs on this machine, without the trials."""
    return [Recording.from_run(folder) for folder in _runs(system, "runs").values()]


def pack(system: System, recordings: Sequence[Recording]) -> Path:
    """Add recordings to the system's archive, replacing those with the same names. The same input gives the same bytes.

    Raises:
        CannotPack: A recording contains a local path, or the archive would be too large. The archive is not changed.
    """
    old = _files(system)
    kept = {name for name in scenarios(system) if name in system.all_scenarios()} - {each.name for each in recordings}
    files = {name: data for name, data in old.items() if name.split("/")[0] in kept}
    labels = {name: load(system, name).series.labels for name in kept}
    for recording in recordings:
        files |= _files_of(recording)
        labels[recording.name] = recording.series.labels
    files |= _with_shared_labels(files, labels)
    if found := next(local_paths(files), None):
        raise CannotPack(f"{found}. Keep the paths of this machine out of the system's metrics and logs.")
    packed = _compressed(files)
    if len(packed) >= MOST_BYTES:
        raise CannotPack(
            f"The archive would have {len(packed):,} bytes, and the limit is {MOST_BYTES:,}. Reduce the load or drop "
            f"series. Its largest parts are {_largest(files)}."
        )
    (system.folder / NAME).write_bytes(packed)
    return system.folder / NAME


def local_paths(files: Mapping[str, bytes]) -> Iterator[str]:
    """Describe the first local path in each file."""
    for name, data in files.items():
        if data.startswith(b"\x1f\x8b") and "/logs/" in name:
            data = gzip.decompress(data)
        data = data.replace(b"\\/", b"/")
        starts = (str(PROJECT), str(FOLDER), "/root/", "/home/", "/Users/")
        if any(start.encode() in data for start in starts) and (found := _LOCAL_PATH.search(data)):
            yield f"{name} contains a local path: {data[found.start() : found.start() + 80].decode(errors='replace')!r}"


def _runs(system: System, kind: str) -> dict[str, Path]:
    finished = sorted(file.parent for file in (FOLDER / system.name / kind).glob("*/recording.json"))
    return {folder.name: folder for folder in finished if folder.name in system.all_scenarios()}


def _files(system: System) -> Files:
    archive = system.folder / NAME
    return unpacked(archive.read_bytes()) if archive.exists() else {}


@lru_cache(maxsize=1)
def unpacked(archive: bytes) -> Files:
    """Return the files of an archive, by name."""
    with tarfile.open(fileobj=io.BytesIO(lzma.decompress(archive))) as tar:
        return {member.name: tar.extractfile(member).read() for member in tar}


def _files_of(recording: Recording) -> Files:
    facts = {field.name: getattr(recording, field.name) for field in dataclasses.fields(recording)}
    facts |= {"series": None, "logs": {path: _growth(log, recording.start) for path, log in recording.logs.items()}}
    return {
        f"{recording.name}/recording.json": _json(facts),
        f"{recording.name}/samples.bin": samples.encode(recording.series.values, recording.series.present),
        **{f"{recording.name}/logs{path}": log.content for path, log in recording.logs.items()},
    }


def _with_shared_labels(files: Files, labels: Mapping[str, Sequence[Labels]]) -> Files:
    """Return `labels.json`, and each `recording.json` with the steps between the numbers of its label sets."""
    keys = {name: [tuple(sorted(each.items())) for each in own] for name, own in labels.items()}
    numbers = {key: number for number, key in enumerate(sorted({key for own in keys.values() for key in own}))}
    changed = {_LABELS: _json([dict(key) for key in numbers])}
    for name, own in keys.items():
        steps = {"series": _steps([numbers[key] for key in own])}
        changed[f"{name}/recording.json"] = _json(json.loads(files[f"{name}/recording.json"]) | steps)
    return changed


def _growth(log: LogFile, start: float) -> dict[str, list[int]]:
    """Describe how a file grew in whole seconds and lines. Both are rounded so that nothing appears too early."""
    lines, counted, total = {}, 0, 0
    for at, size in log.sizes:
        total, counted = total + log.content.count(b"\n", counted, size), size
        unfinished = size == len(log.content) and not log.content.endswith(b"\n")
        lines[-int((start - at) // 1)] = total + unfinished
    return {"seconds": _steps(list(lines)), "lines": _steps(list(lines.values()))}


def _log_file(content: bytes, growth: Mapping[str, list[int]], start: float) -> LogFile:
    ends = [0, *accumulate(len(line) + 1 for line in content.split(b"\n"))]
    grown = zip(accumulate(growth["seconds"]), accumulate(growth["lines"]), strict=True)
    return LogFile(content, [(start + second, min(ends[lines], len(content))) for second, lines in grown])


def _steps(numbers: Sequence[int]) -> list[int]:
    return [after - before for before, after in pairwise((0, *numbers))]


def _json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), sort_keys=True).encode()


def _part(name: str) -> str:
    return name.split("/", 1)[-1]


def _compressed(files: Files) -> bytes:
    """Return the archive. The same file of all scenarios is stored in a row, because they resemble each other."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for name in sorted(files, key=lambda name: (_part(name), name)):
            member = tarfile.TarInfo(name)
            member.size = len(files[name])
            tar.addfile(member, io.BytesIO(files[name]))
    return lzma.compress(buffer.getvalue(), filters=_COMPRESSION)


def _largest(files: Files) -> str:
    sizes = {
        part: len(lzma.compress(b"".join(data for name, data in files.items() if _part(name) == part), preset=1))
        for part in set(map(_part, files))
    }
    return ", ".join(f"{part} (about {sizes[part]:,})" for part in sorted(sizes, key=sizes.get, reverse=True)[:5])
