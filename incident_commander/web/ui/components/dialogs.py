"""Modal dialogs.

The browser opens a dialog without contacting the server, and closes it when the dialog's action succeeds.
"""

import reflex as rx

from .panels import HtmlAttribute, render_event_button

OPEN_ON_TOP = "document.querySelector('dialog[open]') && document.querySelector('[data-dialog={}]')?.showModal()"
"""The script that opens a named dialog on top of another one, unless the person has cancelled that one meanwhile."""


def render_dialog(
    name: str, title: str, *children: rx.Component, kind: str = "", **attributes: HtmlAttribute
) -> rx.Component:
    """Render a modal dialog. A dialog of the kind `menu` closes when anything in it is clicked."""
    return rx.el.dialog(
        rx.el.div(
            rx.el.h2(title),
            rx.el.button("Cancel", type="button", class_name="quiet-button", data_closes=""),
            class_name="panel-head",
        ),
        *children,
        data_dialog=name,
        aria_label=title,
        class_name=kind,
        **attributes,
    )


def render_dialog_button(
    label: rx.Component | rx.Var[str] | str,
    name: rx.Var[str] | str,
    style: rx.Var[str] | str = "secondary",
    on_click: object = None,
    /,
    **fill: object,
) -> rx.Component:
    """Render a button that opens a dialog and prefills the dialog's fields with the values in `fill`.

    `on_click` is an event that loads the content of the dialog.
    """
    return render_event_button(
        label,
        style=style,
        aria_haspopup="dialog",
        data_opens=name,
        on_click=on_click,
        data_fill=rx.Var.create(fill).to_string(),
    )
