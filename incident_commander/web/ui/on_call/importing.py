"""The form that starts an import from another on-call tool, its progress, and the panel of the last import."""

import reflex as rx

from incident_commander.oncall.importing.service import MAX_KEY_CHARACTERS
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.importing.sources.source import ImportSource
from incident_commander.web.views.on_call.imports import ImportedHeartbeatRow

from ..components.dialogs import render_dialog_button
from ..components.operator import (
    has_viewer_right,
    render_checkbox,
    render_choice_field,
    render_control_form,
    render_control_outcome,
    render_form_dialog,
    render_operator_controls,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_event_button, render_first_rows, render_muted_text, render_panel
from .editor_state import EDIT, ORGANISATION, EditorState
from .import_state import DOWNLOAD, RESUME, ImportState
from .state import OnCallState

_HEARTBEATS_SHOWN = 2
_SAME_PEOPLE = "Same people (optional pairs such as alex@example.com=alex, separated by commas)"


def render_import_button(style: str) -> rx.Component:
    """Render the button that opens the form, for admins. With a routes file, they can still see the preview."""
    return rx.cond(
        has_viewer_right("administer"),
        render_dialog_button("Import from another tool", "editor", style, ImportState.open_form),
    )


def render_import_offer() -> rx.Component:
    """Render the invitation to import, for a team without routes."""
    return render_panel(
        "Moving from Opsgenie, PagerDuty or Grafana OnCall?",
        rx.el.p(
            "Import your people, schedules and escalations with an API key. You review everything before it is saved."
        ),
        render_operator_controls(render_import_button("primary"), to="import", right="administer"),
        name="import-offer",
    )


def render_import_form() -> rx.Component:
    """Render the form and the progress in the editor's dialog. The key leaves the page together with the form."""
    tools = [(each.name, each.title) for each in SOURCES.values()]
    key = rx.el.input(
        name="key",
        type="password",
        required=True,
        auto_complete="new-password",
        auto_focus=True,
        max_length=MAX_KEY_CHARACTERS,
    )
    form = render_control_form(
        render_choice_field("Tool", "tool", tools, value=ImportState.tool, on_change=ImportState.choose_tool),
        *(rx.cond(ImportState.tool == each.name, _region(each)) for each in SOURCES.values() if each.regions),
        rx.el.label(rx.el.span("API key"), key, class_name="wide"),
        *(rx.cond(ImportState.tool == each.name, _details(each)) for each in SOURCES.values()),
        rx.cond(OnCallState.has_routes, render_text_field(_SAME_PEOPLE, "same_people", spell_check=False)),
        render_checkbox("Invite the imported people to sign in as responders", name="invite", wide=True),
        render_submit_button("Preview", EDIT),
        on_submit=ImportState.start,
        reset=False,
        hidden=ImportState.step != "",
    )
    is_open = (EditorState.editing.kind == ORGANISATION) & (EditorState.review.kind != ORGANISATION)
    return rx.cond(is_open, rx.fragment(form, rx.cond(ImportState.step != "", _progress())))


def render_last_import_panel() -> rx.Component:
    """Render the last import with its report and its heartbeats. Only admins receive these."""
    last = OnCallState.last_import
    heartbeats = rx.el.div(
        rx.el.h3("Imported heartbeats"),
        rx.cond(last.heartbeats_note != "", rx.el.p(last.heartbeats_note, class_name="on-call-problems")),
        render_first_rows(last.heartbeats, _heartbeat, _HEARTBEATS_SHOWN),
    )
    shown = render_panel(
        "Last import",
        rx.el.p(last.summary),
        render_muted_text(last.proof),
        render_event_button("Download the report", on_click=ImportState.download_saved),
        render_control_outcome(DOWNLOAD),
        rx.cond(last.heartbeats, heartbeats),
        name="last-import",
    )
    return rx.cond(last.summary != "", shown)


def render_resume_dialog() -> rx.Component:
    return render_form_dialog(
        RESUME,
        "resume-heartbeat",
        "Resume the heartbeat",
        ImportState.resume_heartbeat,
        rx.el.input(type="hidden", name="fingerprint"),
        render_text_field("Heartbeat", "name", wide=False, read_only=True),
        render_text_field("Interval in minutes", "minutes", wide=False, type="number", min=1, required=True),
        render_muted_text("The interval starts now. If it passes without a ping, an alert fires."),
    )


def _region(source: ImportSource) -> rx.Component:
    return render_choice_field("Region", "region", [(name, name) for name in source.regions])


def _details(source: ImportSource) -> rx.Component:
    label = "API address (optional, replaces the region)" if source.regions else "API address"
    return rx.fragment(
        render_muted_text(f"{source.key_advice} The key is used only to read, and is never stored."),
        render_text_field(label, "address", type="url", required=not source.regions, spell_check=False),
    )


def _progress() -> rx.Component:
    return rx.el.div(
        rx.el.p(ImportState.step, "…", role="status"),
        rx.el.progress(value=ImportState.percent, max=100, aria_label="Progress of the import"),
        render_muted_text(
            "A large organisation can take several minutes, because the tool limits the rate of requests."
        ),
        render_event_button("Stop reading", on_click=ImportState.stop, auto_focus=True),
        class_name="import-progress",
    )


def _heartbeat(row: ImportedHeartbeatRow) -> rx.Component:
    resume = render_dialog_button(
        "Resume", "resume-heartbeat", fingerprint=row.fingerprint, name=row.name, minutes=row.minutes
    )
    return rx.el.li(
        rx.el.div(rx.el.strong(row.name), render_muted_text(row.status)), rx.cond(row.fingerprint != "", resume)
    )
