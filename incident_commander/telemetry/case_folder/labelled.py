"""Writes a case with its ground truth, in the layout that benchmarks read: `data/` and `ground_truth.json`."""

import tempfile
from pathlib import Path

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import FaultKind

from .documents import CaseFolderError
from .folder import CaseFolder
from .writing import write_case

DATA, TRUTH = "data", "ground_truth.json"
_UNFINISHED = ".unfinished-"
"""The prefix of the temporary folder. The folder is left behind if the process is killed."""


class GroundTruth(Value):
    """The known cause of a case.

    Attributes:
        service: The service that caused the incident, or None if nothing was wrong.
        also_right: Other services that are accepted as correct answers.
        kinds: The fault kinds that are accepted as correct. It is empty if the kind is not known.
    """

    service: ServiceName | None
    also_right: tuple[ServiceName, ...] = ()
    kinds: tuple[FaultKind, ...] = ()


def write_labelled(folder: Path, case: CaseFolder, truth: GroundTruth | None, *, compress: bool = False) -> None:
    """Write a case and its ground truth to a new or empty folder, each atomically. The case is stored in `data/`.

    Raises:
        CaseFolderError: The folder is not empty, or cannot be written.
    """
    require_empty(folder)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix=_UNFINISHED, dir=folder) as temporary:
            write_case(Path(temporary, DATA), case, compress=compress)
            if truth is not None:
                Path(temporary, TRUTH).write_text(truth.model_dump_json(indent=2) + "\n", encoding="utf-8")
            for name in (DATA,) if truth is None else (DATA, TRUTH):
                Path(temporary, name).rename(folder / name)
    except OSError as error:
        raise _unwritable(folder, error) from error


def require_empty(folder: Path) -> None:
    """Raise CaseFolderError unless the folder is new, is empty, or has only leftovers of an interrupted export."""
    try:
        if folder.exists() and any(not path.name.startswith(_UNFINISHED) for path in folder.iterdir()):
            raise CaseFolderError(f"{folder} is not empty. Choose a new or empty folder.")
    except OSError as error:
        raise _unwritable(folder, error) from error


def _unwritable(folder: Path, error: OSError) -> CaseFolderError:
    return CaseFolderError(f"{folder} cannot be written: {error.strerror or error}. Choose another folder.")
