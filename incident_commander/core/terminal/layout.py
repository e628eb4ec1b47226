"""Lays out text for the terminal: wrapped paragraphs, lists, and defects with their commands."""

import textwrap
import unicodedata
from collections.abc import Container, Iterable, Iterator, Sequence

from ..diagnosis.findings import Defect
from ..telemetry import Gap
from ..texts.wording import format_count

WIDTH = 100
_MAX_NAMES = 12


def make_line_printable(text: str) -> str:
    """Return external text as one line.

    Control characters are replaced so that the terminal does not interpret them.
    """
    return _without_controls(" ".join(text.split()))


def wrap_paragraph(text: str, lead: str) -> list[str]:
    """Wrap a paragraph. The first line starts with `lead`, and later lines are indented by the length of `lead`."""
    return textwrap.wrap(
        make_line_printable(text), WIDTH, initial_indent=lead, subsequent_indent=" " * len(lead), break_on_hyphens=False
    )


def format_terminal_section(title: str, entries: Sequence[str], bullet: str) -> Iterator[str]:
    """Yield an empty line, a title and a list. Yield nothing if the list is empty."""
    if entries:
        yield ""
        yield title
        for entry in entries:
            yield from wrap_paragraph(entry, f"  {bullet} ")


def format_defect_headline(defects: Sequence[Defect], *, is_complete: bool) -> str:
    """Return a sentence that says how many defects were found."""
    if defects:
        return f"Found {format_count(len(defects), 'defect')}."
    if not is_complete:
        return "No defects were found, but the check is incomplete because some data could not be read."
    return "No defects were found in the objects that were read."


def format_defect_list(
    defects: Sequence[Defect], *, has_several: bool, undated: Container[Defect] = ()
) -> Iterator[str]:
    """Yield a numbered list of defects.

    Args:
        has_several: Whether several clusters or accounts were checked.
        undated: The defects whose start is unknown.
    """
    for number, defect in enumerate(defects, 1):
        lead = f"{number}. "
        indent = " " * len(lead)
        yield ""
        yield from wrap_paragraph(defect.what, lead)
        place = f" in account {defect.account}" if defect.account else f" in cluster {defect.cluster}"
        start = "" if defect in undated else f", since {defect.since:%Y-%m-%d %H:%M:%S} UTC"
        about = f"{defect.object}{place * has_several}{start}"
        yield from wrap_paragraph(about, f"{indent}Object:  ")
        if set(defect.affected) - {defect.service}:
            yield from wrap_paragraph(format_name_shortlist(defect.affected), f"{indent}Affects: ")
        yield from format_defect_lines(defect, indent)


def format_defect_lines(defect: Defect, indent: str = "", width: int = 9) -> Iterator[str]:
    """Yield the lines for a defect's fix and command. Each starts with a label that is padded to `width`.

    The command is not wrapped, so that it can be copied.
    """
    yield from wrap_paragraph(defect.fix, indent + "Fix:".ljust(width))
    if defect.command:
        yield indent + "Command:".ljust(width) + _without_controls(defect.command)


def format_side_note_lines(title: str, notes: Sequence[Defect]) -> Iterator[str]:
    """Yield a section with defects and their fixes. Yield nothing if there are none."""
    if notes:
        yield ""
        yield title
    for note in notes:
        yield from wrap_paragraph(note.what, "  - ")
        yield from format_defect_lines(note, "    ")


def format_gap_lines(gaps: Iterable[Gap]) -> list[str]:
    """Return the lines that describe each gap in the telemetry and how to fix it."""
    return [f"{gap.reason}; {gap.remedy}" if gap.remedy else gap.reason for gap in gaps]


def format_name_shortlist(names: Sequence[str]) -> str:
    """Return the first few names, followed by the number of names that were omitted."""
    more = len(names) - _MAX_NAMES
    return ", ".join(names[:_MAX_NAMES]) + (f" and {more} more" if more > 0 else "")


def _without_controls(text: str) -> str:
    return "".join("\ufffd" if unicodedata.category(character)[0] == "C" else character for character in text)
