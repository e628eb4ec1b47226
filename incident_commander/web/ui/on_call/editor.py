"""The on-call editor: the dialog with the form that the server describes, the preview, and the first setup."""

import reflex as rx
from reflex.event import no_args_event_spec

from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.on_call.forms.fields import FormField
from incident_commander.web.views.on_call.forms.start import FIRST_PERSON_FIELDS

from ..components.commands import render_command
from ..components.dialogs import render_dialog_button
from ..components.help import render_help_link
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
)
from ..components.panels import (
    HtmlAttribute,
    render_event_button,
    render_expandable,
    render_first_rows,
    render_muted_text,
    render_panel,
    render_rows,
    render_warning,
)
from .editor_state import EDIT, SAVE, UNDO, EditorState
from .import_report import render_import_report, render_import_summary
from .import_state import ImportState
from .route_rows import RouteRow, RouteStepRow
from .rows import TurnRow
from .state import InvitationRow, OnCallState

_BROWSER_ZONE = rx.Var("Intl.DateTimeFormat().resolvedOptions().timeZone").to(str)
_SHIFTS_SHOWN = 5
_RISKS_SHOWN = 4
_WARNINGS_SHOWN = 2


class ReportingDialog(rx.el.Dialog):
    """A dialog that sends an event when it closes."""

    on_close: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


def render_edit_button(label: str, kind: str, subject: str = "", style: str = "quiet-button") -> rx.Component:
    """Render a button that opens one of the editor's forms, if the viewer may edit the routes."""
    begin = EditorState.begin(kind, subject)
    return rx.cond(OnCallState.may_edit, render_dialog_button(label, "editor", style, begin))


def render_editor_dialog(import_form: rx.Component) -> rx.Component:
    """Render the editor's dialog. Its form stays in the page during the preview, so that Back keeps the answers."""
    editing = EditorState.editing
    remove = EditorState.begin(f"remove-{editing.kind}", editing.subject)
    removal = rx.cond(editing.is_removable, render_event_button("Remove", on_click=remove))
    return ReportingDialog.create(
        rx.el.div(
            rx.el.h2(rx.cond(editing.title != "", editing.title, "Loading…"), id="editor-title"),
            rx.el.button("Cancel", type="button", class_name="quiet-button", data_closes=""),
            class_name="panel-head",
        ),
        rx.cond(editing.inputs, _form(editing.inputs, editing.kind, editing.subject, editing.revision, removal)),
        import_form,
        rx.cond(EditorState.review.report.tool != "", render_import_summary(EditorState.review.report)),
        rx.cond((EditorState.review.kind != "") & (editing.kind != ""), _review(rx.Var.create(editing.inputs).bool())),
        render_control_error(EDIT),
        render_control_error(SAVE),
        data_dialog="editor",
        aria_labelledby="editor-title",
        on_close=EditorState.close,
    )


def render_first_setup() -> rx.Component:
    """Render the page of a team without routes, which asks who is on call, how often they rotate, and the backup."""
    return render_panel(
        "Set up who is on call",
        rx.el.p(
            "Nobody is on call yet. Each person needs a phone number, an email address, or a ",
            render_help_link("channel URL", "notifications"),
            " for a service such as ntfy or Pushover. You can add more people later. To notify only a "
            "shared channel such as Slack, ",
            rx.el.a("add it in Setup", href=f"{SETUP_PATH}#notifications"),
            ".",
        ),
        render_operator_controls(render_first_form(), to="set up who is on call", right="administer"),
        name="first-setup",
    )


def render_first_form(*, is_short: bool = False) -> rx.Component:
    """Render the form for the first rotation, and its preview. A short form folds all but the first person."""
    fields, revision = OnCallState.first_fields, OnCallState.revision
    if is_short:
        later = rx.foreach(fields[FIRST_PERSON_FIELDS:], lambda field: _field(field, False))
        more = render_expandable("More people, handover and backup", rx.el.div(later, class_name="control-form"))
        form = _form(fields[1:FIRST_PERSON_FIELDS], "start", "", revision, more)
    else:
        form = _form(fields, "start", "", revision)
    return rx.fragment(
        form,
        rx.cond(EditorState.review.kind == "start", _review(True)),
        rx.cond(EditorState.editing.kind == "", render_control_error(EDIT)),
    )


def render_invitations() -> rx.Component:
    """Render the links of the people whom the viewer has just invited, if there are any."""

    def link(row: InvitationRow) -> rx.Component:
        return rx.el.li(rx.el.strong(row.name), render_command(row.url, label=f"Invitation for {row.name}"))

    lines = rx.Var.create(OnCallState.invitations).map(lambda row: row.name + "\t" + row.url)
    copy = render_event_button("Copy all links", style="quiet-button", data_copy=lines.join("\n"))
    panel = render_panel(
        "Invitations",
        rx.el.p("Send each person their link. It can be used once, expires in 7 days, and is not shown again."),
        rx.cond(OnCallState.invitation_warning != "", render_warning(rx.el.p(OnCallState.invitation_warning))),
        render_rows(OnCallState.invitations, link, class_name=None),
        name="invitations",
        aside=rx.el.div(copy, render_event_button("Done", on_click=OnCallState.hide_invitations), class_name="buttons"),
    )
    return rx.cond(OnCallState.invitations, panel)


def render_route_steps(route: RouteRow, *controls: rx.Component) -> rx.Component:
    """Render a route with its numbered steps."""
    return rx.el.li(
        rx.el.div(rx.el.p(rx.el.strong("Route ", route.number), " · ", route.title), *controls),
        rx.cond(
            route.is_folded,
            render_expandable("Conditions", render_muted_text(route.conditions)),
            render_muted_text(route.conditions),
        ),
        render_rows(route.steps, _render_step, ordered=True, class_name="escalation-steps"),
        render_muted_text(route.ending),
        data_route=route.number,
    )


def _render_step(step: RouteStepRow) -> rx.Component:
    options = rx.foreach(step.options, lambda option: rx.el.span(option, class_name="step-option"))
    return rx.el.li(rx.el.strong(step.who), rx.el.div(rx.el.span(step.when, class_name="muted"), options))


def _form(fields: list[FormField], kind: str, subject: str, revision: int, *more: rx.Component) -> rx.Component:
    return render_control_form(
        render_hidden_field("kind", kind),
        render_hidden_field("subject", subject),
        render_hidden_field("revision", f"{revision}"),
        rx.foreach(fields, lambda field, place: _field(field, (place == 0) & (kind != "start"))),
        *more,
        render_submit_button("Preview", EDIT),
        on_submit=EditorState.propose,
        reset=False,
        hidden=EditorState.review.kind == kind,
        key=f"{kind} {subject}",
    )


def _field(field: FormField, is_first: bool) -> rx.Component:
    hint_id = f"hint-{field.name}"
    hint = rx.cond(field.hint != "", rx.el.p(field.hint, id=hint_id, class_name="field-hint"))
    common: dict[str, HtmlAttribute] = {
        "name": field.name,
        "auto_focus": is_first,
        "aria_describedby": rx.cond(field.hint != "", hint_id, None),
    }
    options = rx.foreach(field.options, lambda each: rx.el.option(each.label, value=each.value))
    is_zone = field.kind == "zone"
    kind: HtmlAttribute = rx.cond(is_zone, "text", field.kind)
    line = rx.el.input(
        type=kind,
        default_value=rx.cond(is_zone, _BROWSER_ZONE, field.value),
        placeholder=field.example,
        required=field.required,
        auto_complete="off",
        spell_check=False,
        custom_attrs={"step": "any", "autoCapitalize": "none"},
        **common,
    )

    box = rx.el.input(type="checkbox", default_checked=field.value == "on", **common)

    def labelled(control: rx.Component, wide: bool = field.wide) -> rx.Component:
        return rx.el.label(rx.el.span(field.label), control, class_name=rx.cond(wide, "wide", ""))

    lines = rx.el.textarea(default_value=field.value, rows=14, required=True, spell_check=False, **common)
    control = rx.match(
        field.kind,
        ("heading", rx.el.h3(field.label, class_name="wide")),
        ("checkbox", rx.el.label(box, rx.el.span(field.label), class_name="tick")),
        ("select", labelled(rx.el.select(options, default_value=field.value, **common))),
        ("lines", labelled(lines, True)),
        labelled(line),
    )
    return rx.fragment(control, hint)


def render_warnings_box(warnings: list[str], **attributes: HtmlAttribute) -> rx.Component:
    """Render the first warnings, if there are any, and the others on request."""
    box = rx.el.div(_first_sentences(warnings, _WARNINGS_SHOWN), class_name="on-call-problems", **attributes)
    return rx.cond(warnings, box)


def render_risk_confirmation(risks: list[str], label: rx.Var[str] | str) -> rx.Component:
    """Render the risks of a change, if it has any, with a checkbox that must be ticked to make the change."""
    box = rx.el.div(
        _first_sentences(risks, _RISKS_SHOWN),
        rx.el.label(rx.el.input(type="checkbox", name="confirm", required=True), label, class_name="tick"),
        key=rx.Var.create(risks).join(),  # other risks need a new tick
        class_name="on-call-problems risks",
        role="alert",
    )
    return rx.cond(risks, box)


def _first_sentences(sentences: list[str], shown: int) -> rx.Component:
    def paragraphs(part: list[str]) -> rx.Component:
        return rx.foreach(part, lambda sentence: rx.el.p(sentence))

    others = rx.Var.create(sentences).length() - shown
    rest = render_expandable(f"Show {others} more", paragraphs(sentences[shown:]))
    return rx.fragment(paragraphs(sentences[:shown]), rx.cond(others > 0, rest))


def _changed_shift(shift: TurnRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.el.strong(shift.who, class_name=rx.cond(shift.is_gap, "problem", "")), render_muted_text(shift.when)
        )
    )


def _review(has_form: rx.Var[bool] | bool) -> rx.Component:
    review = EditorState.review
    is_undo = review.kind == UNDO
    shifts = rx.el.div(
        rx.el.h3("Changes in the next eight weeks"),
        render_first_rows(review.shifts, _changed_shift, _SHIFTS_SHOWN, render_muted_text("No shift would change.")),
        data_shift_changes="",
    )
    is_import, routes_title = review.report.tool != "", "Who would be paged now"
    imported = rx.fragment(
        render_import_report(review.report),
        rx.cond(OnCallState.has_routes & ~review.report.is_unchanged, shifts),
        render_expandable(routes_title, render_rows(review.routes, render_route_steps, class_name="routes")),
    )
    edited = rx.fragment(
        rx.cond(OnCallState.has_routes, shifts),
        render_rows(review.routes, render_route_steps, heading=rx.el.h3(routes_title), class_name="routes"),
    )
    return rx.el.form(
        render_rows(review.summary, rx.el.li, class_name=None),
        rx.cond(is_import, imported, edited),
        render_warnings_box(review.warnings),
        render_risk_confirmation(review.risks, rx.cond(is_undo, "Undo it anyway", "Save it anyway")),
        rx.el.div(
            rx.cond(
                has_form,
                render_event_button("Back", on_click=EditorState.back, auto_focus=True),
            ),
            rx.cond(is_import, render_event_button("Download the full report", on_click=ImportState.download_preview)),
            rx.cond(
                ~review.report.is_unchanged,
                rx.cond(is_undo, render_submit_button("Undo", SAVE), render_submit_button("Save", SAVE)),
            ),
            class_name="buttons",
        ),
        on_submit=EditorState.save,
        class_name="review",
        aria_label="Preview of the change",
    )
