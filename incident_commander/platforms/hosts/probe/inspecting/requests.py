"""Answers a request to inspect something, if the policy file allows that."""

from __future__ import annotations

from ..collectors.services import collect_services
from ..diffs import escape_unprintable
from ..errors import Refused
from ..history import Sample, load_state
from ..limits import MAX_INSPECTED_LINES, MAX_LINE_CHARACTERS, Json
from ..policy import Policy
from ..protocol import fit_answer
from .configuration import inspect_file
from .folders import inspect_folder
from .processes import inspect_processes

INSPECTORS = {"file": inspect_file, "folder": inspect_folder, "processes": inspect_processes}


def answer_inspection(policy: Policy, request: Json) -> str:
    """Return the encoded lines from `first_line` on, as many as fit, with the number of all lines."""
    if not policy.allows_inspection:
        raise Refused(f"This host does not allow inspection. Add `allow = yes` to [inspect] in {policy.path}.")
    sample = Sample(policy, load_state(policy))  # It is never saved.
    try:
        collect_services(sample)
        lines = INSPECTORS[request["operation"]](sample, request)
    except OSError as error:
        raise Refused(f"The probe could not read this: {error.strerror or error}.") from None
    wanted = [_fit_inspected_line(line) for line in lines[request["first_line"] - 1 :][:MAX_INSPECTED_LINES]]

    def build(share: float) -> Json:
        return {"lines": wanted[: int(len(wanted) * share)], "line_count": len(lines)}

    return fit_answer(build, request["max_characters"])


def _fit_inspected_line(line: str) -> str:
    shown = escape_unprintable(line)
    return shown if len(shown) <= MAX_LINE_CHARACTERS else f"{shown[:MAX_LINE_CHARACTERS]}... [cut]"
