"""Shows a command or a configuration snippet that the viewer can copy."""

import reflex as rx

from .icons import render_icon


def render_command(*parts: rx.Var[str] | str, label: str) -> rx.Component:
    """Render a block of text with a button that copies it. The block can be scrolled with the keyboard."""
    return rx.el.div(
        rx.el.pre(
            rx.el.code(*map(_render_words, parts)), class_name="command", tab_index=0, role="region", aria_label=label
        ),
        rx.el.button(
            render_icon("copy"),
            "Copy",
            type="button",
            class_name="secondary",
            aria_label=f"Copy: {label}",
            data_copy="",
        ),
        class_name="snippet",
    )


def _render_words(text: rx.Var[str] | str) -> rx.Component:
    """Put each word with a hyphen into its own box, because a browser would otherwise wrap the line at the hyphen."""
    words = rx.Var.create(text).to(str).split(rx.Var(r"/(\s+)/").to(str))
    return rx.foreach(words, lambda word: rx.cond(word.contains("-"), rx.el.span(word), word))
