"""The part of Setup in which an admin reviews the discovered services, and confirms or corrects them."""

import reflex as rx

from incident_commander.web.setup.corrections import KINDS
from incident_commander.web.views.setup.coverage import CONFIRMING
from incident_commander.web.views.setup.services import SetupServiceRow

from ..components.dialogs import render_dialog, render_dialog_button
from ..components.graph import render_service_graph
from ..components.operator import (
    render_choice_field,
    render_control_error,
    render_control_form,
    render_hidden_field,
    render_submit_button,
    render_text_field,
)
from ..components.panels import render_expandable, render_muted_text, render_rows
from .parts import IS_ADMIN, render_step_part, render_step_result
from .state import SetupState

_VIEW = SetupState.services
_CORRECTIONS = {
    "call": "It calls another service", "not_call": "It does not call another service", "kind": "Its kind is different",
    "machine": "It runs on a machine", "alias": "It is another name for a service", "tool": "It is not a service",
}  # fmt: skip


def render_services_part() -> rx.Component:
    """Render the graph, the services, and the forms that confirm them and undo corrections."""
    legend = render_muted_text("Calls go from left to right. A dashed line is an assumed call.")
    assumed = (rx.el.input(type="checkbox", name="assumed"), "Also confirm the assumed calls, which were not observed")
    confirm = render_control_form(
        render_hidden_field("shown", _VIEW.shown),
        rx.cond(_VIEW.assumed > 0, rx.el.label(*assumed, class_name="tick")),
        render_muted_text(CONFIRMING),
        rx.el.div(render_submit_button("Confirm everything shown", "save services", "secondary"), class_name="wide"),
        on_submit=SetupState.change_services,
    )
    saved = rx.el.ul(
        _render_saved_correction("All items", ""),
        rx.foreach(_VIEW.saved, lambda c: _render_saved_correction(c, c)),
        class_name="channels",
    )
    return render_step_part(
        "services",
        "The built-in checks follow these calls between your services to the root cause. Check the calls.",
        rx.cond(_VIEW.graph.nodes, rx.el.div(render_service_graph(_VIEW.graph), legend, class_name="drawing")),
        render_rows(_VIEW.services, _service, class_name="rows service-rows"),
        render_rows(_VIEW.others, rx.el.li, class_name="service-facts"),
        _reasons("Why these names are ignored", _VIEW.ignored),
        rx.cond(IS_ADMIN & (_VIEW.shown != ""), confirm),
        rx.cond(_VIEW.saved, render_expandable("Saved corrections and confirmed items", saved)),
        render_step_result("services"),
    )


def render_correct_service_dialog() -> rx.Component:
    names = rx.foreach(_VIEW.services, lambda row: rx.el.option(value=row.name))
    form = render_control_form(
        render_text_field("Service", "service", required=True),
        render_choice_field("Correction", "about", _CORRECTIONS.items()),
        render_text_field("Other service, machine or kind", "value", list="names"),
        rx.el.datalist(names, *(rx.el.option(value=kind) for kind in KINDS), id="names"),
        render_muted_text(CONFIRMING),
        render_control_error("toast:correct"),
        render_submit_button("Save", "toast:correct"),
        on_submit=SetupState.change_services,
        reset=False,
    )
    return render_dialog("correct", "Correct a service", form, kind="correction")


def _service(row: SetupServiceRow) -> rx.Component:
    return rx.el.li(
        rx.cond(IS_ADMIN, render_dialog_button("Edit", "correct", "quiet-button", service=row.name, value="")),
        rx.el.p(rx.el.strong(row.name), " ", rx.el.span(row.kind, class_name="muted")),
        render_rows(row.facts, rx.el.li, class_name="service-facts"),
        _reasons("Reasons", row.reasons),
        data_service=row.name,
        key=row.name,
    )


def _reasons(title: str, reasons: tuple[str, ...]) -> rx.Component:
    return rx.cond(reasons, render_expandable(title, render_rows(reasons, rx.el.li, class_name="service-facts")))


def _render_saved_correction(sentence: str, correction: str) -> rx.Component:
    undo = rx.el.button("Undo", type="submit", class_name="quiet-button", aria_label=f"Undo: {sentence}")
    form = rx.el.form(render_hidden_field("undo", correction), undo, on_submit=SetupState.change_services)
    return rx.el.li(rx.el.div(sentence), rx.cond(IS_ADMIN, form))
