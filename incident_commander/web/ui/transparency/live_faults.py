"""Shows the faults that are injected into live agents, their history, and a form for changing them."""

import reflex as rx

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.texts.wording import format_as_label
from incident_commander.web.views.vote.faults import HONEST

from ..components.badges import render_chip, render_provenance
from ..components.operator import (
    render_choice_field,
    render_control_form,
    render_control_outcome,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
)
from ..components.panels import render_columns, render_empty_state, render_muted_text, render_panel, render_rows
from ..components.votes import render_vote_rounds
from .agents import CHOICES, AgentFaultRow
from .live_faults_state import CONTROL, FaultChangeRow, LiveFaultsState


def render_live_faults() -> rx.Component:
    """Render the current faults, the form to change them, and the newest vote."""
    return rx.fragment(
        rx.el.header(
            rx.el.h1("Inject faults into live agents"),
            render_muted_text(
                "These faults affect the votes on all real incidents until they are removed. Use them to test how "
                "voting handles a faulty agent. An injected fault can stop the agents from fixing a real incident."
            ),
            class_name="trial-head",
        ),
        rx.cond(
            LiveFaultsState.off != "",
            rx.el.div(
                rx.el.p(rx.el.strong("The live agents are not available now. "), LiveFaultsState.off),
                render_muted_text("You can still view recordings, use the What if tab and start your own runs."),
                class_name="panel problem-panel",
                role="alert",
                id="live-off",
            ),
            render_columns([_standing(), _change(), _changes()], [_vote()]),
        ),
    )


def _standing() -> rx.Component:
    return render_panel(
        "Live agents",
        rx.cond(
            LiveFaultsState.faulty > 0,
            rx.el.p(LiveFaultsState.bears, class_name="bears", data_beyond=LiveFaultsState.beyond, id="live-bears"),
        ),
        rx.el.ul(rx.foreach(LiveFaultsState.agents, _agent), class_name="trial-agents standing"),
        rx.cond(
            LiveFaultsState.quarantined,
            rx.fragment(
                rx.el.ul(rx.foreach(LiveFaultsState.quarantined, rx.el.li), class_name="quarantined"),
                render_muted_text(
                    "An admin can release it under ", rx.el.a("Settings", href="/ops/settings?tab=agents"), "."
                ),
            ),
        ),
        name="live-agents",
        aside=render_provenance("live", "ledger"),
    )


def _agent(row: AgentFaultRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.label),
        rx.cond(row.fault == HONEST, render_chip("honest", "met", "status"), render_chip(row.fault, "fault")),
        rx.el.span(row.does, class_name="trial-does"),
        data_voter=row.voter,
        data_fault=row.fault,
    )


def _vote() -> rx.Component:
    incident, status = LiveFaultsState.incident, LiveFaultsState.status
    return render_panel(
        "Latest vote on a real incident",
        rx.cond(
            LiveFaultsState.rounds,
            rx.fragment(
                rx.el.p(
                    rx.el.a(incident.title, href=f"/ops/incidents/{incident.id}"),
                    render_chip(status.replace("_", " ").capitalize(), status, "status"),
                    rx.el.span(LiveFaultsState.began, class_name="muted"),
                    class_name="row-line",
                    id="live-incident",
                    data_incident=incident.id,
                    data_status=status,
                ),
                render_vote_rounds(LiveFaultsState.rounds),
            ),
            render_empty_state(
                "The agents have not voted on a real incident yet. ",
                rx.el.a("Connect your alerts", href="/ops/setup#alerts"),
                " to see a vote here. If no telemetry is connected, the agents vote only while a fault is injected "
                "into one of them.",
            ),
        ),
        name="live-vote",
        aside=render_provenance("live", "ledger"),
    )


def _changes() -> rx.Component:
    return render_panel(
        "Changes",
        render_rows(LiveFaultsState.changes, _row, render_empty_state("No fault has been injected yet."), ordered=True),
        name="live-changes",
        aside=rx.el.span("Newest first", class_name="muted"),
    )


def _row(row: FaultChangeRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.what)),
        rx.el.p(
            rx.el.time(row.at), rx.el.span("by ", row.by), rx.el.span("reason: ", row.reason), class_name="row-meta"
        ),
    )


def _change() -> rx.Component:
    return render_panel(
        "Change an agent",
        render_operator_controls(
            render_control_form(
                render_choice_field("Agent", "voter", ((voter, format_as_label(voter)) for voter in VOTERS)),
                render_choice_field(
                    "From its next vote on", "fault", ((fault, format_as_label(fault)) for fault in CHOICES)
                ),
                render_reason_field("Reason, recorded in the ledger"),
                render_submit_button("Change it", CONTROL, "danger"),
                on_submit=LiveFaultsState.inject,
                reset=False,
                id="live-form",
            ),
            to="change it",
            right="administer",
        ),
        render_control_outcome(CONTROL),
        name="live-change",
    )
