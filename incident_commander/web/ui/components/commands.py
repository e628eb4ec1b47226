"""Shows a command or a configuration snippet that the viewer can copy."""

import reflex as rx

from .icons import render_icon


def render_command(*parts: rx.Var[str] | str, label: str) -> rx.Component:
    """Render a block of text with a button that copies it. The block can be scrolled with the keyboard."""
    return rx.el.div(
        rx.el.pre(rx.el.code(*parts), class_name="command", tab_index=0, role="region", aria_label=label),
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
