"""The panels of the operators' controls: kill switch, trust levels, quarantined voters and injected faults."""

from typing import get_args

import reflex as rx

from incident_commander.core.fixes.plan import TRUST_LEVEL_WORDS, ActionName
from incident_commander.core.texts.wording import format_as_label
from incident_commander.web.views.operator import (
    FaultRow,
    QuarantineRow,
    TrustCell,
    TrustChangeRow,
    TrustClassRow,
)

from ..components.badges import render_chip
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.operator import (
    render_choice_field,
    render_control_error,
    render_control_form,
    render_control_outcome,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from ..components.panels import render_empty_state, render_folded_panel, render_muted_text, render_panel, render_rows
from ..reflex_internals import create_row_list_var
from .controls_state import KILL_SWITCH, ControlState
from .state import LiveState


def render_kill_switch_banner() -> rx.Component:
    """Render a banner across the page while the kill switch is on."""
    switch = LiveState.kill_switch
    return rx.el.div(
        rx.cond(
            switch.on,
            rx.el.p(
                rx.el.strong("The kill switch is on: no action or rollback runs automatically. "),
                rx.el.span("Turned on by ", switch.by, rx.cond(switch.at != "", rx.el.span(" at ", switch.at)), ": "),
                rx.el.span(switch.reason),
                " ",
                render_dialog_button("Turn it off", "kill-switch", "link-button"),
                class_name="kill-banner",
                id="kill-banner",
            ),
        ),
        role="status",
        class_name="kill-banner-place",
    )


def render_kill_switch() -> rx.Component:
    """Render the state of the kill switch, the author and reason of the last change, and a form to toggle it."""
    switch = LiveState.kill_switch
    return render_dialog(
        "kill-switch",
        "Kill switch",
        rx.el.p(
            rx.cond(
                switch.on,
                "No action or rollback runs automatically. A person must handle each incident.",
                "A fix runs when the agents agree on it, and both your policy and Settings allow it.",
            )
        ),
        rx.cond(
            switch.at != "",
            render_muted_text(
                rx.cond(switch.on, "Turned on by ", "Turned off by "),
                switch.by,
                " at ",
                switch.at,
                ": ",
                switch.reason,
            ),
        ),
        render_operator_controls(
            rx.cond(
                switch.on, _throw("off", "Allow actions again", "primary"), _throw("on", "Stop all actions", "danger")
            ),
            to="switch it",
        ),
        render_control_error(KILL_SWITCH),
        id="kill-switch",
    )


def _throw(turn: str, label: str, kind: str) -> rx.Component:
    return render_control_form(
        render_hidden_field("turn", turn),
        render_reason_field(),
        render_submit_button(label, KILL_SWITCH, kind),
        on_submit=ControlState.throw_kill_switch,
        reset=False,
        key=turn,
    )


def render_trust_levels() -> rx.Component:
    """Render the trust level and history of each class of actions, and the form for setting the level."""
    return render_folded_panel(
        "Track record",
        render_muted_text(
            "Each kind of fix earns a level, which limits it for all services. At Observe, the agents only record "
            "it. At Advise, they recommend it. At Ask me, they run it after an approval. Repeated successes raise "
            "the level, and one failure or rollback lowers it."
        ),
        render_operator_controls(
            rx.el.details(
                rx.el.summary("Set a level"),
                render_control_form(
                    render_choice_field(
                        "Fix", "action", [(name, format_as_label(name)) for name in get_args(ActionName)]
                    ),
                    render_choice_field("Level", "level", list(TRUST_LEVEL_WORDS.items())),
                    render_choice_field(
                        "Applies to", "world", [("live", "Real incidents"), ("practice", "Demo incidents")]
                    ),
                    render_reason_field(),
                    render_submit_button("Set the level", "trust", "secondary"),
                    on_submit=ControlState.set_trust,
                    reset=False,
                ),
            ),
            to="set a level",
            right="administer",
        ),
        render_control_outcome("trust"),
        render_rows(create_row_list_var(LiveState.trust), _class, render_empty_state("Loading."), class_name="trust"),
        name="trust",
        note="How far each kind of fix is trusted",
    )


def _class(row: TrustClassRow) -> rx.Component:
    return rx.el.li(
        rx.el.details(
            rx.el.summary(
                rx.el.span(row.label, class_name="trust-class"),
                _level(row.live),
                rx.el.span(row.live.agreements, class_name="muted"),
            ),
            _standing("Real incidents", row.live),
            _standing("Demo incidents", row.practice),
            render_rows(row.history, _change, render_muted_text("No changes yet."), ordered=True),
        ),
        data_action=row.action,
        key=row.action,
    )


def _standing(incidents: str, cell: TrustCell) -> rx.Component:
    level = rx.match(cell.level, *TRUST_LEVEL_WORDS.items(), "")
    return rx.el.p(rx.el.strong(f"{incidents}: "), level, ". ", cell.agreements, ". ", cell.reason)


def _level(cell: TrustCell) -> rx.Component:
    return render_chip(rx.match(cell.level, *TRUST_LEVEL_WORDS.items(), ""), cell.level, "trust-level")


def _change(row: TrustChangeRow) -> rx.Component:
    return rx.el.li(rx.el.time(row.at, class_name="muted"), rx.el.p(row.text), render_muted_text(row.reason))


def render_plan_feedback_form(incident: rx.Var[str] | str) -> rx.Component:
    """Render the form in which a person says whether a plan was right.

    The form is for plans that were recorded or recommended but not run. The answer affects the trust level.
    """
    return rx.el.div(
        rx.el.h3("The agents chose this fix but did not run it. Was it the right one?"),
        render_operator_controls(
            render_control_form(
                render_hidden_field("incident", incident),
                render_choice_field("The action was", "right", [("yes", "right"), ("no", "wrong")]),
                render_reason_field(),
                render_submit_button("Send", "advice", "secondary"),
                on_submit=ControlState.report_advice,
            ),
            to="answer",
            right="approve",
        ),
        render_control_outcome("advice"),
    )


def render_quarantined_voters() -> rx.Component:
    """Render the quarantined voters, with the form to release them. Render nothing if there are none."""
    return rx.cond(
        LiveState.quarantined,
        render_panel(
            "Suspended agents",
            render_muted_text(
                "These agents broke the rules of a vote, so their votes do not count in real incidents. A fix still "
                "needs 4 of 5 votes."
            ),
            rx.el.ul(rx.foreach(LiveState.quarantined, _render_quarantined_voter), class_name="rows"),
            render_control_outcome("quarantined"),
            name="quarantined",
            aside=render_chip("Not counted", "unmet", "status"),
        ),
    )


def _render_quarantined_voter(row: QuarantineRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.label), " in ", rx.el.code(row.incident)),
        rx.el.p(row.reason),
        render_operator_controls(
            render_control_form(
                render_hidden_field("voter", row.voter),
                render_reason_field(),
                render_submit_button("Release", "quarantined", "secondary"),
                on_submit=ControlState.release_agent,
            ),
            to="release it",
            right="administer",
        ),
        key=row.voter,
        data_voter=row.voter,
    )


def render_fault_warning() -> rx.Component:
    """Render a warning while a fault is injected into a live voter."""
    return rx.cond(
        LiveState.faults,
        render_panel(
            "Injected faults",
            rx.el.ul(rx.foreach(LiveState.faults, _fault), class_name="rows"),
            render_control_outcome("faults"),
            name="faults",
        ),
    )


def _fault(row: FaultRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(
            rx.el.strong(row.label),
            " ",
            render_chip(row.fault, "unmet", "status"),
            (" (injected on purpose; it also affects real incidents)"),
        ),
        render_operator_controls(
            render_control_form(
                render_hidden_field("voter", row.voter),
                render_reason_field(),
                render_submit_button("Remove the fault", "faults", "secondary"),
                on_submit=ControlState.end_fault,
            ),
            to="remove it",
            right="administer",
        ),
        key=row.voter,
        data_voter=row.voter,
    )
