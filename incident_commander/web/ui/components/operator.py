"""Components for operators: the sign-in form, and the building blocks of forms that only operators may use."""

from collections.abc import Iterable

import reflex as rx
from reflex.event import EventCallback

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.access.rights import Right, find_lowest_role

from ..operator import REFUSED, Form, OperatorState
from .browser import SignInAgain, SignInForm, SignOut, TextWithCode
from .dialogs import render_dialog, render_dialog_button
from .icons import render_icon
from .panels import HtmlAttribute, render_muted_text

SIGNED_IN = OperatorState.operator != ""


def render_sign_in_status() -> rx.Component:
    """Render the name of the signed-in operator, or the button to sign in."""
    return render_dialog_button(
        rx.fragment(
            render_icon("circle-user-round"), rx.el.span(rx.cond(SIGNED_IN, OperatorState.operator, "Sign in"))
        ),
        "operator",
        "quiet-button who",
    )


def render_sign_in_dialog() -> rx.Component:
    """Render the dialogs for signing in and out, and for confirming a change with a fresh sign-in."""
    again = SignInAgain.create(
        requests=OperatorState.sign_in_requests,
        is_busy=OperatorState.busy != "",
        is_loaded=rx.State.is_hydrated,
        operator=OperatorState.operator,
        signed_in_at=OperatorState.signed_in_at,
        ways=OperatorState.ways,
        on_signed_in=OperatorState.use_fresh_sign_in,
    )
    access = render_dialog(
        "operator",
        "Your access",
        rx.cond(
            SIGNED_IN,
            rx.el.div(
                rx.el.p("Signed in as ", rx.el.strong(OperatorState.operator, id="signed-in"), "."),
                rx.el.a("Account and people", href=ACCOUNT_PATH, data_closes=""),
                SignOut.create(),
                class_name="signed-in",
            ),
            SignInForm.create(ways=OperatorState.ways, on_signed_in=OperatorState.reconnect),
        ),
        id="operator",
    )
    return rx.fragment(access, again)


def render_operator_controls(*controls: rx.Component, to: str, right: Right = "respond") -> rx.Component:
    """Render controls for viewers with the given right. Others see a sign-in prompt or the role that they need.

    The server always checks the right as well.

    Args:
        to: The purpose of the controls, as words that complete the sentence "Sign in to ...".
    """
    return rx.cond(
        SIGNED_IN,
        rx.cond(
            has_viewer_right(right),
            rx.fragment(*controls),
            render_muted_text(f"You need the {find_lowest_role(right)} role to {to}."),
        ),
        render_muted_text(render_dialog_button("Sign in", "operator", "link-button"), f" to {to}."),
    )


def has_viewer_right(right: Right) -> rx.Var[bool]:
    """Return whether the viewer has the given right for at least one service."""
    return rx.Var.create(OperatorState.rights).contains(right)


def render_access_denied() -> rx.Component:
    """Render the message that replaces a page when the viewer is denied access."""
    return rx.el.section(
        rx.cond(
            SIGNED_IN,
            rx.fragment(
                rx.el.h1("You do not have access to this page"),
                rx.el.p("It requires the viewer role for all services. Ask an admin to give you that role."),
                rx.el.a("Your incidents", href="/ops"),
            ),
            rx.fragment(rx.el.h1("Sign in to see this page"), render_dialog_button("Sign in", "operator", "primary")),
        ),
        id="closed",
        class_name="panel sign-in welcome",
    )


def render_control_outcome(control: str) -> rx.Component:
    """Render the message with the result of a control's last use. The message is shown next to the control."""
    mine = OperatorState.told_by == control
    return rx.el.p(
        rx.cond(
            mine,
            rx.cond(
                OperatorState.problem != "",
                rx.el.span(TextWithCode.create(text=OperatorState.problem), class_name="problem"),
                rx.el.span(OperatorState.notice),
            ),
        ),
        role="status",
        class_name="control-outcome",
        data_control=control,
    )


def render_control_form(
    *fields: rx.Component, on_submit: EventCallback[Form], reset: bool = True, **attributes: HtmlAttribute
) -> rx.Component:
    """Render a control's form. If `reset` is true, the form is cleared on submission."""
    return rx.el.form(*fields, on_submit=on_submit, reset_on_submit=reset, class_name="control-form", **attributes)


def render_form_dialog(
    control: str, name: str, title: str, handler: EventCallback[Form], *fields: rx.Component
) -> rx.Component:
    """Render a dialog with a control's form. `title` is also the label of the submit button."""
    form = render_control_form(*fields, render_submit_button(title, control), on_submit=handler, reset=False)
    return render_dialog(name, title, form, render_control_error(control))


def render_hidden_field(name: str, value: rx.Var[str] | str) -> rx.Component:
    return rx.el.input(type="hidden", name=name, value=value, read_only=True)


def render_choice_field(
    label: str, name: str, options: Iterable[tuple[str, str]], **attributes: HtmlAttribute
) -> rx.Component:
    """Render a field for choosing one of the options. Each option is a pair of a value and its label."""
    return rx.el.label(
        rx.el.span(label),
        rx.el.select(*(rx.el.option(text, value=value) for value, text in options), name=name, **attributes),
    )


def render_choice_option(
    name: str, value: str, title: rx.Component | str, *more: rx.Component, **attributes: HtmlAttribute
) -> rx.Component:
    """Render one option of a required choice. `more` is an explanation of the option."""
    radio = rx.el.input(type="radio", name=name, value=value, required=True)
    return rx.el.label(radio, rx.el.strong(title), *more, class_name="option", **attributes)


def render_submit_button(
    label: rx.Var[str] | str, control: rx.Var[str] | str, kind: rx.Var[str] | str = "primary", busy: str = "Working…"
) -> rx.Component:
    """Render the button that submits a control's form. The button is disabled while any control is busy."""
    return rx.el.button(
        rx.cond(OperatorState.busy == control, busy, label),
        type="submit",
        class_name=kind,
        aria_disabled=OperatorState.busy != "",  # `disabled` would drop the focus
    )


def render_reason_field(label: str = "Reason", *, required: bool = True) -> rx.Component:
    """Render the field in which the operator enters a reason."""
    return render_text_field(label, "reason", required=required, max_length=500)


def render_text_field(label: str, name: str, *, wide: bool = True, **attributes: HtmlAttribute) -> rx.Component:
    """Render a single-line text field."""
    return rx.el.label(
        rx.el.span(label), rx.el.input(name=name, auto_complete="off", **attributes), class_name="wide" if wide else ""
    )


def render_text_area(label: str, name: str, **attributes: HtmlAttribute) -> rx.Component:
    """Render a text field with several lines."""
    return rx.el.label(rx.el.span(label), rx.el.textarea(name=name, **attributes), class_name="wide")


def render_checkbox(*label: str, wide: bool = False, **attributes: HtmlAttribute) -> rx.Component:
    """Render a checkbox, followed by its label."""
    box = rx.el.input(type="checkbox", **attributes)
    return rx.el.label(box, rx.el.span(*label), class_name="tick wide" if wide else "tick")


def render_control_error(control: str) -> rx.Component:
    """Render the error message of a dialog's control."""
    is_mine = (OperatorState.told_by == control) | (OperatorState.told_by == REFUSED)
    return rx.el.p(
        rx.cond(is_mine, TextWithCode.create(text=OperatorState.problem)),
        role="alert",
        class_name="problem control-outcome",
    )
