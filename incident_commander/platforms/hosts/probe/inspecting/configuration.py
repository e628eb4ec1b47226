"""Shows a configuration file that the policy lists, without its secrets."""

from __future__ import annotations

import os

from ..collectors.files import find_file_services
from ..diffs import split_lines
from ..errors import Refused
from ..history import Sample
from ..limits import MAX_FILE_BYTES, Json
from ..redaction import redact_lines
from ..versions import is_text, read_version
from .folders import describe_path


def inspect_file(sample: Sample, request: Json) -> list[str]:
    """Return the masked lines of a file or, without a `path`, a line for each listed file of the service."""
    policy, path = sample.policy, request.get("path")
    listed = [file for file in sample.part("files") if policy.services_naming(file) and os.path.lexists(file)]
    if path is None:
        service = request.get("service")
        own = (file for file in listed if service in (None, *find_file_services(policy, sample.state, file)))
        return [describe_path(file, file) for file in sorted(own) if not os.path.isdir(file)]
    if path not in listed:
        raise Refused(f"{path} does not exist, or no service has it in `files` in {policy.path}.")
    if os.path.islink(path):
        raise Refused(f"{path} is a link to {os.readlink(path)}. Ask for that file instead.")
    _, content = read_version(path, os.lstat(path))
    if content is None or not is_text(content):
        raise Refused(f"{path} may hold keys or passwords, or is no text file of at most {MAX_FILE_BYTES:,} bytes.")
    return redact_lines(split_lines(content))
