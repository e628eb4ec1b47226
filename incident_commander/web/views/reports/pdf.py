"""Converts a Markdown document to PDF.

Web and email links are preserved. Other links, images and raw HTML are rendered as plain text.
"""

import re
from collections.abc import Iterator, Sequence
from typing import TypedDict

from markdown_it import MarkdownIt
from markdown_it.token import Token

from incident_commander.core.utilities.shortening import shorten_text

from ..markdown import find_figure_position
from ..trend_plots import split_trend
from .figure import PostmortemFigure
from .typesetting import typeset_pdf

_PARSER = MarkdownIt("commonmark", {"html": False, "maxNesting": 12}).enable("table")
_LINK = re.compile(r"(https?://|mailto:)\S{1,2000}", re.IGNORECASE)
_TASK = re.compile(r"\[([ xX])\] ")
_CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
_LINE_CHARACTERS = 100
"""The approximate number of characters that fit across a table."""
_MAX_WORD_LENGTH = 24
_CELL_PADDING = 3
MAX_ELEMENTS = 30_000
"""The maximum total number of paragraphs, cells and pieces of text in a PDF.

Typesetting needs up to 10 kB of memory for each of these elements.
"""


class TooLong(ValueError):
    """Raised when a document has more than MAX_ELEMENTS elements."""


class _Run(TypedDict):
    """Text in one style. A line may break between its `parts`."""

    parts: list[str]
    styles: list[str]
    link: str


class _Block(TypedDict, total=False):
    """An element of the document; `kind` is its HTML tag."""

    kind: str
    children: list[_Block]
    runs: list[_Run]
    start: int
    align: str
    task: str
    widths: list[int]


def convert_markdown_to_pdf(markdown: str, figure: PostmortemFigure | None = None) -> bytes:
    """Convert a Markdown document to an A4 PDF. The same input always produces the same bytes.

    This function blocks, so call it in a thread. The first heading becomes the title, and is repeated at the foot of
    each page. The figure is placed after the first section. For an executive report, the plots of its trend table are
    also placed there. Raises TooLong if the document has too many elements.
    """
    markdown, plots = split_trend(markdown)
    tokens = _PARSER.parse(markdown)
    elements = sum((token.nesting == 1) + len(token.children or ()) for token in tokens)
    if elements > MAX_ELEMENTS:
        raise TooLong(f"a PDF holds {MAX_ELEMENTS:,} paragraphs, cells and pieces of text, not {elements:,}")
    heading = next((tokens[place + 1] for place, each in enumerate(tokens) if each.type == "heading_open"), None)
    title = "".join(part for run in _runs(heading) for part in run["parts"]) if heading else ""
    footer = _build_plain_runs(shorten_text(title, 90, counts_mark=True))
    blocks = _blocks(tokens)
    if figure is not None or plots:
        blocks.insert(find_figure_position([each["kind"] for each in blocks]), {"kind": "figure"})
    drawn = {
        "figure": figure.model_dump(mode="json") if figure else None,
        "plots": [each.model_dump() for each in plots],
    }
    return typeset_pdf("document", {"title": title[:200], "footer": footer, "blocks": blocks, **drawn})


def _blocks(tokens: Sequence[Token]) -> list[_Block]:
    path: list[_Block] = [{"children": []}]
    for token in tokens:
        parent = path[-1]
        if token.nesting == 1:
            block: _Block = {"kind": token.tag, "children": [], "runs": []}
            if token.tag == "ol":
                block["start"] = int(token.attrs.get("start", 1))
            if token.tag in ("th", "td"):
                block["align"] = str(token.attrs.get("style", "left")).removeprefix("text-align:")
            parent["children"].append(block)
            path.append(block)
        elif token.nesting == -1:
            _finish(path.pop())
        elif token.type == "inline":
            parent["runs"] = list(_runs(token))
        else:
            code = _build_plain_runs(token.content.rstrip().expandtabs(4))
            parent["children"].append({"kind": token.tag, "children": [], "runs": code})
    return path[0]["children"]


def _build_plain_runs(words: str) -> list[_Run]:
    return _broken([{"parts": [_CONTROL.sub(" ", words)], "styles": [], "link": ""}], _MAX_WORD_LENGTH)


def _runs(inline: Token) -> Iterator[_Run]:
    styles = {"strong": 0, "em": 0}
    link = ""
    for token in inline.children or ():
        if token.tag in styles:
            styles[token.tag] += token.nesting
        elif token.tag == "a":
            address = str(token.attrs.get("href", ""))
            link = address if _LINK.fullmatch(address) else ""
        else:
            words = {"softbreak": " ", "hardbreak": "\n"}.get(token.type, token.content)
            active = [name for name, depth in styles.items() if depth] + ["code"] * (token.type == "code_inline")
            yield {"parts": [_CONTROL.sub(" ", words)], "styles": active, "link": link}


def _finish(block: _Block) -> None:
    """Compute the properties of a block that depend on its content."""
    if block["kind"] == "table":
        _lay_out(block)
    elif block["kind"] == "li":
        first = next((run for child in block["children"][:1] for run in child["runs"]), None)
        if first and (task := _TASK.match(first["parts"][0])):
            block["task"] = "open" if task[1] == " " else "done"
            first["parts"][0] = first["parts"][0][task.end() :]
    elif block["kind"] not in ("th", "td"):
        block["runs"] = _broken(block["runs"], _MAX_WORD_LENGTH)


def _lay_out(table: _Block) -> None:
    """Set the column widths of a table.

    Narrow columns get the width that they need, and wide columns share the rest equally.
    """
    rows = table["children"] = [row for section in table["children"] for row in section["children"]]
    columns = list(zip(*(row["children"] for row in rows), strict=True))
    needed = [_CELL_PADDING + _characters(column) for column in columns]
    widths, left = needed.copy(), _LINE_CHARACTERS
    for done, place in enumerate(sorted(range(len(needed)), key=needed.__getitem__)):
        widths[place] = max(1, min(needed[place], left // (len(needed) - done)))
        left -= widths[place]
    table["widths"] = widths
    for column, width in zip(columns, widths, strict=True):
        for cell in column:
            cell["runs"] = _broken(cell["runs"], min(_MAX_WORD_LENGTH, max(1, width - _CELL_PADDING)))


def _characters(column: Sequence[_Block]) -> int:
    """Return the column width at which ordinary words do not break and 80% of the cells fit on one line."""
    cells = sorted(("".join(run["parts"][0] for run in cell["runs"]) for cell in column), key=len)
    longest_word = max((len(word) for cell in cells for word in cell.split()), default=0)
    return max(len(cells[len(cells) * 4 // 5]), min(longest_word, _MAX_WORD_LENGTH))


def _broken(runs: Sequence[_Run], longest: int) -> list[_Run]:
    """Split each word that has more than `longest` characters into parts, so that a line can break inside the word.

    The runs are modified in place and returned.
    """
    too_long, step = re.compile(rf"\S{{{longest + 1},}}"), max(1, longest // 3)
    for run in runs:
        (words,) = run["parts"]
        cuts = [cut for word in too_long.finditer(words) for cut in range(word.start() + step, word.end(), step)]
        run["parts"] = [words[start:end] for start, end in zip([0, *cuts], [*cuts, len(words)], strict=True)]
    return list(runs)
