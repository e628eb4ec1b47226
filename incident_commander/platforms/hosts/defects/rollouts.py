"""Finds the files that were changed together, such as a server's and its clients' for a new name or port.

Each of these changes needs the others, so undoing only one of them can break a service that works.
"""

from datetime import timedelta

from incident_commander.core.hosts import FileChange
from incident_commander.core.telemetry import Observations

from .diffs import list_new_words
from .file_content import is_distinctive_text

MAX_ROLLOUT_GAP = timedelta(seconds=60)
"""A rollout takes seconds, but a file that is saved again before the probe's next sample has only the later time."""
_MIN_NAME_LENGTH = 5
_COMMON_VALUES = frozenset(("false", "enabled", "disabled", "debug", "warning", "error", "notice", "default", "always"))
"""The words that unrelated changes often share."""


def list_rollout_partners(host_name: str, change: FileChange, telemetry: Observations) -> list[tuple[str, FileChange]]:
    """Return the changes of other files that belong to the same rollout, each with the name of its host.

    The same file of the same service on another host is left out, because one restore covers all those hosts.
    """
    partners: dict[tuple[str, str], FileChange] = {}
    for host in telemetry.hosts:
        changes = host.report.file_changes if host.report else ()
        restored = {other.subject for other in changes if _is_restored_by_probe(other, changes)}
        for other in changes:
            is_same_owner = host.name == host_name or other.services == change.services
            is_same_file = other.subject == change.subject and is_same_owner
            if not is_same_file and other.subject not in restored and _is_same_rollout(change, other):
                partners.setdefault((host.name, other.subject), other)
    return [(name, other) for (name, _), other in partners.items()]


def _is_restored_by_probe(change: FileChange, changes: tuple[FileChange, ...]) -> bool:
    """Return whether a change is a file's last one, and a restore that has not been undone."""
    if not change.is_by_probe:
        return False
    of_file = [other for other in changes if other.subject == change.subject]
    return change is of_file[-1] and sum(other.is_by_probe for other in of_file) % 2 == 1


def _is_same_rollout(one: FileChange, other: FileChange) -> bool:
    """Return whether two changes were made at about the same time, and bring in the same value."""
    if other.is_by_probe or max(one.earliest - other.at, other.earliest - one.at) > MAX_ROLLOUT_GAP:
        return False
    shared = list_new_words(one.diff) & list_new_words(other.diff)
    return any(is_distinctive_text(word) or _is_name(word) for word in shared)


def _is_name(word: str) -> bool:
    return word.isalpha() and len(word) >= _MIN_NAME_LENGTH and word.lower() not in _COMMON_VALUES
