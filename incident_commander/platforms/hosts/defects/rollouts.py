"""Finds the files that were changed together, such as a server's and its clients' for a new name or port.

Each of these changes needs the others, so undoing only one of them can break a service that works.
"""

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.hosts import FileChange, HostReport, HostState
from incident_commander.core.telemetry import Observations

from .diffs import list_changed_words, list_new_words
from .file_content import is_distinctive_text

MAX_ROLLOUT_GAP = timedelta(seconds=60)
"""A rollout takes seconds, but a file that is saved again before the probe's next sample has only the later time."""
_MAX_STEP_GAP = timedelta(seconds=15)
"""How soon one step of a rollout follows another."""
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


def are_changes_interdependent(one: FileChange, other: FileChange) -> bool:
    """Return whether the changes of two files of one service may need each other, as a definition and its use do."""
    return _is_same_rollout(one, other, list_changed_words)


def find_first_save(change: FileChange, report: HostReport, hosts: Sequence[HostState]) -> datetime:
    """Return when a change began. A file that is saved twice between two samples has only the later time.

    It was saved earlier if its service was restarted just as the rest of its rollout was made, with no sample since.
    A restart alone does not show that, because a responder may restart a service and then edit its file.
    """
    restarts = [event for event in report.service_events if event.subject in change.services]
    restarts = [event for event in restarts if event.what in ("started", "restarted") and not event.is_by_probe]
    if change.is_by_probe or any(timedelta(0) <= event.at - change.at <= _MAX_STEP_GAP for event in restarts):
        return change.earliest  # The later restart has put this change into effect.
    # The times of samples are rounded down to seconds.
    sampled = (sample.at for sample in report.samples if sample.at + 1 <= change.at.timestamp())
    unseen_since = max(((change.at - MAX_ROLLOUT_GAP).timestamp(), *sampled))
    unseen = [event.at for event in restarts if unseen_since < event.at.timestamp() < change.earliest.timestamp()]
    if not unseen:
        return change.earliest
    others = (other for host in hosts if host.report for other in host.report.file_changes)
    partners = [other for other in others if other.subject != change.subject and _is_same_rollout(change, other)]
    during = (at for at in unseen if any(abs(other.at - at) <= _MAX_STEP_GAP for other in partners))
    return min(during, default=change.earliest)


def _is_restored_by_probe(change: FileChange, changes: tuple[FileChange, ...]) -> bool:
    """Return whether a change is a file's last one, and a restore that has not been undone."""
    if not change.is_by_probe:
        return False
    of_file = [other for other in changes if other.subject == change.subject]
    return change is of_file[-1] and sum(other.is_by_probe for other in of_file) % 2 == 1


def _is_same_rollout(
    one: FileChange, other: FileChange, list_words: Callable[[str], set[str]] = list_new_words
) -> bool:
    """Return whether two changes were made at about the same time, and have a value in common."""
    if other.is_by_probe or max(one.earliest - other.at, other.earliest - one.at) > MAX_ROLLOUT_GAP:
        return False
    shared = list_words(one.diff) & list_words(other.diff)
    return any(is_distinctive_text(word) or _is_name(word) for word in shared)


def _is_name(word: str) -> bool:
    return word.isalpha() and len(word) >= _MIN_NAME_LENGTH and word.lower() not in _COMMON_VALUES
