"""Reads and writes aws_lookups.ndjson, which has one line for each call that a model made to AWS, with its result."""

from collections.abc import Sequence
from pathlib import Path

from incident_commander.core.aws.lookups.results import AwsLookup

from .documents import Skipped
from .exact_export import read_valid_lines


def read_lookups(path: Path) -> tuple[tuple[AwsLookup, ...], Skipped]:
    """Return the results, and a record of the skipped lines."""
    skipped = Skipped(path.name, "account", "lines")
    return tuple(read_valid_lines(path, AwsLookup, skipped)), skipped


def format_aws_lookups(lookups: Sequence[AwsLookup]) -> str:
    """Return the content of the file, or an empty string if nothing was looked up."""
    return "".join(f"{lookup.model_dump_json(exclude_defaults=True)}\n" for lookup in lookups)
