"""The top of a recording, which gives its cause, and the details of how the recording was made."""

import reflex as rx

from incident_commander.web.views.pages.address import INCIDENTS, RECORDING
from incident_commander.web.views.recording.producers import ProducerRow

from ..components.badges import render_chip, render_provenance
from ..components.icons import render_icon
from ..components.panels import render_fact, render_folded_panel
from .address import YOURS
from .state import TransparencyState


def render_recording_summary() -> rx.Component:
    """Render the cause of the incident, and say that the incident is simulated."""
    head = TransparencyState.head
    on_call = rx.el.a(
        "Incident page", render_icon("arrow-right"), href=f"{INCIDENTS}{RECORDING}{head.name}", class_name="onward"
    )
    return rx.el.header(
        rx.el.h1(head.answer),
        rx.el.p(
            render_provenance("recorded", "simulated incident"),
            rx.foreach(head.faults, lambda fault: render_chip(fault, "fault")),
            rx.cond((head.incident != "") & (head.name != YOURS), on_call),
            class_name="label",
            id="label",
        ),
        rx.el.p(
            head.basis,
            " This page shows the agents' reasoning.",
            class_name="introduction",
        ),
        class_name="recording-head",
    )


def render_recording_provenance() -> rx.Component:
    """Render the scenario, the software and the AI services that produced the recording."""
    head = TransparencyState.head
    return render_folded_panel(
        "About this recording",
        rx.el.h3(head.title, id="recording-title"),
        rx.el.p("The incident is simulated, so its true cause is known. The agents were not told that cause."),
        rx.el.p(head.description),
        rx.el.dl(
            render_fact("Recorded", head.recorded),
            render_fact("Scenario", rx.fragment(rx.el.code(head.scenario), ", case ", head.seed)),
            render_fact("Events in the ledger", head.events),
            render_fact("Software", head.versions),
            class_name="facts",
        ),
        rx.el.p(rx.cond(head.answered != "", head.answered, head.unasked), "."),
        rx.el.p(rx.foreach(head.services, _service), class_name="label"),
        rx.el.ul(rx.foreach(head.producers, _producer), class_name="producers"),
        name="made",
    )


def _service(badge: tuple[str, str]) -> rx.Component:
    """Render a badge with the name of an AI service and the actual source of its answer."""
    return rx.el.span(render_provenance(badge[0], badge[1]), data_service=badge[0])


def _producer(row: ProducerRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.label),
        rx.el.span(row.what),
        rx.el.span(render_chip(row.models), render_provenance(row.kind, row.source), class_name="row-meta"),
    )
