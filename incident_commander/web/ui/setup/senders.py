"""The part Who may send alerts: the known senders, and the step that requires a secret from them."""

import reflex as rx

from incident_commander.web.views.setup.senders import KnownSenderRow

from ..components.operator import (
    render_control_form,
    render_hidden_field,
    render_operator_controls,
    render_submit_button,
)
from ..components.panels import render_expandable, render_muted_text, render_rows
from .parts import render_mark, render_step_part, render_step_result
from .state import SetupState, ShownSecretState

_VIEW = SetupState.senders


def render_senders_part() -> rx.Component:
    """Render the senders, and the forms that choose who may send and that revoke the secret."""
    require = rx.fragment(
        rx.cond(_VIEW.at_risk != "", rx.el.p("If you require a secret now, the senders without one will be refused.")),
        _render_form("require", "Require a secret", render_hidden_field("at_risk", _VIEW.at_risk)),
    )
    waive = render_expandable(
        "Accept alerts without a secret",
        rx.el.p("Do this only on a network where you trust everybody who can reach this server."),
        rx.cond(_VIEW.access != "known", _render_form("known", "Let anybody start alerts")),
        rx.cond(_VIEW.access != "anybody", _render_form("anybody", "Let anybody start and end alerts")),
    )
    revoke = render_expandable(
        "Revoke the secret",
        rx.cond(
            SetupState.view.alerts_need_secret,
            rx.el.p("Senders that use Setup's secret will be refused. Give them one from IC_ALERT_SECRETS first."),
            rx.el.p("The secret stops working at once, and you get a new one to give to your senders."),
        ),
        _render_form("revoke", "Revoke"),
    )
    controls = rx.el.div(
        render_rows(_VIEW.rows, _render_sender, class_name="senders"),
        render_muted_text(
            "A sender is listed only after it has sent something, so also check the tools that rarely send alerts."
        ),
        rx.cond(~_VIEW.is_fixed, rx.fragment(rx.cond(_VIEW.access != "secret", require), waive)),
        rx.cond(ShownSecretState.secret != "", revoke),
        class_name="column",
    )
    return render_step_part(
        "senders",
        "The secret keeps strangers from starting and ending your alerts.",
        render_operator_controls(controls, to="see the senders", right="administer"),
        render_step_result("senders"),
    )


def _render_sender(row: KnownSenderRow) -> rx.Component:
    sender = render_hidden_field("sender", row.key)
    return rx.el.li(
        render_mark(rx.cond(row.lacks_secret, "problem", "done")),
        rx.el.div(
            rx.el.strong(row.name),
            render_muted_text(row.detail),
            rx.cond(row.is_unverified, _render_form("mark", "Mark as known", sender)),
        ),
        _render_form("forget", "Forget", sender, kind="quiet-button"),
    )


def _render_form(change: str, label: str, *fields: rx.Component, kind: str = "secondary") -> rx.Component:
    return render_control_form(
        render_hidden_field("do", change),
        *fields,
        rx.el.div(render_submit_button(label, "save senders", kind, busy=label), class_name="wide"),
        on_submit=SetupState.change_senders,
    )
