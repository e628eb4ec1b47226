"""Shows the faults that are injected into live agents, their history, and a form for changing them."""

import reflex as rx

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.texts.wording import sentence

from ..components.badges import chip, provenance
from ..components.operator import choice, control_form, for_operators, outcome, reason, submit
from ..components.panels import columns, empty, muted, panel, rows
from .agents import CHOICES, HONEST, AgentRow
from .live_faults_state import CONTROL, ChangeRow, LiveFaultsState
from .rounds import rounds


def live_faults() -> rx.Component:
    """Render the current faults, the form to change them, and the newest vote."""
    return rx.fragment(
        rx.el.header(
            rx.el.h1("Inject faults into live agents"),
            muted(
                "These faults affect the votes on all real incidents until they are removed. Use them to test how "
                "voting handles a faulty agent. An injected fault can stop the agents from fixing a real incident."
            ),
            class_name="trial-head",
        ),
        rx.cond(
            LiveFaultsState.off != "",
            rx.el.div(
                rx.el.p(rx.el.strong("The live agents are not available now. "), LiveFaultsState.off),
                muted("You can still view recordings, use the What if tab and start your own runs."),
                class_name="panel problem-panel",
                role="alert",
                id="live-off",
            ),
            columns([_standing(), _change(), _changes()], [_vote()]),
        ),
    )


def _standing() -> rx.Component:
    return panel(
        "Live agents",
        rx.cond(
            LiveFaultsState.faulty > 0,
            rx.el.p(LiveFaultsState.bears, class_name="bears", data_beyond=LiveFaultsState.beyond, id="live-bears"),
        ),
        rx.el.ul(rx.foreach(LiveFaultsState.agents, _agent), class_name="trial-agents standing"),
        rx.cond(
            LiveFaultsState.vote.quarantined,
            rx.fragment(
                rx.el.ul(rx.foreach(LiveFaultsState.vote.quarantined, rx.el.li), class_name="quarantined"),
                muted("An admin can release it under ", rx.el.a("Automation", href="/ops/automation"), "."),
            ),
        ),
        name="live-agents",
        aside=provenance("live", "ledger"),
    )


def _agent(row: AgentRow) -> rx.Component:
    return rx.el.li(
        rx.el.strong(row.label),
        rx.cond(row.fault == HONEST, chip("honest", "met", "status"), chip(row.fault, "fault")),
        rx.el.span(row.does, class_name="trial-does"),
        data_voter=row.voter,
        data_fault=row.fault,
    )


def _vote() -> rx.Component:
    vote = LiveFaultsState.vote
    return panel(
        "Latest vote on a real incident",
        rx.cond(
            vote.incident != "",
            rx.fragment(
                rx.el.p(
                    rx.el.a(vote.title, href=f"/ops/incidents/{vote.incident}"),
                    chip(vote.status_text, vote.status, "status"),
                    rx.el.span(vote.began, class_name="muted"),
                    class_name="row-line",
                    id="live-incident",
                    data_incident=vote.incident,
                    data_status=vote.status,
                ),
                rounds(vote.rounds),
            ),
            empty(
                "The agents have not voted on a real incident yet. ",
                rx.el.a("Connect your alerts", href="/ops/setup#alerts"),
                " to see a vote here. If no telemetry is connected, the agents vote only while a fault is injected "
                "into one of them.",
            ),
        ),
        name="live-vote",
        aside=provenance("live", "ledger"),
    )


def _changes() -> rx.Component:
    return panel(
        "Changes",
        rows(LiveFaultsState.changes, _row, empty("No fault has been injected yet."), ordered=True),
        name="live-changes",
        aside=rx.el.span("Newest first", class_name="muted"),
    )


def _row(row: ChangeRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.strong(row.what)),
        rx.el.p(
            rx.el.time(row.at), rx.el.span("by ", row.by), rx.el.span("reason: ", row.reason), class_name="row-meta"
        ),
    )


def _change() -> rx.Component:
    return panel(
        "Change an agent",
        for_operators(
            control_form(
                choice("Agent", "voter", ((voter, sentence(voter)) for voter in VOTERS)),
                choice("From its next vote on", "fault", ((fault, sentence(fault)) for fault in CHOICES)),
                reason("Reason, recorded in the ledger"),
                submit("Change it", CONTROL, "danger"),
                on_submit=LiveFaultsState.inject,
                reset=False,
                id="live-form",
            ),
            to="change it",
            right="administer",
        ),
        outcome(CONTROL),
        name="live-change",
    )
