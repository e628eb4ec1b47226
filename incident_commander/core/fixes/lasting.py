"""Defines what is known about a fix that has to be made in the team's code too, because a tool would undo it."""

from collections.abc import Mapping
from typing import Literal

from ..aws.account import ManagedBy
from ..base import Value

Standing = Literal["live_only", "in_code", "overwritten", "replaced"]
"""What a resource shows about a fix.

`live_only` means that the fix is in place, and nothing proves that the code has it. `in_code` needs the owner's own
evidence. `overwritten` means that a value from before the fix is back. `replaced` means that the resource has other
values than before and after the fix, such as a newer release, which may or may not have the fault.
"""


class ChangedValue(Value):
    """One setting that a fix has changed. The values are read from the resource, and their secrets are hidden."""

    setting: str
    before: str
    after: str


class LastingChange(Value):
    """What a fix has set on a resource that a tool writes from code. No field has log lines or a model's prose.

    Attributes:
        resource: The resource as its owner's users know it, such as `Deployment shop/cart` or `/etc/app.conf on web-1`.
        repository: The repository that the owner reads, if the owner says so.
        location: Where the resource is in the code, such as a folder, a chart or a logical ID. Empty if it is unknown.
        check: A read-only command that prints the present values.
        release_advice: How to restore a release whose number the owner computes. If it is set, `values` describes
            the content of the releases, and `check` prints which release is running.
        evidence: A sentence that says what `standing` rests on. Empty while nothing has happened since the fix.
        needs_person: Whether the owner's evidence cannot be read, so that a person must confirm that the code has it.
        may_be_rollback: Whether the values that have replaced the fix may be those of an earlier release, which the
            owner can restore without any change of code.
    """

    owner: ManagedBy
    resource: str
    values: tuple[ChangedValue, ...]
    repository: str = ""
    location: str = ""
    check: str = ""
    release_advice: tuple[str, ...] = ()
    standing: Standing = "live_only"
    evidence: str = ""
    needs_person: bool = False
    may_be_rollback: bool = False


class SuspectedRelease(Value):
    """What the repository shows about the release that caused an incident.

    Attributes:
        good, bad: The revisions of the last good release and of the bad one. Either is empty if it is unknown.
        commits: The hashes of the commits between them that change the service's paths, oldest first. A merged branch
            is only its merge commit. It is empty if the history could not be read completely.
        to_revert: The hash of the commit to revert. It is set only if that is known to be the only change.
        migrations: The paths of the database migrations between the two releases.
    """

    repository: str = ""
    good: str = ""
    bad: str = ""
    commits: tuple[str, ...] = ()
    to_revert: str = ""
    migrations: tuple[str, ...] = ()


def compare_with_fix(before: Mapping[str, object], after: Mapping[str, object], now: Mapping[str, object]) -> Standing:
    """Return what the present values alone show about a fix, which is never `in_code`. Other settings are ignored."""
    changed = [name for name in before.keys() | after.keys() if before.get(name) != after.get(name)]
    if any(now.get(name) == before.get(name) for name in changed):
        return "overwritten"
    return "live_only" if all(now.get(name) == after.get(name) for name in changed) else "replaced"
