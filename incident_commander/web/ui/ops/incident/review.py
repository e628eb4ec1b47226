"""The Postmortem tab of an incident."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import (
    render_event_button,
    render_muted_text,
    render_panel,
)
from incident_commander.web.ui.components.postmortem import render_postmortem_document
from incident_commander.web.ui.hosting.links import render_server_link

from ..state import LiveState
from .people import IS_STORED


def render_postmortem_tab() -> rx.Component:
    """Render the internal or public postmortem, with controls to edit, copy and download it."""
    shown = LiveState.postmortem
    encoded = rx.vars.FunctionStringVar.create("encodeURIComponent").call(shown.markdown).to(str)
    name = rx.cond(shown.audience == "public", "public", LiveState.head.id).to(str)
    download = rx.download(data="data:text/markdown;charset=utf-8," + encoded, filename=name + "-postmortem.md")
    edit = rx.cond(
        shown.audience == "public",
        render_dialog_button("Edit and publish", "publish", "quiet-button", revision=shown.revision),
        render_dialog_button("Edit", "postmortem", "quiet-button", revision=shown.revision),
    )
    pdf = f"/api/incidents/{LiveState.head.id}/postmortem/file?format=pdf&audience={shown.audience}"
    buttons = rx.el.div(
        rx.cond(shown.editable, edit),
        rx.el.button(render_icon("copy"), "Copy", type="button", class_name="quiet-button", data_copy=shown.markdown),
        render_event_button(render_icon("download"), "Download", style="quiet-button", on_click=download),
        rx.cond(IS_STORED, render_server_link("PDF", f"{pdf}&version={shown.number}", "quiet-button")),
        class_name="buttons",
    )
    return render_panel(
        "Postmortem",
        _render_audiences(),
        rx.cond(shown.note != "", render_muted_text(shown.note)),
        rx.cond(shown.number != shown.revision, rx.el.p(render_chip("Earlier version", "degraded", "status"))),
        render_postmortem_document(shown.html, shown.figure, shown.html_after),
        name="postmortem",
        aside=rx.cond(shown.html != "", buttons),
    )


def _render_audiences() -> rx.Component:
    links = (
        rx.el.a(label, href=f"?tab=postmortem&audience={name}", aria_current=LiveState.postmortem.audience == name)
        for name, label in (("internal", "Internal"), ("public", "Public"))
    )
    return rx.el.nav(*links, class_name="statuses", aria_label="Audience")


def render_postmortem_versions() -> rx.Component:
    """Render a link to each version of the displayed postmortem, if the postmortem has been edited."""
    shown = LiveState.postmortem

    def version(described: rx.Var[str], number: rx.Var[int]) -> rx.Component:
        # The newest has no number in its address, so that the page follows further edits.
        chosen = rx.cond(number == shown.revision, "", f"&version={number}")
        link = rx.el.a(
            f"Version {number}",
            href=f"?tab=postmortem&audience={shown.audience}{chosen}",
            aria_current=rx.cond(number == shown.number, "true", "false"),
        )
        return rx.el.li(link, rx.el.p(described, class_name="row-meta"))

    listed = rx.el.ul(rx.foreach(shown.versions, version), class_name="rows")
    return rx.cond(shown.revision > 0, render_panel("Versions", listed, name="versions"))
