"""Converts untrusted Markdown to safe HTML: raw HTML, links and images stay text."""

from markdown_it import MarkdownIt

_RENDERER = (
    MarkdownIt("commonmark", {"html": False}).enable("table").disable(["link", "image", "autolink", "html_inline"])
)


def as_html(markdown: str, top_level: int = 3) -> str:
    """The document as HTML with only headings, paragraphs, lists, tables, emphasis and code.

    Headings are moved down to begin at `top_level`, below those of the page.
    """
    tokens = _RENDERER.parse(markdown.replace("- [ ] ", "- \u2610 "))
    for token in tokens:
        if token.type in ("heading_open", "heading_close"):
            token.tag = f"h{min(6, int(token.tag[1]) + top_level - 1)}"
    return str(_RENDERER.renderer.render(tokens, _RENDERER.options, {}))
