"""Reads labelled cases, with the `diagnose` input in `<case>/data/` and the answer in `<case>/ground_truth.json`."""

import lzma
import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from pydantic import AliasChoices, BaseModel, Field, TypeAdapter

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.fault_kinds import FAULTS
from incident_commander.telemetry.case_folder import CaseFolderError, read_case
from incident_commander.web.views.terminal.case_report import build_diagnosis_input

from ..input_files import BadData, read_json
from .labelled import LabelledCase

TRUTH = "ground_truth.json"
ARCHIVE = "cases.tar.xz"
MAX_UNPACKED_BYTES = 4 * 2**30
"""The size limit for an unpacked archive, which protects the temporary folder.

The limit is 20 times the size of the largest public data set.
"""


class _Truth(BaseModel):
    """The labels of a RootCauseBench case: the first failing service and the faulty commit.

    The labels do not include the kind of fault.
    """

    service: ServiceName | None = Field(validation_alias=AliasChoices("service", "first_failing_service"))
    also_right: tuple[ServiceName, ...] = ()
    kinds: tuple[str, ...] = ()
    group: str | None = None
    root_cause_commit: str | None = None


def holds_cases(folder: Path) -> bool:
    """Return whether a folder directly contains labelled case folders."""
    return any(folder.glob(f"*/{TRUTH}"))


def read_folder_cases(set_name: str, folder: Path) -> Iterator[LabelledCase]:
    """Yield the cases directly in a folder, sorted by name.

    Raises:
        BadData: A case or its answer cannot be read.
    """
    for path in sorted(folder.glob(f"*/{TRUTH}")):
        truth = read_json(path, TypeAdapter(_Truth))
        try:
            observations, alerting, impact = build_diagnosis_input(read_case(path.parent / "data"))
        except CaseFolderError as error:
            raise BadData(str(error)) from error
        deployed_to = (
            change.service
            for change in observations.changes
            if change.kind == "deploy" and change.reference == truth.root_cause_commit and change.service
        )
        yield LabelledCase(
            set=set_name,
            name=path.parent.name,
            observations=observations,
            alerting=alerting,
            impact=impact,
            service=truth.service,
            also_right=tuple(sorted({*truth.also_right, *deployed_to})),
            kinds=tuple(FAULTS[kind] for kind in truth.kinds if kind in FAULTS),
            group=truth.group or "",
            other_kinds=tuple(kind for kind in truth.kinds if kind not in FAULTS),
        )


def read_archived_cases(set_name: str, archive: Path) -> Iterator[LabelledCase]:
    """Unpack a .tar.xz archive into a temporary folder, and yield its cases.

    Raises:
        BadData: The archive is damaged, unsafe or too large, contains no cases, or has a case that cannot be read.
    """
    with tempfile.TemporaryDirectory(prefix="incident-commander-cases-") as temporary:
        folder = Path(temporary)
        try:
            _unpack(archive, folder)
        except (tarfile.TarError, lzma.LZMAError, EOFError, OSError) as error:
            raise BadData(f"{archive} cannot be unpacked: {error}. Check the file and the free space.") from error
        root = folder if holds_cases(folder) else folder / "cases"
        if not holds_cases(root):
            raise BadData(f"{archive} holds no <case>/{TRUTH}. Pack the case folders at the top of the archive.")
        yield from read_folder_cases(set_name, root)


def _unpack(archive: Path, folder: Path) -> None:
    """Extract only regular files, and never outside `folder`."""
    unpacked_bytes = 0
    with tarfile.open(archive, "r:xz") as packed:
        for member in packed:
            if member.isdir():
                continue
            target = (folder / member.name).resolve()
            inside = member.isfile() and target.is_relative_to(folder.resolve())
            content = packed.extractfile(member) if inside else None
            if content is None:
                raise BadData(f"{archive}: {member.name!r} is not a plain file inside the archive's folder. Remove it.")
            unpacked_bytes += member.size
            if unpacked_bytes > MAX_UNPACKED_BYTES:
                raise BadData(
                    f"{archive} holds more than {MAX_UNPACKED_BYTES:,} bytes. Unpack it, and give the folder instead."
                )
            target.parent.mkdir(parents=True, exist_ok=True)
            with content, target.open("wb") as file:
                shutil.copyfileobj(content, file)
