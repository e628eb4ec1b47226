"""Records what a model was shown, and checks the model's quotations and figures against it."""

import html
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from decimal import Decimal

from incident_commander.core.base import ServiceName
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.marks import has_kind, mark_text
from incident_commander.core.utilities.shortening import shorten_text

from ..figures import extract_figures
from ..masking import Masks
from ..prompts import wrap_untrusted_text

MIN_QUOTE_LENGTH = 12
"""The minimum length of a quotation in characters. A shorter quotation, such as "error", proves nothing."""
MAX_LINE_LENGTH = 600
MAX_VERBATIM_LINE_LENGTH = 2_000
"""A model can change a line of a file only if it has seen all of it, so such a line may be longer."""
MAX_SECTION_LINES = 300
NOTHING_FOUND = mark_text("nothing_found", "Nothing was found.")

_QUOTED = re.compile(r"`[^`\n]*`|(?<!\w)[\"“][^\"“”\n]*[\"”]")
"""Matches quotations of any length. If short ones were skipped, the prose between two would look like a third."""
_MIN_QUOTED_CHARACTERS = 4
_NO_VALUE = re.compile(
    r"\b(?:[a-z]+\d+[a-z]*|\dxx|(?:about|roughly|around) \d\d? (?:second|minute|hour)s?)\b", re.IGNORECASE
)
"""Matches numbers that need not appear in the data, such as p99, 5xx or an estimate like "about 5 minutes"."""
_PORT = re.compile(r"\d:(\d{3,5})\b")
_OMISSION = re.compile(r" ?\[?(?:\.\.\.|…)\]? ?")
_HOST = re.compile(r"((?:\d+\.){3}\d+):\d")
_CLOCK_TIME = re.compile(r"(?=(?<!\d)([0-2]\d:[0-5]\d:[0-5]\d)(?!\d))")
"""Matches a time of day, also after a date or before a fraction, as in `28/Dec/2026:08:59:13.120`."""
_WITH_UNIT = re.compile(r"(?<![\d.,:])(\d[\d,]*(?:\.\d+)?) ?(%|percent\b|ms\b|milliseconds\b|s\b|seconds?\b)")
_CUT_NOTE_BYTES = 40
_CUT = "... [cut]"
_EXCERPT_LENGTH, _MAX_EXCERPTS = 160, 2
"""A long line that was searched keeps this many characters around each of this many matches."""
_NOTES_SHARE = 3
"""The notes of a section get at most one part in this many of its room."""


@dataclass(frozen=True, slots=True)
class Section:
    """Untrusted lines from one source, in descending order of importance.

    Attributes:
        is_by_service: Whether each line begins with the service that it is about, or with a hyphen, and a colon.
        is_evidence: Whether the lines can be evidence of a cause. This is false for alerts, runbooks and metrics with
            normal values.
        echo: The text that the model sent to the tool, if the tool's result could repeat that text. Repeated text does
            not count as evidence.
        is_citable: Whether the model may cite the lines. This is false for mere context, such as a person's question.
        prefix: A regular expression for the text that was added to the start of each line, such as a timestamp. The
            added text is not evidence.
        notes: What is missing from the lines, or how to read them. Notes come first, and are not evidence.
        focus: The words that were searched for, in lower case. A line that is shortened keeps the parts with them.
        repeats_arguments: Whether an external tool's result can repeat text that only the model has supplied. This is
            false if the source has confirmed everything in it.
        is_verbatim: Whether the model may have to copy the lines exactly, so that they keep their tabs.
    """

    name: str
    lines: Sequence[str]
    is_by_service: bool = False
    is_evidence: bool = True
    echo: str = ""
    is_citable: bool = True
    prefix: str = ""
    max_lines: int = MAX_SECTION_LINES
    notes: Sequence[str] = ()
    focus: Sequence[str] = ()
    repeats_arguments: bool = True
    is_verbatim: bool = False


class Note(str):
    """A remark among the lines of a tool's result, which belongs in the `notes` of its section."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Checked:
    """The result of checking a claim.

    Attributes:
        evidence: The citations that can be evidence of a cause.
        invented: The quotations and figures that do not appear in anything the model was shown.
    """

    citations: tuple[Citation, ...]
    evidence: tuple[Citation, ...]
    invented: tuple[str, ...]


class Shown:
    """What a model was shown in one conversation, exactly as it saw it: masked and shortened."""

    def __init__(self, masks: Masks) -> None:
        self.masks = masks
        self._sections: list[Section] = []

    def show(self, sections: Sequence[Section], max_bytes: int) -> str:
        """Format the sections as delimited blocks that fit into `max_bytes`.

        Space that short sections do not need is given to the longer sections.
        """
        given = [each for each in sections if each.lines or each.notes]
        masked = [self._masked(each) for each in given]
        blocks: dict[int, str] = {}
        shortest_first = sorted(range(len(masked)), key=lambda index: sum(map(len, masked[index].lines)))
        for done, index in enumerate(shortest_first):
            section = _fit_section(masked[index], max_bytes // (len(masked) - done))
            if section.lines or section.notes:
                self._sections += [section, Section(section.name, section.notes, is_evidence=False, echo=section.echo)]
                left_out = (
                    len(masked[index].lines) - len(section.lines) + max(0, len(given[index].lines) - section.max_lines)
                )
                note = [mark_text("left_out", f"[{left_out} more lines were left out]")] if left_out else []
                blocks[index] = wrap_untrusted_text(section.name, "\n".join((*section.notes, *section.lines, *note)))
                max_bytes -= len(blocks[index].encode()) + 1
        return "\n".join(block for _, block in sorted(blocks.items()))

    def remember(self, shown: str) -> None:
        """Add the data of an earlier question. The model may quote it, but it is no evidence of the present state."""
        self.masks.reserve(shown)
        self._sections.append(Section("an earlier question", html.unescape(shown).split("\n"), is_evidence=False))

    def check(self, quotes: Sequence[str], statement: str) -> Checked:
        """Check a claim's quotations, and the numbers and quoted words in `statement`, against what the model saw."""
        found = {
            quote: self._cite(quote) for quote in quotes if len(_OMISSION.sub("", _plain(quote))) >= MIN_QUOTE_LENGTH
        }
        read = "\n".join(line for section in self._sections for line in section.lines)
        plain = _plain(read)
        invented = (
            *(quote for quote, cited in found.items() if cited is None),
            *(words for words in _list_quoted(statement) if not any(each in plain for each in _readings(words))),
            *_unknown_figures(statement, read),
        )
        valid = [cited for cited in found.values() if cited is not None]
        return Checked(
            citations=tuple(citation for citation, _ in valid),
            evidence=tuple(citation for citation, is_evidence in valid if is_evidence),
            invented=tuple(dict.fromkeys(invented)),
        )

    def mentions(self, name: str) -> bool:
        """Return whether a name occurs as a whole word in the data that the model may cite."""
        word = re.compile(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", re.IGNORECASE)
        citable = (each for each in self._sections if each.is_citable and not word.search(each.echo))
        return any(word.search(line) for each in citable for line in each.lines)

    def _masked(self, section: Section) -> Section:
        """Mask a section before it is shortened, because a partial secret would not be recognised."""
        whole = (line[: 20 * MAX_LINE_LENGTH] for line in section.lines[: section.max_lines])
        text = self.masks.hide("\n".join(line.replace("\n", " ") if section.is_by_service else line for line in whole))
        lines = [_clean_line(line, section) for line in text.split("\n") if line.strip()]
        notes = (remove_control_characters(self.masks.hide(each)).replace("\n", " ") for each in section.notes)
        bracketed = [f"[{shorten_text(each, MAX_LINE_LENGTH // 2, _CUT)}]" for each in notes]
        return replace(section, name=self.masks.hide(section.name), lines=lines, notes=bracketed)

    def _cite(self, quote: str) -> tuple[Citation, bool] | None:
        """Return a quotation's citation and whether it is evidence, or None if the model never saw the quoted text."""
        said = html.unescape(quote).strip()
        citable = (each for each in self._sections if each.is_citable)
        for section in sorted(citable, key=lambda each: not each.is_evidence):
            for wanted in _readings(quote):
                pattern = _finder(wanted)
                line = next((each for each in section.lines if pattern.search(_plain(each))), "")
                about = self.masks.unmask(line.partition(": ")[0]) if section.is_by_service else ""
                if not line and not _OMISSION.search(wanted) and pattern.search(_plain("\n".join(section.lines))):
                    line = said
                if line and not pattern.search(_plain(section.echo)):
                    service = None if about in ("", "-") else ServiceName(about)
                    citation = Citation(quote=said, line=line, source=section.name, service=service)
                    is_data = section.is_evidence and not has_kind(line, "left_out")
                    return citation, is_data and _goes_beyond(section.prefix, pattern, line)
        return None


def remove_control_characters(text: str) -> str:
    """Remove all control characters except line breaks from a text."""
    return "".join(each if each.isprintable() or each == "\n" else " " for each in text)


def _clean_line(line: str, section: Section) -> str:
    if section.is_verbatim:
        return shorten_text("\t".join(map(remove_control_characters, line.split("\t"))), MAX_VERBATIM_LINE_LENGTH, _CUT)
    return _shorten_around_words(remove_control_characters(line), section.focus)


def _goes_beyond(prefix: str, quotation: re.Pattern[str], line: str) -> bool:
    """Return whether a quotation includes enough of the text that follows a line's prefix.

    The quotation must extend `MIN_QUOTE_LENGTH` characters beyond the prefix, or to the end of the line.
    """
    plain = _plain(line)
    added, quoted = re.match(prefix, plain, re.IGNORECASE), quotation.search(plain)
    if not prefix or added is None or quoted is None:
        return True
    return quoted.end() >= min(added.end() + MIN_QUOTE_LENGTH, len(plain))


def _fit_section(section: Section, max_bytes: int) -> Section:
    left = max_bytes - len(wrap_untrusted_text(section.name, "").encode()) - _CUT_NOTE_BYTES * bool(section.lines)
    spare = left - sum(map(_size, section.lines))
    notes = _first_lines(section.notes, max(left // _NOTES_SHARE, spare))
    return replace(section, notes=notes, lines=_first_lines(section.lines, left - sum(map(_size, notes))))


def _first_lines(lines: Sequence[str], max_bytes: int) -> list[str]:
    """Return the lines that fit. If not even the first one does, return its beginning."""
    kept: list[str] = []
    for line in lines:
        if _size(line) > max_bytes:
            length = max_bytes - len(_CUT) - 1
            while not kept and length >= MIN_QUOTE_LENGTH:
                if _size(part := shorten_text(line, length, _CUT)) <= max_bytes:
                    return [part]
                length = length * max_bytes // _size(part)
            break
        kept.append(line)
        max_bytes -= _size(line)
    return kept


def _size(line: str) -> int:
    return len(html.escape(line, quote=False).encode()) + 1


def _shorten_around_words(line: str, words: Sequence[str]) -> str:
    """Shorten a line to `MAX_LINE_LENGTH`. If that would lose a word that was searched for, keep the text around it."""
    head = MAX_LINE_LENGTH - _MAX_EXCERPTS * _EXCERPT_LENGTH
    matches = (re.search(re.escape(word), line, re.IGNORECASE) for word in words)
    late = sorted(match.span() for match in matches if match and match.end() > head)
    if len(line) <= MAX_LINE_LENGTH or all(stop <= MAX_LINE_LENGTH - _EXCERPT_LENGTH for _, stop in late):
        return shorten_text(line, MAX_LINE_LENGTH, _CUT)
    text, end = line[:head], head
    for start, stop in late:
        if stop > end and len(text) < MAX_LINE_LENGTH:
            begin = max(end, start - _EXCERPT_LENGTH // 4)
            gap, end = " ... " if begin > end else "", max(stop, start + _EXCERPT_LENGTH)
            text += gap + line[begin:end]
    return text + _CUT * (end < len(line))


def _list_quoted(statement: str) -> list[str]:
    """Return the words that a statement quotes, except for those that are too short to check, such as an operator."""
    quoted = (quotation[1:-1] for quotation in _QUOTED.findall(statement))
    return [words for words in quoted if len(words) >= _MIN_QUOTED_CHARACTERS]


def _readings(quote: str) -> list[str]:
    """Return the forms in which to search for a quotation: as it is written, and with the prompt's escaping undone."""
    return [each for each in dict.fromkeys((_plain(quote), _plain(html.unescape(quote)))) if each]


def _plain(text: str) -> str:
    """Normalise a text by removing the differences that copying introduces: case, spacing and quotation marks."""
    return " ".join(text.casefold().replace("“", '"').replace("”", '"').split()).strip("\"'`.,… ")


def _unknown_figures(statement: str, read: str) -> list[str]:
    """Return the numbers of a statement that the data does not have, not even in another unit."""
    known = extract_figures(read).union(*(each.findall(read) for each in (_PORT, _HOST, _CLOCK_TIME)))
    known |= {each[1:] for each in known if each.startswith("0") and ":" in each}
    converted = {
        figure.replace(",", "") for figure, unit in _WITH_UNIT.findall(statement) if _is_converted(figure, unit, read)
    }
    return sorted(
        each for each in extract_figures(_NO_VALUE.sub("", statement)) - converted if not _is_among(each, known)
    )


def _is_converted(figure: str, unit: str, read: str) -> bool:
    """Return whether a percentage is in the data as a fraction, or a duration in the other of seconds and ms."""
    figure = figure.replace(",", "")
    if unit in ("%", "percent"):
        factor, sources = Decimal(100), re.findall(r"(?<![\d.])0\.\d+(?![\d.]*\d| ?(?:%|m?s\b|/s))", read)
    else:
        is_ms = unit.startswith("m")
        others = (each for each, own in _WITH_UNIT.findall(read) if own[0] == ("s" if is_ms else "m"))
        factor, sources = Decimal(1000) if is_ms else Decimal("0.001"), [each.replace(",", "") for each in others]
    precision = Decimal(10) ** -len(figure.partition(".")[2])
    return any(2 * abs(Decimal(each) * factor - Decimal(figure)) <= precision for each in sources)


def _is_among(figure: str, known: frozenset[str]) -> bool:
    """Return whether a figure appears in the data, possibly with more decimals or as a time with seconds."""
    if figure in known or any(each.startswith(f"{figure}:") for each in known if ":" in figure):
        return True
    if not re.fullmatch(r"\d+(\.\d+)?", figure):
        return False
    decimals = len(figure.partition(".")[2])
    return any(f"{float(each):.{decimals}f}" == figure for each in known if re.fullmatch(r"\d+\.\d+", each))


def _finder(quote: str) -> re.Pattern[str]:
    """Return a pattern that finds a quotation in a line.

    The quotation may omit words. Numbers must match in full, so "10" does not match "100".
    """
    first, *later = [_with_whole_numbers(part) for part in _OMISSION.split(quote) if part] or ["(?!)"]
    return re.compile(first + "".join(f"(?>.*?{part})" for part in later))


def _with_whole_numbers(words: str) -> str:
    before = r"(?<!\d)(?<!\d[.,])" if words[0].isdigit() else ""
    after = r"(?![.,]?\d)" if words[-1].isdigit() else ""
    return before + re.escape(words) + after
