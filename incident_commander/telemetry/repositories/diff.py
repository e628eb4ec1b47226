"""Combines the patches of individual files into one diff of limited size."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from incident_commander.core.fixes.lasting import SuspectedRelease
from incident_commander.diagnosis.changes.diffs import DEPENDENCIES, is_quiet

MAX_DIFF_LENGTH = 64 * 1024
"""The maximum length of a deployment's diff. Analysing a longer diff would take seconds."""

MAX_CHANGED_FILES = 500
"""The maximum number of changed file names that are stored with a deployment."""

_RANGES = re.compile(r"^@@ -(?P<old>\S+) \+(?P<new>\S+) @@(?P<rest>.*)$")


@dataclass(frozen=True, slots=True)
class FilePatch:
    """The changes to one file.

    Attributes:
        patch: The hunks, each starting at its `@@` line. The patch is empty for binary, renamed or omitted files.
        left_out: Whether the host left out the hunks because of their size.
    """

    path: str
    old_path: str
    patch: str = ""
    left_out: bool = False

    def build_reverse(self) -> FilePatch:
        """Return the patch that reverts this one."""
        return replace(self, path=self.old_path, old_path=self.path, patch=_reverse_patch(self.patch))


@dataclass(frozen=True, slots=True)
class CommitComparison:
    """The files that differ between two commits. `complete` is false if the host did not list all of them."""

    patches: tuple[FilePatch, ...]
    complete: bool = True


@dataclass(frozen=True, slots=True)
class Diff:
    """The diff of a deploy.

    Attributes:
        text: A unified diff. It is empty if all changes were omitted.
        files: The changed files, including those that `text` omits.
        left_out: The files that are wholly or partly missing from `text`. Files with no effect at run time are not
            listed.
        release: The commits and the migrations between the two revisions, or None if they are the same.
    """

    text: str
    files: tuple[str, ...]
    left_out: tuple[str, ...] = ()
    release: SuspectedRelease | None = None


def build_diff(comparison: CommitComparison, paths: Sequence[str], most: int = MAX_DIFF_LENGTH) -> Diff:
    """Join the patches of the files under `paths` into one diff. If `paths` is empty, all files are included.

    Hunks that would make the diff longer than `most` characters are omitted.

    Code and settings come first. Documentation and tests are added only if everything else fits, because a diff that
    showed them without the code would look harmless.
    """
    chosen = sorted((each for each in comparison.patches if not paths or _inside(each, paths)), key=_rank)
    files = tuple(dict.fromkeys(_shown(each.path) for each in chosen))[:MAX_CHANGED_FILES]
    left_out = [] if comparison.complete else ["files that the host does not list"]
    if not chosen and not left_out:
        # A diff without hunks says that nothing changed; an empty text would say that the diff is unknown.
        place = _shown(paths[0]) if paths else "."
        return Diff(f"--- a/{place}\n+++ b/{place}\n", ())
    if sum(len(each.patch) for each in chosen) > most:
        # A large file would otherwise take the place of many small changes.
        chosen.sort(key=lambda each: (_rank(each), len(each.patch)))
    parts: list[str] = []
    room = most
    for each in chosen:
        if is_quiet(each.path) and left_out:
            break
        text, whole = _fitting(each, room)
        parts.append(text)
        room -= len(text)
        if not whole and not is_quiet(each.path):
            left_out.append(_shown(each.path))
    return Diff("".join(parts), files, tuple(dict.fromkeys(left_out)))


def _rank(each: FilePatch) -> int:
    """Return a sort key that orders code and settings, then dependencies, then files with no effect at run time."""
    return 2 if is_quiet(each.path) else 1 if DEPENDENCIES.search(each.path) else 0


def _inside(each: FilePatch, paths: Sequence[str]) -> bool:
    return any(name == path or name.startswith(f"{path}/") for path in paths for name in (each.path, each.old_path))


def _fitting(each: FilePatch, room: int) -> tuple[str, bool]:
    """Return a file's diff with as many whole hunks as fit, and whether all of its hunks are included."""
    # A deleted file is named on both sides, since the analysis takes the name from the second.
    text = f"--- a/{_shown(each.old_path)}\n+++ b/{_shown(each.path)}\n"
    hunks = [hunk for hunk in re.split(r"(?m)^(?=@@ )", _storable(each.patch)) if hunk.startswith("@@")]
    if not hunks:
        return "", not each.left_out
    whole = not each.left_out
    kept = ""
    for hunk in hunks:
        ended = hunk if hunk.endswith("\n") else f"{hunk}\n"
        if len(text) + len(kept) + len(ended) > room:
            whole = False
            continue
        kept += ended
    return text + kept if kept else "", whole


def _reverse_patch(patch: str) -> str:
    lines: list[str] = []
    removed: list[str] = []
    added: list[str] = []

    def flush() -> None:
        lines.extend((*removed, *added))
        removed.clear()
        added.clear()

    for line in patch.removesuffix("\n").split("\n"):
        if line.startswith("+"):
            removed.append(f"-{line[1:]}")
        elif line.startswith("-"):
            added.append(f"+{line[1:]}")
        elif not line.startswith("\\"):
            flush()
            ranges = _RANGES.match(line)
            lines.append(f"@@ -{ranges['new']} +{ranges['old']} @@{ranges['rest']}" if ranges else line)
    flush()
    return "\n".join(lines)


def _shown(path: str) -> str:
    """Return a path with control characters replaced, so that it stays on one line."""
    return re.sub(r"[\x00-\x1f\x7f]", "?", _storable(path))


def _storable(text: str) -> str:
    """Replace the characters that cannot be stored in a database or in JSON."""
    return text.encode("utf-8", "replace").decode("utf-8").replace("\x00", "?")
