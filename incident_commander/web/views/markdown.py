"""Converts untrusted Markdown to safe HTML. Raw HTML, links and images are rendered as plain text."""

from collections.abc import Sequence
from itertools import pairwise

from markdown_it import MarkdownIt

_RENDERER = (
    MarkdownIt("commonmark", {"html": False}).enable("table").disable(["link", "image", "autolink", "html_inline"])
)


def convert_markdown_to_html(markdown: str, top_level: int = 3) -> str:
    """Return the document as HTML with only headings, paragraphs, lists, tables, emphasis and code.

    Heading levels are shifted to start at `top_level`, so that they nest under the page's own headings.
    """
    return "".join(render_html_around_figure(markdown, top_level))


def render_html_around_figure(markdown: str, top_level: int = 3, *, folded: bool = False) -> tuple[str, str]:
    """Convert Markdown like `convert_markdown_to_html`, but return the HTML before and after the document's figure.

    Args:
        folded: Whether each section after the figure is a `details` element that shows only its heading.
    """
    tokens = _RENDERER.parse(markdown.replace("- [ ] ", "- \u2610 ").replace("- [x] ", "- \u2611 "))
    starts = [place for place, token in enumerate(tokens) if token.level == 0 and token.nesting >= 0]
    cut = [*starts, len(tokens)][find_figure_position([tokens[place].tag for place in starts])]
    sections = [place for place in starts if place >= cut and tokens[place].tag == "h2"] if folded else []
    for place, token in enumerate(tokens):
        if token.type == "list_item_open" and any(
            each.content[:1] in ("\u2610", "\u2611") for each in tokens[place + 2 : place + 3]
        ):
            token.attrSet("class", "task")
        if token.type in ("heading_open", "heading_close"):
            token.tag = f"h{min(6, int(token.tag[1]) + top_level - 1)}"

    def html(start: int, end: int) -> str:
        return str(_RENDERER.renderer.render(tokens[start:end], _RENDERER.options, {}))

    # A heading consists of three tokens: its opening tag, its text and its closing tag.
    after = "".join(
        f"<details><summary>{html(start, start + 3)}</summary>{html(start + 3, end)}</details>"
        for start, end in pairwise([*sections, len(tokens)])
    )
    return html(0, cut), after or html(cut, len(tokens))


def find_figure_position(tags: Sequence[str]) -> int:
    """Return the figure's index in a list of block tags. The figure follows the first section, or goes at the end."""
    sections = [place for place, tag in enumerate(tags) if tag == "h2"]
    return sections[1] if len(sections) > 1 else len(tags)
