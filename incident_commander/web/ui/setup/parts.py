"""The components that all steps of the Setup page share: the frame, the status, the test and its result."""

from itertools import pairwise

import reflex as rx

from incident_commander.web.views.setup.step import ChecklistStep, Configured

from ..components.browser import TextWithCode
from ..components.health import render_health_rows
from ..components.help import render_help_link
from ..components.icons import render_icon
from ..components.operator import has_viewer_right, render_hidden_field, render_submit_button
from ..components.panels import HtmlAttribute, render_muted_text, render_rows
from ..operator import OperatorState
from .state import SetupState

STEPS = {"alerts": "Alerts", "team": "Team and phone", "systems": "Your systems", "fixes": "Fixes"}
PARTS = {
    "senders": "Who may send alerts",
    "ai": "Language model (recommended)",
    "notifications": "Shared channel, such as Slack (optional)",
    "metrics": "Metrics, such as Prometheus",
    "services": "Review your services (optional)",
}
"""What has a status of its own, but is not a numbered step."""
_GUIDES = {
    "alerts": "See all alert sources.",
    "senders": "See how to send a secret.",
    "team": "Read the on-call guide.",
    "systems": "Read the guide.",
    "fixes": "Read the policy guide.",
    "ai": "Read the model guide.",
    "notifications": "Read the paging guide.",
    "metrics": "Read the Prometheus guide.",
    "services": "Read how to correct them.",
}
IS_ADMIN = has_viewer_right("administer")
SECRET = {"type": "password", "custom_attrs": {"autoComplete": "new-password"}}
"""The attributes of a field for a secret."""


def get_step_status(name: str) -> ChecklistStep:
    """Return the var with the status of a step."""
    step: ChecklistStep = getattr(SetupState.view, name)
    return step


def render_mark(state: rx.Var[str] | str, to_do: str = "circle-dashed") -> rx.Component:
    """Render the icon for a step's state, with a text alternative for screen readers."""
    sign = rx.match(
        state,
        ("done", render_icon("circle-check")),
        ("problem", render_icon("circle-alert")),
        render_icon(to_do),
    )
    words = rx.match(state, ("done", "Done: "), ("problem", "Needs attention: "), "To do: ")
    return rx.el.span(sign, rx.el.span(words, class_name="sr-only"), class_name="step-mark", data_state=state)


def render_setup_step(name: str, purpose: str, *content: rx.Component) -> rx.Component:
    """Render a step that shows its live status, and its content on request. Opening a step closes the others."""
    if name in STEPS:
        mark, title = render_mark(get_step_status(name).state), f"{list(STEPS).index(name) + 1}. {STEPS[name]}"
    else:
        mark, title = render_mark(get_step_status(name).state, to_do="sparkles"), PARTS[name]
    heading = rx.el.h2(mark, title, id=f"{name}-title")
    details = _render_details(name, heading, purpose, *content, _render_way_on(name), custom_attrs={"name": "step"})
    return rx.el.section(details, id=name, class_name="panel step", aria_labelledby=f"{name}-title")


def render_step_part(name: str, purpose: str, *content: rx.Component) -> rx.Component:
    """Render a part of a step, which has its own status and opens on request."""
    heading = rx.el.h3(PARTS[name])
    return rx.el.div(_render_details(name, heading, purpose, *content), id=name, class_name="step-part")


def render_step_button(label: str, control: rx.Var[str] | str, kind: rx.Var[str] | str = "secondary") -> rx.Component:
    """Render the button that submits a form of a step."""
    return render_submit_button(label, control, kind, busy="Testing…")


def render_step_test_form(
    step_name: str,
    label: str,
    *fields: rx.Component,
    name: rx.Var[str] | str = "",
    kind: rx.Var[str] | str = "secondary",
) -> rx.Component:
    """Render the form that runs a step's test, for admins."""
    form = rx.el.form(
        render_hidden_field("step", step_name),
        render_hidden_field("name", name),
        *fields,
        render_step_button(label, f"test {step_name} {name}", kind),
        on_submit=SetupState.test,
        class_name="step-test",
    )
    return rx.cond(IS_ADMIN, form)


def render_step_result(name: str) -> rx.Component:
    """Render the result of a step's last test or change."""
    outcome, control = SetupState.outcome, OperatorState.told_by
    failed = (control.startswith(f"test {name} ") | control.startswith(f"save {name}")) & (OperatorState.problem != "")
    passed = rx.el.div(
        rx.el.p(
            TextWithCode.create(text=outcome.summary),
            " ",
            rx.cond(outcome.href != "", rx.el.a("View the incident", href=outcome.href)),
        ),
        render_health_rows(outcome.rows),
    )
    return rx.el.div(
        rx.cond(
            failed,
            rx.el.p(TextWithCode.create(text=OperatorState.problem), class_name="problem"),
            rx.cond(outcome.step == name, passed),
        ),
        role="status",
        class_name="step-result",
    )


def _render_details(
    name: str, heading: rx.Component, purpose: str, *content: rx.Component, **attributes: HtmlAttribute
) -> rx.Component:
    step = get_step_status(name)
    status = rx.cond(
        SetupState.ready,
        rx.el.span(TextWithCode.create(text=step.status), class_name="step-status", data_state=step.state),
    )
    body = rx.el.div(
        render_muted_text(purpose, " ", render_help_link(_GUIDES[name], name)),
        render_health_rows(step.rows),
        render_rows(step.configured, _render_read_only_setting, class_name="configured"),
        *content,
        class_name="step-body",
    )
    return rx.el.details(rx.el.summary(heading, status), body, **attributes)


def _render_way_on(name: str) -> rx.Component:
    """Render the link to the following step. It stands out once this step is done."""
    following = dict(pairwise(STEPS)).get(name)
    if following is None:
        return rx.fragment()
    is_done = get_step_status(name).state == "done"
    label = rx.cond(is_done, f"Next: {STEPS[following]}", f"Skip to {STEPS[following]}")
    link = rx.el.a(label, href=f"#{following}", class_name=rx.cond(is_done, "primary", "quiet-button"))
    return rx.el.div(link, class_name="way-on")


def _render_read_only_setting(setting: Configured) -> rx.Component:
    value = rx.cond(setting.value != "", rx.fragment(": ", rx.el.code(setting.value)))
    return rx.el.li(render_icon("lock"), rx.el.span("Read-only, set by ", setting.origin, value))
