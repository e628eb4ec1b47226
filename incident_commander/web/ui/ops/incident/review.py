"""The Postmortem tab of an incident."""

import reflex as rx

from incident_commander.incidents.people.action_items import ActionItem
from incident_commander.web.ui.components.badges import render_chip
from incident_commander.web.ui.components.dialogs import render_dialog_button
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import (
    render_empty_state,
    render_event_button,
    render_muted_text,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.components.postmortem import render_postmortem_document
from incident_commander.web.ui.hosting.links import render_server_link

from ..state import LiveState
from .people import IS_REAL, IS_STORED, render_command_button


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


def render_action_items() -> rx.Component:
    """Render the open action items of the postmortem, each with its issue or a button to create an issue."""
    how = "To create issues from action items, set IC_GITHUB_ISSUES_REPOSITORY or IC_JIRA_URL."
    return render_panel(
        "Action items",
        render_rows(
            LiveState.action_items,
            _item,
            render_empty_state("The postmortem's open action items are listed here after the incident ends."),
        ),
        rx.cond(IS_REAL & (LiveState.tracker == ""), rx.el.p(how, class_name="row-meta")),
        name="action-items",
    )


def _item(item: ActionItem) -> rx.Component:
    create = rx.cond(
        IS_REAL & (LiveState.tracker != ""),
        render_command_button(f"Create in {LiveState.tracker}", "issue", item=item.id),
    )
    link = rx.el.a("Open the issue", href=item.url, target="_blank", rel="noreferrer")
    return rx.el.li(rx.el.p(item.text), rx.cond(item.url != "", link, create))
