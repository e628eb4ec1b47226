"""Finds and hides what the sentences of an analysis quote from logs and from the diffs of commits.

It recognises the wording of versions up to 0.6, which stored no marks; see `concealment.py`.

A quoted line may itself contain quotation marks, and a sentence may have been shortened. Where the end of a quotation
is in doubt, more is hidden rather than less.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

HIDDEN = "[hidden]"

_MAX_LEAD_CHARACTERS = 400
"""How much of the text before a quotation is searched for its source."""
_START = re.compile(r"""(?<![^\s(])"|(?<=UTC: )It (?=(?:(?!\. ).){0,300}?(?:['"(]| from ))""")
"""An opening quotation mark, or the start of a sentence that gives a commit's lines or values."""
_HARMLESS_LEAD = re.compile(r"(?:\balert|\baction|UTC:|\bfirst alert was [^\"]*:) $")
"""What precedes the name or the text of an alert, and the name of an action."""
_SIMPLE_QUOTATION = re.compile(r'"[^"]*[^" ]"')
_LOGGED = r"(?:, which| first)? (?:logged|logs|reported)(?: [\d,]+ (?:line|error)s? like)? "
_LOGGED_LEAD = re.compile(_LOGGED + "$")
_NEXT_QUOTATION = re.compile(r' (?:logged|logs|reported|reports|like|was) "')
_CLOSING_MARK = re.compile(r'"(?= (?:at|since) \d| [\d,]+ times| \([\d,]+ before| in\b| instead|[.,;)]|\s*$)')
_SENTENCE_END = re.compile(r"\. (?=[A-Z])|\.?$")


@dataclass(frozen=True, slots=True)
class Quotation:
    """A quotation in a line. `lead` is the text before it, in lower case."""

    start: int
    text: str
    lead: str

    @property
    def is_of_commit(self) -> bool:
        """Whether it describes what a commit changes."""
        return not self.text.startswith('"')

    @property
    def names_source(self) -> bool:
        """Whether the sentence says who logged it, as in `orders logged "..."`."""
        return _LOGGED_LEAD.search(self.lead) is not None

    def was_logged_by(self, service: str) -> bool:
        """Return whether the sentence says that this service logged it. The name is in lower case."""
        source = _LOGGED_LEAD.sub("", self.lead)
        return self.names_source and f" {source}".endswith(f" {service}")

    def follows_name(self, service: str) -> bool:
        """Return whether the text before it mentions this service. The name is in lower case."""
        return re.search(rf"(?<![\w-]){re.escape(service)}(?!\w)", self.lead) is not None


def find_quotations(line: str) -> Iterator[Quotation]:
    """Yield the quotations of one line, except those of alerts and actions."""
    position = 0
    while opening := _START.search(line, position):
        start = opening.start()
        lead = line[max(0, start - _MAX_LEAD_CHARACTERS) : start]
        if line[start] == '"' and _HARMLESS_LEAD.search(lead):
            simple = _SIMPLE_QUOTATION.match(line, start)
            position = simple.end() if simple else start + 1
            continue
        position = _find_earliest_end(line, start)
        yield Quotation(start, line[start:position], lead.lower())


def hide_quotations(line: str, is_readable: Callable[[Quotation], bool]) -> str:
    """Hide the first quotation of one line that is not readable, together with all later ones."""
    for quotation in find_quotations(line):
        if not is_readable(quotation):
            replacement = f"Its diff is {HIDDEN}" if quotation.is_of_commit else f'"{HIDDEN}"'
            return line[: quotation.start] + replacement + line[_find_latest_end(line, quotation.start) :]
    return line


def _find_earliest_end(line: str, start: int) -> int:
    """Return a position that is not past the start of the next quotation."""
    if line[start] == '"':
        closing = _CLOSING_MARK.search(line, start + 1)
        end = closing.end() if closing else len(line)
    else:
        end = _find_sentence_end(line, start)
    following = _NEXT_QUOTATION.search(line, start + 1, end)
    return following.start() if following else end


def _find_latest_end(line: str, start: int) -> int:
    """Return a position after which nothing is quoted."""
    if line[start] == '"':
        last = line.rindex('"')
        is_closed = line.count('"', start) % 2 == 0 and _CLOSING_MARK.match(line, last)
        end = last + 1 if is_closed else len(line)
    else:
        last = max(start, *(line.rfind(mark) for mark in "'\")"))
        end = _find_sentence_end(line, last) if line.count('"', start) % 2 == 0 else len(line)
    return len(line) if "…" in line[end:] else end


def _find_sentence_end(line: str, start: int) -> int:
    end = _SENTENCE_END.search(line, start)
    return end.start() if end else len(line)
