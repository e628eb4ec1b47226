"""The connected systems, and the one form that connects a system of any kind."""

import reflex as rx

from incident_commander.platforms.connecting import ConnectionField, ConnectionStep
from incident_commander.web.views.setup.systems import SystemKind, SystemRow

from ..components.browser import ScrollIntoView, TextWithCode
from ..components.commands import render_command
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.health import render_health_rows
from ..components.icons import render_icon
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
    render_text_field,
)
from ..components.panels import HtmlAttribute, render_event_button, render_expandable, render_muted_text, render_rows
from ..operator import OperatorState
from .connect_state import CHOOSE, CONNECT, DISCONNECT, INSTRUCT, REPLACE_KEYS, TEST, ConnectState
from .state import SetupState

_FORM = ConnectState.connection


def render_system_connections() -> rx.Component:
    """Render each kind of system with its connected systems and, below the chosen kind, the form."""
    kinds = render_rows(SetupState.view.kinds, _render_kind, class_name="system-kinds")
    return render_operator_controls(kinds, to="see and connect systems", right="administer")


def render_system_dialogs() -> rx.Component:
    """Render the dialogs that ask for confirmation before a system is disconnected or keys are replaced."""
    platform = rx.el.input(type="hidden", name="platform")
    return rx.fragment(
        render_dialog(
            "disconnect-system",
            "Disconnect this system?",
            rx.el.p(
                "Incident Commander will stop reading and fixing it. Its allowed fixes are set to Off, and stay off if "
                "you connect it again. What you installed there stays until you remove it."
            ),
            rx.el.p(
                "If a fix is still being verified there, it can no longer be undone once this server has restarted."
            ),
            render_control_form(
                platform,
                render_text_field("System", "name", read_only=True),
                render_control_error(DISCONNECT),
                render_submit_button("Disconnect", DISCONNECT, "danger"),
                on_submit=ConnectState.disconnect,
                reset=False,
            ),
        ),
        render_dialog(
            "replace-keys",
            "Replace the keys?",
            rx.el.p(
                "The old keys will be deleted. No system of this kind can be read or fixed until you have followed "
                "the new instructions on it."
            ),
            render_control_form(
                platform,
                render_control_error(REPLACE_KEYS),
                render_submit_button("Replace keys", REPLACE_KEYS, "danger"),
                on_submit=ConnectState.replace_keys,
                reset=False,
            ),
        ),
    )


def _render_kind(kind: SystemKind) -> rx.Component:
    is_open, is_editable = _FORM.platform == kind.platform, kind.locked == ""
    connect = rx.el.form(
        render_hidden_field("platform", kind.platform),
        rx.el.button(
            rx.cond(kind.systems, "Connect another", "Connect"),
            rx.el.span(" ", kind.title, class_name="sr-only"),
            type="submit",
            class_name="secondary",
            aria_disabled=OperatorState.busy != "",
        ),
        on_submit=ConnectState.choose,
    )
    replace_keys = render_dialog_button("Replace keys", "replace-keys", "quiet-button", platform=kind.platform)
    return rx.el.li(
        rx.el.div(
            rx.el.h3(kind.title),
            rx.cond(is_editable & kind.can_replace_keys & ~is_open, replace_keys),
            rx.cond(
                is_open,
                render_event_button("Cancel", style="quiet-button", on_click=ConnectState.cancel),
                rx.cond(is_editable, connect),
            ),
            class_name="system-head",
        ),
        rx.cond(~is_editable, rx.el.p(render_icon("lock"), rx.el.span(kind.locked), class_name="locked")),
        rx.cond(kind.problem != "", rx.el.p(TextWithCode.create(text=kind.problem), class_name="problem")),
        render_rows(kind.systems, lambda system: _render_system(system, is_editable), class_name="systems"),
        rx.cond(is_open, rx.cond(_FORM.is_choosing, _render_options(), _render_instructions())),
        _render_result(kind),
        data_platform=kind.platform,
        key=kind.platform,
    )


def _render_system(system: SystemRow, is_editable: bool) -> rx.Component:
    passed = rx.cond(system.problems, "Passed its last test, with warnings", "Passed its last test")
    result = rx.match(system.result, ("answered", passed), ("failed", "Failed its last test"), "Not tested")
    test = rx.el.form(
        render_hidden_field("platform", system.platform),
        render_hidden_field("name", system.name),
        render_submit_button("Test", f"{TEST} {system.platform} {system.name}", "secondary", busy="Testing…"),
        on_submit=ConnectState.check,
    )
    disconnect = render_dialog_button(
        "Disconnect", "disconnect-system", "quiet-button", platform=system.platform, name=system.name
    )
    return rx.el.li(
        rx.el.div(
            rx.el.div(
                rx.el.strong(system.name),
                rx.el.span(result, class_name="system-result", data_result=system.result),
                render_muted_text(system.detail),
            ),
            rx.cond(is_editable, disconnect),
            test,
            class_name="system-head",
        ),
        render_health_rows(system.problems),
        data_system=system.name,
        key=system.name,
    )


def _render_options() -> rx.Component:
    return render_control_form(
        rx.foreach(_FORM.options, _render_field),
        rx.el.div(render_submit_button("Show the instructions", INSTRUCT), class_name="buttons wide"),
        _render_error(INSTRUCT),
        on_submit=ConnectState.instruct,
        reset=False,
    )


def _render_instructions() -> rx.Component:
    question = _FORM.question
    # The key clears the checkbox when the question changes, so that nobody agrees to something that they have not seen.
    agreement = rx.el.input(type="checkbox", name="confirmed", value=question.answer)
    asked = rx.el.div(
        rx.el.p(question.sentence),
        rx.el.p(rx.el.code(question.shown), class_name="compared"),
        rx.el.label(agreement, rx.el.span(question.agreement), class_name="tick"),
        ScrollIntoView.create(),
        class_name="question wide",
        key=question.answer,
    )
    is_asked = question.answer != ""
    form = render_control_form(
        rx.foreach(_FORM.fields, _render_field),
        rx.el.div(rx.cond(is_asked, asked), role="status", class_name="wide"),
        rx.el.div(render_submit_button("Test and connect", CONNECT, busy="Testing…"), class_name="buttons wide"),
        _render_error(CONNECT),
        on_submit=ConnectState.connect,
        reset=False,
    )
    change = render_event_button("Change the options", style="link-button", on_click=ConnectState.change_options)
    return rx.el.div(
        rx.cond(_FORM.options, rx.el.div(change)),
        render_rows(_FORM.steps, _render_instruction, ordered=True, class_name="instructions"),
        form,
        class_name="connection",
    )


def _render_instruction(step: ConnectionStep) -> rx.Component:
    encoded = rx.vars.FunctionStringVar.create("encodeURIComponent").call(step.file_text).to(str)
    download = rx.download(data="data:text/plain;charset=utf-8," + encoded, filename=step.file_name)
    file = rx.fragment(
        rx.el.div(render_event_button(render_icon("download"), "Download ", step.file_name, on_click=download)),
        render_expandable("Read or copy the file", render_command(step.file_text, label=step.file_name)),
    )
    return rx.el.li(
        rx.el.p(TextWithCode.create(text=step.sentence)),
        rx.cond(step.file_name != "", file),
        rx.cond(step.command != "", render_command(step.command, label=step.sentence)),
        class_name=rx.cond(step.is_alternative, "alternative", ""),
    )


def _render_field(field: ConnectionField) -> rx.Component:
    shared: dict[str, HtmlAttribute] = {"name": field.name, "required": field.is_required}
    typed = {**shared, "placeholder": field.placeholder, "spell_check": False, "auto_complete": "off"}
    checkbox = rx.el.input(type="checkbox", default_checked=field.default != "", **shared)
    text = rx.el.input(default_value=field.default, auto_capitalize="none", **typed)
    entry = rx.cond(field.kind == "secret", rx.el.textarea(rows=5, **typed), text)
    return rx.fragment(
        rx.cond(
            field.kind == "checkbox",
            rx.el.label(checkbox, rx.el.span(field.label), class_name="tick wide"),
            rx.el.label(rx.el.span(field.label), entry, class_name="wide"),
        ),
        rx.cond(field.hint != "", rx.el.p(TextWithCode.create(text=field.hint), class_name="muted field-hint")),
    )


def _render_error(control: str) -> rx.Component:
    problem = rx.cond(OperatorState.told_by == control, OperatorState.problem, "")
    return rx.el.p(TextWithCode.create(text=problem), role="alert", class_name="problem")


def _render_result(kind: SystemKind) -> rx.Component:
    control, is_own = OperatorState.told_by, ConnectState.last_platform == kind.platform
    is_tested = control.startswith(TEST)
    failed = (is_tested | (control == CHOOSE)) & (OperatorState.problem != "")
    passed = (is_tested | (control == CONNECT)) & (OperatorState.notice != "")
    return rx.el.div(
        rx.cond(is_own & failed, rx.el.p(TextWithCode.create(text=OperatorState.problem), class_name="problem")),
        rx.cond(
            is_own & passed,
            rx.fragment(
                rx.el.p(TextWithCode.create(text=OperatorState.notice)), render_health_rows(ConnectState.checks)
            ),
        ),
        role="status",
        id=rx.cond(is_own, "system-result", f"system-result-{kind.platform}"),
        class_name="step-result",
    )
