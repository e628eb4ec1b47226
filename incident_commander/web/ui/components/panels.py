"""Panels and their contents: lists, tables, facts, empty states and loading placeholders."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import reflex as rx

from .icons import render_icon

type HtmlAttribute = Any
"""A value that is passed on to an element of Reflex, which checks it."""


def render_panel(
    title: rx.Var[str] | str, *children: rx.Component, name: str, aside: rx.Component | None = None
) -> rx.Component:
    """Render a titled section of a page."""
    return rx.el.section(
        rx.el.header(
            rx.el.h2(title, id=f"{name}-title"), aside if aside is not None else rx.fragment(), class_name="panel-head"
        ),
        *children,
        id=name,
        class_name="panel",
        aria_labelledby=f"{name}-title",
    )


def render_folded_panel(title: str, *children: rx.Component, name: str, note: rx.Var[str] | str = "") -> rx.Component:
    """Render a section that shows only its title and a short note until it is opened."""
    head = rx.el.summary(rx.el.h2(title, id=f"{name}-title"), rx.el.span(note, class_name="muted"))
    return rx.el.section(
        rx.el.details(head, *children), id=name, class_name="panel folded", aria_labelledby=f"{name}-title"
    )


def render_columns(*panels: Sequence[rx.Component]) -> rx.Component:
    """Render panels in side-by-side columns. On narrow screens, the columns are stacked."""
    return rx.el.div(*(rx.el.div(*column, class_name="column") for column in panels), class_name="halves")


def render_empty_state(*what: rx.Component | rx.Var[str] | str) -> rx.Component:
    """Render the empty state of a panel. The text should explain what the panel shows and how to populate it."""
    return rx.el.p(*what, class_name="empty")


def render_muted_text(*text: rx.Component | rx.Var[str] | str | int) -> rx.Component:
    """Render a paragraph of secondary text."""
    return rx.el.p(*text, class_name="muted")


def render_warning(content: rx.Component, class_name: str = "callout", **attributes: HtmlAttribute) -> rx.Component:
    """Render a warning in a callout with an icon."""
    return rx.el.div(render_icon("triangle-alert"), content, class_name=class_name, data_tone="warn", **attributes)


def render_event_button(
    *label: rx.Component | rx.Var[str] | str, style: rx.Var[str] | str = "secondary", **attributes: HtmlAttribute
) -> rx.Component:
    """Render a button that sends its `on_click` event and submits no form."""
    return rx.el.button(*label, type="button", class_name=style, **attributes)


def render_placeholder(lines: int) -> rx.Component:
    """Render a placeholder for content that is loading."""
    return rx.el.div(
        *(rx.el.div(class_name="bone") for _ in range(lines)), class_name="waiting", role="img", aria_label="Loading"
    )


def render_expandable(title: rx.Var[str] | str, *content: rx.Component, **attributes: HtmlAttribute) -> rx.Component:
    """Render details that are shown when their title is clicked."""
    return rx.el.details(rx.el.summary(title), *content, class_name="more", **attributes)


def render_expandable_line(
    summary: Sequence[rx.Component | str], *details: rx.Component, **attributes: HtmlAttribute
) -> rx.Component:
    """Render one line of a list, which opens to show its details."""
    head = rx.el.summary(rx.el.span(*summary, class_name="row-line"))
    return rx.el.details(head, *details, class_name="line", **attributes)


def render_rows[Item](
    items: Sequence[Item],
    row: Callable[[Item], rx.Component],
    otherwise: rx.Component | None = None,
    *,
    heading: rx.Component | None = None,
    ordered: bool = False,
    class_name: str | None = "rows",
    **attributes: HtmlAttribute,
) -> rx.Component:
    """Render a list with one `row` for each item, or `otherwise` if there are none.

    Args:
        row: A function that creates the `li` element for an item. If the items are strings, pass `rx.el.li`.
        heading: A heading that is shown above the list if the list has items.
        attributes: The HTML attributes of the list element.
    """
    tag = rx.el.ol if ordered else rx.el.ul
    shown = tag(rx.foreach(items, row), class_name=class_name, **attributes)
    return rx.cond(items, rx.el.div(heading, shown) if heading else shown, otherwise or rx.fragment())


def render_first_rows[Item](
    items: Sequence[Item], row: Callable[[Item], rx.Component], shown: int, otherwise: rx.Component | None = None
) -> rx.Component:
    """Render the first `shown` items like `rows`, and the others on request."""
    others = rx.Var.create(items).length() - shown
    rest = render_expandable(f"Show {others} more", render_rows(items[shown:], row))
    return rx.fragment(render_rows(items[:shown], row, otherwise), rx.cond(others > 0, rest))


def render_table[Item](
    headings: Iterable[rx.Component | str],
    items: Sequence[Item],
    row: Callable[[Item], rx.Component],
    *footer: rx.Component,
    class_name: str | None = None,
) -> rx.Component:
    """Render a table, calling `row` to create the `tr` element for each item.

    A heading that is a string is wrapped in a `th` element. A heading that is a component is used unchanged.
    """
    cells = (rx.el.th(heading, scope="col") if isinstance(heading, str) else heading for heading in headings)
    return rx.el.table(
        rx.el.thead(rx.el.tr(*cells)), rx.el.tbody(rx.foreach(items, row)), *footer, class_name=class_name
    )


def render_scrollable(content: rx.Component, *, panel_name: str, class_name: str = "table") -> rx.Component:
    """Render a keyboard-scrollable container for content that may be wider than its panel."""
    return rx.el.div(content, class_name=class_name, tab_index=0, role="region", aria_labelledby=f"{panel_name}-title")


def render_fact(name: rx.Var[str] | str, value: rx.Component | rx.Var[str] | str | int) -> rx.Component:
    """Render a name and its value as an entry in a `dl` element."""
    return rx.el.div(rx.el.dt(name), rx.el.dd(value))


def render_question(asked: str) -> rx.Component:
    """Render the question that a tab answers."""
    return rx.el.p(asked, class_name="tab-question")


def render_tabs(labels: Mapping[str, str], current: str, href: str, name: str, **only_if: bool) -> rx.Component:
    """Render links to the tabs of a page; each tab's name is appended to `href`.

    A tab that is named in `only_if` is shown only if its condition is true.
    """
    links = {
        tab: rx.el.a(
            label, href=f"{href}{tab}", aria_current=rx.cond(current == tab, "page", "false"), prevent_scroll_reset=True
        )
        for tab, label in labels.items()
    }
    shown = (rx.cond(only_if[tab], link) if tab in only_if else link for tab, link in links.items())
    return rx.el.nav(*shown, class_name="tabs", aria_label=name)
