"""Converts a page in HTML, Markdown or plain text to lines of text."""

import codecs
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from html.parser import HTMLParser

from markdown_it import MarkdownIt

from incident_commander.core.files.text import decode_and_clean_text

from ..citations import MAX_LINE_LENGTH

MAX_MARKDOWN_LENGTH = 250_000
"""The maximum length of a Markdown page in characters. A page of this length takes about a second to render."""
_MAX_PARAGRAPH_LENGTH = 10_000
_FRONT_MATTER = re.compile(r"\A(---|\+\+\+)\n.*?\n\1\n", re.DOTALL)
_DECLARED = re.compile(rb"<meta[^>]{0,200}charset=[\"']?([\w-]+)", re.IGNORECASE)
_HIDDEN = frozenset(("script", "style", "title", "template", "noscript", "svg", "nav", "footer", "button", "select"))
_BLOCKS = frozenset(("p", "div", "br", "li", "tr", "pre", "dt", "dd", "section", "article", "blockquote", "summary"))
_HEADINGS = {f"h{level}": level for level in range(1, 7)}


def extract_page_lines(body: bytes, media_type: str, charset: str, fragment: str) -> tuple[list[str], bool]:
    """Return the lines of the section that `fragment` selects, and whether that section was found.

    If the section was not found, return the lines of the whole page.
    """
    text = _decode_page(body, charset)
    if "html" not in media_type and not re.match(r"\s*<(!doctype html|html)", text, re.IGNORECASE):
        # In Markdown, `<pod>` is usually a placeholder in a command, so only anchors and comments count as HTML.
        text = (
            MarkdownIt("commonmark", {"html": False})
            .enable("table")
            .render(_FRONT_MATTER.sub("", text[:MAX_MARKDOWN_LENGTH]))
        )
        text = re.sub(r"&lt;a (?:name|id)=&quot;([\w.-]+)&quot; ?/?&gt;(?:&lt;/a&gt;)?", r'<a id="\1"></a>', text)
        text = re.sub(r"&lt;!--(?:(?!&lt;!--).){0,2000}?--&gt;", "", text, flags=re.DOTALL)
    page = _Page()
    page.feed(f"{text}<br>")  # not `close`, which takes quadratic time on unfinished tags
    section = page.section(fragment) if fragment else None
    chosen = page.lines[page.main] if section is None else section
    written = (f"{'#' * each.level} {each.text}".strip() for each in chosen if each.text.strip(" -|"))
    return split_long_paragraphs(written), section is not None or not fragment


def split_long_paragraphs(lines: Iterable[str]) -> list[str]:
    """Split long paragraphs into sentences, because a model sees only the start of a long line."""
    return [
        part for line in lines for part in (re.split(r"(?<=[.!?]) +", line) if len(line) > MAX_LINE_LENGTH else [line])
    ]


def _decode_page(body: bytes, charset: str) -> str:
    """Decode a page as a browser does.

    The encoding is taken from the byte order mark, the HTTP header or the page's own declaration, in that order.
    """
    declared = _DECLARED.search(body[:2048])
    name = charset or (declared[1].decode() if declared else "")
    if name and not body.startswith((codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        with suppress(LookupError, ValueError):  # the declaration is wrong, so the encoding is detected
            body = body.decode("cp1252" if name.lower() == "iso-8859-1" else name).encode()
    return decode_and_clean_text(body)


@dataclass(slots=True)
class _Line:
    """A line of a page. `level` is the heading level, or 0 if the line is not a heading."""

    level: int = 0
    text: str = ""


class _Page(HTMLParser):
    """The lines of a page without its scripts and navigation. `main` is the slice that holds the main content."""

    def __init__(self) -> None:
        super().__init__()
        self.lines = [_Line()]
        self.main = slice(None)
        self._anchors: dict[str, int] = {}
        self._hidden: list[str] = []
        self._is_preformatted = False

    def section(self, fragment: str) -> list[_Line] | None:
        """Return the lines from an anchor or a heading up to the next heading of the same or a higher level."""
        wanted = _slug(fragment)
        headings = (at for at, line in enumerate(self.lines) if line.level and _slug(line.text) == wanted)
        start = self._anchors.get(wanted, next(headings, None))
        rest = [] if start is None else [line for line in self.lines[start:] if line.text.strip()]
        if not rest:
            return None
        level = rest[0].level or len(_HEADINGS)
        return rest[: next((at for at, line in enumerate(rest) if at and 0 < line.level <= level), None)]

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag in _HIDDEN:
            self._hidden.append(tag)
        if self._hidden:
            return
        if tag in _HEADINGS or tag == "main" or (tag in _BLOCKS and self.lines[-1].text.strip(" -")):
            self.lines.append(_Line(_HEADINGS.get(tag, 0)))
        if tag == "main":
            self.main = slice(len(self.lines) - 1, None)
        self._is_preformatted |= tag == "pre"
        self.lines[-1].text += "- " if tag == "li" else "| " if tag in ("td", "th") else ""
        for name, value in attrs:
            if value and (name == "id" or (tag, name) == ("a", "name")):
                self._anchors.setdefault(_slug(value), len(self.lines) - 1)

    def handle_endtag(self, tag: str) -> None:
        if tag in self._hidden[-1:]:
            self._hidden.pop()
        elif tag in _BLOCKS or tag in _HEADINGS:
            self.lines.append(_Line())
            self._is_preformatted &= tag != "pre"
        elif tag in ("td", "th"):
            self.handle_data(" ")
        elif tag == "main":
            self.main = slice(self.main.start, len(self.lines))
            self.lines.append(_Line())

    def handle_data(self, data: str) -> None:
        if self._hidden:
            return
        first, *more = data.split("\n") if self._is_preformatted else [re.sub(r"\s+", " ", data)]
        if len(self.lines[-1].text) > _MAX_PARAGRAPH_LENGTH:
            self.lines.append(_Line())
        line = self.lines[-1]
        line.text += first.lstrip(" ") if line.text.endswith(" ") or not line.text else first
        self.lines += (_Line(text=each) for each in more)

    def parse_marked_section(self, i: int, report: int = 1) -> int:
        """Read `<![...` as a comment, as browsers do. Older versions of Python raise an error for this syntax."""
        return self.parse_bogus_comment(i)


def _slug(text: str) -> str:
    """Normalise a heading or anchor by removing punctuation, which site generators treat differently."""
    return "".join(filter(str.isalnum, text.casefold().removeprefix("user-content-")))
