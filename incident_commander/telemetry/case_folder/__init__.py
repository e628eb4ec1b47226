"""Reads and writes a recorded incident as a folder with its alert, its telemetry and the state of its clusters.

The folder uses the layout of the public RootCauseBench benchmark. Every file except the alert is optional. All content
is validated, and anything invalid is skipped and reported as a gap. The ground truth and files outside the folder are
never opened.
"""

from .alert import CaseAlert
from .documents import CaseFolderError
from .folder import CaseFolder, find_standalone_dump, read_case
from .writing import write_case

__all__ = ["CaseAlert", "CaseFolder", "CaseFolderError", "find_standalone_dump", "read_case", "write_case"]
