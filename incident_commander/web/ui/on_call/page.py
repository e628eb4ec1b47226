"""Builds the on-call page, with tabs for the schedules, the escalation steps and the people."""

import reflex as rx

from ..components.chrome import render_page
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import has_viewer_right, render_access_denied, render_form_dialog, render_text_field
from ..components.panels import (
    render_empty_state,
    render_expandable,
    render_first_rows,
    render_muted_text,
    render_panel,
    render_placeholder,
    render_tabs,
)
from ..components.polling import render_polling
from ..ops.connection import render_connection_status
from ..ops.state import LiveState
from .absences import render_absence_dialogs, render_absences_panel, render_away_button
from .confirming import render_confirmation_dialog
from .editor import (
    render_edit_button,
    render_editor_dialog,
    render_first_setup,
    render_invitations,
    render_risk_confirmation,
    render_warnings_box,
)
from .editor_state import UNDO
from .escalation import render_escalation_tab
from .importing import (
    render_import_button,
    render_import_form,
    render_import_offer,
    render_last_import_panel,
    render_resume_dialog,
)
from .loading import TABS, OnCallChangeRow
from .people import render_people_tab
from .providers import render_provider_dialogs, render_provider_warning, render_providers_panel
from .rows import EVERYBODY
from .schedules import render_schedules_tab
from .search import render_on_call_search, render_side_links
from .state import CONTROL, PATH, OnCallState
from .trial_mode import render_trial_mode_button, render_trial_mode_panel

LOOK_SECONDS = 5
_CHANGES_SHOWN = 3
_MAX_OPEN_DETAIL_CHARACTERS = 160


def render_on_call_page() -> rx.Component:
    content = rx.el.div(
        rx.el.header(
            rx.el.h1("On call"),
            rx.el.div(render_away_button(), _more_button(), class_name="buttons"),
            class_name="page-title",
        ),
        rx.el.p(OnCallState.trouble, class_name="problem", role="alert"),
        render_trial_mode_panel(),
        rx.cond(OnCallState.routes_problem != "", _render_rejected_routes()),
        render_warnings_box(OnCallState.routes_warnings, role="alert"),
        render_provider_warning(),
        render_invitations(),
        rx.cond(
            OnCallState.ready,
            rx.el.div(rx.cond(OnCallState.has_routes, _tabs(), _empty()), data_ready=""),
            render_placeholder(8),
        ),
        _menu(),
        dialogs(),
        render_absence_dialogs(),
        render_editor_dialog(render_import_form()),
        render_resume_dialog(),
        render_provider_dialogs(),
        class_name="console on-call",
    )
    # Until the server has said who is signed in, the viewer has no rights at all.
    shown = rx.cond(has_viewer_right("browse") & ~has_viewer_right("read"), render_access_denied(), content)
    looking = render_polling(LOOK_SECONDS, OnCallState.look)
    return render_page(shown, looking, current=PATH, status=render_connection_status())


def _empty() -> rx.Component:
    main = rx.el.div(render_import_offer(), render_first_setup(), class_name="column")
    return rx.el.div(main, rx.el.div(render_providers_panel(), class_name="column"), class_name="main-and-side")


def _render_rejected_routes() -> rx.Component:
    return rx.el.div(
        rx.cond(
            OnCallState.has_routes_file,
            rx.el.strong("The last change to the routes file was rejected. The previous routes still apply."),
        ),
        rx.el.p(OnCallState.routes_problem),
        rx.cond(
            OnCallState.routes_returned, rx.el.div(render_edit_button("Keep these routes", "keep", style="secondary"))
        ),
        id="routes-problem",
        class_name="on-call-problems",
        role="alert",
    )


def _more_button() -> rx.Component:
    # A running trial has its own panel, and an installation without routes has its own button for an import.
    has_commands = OnCallState.may_edit | OnCallState.has_routes | ~LiveState.trial_mode.on
    return rx.cond(has_viewer_right("administer") & has_commands, render_dialog_button("More", "on-call-menu"))


def _menu() -> rx.Component:
    export = rx.el.a("Export", href=OnCallState.export_url, reload_document=True)
    return render_dialog(
        "on-call-menu",
        "On-call setup",
        rx.cond(OnCallState.may_undo, render_edit_button("Undo the last change", UNDO, style="")),
        rx.cond(OnCallState.has_routes, render_import_button("")),
        render_edit_button("Import a file", "import", style=""),
        rx.cond(OnCallState.may_edit & OnCallState.has_routes, export),
        render_trial_mode_button(),
        kind="menu",
    )


def _tabs() -> rx.Component:
    read_only = rx.el.p(
        "People, schedules and routes are read-only here, because the file in ",
        rx.el.code("IC_NOTIFY_FILE"),
        " takes precedence. Edit that file, or unset the variable and import the file on this page.",
        id="read-only",
        class_name="muted",
    )
    providers = rx.cond(OnCallState.tab == "people", render_providers_panel())
    shown = rx.match(
        OnCallState.tab,
        ("escalation", render_escalation_tab()),
        ("people", render_people_tab()),
        rx.fragment(render_absences_panel(), render_schedules_tab()),
    )
    changes = render_first_rows(
        OnCallState.changes,
        _change,
        _CHANGES_SHOWN,
        render_empty_state("Overrides, absences and saved changes are listed here."),
    )
    return rx.el.div(
        rx.cond(OnCallState.has_routes_file, read_only),
        render_tabs(TABS, OnCallState.tab, f"{PATH}?tab=", "On call"),
        rx.el.div(
            rx.el.div(
                render_on_call_search(),
                render_side_links(),
                shown,
                rx.cond(OnCallState.pages > 1, _pager()),
                class_name="column",
            ),
            rx.el.div(
                providers,
                render_last_import_panel(),
                render_panel("Recent changes", changes, name="changes"),
                class_name="column",
            ),
            class_name="main-and-side",
        ),
        class_name="column",
    )


def _pager() -> rx.Component:
    def link(label: str, number: int) -> rx.Component:
        return rx.el.a(label, href=f"{OnCallState.page_href}{number}", class_name="quiet-button")

    page, pages = OnCallState.page, OnCallState.pages
    return rx.el.nav(
        rx.cond(page > 1, link("Previous page", page - 1)),
        rx.el.span(f"Page {page} of {pages}"),
        rx.cond(page < pages, link("Next page", page + 1)),
        class_name="pager",
        aria_label="Pages",
    )


def _change(row: OnCallChangeRow) -> rx.Component:
    is_long = rx.Var.create(row.detail).length() > _MAX_OPEN_DETAIL_CHARACTERS
    detail = rx.cond(
        is_long, render_expandable("Details", render_muted_text(row.detail)), render_muted_text(row.detail)
    )
    return rx.el.li(rx.el.div(rx.el.p(row.title, " · ", row.at), detail))


def dialogs() -> rx.Component:
    """Render the dialogs for overrides and calendars. The button that opens a dialog prefills its fields."""
    people = rx.foreach(OnCallState.names, lambda name: rx.el.option(name, value=name))
    return rx.fragment(
        render_confirmation_dialog(
            "override",
            "Add the override",
            OnCallState.add_override,
            render_text_field("Schedule", "schedule", wide=False, read_only=True),
            render_text_field("Time zone", "zone", wide=False, read_only=True),
            rx.el.label(
                rx.el.span("Who is on call instead"),
                rx.el.select(rx.el.option("Choose a person", value=""), people, name="person", required=True),
                class_name="wide",
            ),
            rx.el.label(
                rx.el.span("In place of"),
                rx.el.select(
                    rx.el.option("Choose one person or everybody", value=""),
                    rx.el.option("Everybody who is on call", value=EVERYBODY),
                    people,
                    name="replaces",
                    required=True,
                ),
                class_name="wide",
            ),
            render_text_field("From (now if left empty)", "starts", type="datetime-local"),
            render_text_field("Until", "ends", type="datetime-local", required=True),
            render_text_field("Reason (optional)", "reason", max_length=300),
            render_risk_confirmation(OnCallState.override_warnings, "Add it anyway"),
        ),
        render_confirmation_dialog(
            "remove-override",
            "Remove the override",
            OnCallState.remove_override,
            rx.el.input(type="hidden", name="id"),
            render_text_field("Person", "who", read_only=True),
            render_text_field("Time", "when", read_only=True),
            render_risk_confirmation(OnCallState.override_warnings, "Remove it anyway"),
        ),
        render_form_dialog(
            CONTROL,
            "reset-links",
            "Reset all calendar links",
            OnCallState.reset_subscriptions,
            rx.el.p("All subscriptions stop updating, and everybody has to subscribe again with a new link."),
        ),
    )
