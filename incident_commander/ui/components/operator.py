"""Components for operators: the sign-in form, and the parts of controls that need an operator."""

from collections.abc import Iterable

import reflex as rx
from reflex_base.event import EventHandler

from ..operator import OperatorState
from .dialogs import dialog, opener

SIGNED_IN = OperatorState.operator != ""


def in_bar() -> rx.Component:
    """The name of the signed-in operator, or the button to sign in."""
    return opener(rx.cond(SIGNED_IN, OperatorState.operator, "Sign in"), "operator", "who")


def operator() -> rx.Component:
    """The dialog to sign in with the operator token, and to sign out."""
    return dialog(
        "operator",
        "Operator",
        rx.cond(
            SIGNED_IN,
            rx.el.div(
                rx.el.p("Signed in as ", rx.el.strong(OperatorState.operator, id="signed-in"), "."),
                rx.el.button("Sign out", type="button", class_name="quiet-button", on_click=OperatorState.sign_out),
                class_name="signed-in",
            ),
            control_form(
                rx.el.label(
                    rx.el.span("Name"),
                    rx.el.input(
                        name="name",
                        required=True,
                        max_length=64,
                        auto_complete="username",
                        default_value=OperatorState.tried,
                        key=OperatorState.tried,
                    ),
                ),
                rx.el.label(
                    rx.el.span("Operator token"),
                    rx.el.input(
                        name="token", type="password", required=True, max_length=256, auto_complete="current-password"
                    ),
                ),
                rx.el.label(
                    rx.el.input(type="checkbox", name="remember"),
                    rx.el.span("Stay signed in on this device for 30 days"),
                    class_name="tick",
                ),
                rx.el.button("Sign in", type="submit", class_name="primary"),
                rx.el.p(
                    "Needed for decisions and controls, not for reading. The token is shown once, at the first start.",
                    class_name="muted",
                ),
                on_submit=OperatorState.sign_in,
            ),
        ),
        rx.el.p(OperatorState.refusal, class_name="problem", role="status", id="sign-in-refusal"),
        id="operator",
    )


def for_operators(*controls: rx.Component, to: str) -> rx.Component:
    """Controls for signed-in operators; others see a link to sign in. The server checks the operator in any case.

    Args:
        to: What the controls are for, to follow "Sign in to".
    """
    return rx.cond(
        SIGNED_IN,
        rx.fragment(*controls),
        rx.el.p(opener("Sign in", "operator", "link-button"), f" to {to}.", class_name="muted"),
    )


def outcome(control: str) -> rx.Component:
    """The result of the last use of a control, shown next to it."""
    mine = OperatorState.told_by == control
    return rx.el.p(
        rx.cond(
            mine,
            rx.cond(
                OperatorState.problem != "",
                rx.el.span(OperatorState.problem, class_name="problem"),
                rx.el.span(OperatorState.notice),
            ),
        ),
        role="status",
        class_name="control-outcome",
        data_control=control,
    )


def control_form(
    *fields: rx.Component, on_submit: EventHandler, reset: bool = True, **attributes: object
) -> rx.Component:
    """The form of a control; `reset` clears it when it is submitted."""
    return rx.el.form(*fields, on_submit=on_submit, reset_on_submit=reset, class_name="control-form", **attributes)


def hidden(name: str, value: rx.Var[str] | str) -> rx.Component:
    """A value that is submitted with the form and not shown."""
    return rx.el.input(type="hidden", name=name, value=value, read_only=True)


def choice(label: str, name: str, options: Iterable[tuple[str, str]], **attributes: object) -> rx.Component:
    """The field to choose one of the options, each a value and its text."""
    return rx.el.label(
        rx.el.span(label),
        rx.el.select(*(rx.el.option(text, value=value) for value, text in options), name=name, **attributes),
    )


def submit(label: str, control: str, kind: str = "primary") -> rx.Component:
    """The button that submits a control's form; disabled while a control is working."""
    return rx.el.button(
        rx.cond(OperatorState.busy == control, "One moment", label),
        type="submit",
        class_name=kind,
        aria_disabled=OperatorState.busy != "",  # `disabled` would drop the focus
    )


def reason(label: str = "Reason", *, required: bool = True) -> rx.Component:
    """The field for the reason."""
    return field(label, "reason", required=required, max_length=500)


def field(label: str, name: str, *, wide: bool = True, **attributes: object) -> rx.Component:
    """A field for one line."""
    return rx.el.label(
        rx.el.span(label), rx.el.input(name=name, auto_complete="off", **attributes), class_name="wide" if wide else ""
    )


def problem(control: str) -> rx.Component:
    """Why the control of a dialog failed."""
    return rx.el.p(
        rx.cond(OperatorState.told_by == control, OperatorState.problem, ""),
        role="alert",
        class_name="problem control-outcome",
    )
