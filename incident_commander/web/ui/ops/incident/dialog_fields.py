"""The fields of the dialogs in which a person runs an action, or resolves or closes an incident."""

import reflex as rx

from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.proposal_texts import describe_irreversibility
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.catalogue import ActionSpec, ChoiceArgument, NumberArgument, TextArgument, load_catalogue
from incident_commander.web.ui.components.operator import (
    render_checkbox,
    render_choice_field,
    render_choice_option,
    render_reason_field,
    render_text_field,
)
from incident_commander.web.ui.components.panels import render_muted_text
from incident_commander.web.views.pages.incident.remedies import ACTIONS

from ...components.panels import render_warning
from ..state import LiveState
from .commands import format_argument_field_name

_RUNBOOK_UNDO = "This fix can be undone only if the runbook has an undo."


def render_action_fields() -> rx.Component:
    """Render a selector for the configured actions. A field is shown for each argument of the selected action."""
    offered = rx.Var.create(LiveState.about.actions)
    actions = (rx.cond(offered.contains(name), _action(name, spec)) for name, spec in load_catalogue().actions.items())
    return rx.el.fieldset(rx.el.legend("Fix"), *actions, class_name="options")


def render_no_actions_message() -> rx.Component:
    """Render the message that the dialog shows when no action is available."""
    return rx.el.div(
        rx.el.p("No fix is set up and allowed for the services of this incident."),
        render_muted_text("Connect a host, a cluster or an AWS account, and choose which fixes may run there."),
        rx.el.a("Set up fixes", href=ACTIONS, class_name="primary", data_closes=""),
        class_name="no-actions",
    )


def _action(name: ActionName, spec: ActionSpec) -> rx.Component:
    lasting = _RUNBOOK_UNDO if get_named_kind(name).has_own_terms else describe_irreversibility(1)
    chosen = render_choice_option(
        "action",
        name,
        text.format_as_label(spec.word),
        rx.el.small(text.format_clause_as_sentence(spec.summary)),
        rx.cond(rx.Var.create(LiveState.about.irreversible).contains(name), rx.el.small(lasting, class_name="lasting")),
    )
    fields = [
        _argument(format_argument_field_name(name, key), text.format_as_label(key), each)
        for key, each in spec.arguments.items()
    ]
    return rx.fragment(chosen, *([rx.el.div(*fields, class_name="arguments")] if fields else []))


def _argument(name: str, label: str, spec: NumberArgument | ChoiceArgument | TextArgument) -> rx.Component:
    # The browser would refuse to submit a form with a hidden invalid field, so only the server checks the bounds.
    if isinstance(spec, ChoiceArgument):
        options = [(each, text.format_as_label(each)) for each in spec.choices]
        shown = render_choice_field(label, name, options, default_value=spec.default or spec.choices[0])
    elif isinstance(spec, NumberArgument):
        default = "" if spec.default is None else f"{spec.default:g}"
        bounds = f"{label} ({text.format_number(spec.minimum)} to {text.format_number(spec.maximum)})"
        shown = render_text_field(bounds, name, input_mode="decimal", default_value=default)
    else:
        shown = render_text_field(label, name, max_length=spec.max_length)
    return rx.el.div(shown, rx.el.small(text.format_clause_as_sentence(spec.describe)))


def resolve_fields() -> tuple[rx.Component, ...]:
    """Render the form fields for resolving an incident that a person has fixed."""
    return (
        _still_firing(LiveState.about.resolve_waits),
        render_reason_field("What fixed it? (optional, for the postmortem)", required=False),
        rx.cond(
            rx.Var.create(LiveState.coordination.latest).pluck("is_public").contains(True),
            render_muted_text("The status page will show this incident as resolved."),
        ),
    )


def render_close_fields() -> tuple[rx.Component, ...]:
    """Render the form fields for closing an incident that needs no fix. No reason is preselected."""
    reasons = rx.el.fieldset(
        rx.el.legend("Why are you closing it?"),
        render_choice_option(
            "closure", "false_alarm", "False alarm", rx.el.small("Nothing was wrong. It does not count as an outage.")
        ),
        render_choice_option(
            "closure", "duplicate", "Duplicate", rx.el.small("Another incident covers the same problem.")
        ),
        render_choice_option("closure", "", "Another reason", rx.el.small("Describe it below.")),
        class_name="options",
    )
    return _still_firing(LiveState.about.close_waits), reasons, render_reason_field("Details", required=False)


def _still_firing(waits: str) -> rx.Component:
    count = LiveState.about.firing
    one = count == 1
    warning = rx.el.p(
        rx.el.strong(rx.cond(one, "1 alert is still firing.", f"{count} alerts are still firing.")),
        rx.cond(
            one,
            f" It will be silenced for {waits}. The incident reopens if the alert gets worse or is still firing "
            "after that.",
            f" They will be silenced for {waits}. The incident reopens if an alert gets worse or is still firing "
            "after that.",
        ),
        rx.cond(
            LiveState.about.alerts_may_end,
            " However, if an alert's sender has never reported any alert as resolved, the alert is marked as resolved "
            "instead of being silenced.",
            "",
        ),
    )
    ended = render_checkbox(
        "Mark the alerts as resolved instead of silencing them. Use this if your monitoring will not resolve them.",
        name="alerts_ended",
        wide=True,
    )
    return rx.cond(
        count > 0,
        rx.fragment(render_warning(warning, "callout wide"), ended),
    )
