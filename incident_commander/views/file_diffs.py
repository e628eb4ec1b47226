"""Formats the changes of files on hosts for the incident page and its approval request."""

from typing import Literal

from ..domain.base import Value
from ..domain.texts import wording as text
from ..domain.texts.host_texts import managed_file_text, permissions_text
from ..domain.texts.reader_zone import local_date_time
from ..response.file_diffs import FileDiff

_KINDS: dict[str, Literal["added", "removed"]] = {"+": "added", "-": "removed"}


class DiffLine(Value):
    text: str
    kind: Literal["added", "removed", "unchanged"]


class DiffRow(Value):
    """A change of a file.

    Attributes:
        plans: The digests of the plans that would undo it.
        warning: Which configuration manager owns the file, if one does.
    """

    title: str
    summary: str
    warning: str
    lines: tuple[DiffLine, ...]
    plans: tuple[str, ...]


def diff_row(diff: FileDiff) -> DiffRow:
    """Return a change as it is displayed."""
    change = diff.change
    what = "changed" if change.what in ("content", "permissions") else change.what
    owner = f"Its owner and mode are {permissions_text(change.now)}." if change.now else ""
    earlier = f"They were {permissions_text(change.before)}." if change.before and change.now != change.before else ""
    if change.before and not change.now:
        earlier = f"Its owner and mode were {permissions_text(change.before)}."
    return DiffRow(
        title=f"{change.subject} on {diff.host} at {local_date_time(change.at)}",
        summary=text.paragraph(f"The file was {what}.", owner, earlier),
        warning=managed_file_text(change.manager, change.subject) if change.manager else "",
        lines=tuple(DiffLine(text=line, kind=_KINDS.get(line[:1], "unchanged")) for line in change.diff.splitlines()),
        plans=diff.plans,
    )
