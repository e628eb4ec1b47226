"""The setup step in which an admin reviews the discovered services, and confirms or corrects them."""

import reflex as rx

from incident_commander.web.setup.corrections import KINDS
from incident_commander.web.views.setup.coverage import CONFIRMING
from incident_commander.web.views.setup.services import ServiceRow

from ..components.dialogs import dialog, opener
from ..components.graph import service_graph
from ..components.operator import choice, control_form, field, hidden, problem, submit
from ..components.panels import expandable, muted, rows
from .parts import IS_ADMIN, result, step
from .state import SetupState

_VIEW = SetupState.services
_CORRECTIONS = {
    "call": "It calls another service", "not_call": "It does not call another service", "kind": "Its kind is different",
    "machine": "It runs on a machine", "alias": "It is another name for a service", "tool": "It is not a service",
}  # fmt: skip


def services() -> rx.Component:
    """Render the graph, the services, and the forms that confirm them and undo corrections."""
    legend = muted("Calls go from left to right. A dashed line is an assumed call.")
    assumed = (rx.el.input(type="checkbox", name="assumed"), "Also confirm the assumed calls, which were not observed")
    confirm = control_form(
        hidden("shown", _VIEW.shown),
        rx.cond(_VIEW.assumed > 0, rx.el.label(*assumed, class_name="tick")),
        muted(CONFIRMING),
        rx.el.div(submit("Confirm everything shown", "save services", "secondary"), class_name="wide"),
        on_submit=SetupState.change_services,
    )
    saved = rx.el.ul(_saved("All items", ""), rx.foreach(_VIEW.saved, lambda c: _saved(c, c)), class_name="channels")
    return step(
        "services",
        "The agents follow the calls between your services to find the root cause. Check that they are right.",
        rx.cond(_VIEW.graph.nodes, rx.el.div(service_graph(_VIEW.graph), legend, class_name="drawing")),
        rows(_VIEW.services, _service, class_name="rows service-rows"),
        rows(_VIEW.others, rx.el.li, class_name="service-facts"),
        _reasons("Why these names are ignored", _VIEW.ignored),
        rx.cond(IS_ADMIN & (_VIEW.shown != ""), confirm),
        rx.cond(_VIEW.saved, expandable("Saved corrections and confirmed items", saved)),
        result("services"),
    )


def correction_dialog() -> rx.Component:
    names = rx.foreach(_VIEW.services, lambda row: rx.el.option(value=row.name))
    form = control_form(
        field("Service", "service", required=True),
        choice("Correction", "about", _CORRECTIONS.items()),
        field("Other service, machine or kind", "value", list="names"),
        rx.el.datalist(names, *(rx.el.option(value=kind) for kind in KINDS), id="names"),
        muted(CONFIRMING),
        problem("toast:correct"),
        submit("Save", "toast:correct"),
        on_submit=SetupState.change_services,
        reset=False,
    )
    return dialog("correct", "Correct a service", form, kind="correction")


def _service(row: ServiceRow) -> rx.Component:
    return rx.el.li(
        rx.cond(IS_ADMIN, opener("Edit", "correct", "quiet-button", service=row.name, value="")),
        rx.el.p(rx.el.strong(row.name), " ", rx.el.span(row.kind, class_name="muted")),
        rows(row.facts, rx.el.li, class_name="service-facts"),
        _reasons("Reasons", row.reasons),
        data_service=row.name,
        key=row.name,
    )


def _reasons(title: str, reasons: tuple[str, ...]) -> rx.Component:
    return rx.cond(reasons, expandable(title, rows(reasons, rx.el.li, class_name="service-facts")))


def _saved(sentence: str, correction: str) -> rx.Component:
    undo = rx.el.button("Undo", type="submit", class_name="quiet-button", aria_label=f"Undo: {sentence}")
    form = rx.el.form(hidden("undo", correction), undo, on_submit=SetupState.change_services)
    return rx.el.li(rx.el.div(sentence), rx.cond(IS_ADMIN, form))
