"""Formats the changes of files on hosts for the incident page and its approval request."""

import re
import unicodedata
from collections import Counter
from itertools import takewhile
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.fixes.restore_diffs import find_omissions
from incident_commander.core.hosts import Permissions
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.host_texts import format_file_permissions, format_managed_file_warning
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.core.texts.unseen_changes import warn_of_unseen_file_change
from incident_commander.incidents.collecting.file_diffs import FileDiff

MAX_BRIEF_LINES = 4
"""How many changed lines of a file the fix card shows, so that its button stays on a phone's first screen."""
_MAX_BRIEF_CHARACTERS = 44
"""What fits a line of the fix card on a phone."""
_KINDS: dict[str, Literal["added", "removed"]] = {"+": "added", "-": "removed"}
_VISIBLE_WHITESPACE = str.maketrans({" ": "\N{MIDDLE DOT}", "\t": "\N{RIGHTWARDS ARROW}"})
_BLANK_NAMES = ("VARIATION SELECTOR", "FILLER", "BLANK", "GRAPHEME JOINER")
_SCRIPTS_LIKE_LATIN = ("CYRILLIC", "GREEK")


class DiffLine(Value):
    text: str
    kind: Literal["added", "removed", "unchanged"]


class DiffView(Value):
    """A diff with its heading.

    Attributes:
        warnings: What it leaves out, and which configuration manager owns the file.
        changed_lines: `lines` without the unchanged ones around them.
        brief_lines: The first changed lines, in which a long start that two of them share is left out.
        other_change: What happens to the file besides that, such as a new owner.
    """

    title: str = ""
    summary: str = ""
    warnings: tuple[str, ...] = ()
    lines: tuple[DiffLine, ...] = ()
    changed_lines: tuple[DiffLine, ...] = ()
    brief_lines: tuple[DiffLine, ...] = ()
    other_change: str = ""


class DiffRow(DiffView):
    """A change of a file.

    Attributes:
        plans: The digests of the plans that restore the version from before it.
        restore: What these plans will do to the file.
    """

    plans: tuple[str, ...]
    restore: DiffView


def build_diff_row(diff: FileDiff) -> DiffRow:
    """Return a change as it is displayed."""
    change = diff.change
    what = "changed" if change.what in ("content", "permissions") else change.what
    owner = f"Its owner and mode are {format_file_permissions(change.now)}." if change.now else ""
    earlier = (
        f"They were {format_file_permissions(change.before)}." if change.before and change.now != change.before else ""
    )
    if change.before and not change.now:
        earlier = f"Its owner and mode were {format_file_permissions(change.before)}."
    when = text.describe_time_range(change.earliest, change.at, format_local_date_time)
    return DiffRow(
        title=f"{format_file_title(change.subject, diff.host)} {when}",
        summary=text.join_sentences(f"The file was {what}.", owner, earlier),
        warnings=_warn_of_manager(diff),
        lines=_format_lines(change.diff),
        plans=diff.plans,
        restore=_restore_view(diff),
    )


def format_file_title(path: str, host: str) -> str:
    """Return the title of the diff that a fix applies to a file."""
    return f"{path} on {host}"


def _warn_of_manager(diff: FileDiff) -> tuple[str, ...]:
    change = diff.change
    return (format_managed_file_warning(change.manager, change.subject),) if change.manager else ()


def _restore_view(diff: FileDiff) -> DiffView:
    change, restore = diff.change, diff.change.restore
    if restore is None or not diff.plans:
        return DiffView()
    omissions = find_omissions(restore.diff)
    warnings = [warn_of_unseen_file_change(omission, change.subject, [diff.host]) for omission in omissions]
    content = "The fix removes the lines with -, and adds the lines with +." if restore.diff else "No line will change."
    permissions, lines = _describe_permissions(restore.current_permissions, change.before), _format_lines(restore.diff)
    changed = tuple(line for line in lines if line.kind != "unchanged")
    return DiffView(
        title=format_file_title(change.subject, diff.host),
        summary=text.join_sentences(permissions, content),
        warnings=(*warnings, *_warn_of_manager(diff)),
        lines=lines,
        changed_lines=changed,
        brief_lines=tuple(_skip_shared_start(line, changed) for line in changed[:MAX_BRIEF_LINES]),
        other_change="" if change.before and restore.current_permissions == change.before else permissions,
    )


def _skip_shared_start(line: DiffLine, changed: tuple[DiffLine, ...]) -> DiffLine:
    """Keep a line's first word, and continue at the word in which it differs from the most similar opposite line."""
    words = line.text[1:].split()
    opposite = (other.text[1:].split() for other in changed if other.kind != line.kind)
    shared = max((_count_shared_words(words, others) for others in opposite), default=0)
    if len(line.text) <= _MAX_BRIEF_CHARACTERS or not 1 < shared < len(words):
        return line
    return line.updated({"text": f"{line.text[0]}{words[0]} [\N{HORIZONTAL ELLIPSIS}] {' '.join(words[shared:])}"})


def _count_shared_words(words: list[str], others: list[str]) -> int:
    return len(list(takewhile(lambda pair: pair[0] == pair[1], zip(words, others, strict=False))))


def _describe_permissions(present: Permissions | None, restored: Permissions | None) -> str:
    if restored is None:
        return "The file will be deleted."
    if present is None:
        return f"The file will be created, with the owner and mode {format_file_permissions(restored)}."
    if present == restored:
        return f"The file keeps its owner and mode, {format_file_permissions(present)}."
    return (
        f"The file's owner and mode will change from {format_file_permissions(present)} to "
        f"{format_file_permissions(restored)}."
    )


def _format_lines(diff: str) -> tuple[DiffLine, ...]:
    """Return the lines of a diff, written so that two changed lines that differ never look the same."""
    lines = diff.split("\n") if diff else []
    changed = {line[1:] for line in lines if line[:1] in _KINDS}
    spellings = Counter("".join(line.split()) for line in changed)
    rows = []
    for line in lines:
        if line[:1] not in _KINDS:
            rows.append(DiffLine(text=line, kind="unchanged"))
            continue
        shown = re.sub(r"\w+|\W", lambda word: _escape_deceptive(word[0]), line[1:])
        differs_in_whitespace = spellings["".join(line[1:].split())] > 1
        plain = "" if differs_in_whitespace else shown.rstrip(" \t")
        marked = shown[len(plain) :].translate(_VISIBLE_WHITESPACE)
        rows.append(DiffLine(text=line[0] + plain + marked, kind=_KINDS[line[0]]))
    return tuple(rows)


def _escape_deceptive(word: str) -> str:
    """Write the characters as their codes that are invisible, or that pass for Latin letters among such letters."""
    if word.isascii():
        return word
    has_latin = any(letter.isascii() and letter.isalpha() for letter in word)

    def is_deceptive(letter: str) -> bool:
        name = unicodedata.name(letter, "")
        is_blank = not letter.isprintable() or any(part in name for part in _BLANK_NAMES)
        return is_blank or name.startswith("COMBINING") or (has_latin and name.startswith(_SCRIPTS_LIKE_LATIN))

    return "".join(f"<U+{ord(letter):04X}>" if is_deceptive(letter) else letter for letter in word)
