"""Defines what the commands `doctor` and `diagnose` exchange with the platforms."""

from pathlib import Path
from typing import NamedTuple

from incident_commander.core.base import Value


class DoctorOptions(NamedTuple):
    """The options of `doctor` that belong to a platform."""

    aws: bool
    record: str | None
    report: str | None
    kubernetes: bool
    cluster: str
    service_account: str
    as_json: bool


class DiagnoseOptions(NamedTuple):
    """The options of `diagnose` that select a system. `dump` holds the files of the cluster dump at `path`."""

    aws: bool
    path: Path | None
    dump: list[Path]
    cluster: str
    kubeconfig: Path | None
    context: str
    namespaces: tuple[str, ...]


class PlatformReport(NamedTuple):
    """The result of checking a system for defects. `document` is the output of `--json`."""

    document: Value
    text: str
    has_defects: bool
    has_gaps: bool
    has_alarms: bool = False
