"""The panels on the incident shown: stages, alerts, root cause, changes, hints, missing telemetry and timeline."""

import reflex as rx

from ...views.alerts import AlertRow
from ...views.findings import EvidenceRow, GapRow, HypothesisRow
from ...views.incident import StageRow
from ...views.ops import ChangeRow, HintRow
from ..components.badges import chip, provenance
from ..components.dialogs import opener
from ..components.panels import empty, panel, rows
from ..components.timeline import event
from ..hosting.links import server_link
from ..live import by_row
from .people import IS_OPEN, IS_REAL, IS_STORED, command
from .state import LiveState


def stages() -> rx.Component:
    """The ten stages of the newest investigation."""
    return rx.el.div(
        rx.el.ol(rx.foreach(LiveState.stages, _stage), class_name="stages", aria_label="Stages of the response"),
        class_name="panel head",
    )


def _stage(row: StageRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(row.label, class_name="stage-label"),
        rx.el.span(row.state_text, class_name="stage-state"),
        data_state=row.state,
    )


def alerts() -> rx.Component:
    """The alerts of this incident, with their sources and why they were grouped."""
    return panel(
        "Alerts",
        rows(by_row(LiveState.alerts), _alert, empty("No alerts are stored with this incident.")),
        name="alerts",
    )


def _alert(row: AlertRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            chip(row.status, row.status, "status"),
            rx.el.strong(row.name),
            rx.el.span(row.service),
            class_name="row-line",
        ),
        rx.cond(row.summary != "", rx.el.p(row.summary)),
        rx.el.p(
            rx.el.span(row.severity),
            rx.el.span("via ", row.sources),
            rx.el.time("since ", row.began),
            class_name="row-meta",
        ),
        rx.cond(row.reason != "", rx.el.p("Grouped: ", row.reason, class_name="muted")),
        rx.cond(
            IS_OPEN,
            rx.el.div(
                opener(
                    "Silence",
                    "silence",
                    "quiet-button",
                    alert=row.name,
                    service=row.own_service,
                    environment=LiveState.head.environment,
                ),
                opener("Move or split off", "move", "quiet-button", fingerprint=row.fingerprint, shown=row.name),
                class_name="buttons",
            ),
        ),
    )


def hypotheses() -> rx.Component:
    """The ranked root causes, with evidence that can be expanded."""
    return panel(
        "Root cause",
        rows(
            by_row(LiveState.hypotheses),
            _hypothesis,
            empty("No cause yet: the diagnosis has not finished, or found none."),
            ordered=True,
            class_name="hypotheses",
        ),
        rx.cond(
            LiveState.hypotheses,
            rx.el.p("The rest: nothing is wrong, or a cause that was not seen.", class_name="row-meta"),
        ),
        rows(LiveState.hints, _hint, heading=rx.el.h3("Hints")),
        name="hypotheses",
        aside=rx.el.span(LiveState.about.verdict, class_name="verdict", data_state=LiveState.about.verdict),
    )


def _hypothesis(row: HypothesisRow) -> rx.Component:
    return rx.el.li(
        rx.el.details(
            rx.el.summary(
                rx.el.span(row.rank, class_name="rank"),
                rx.el.span(rx.el.strong(row.service), " ", rx.el.span(row.fault), class_name="hypothesis-what"),
                rx.el.span(row.probability_text, class_name="number"),
                rx.el.meter(value=row.probability, min=0, max=1, aria_label="Probability"),
                rx.el.span(row.counts, class_name="muted"),
            ),
            rx.cond(row.change != "", rx.el.p("Change: ", rx.el.code(row.change))),
            rx.cond(
                row.evidence,
                rx.el.div(rx.el.h3("For"), rx.el.ul(rx.foreach(row.evidence, _evidence)), class_name="evidence"),
            ),
            rx.cond(
                row.against,
                rx.el.div(rx.el.h3("Against"), rx.el.ul(rx.foreach(row.against, _evidence)), class_name="evidence"),
            ),
            open=row.rank == 1,
        ),
        data_leading=row.leading,
    )


def _evidence(row: EvidenceRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(row.what),
        rx.el.p(
            rx.el.span(row.signal),
            rx.el.time(row.at),
            rx.el.span(row.strength, " evidence", title=row.weight),
            provenance(row.kind, row.source),
            class_name="row-meta",
        ),
    )


def _hint(row: HintRow) -> rx.Component:
    withdraw = command("Withdraw", "hint", kind=row.kind, subject=row.subject, withdraw="yes")
    return rx.el.li(rx.el.span(row.by, ": ", row.text), rx.cond(IS_OPEN, withdraw), class_name="row-line")


def changes() -> rx.Component:
    """The deploys and other changes that the diagnosis read."""
    return panel(
        "Changes", rows(LiveState.changes, _change, empty("None is stored with this incident.")), name="changes"
    )


def _change(row: ChangeRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.el.strong(row.title),
            rx.el.code(row.reference),
            rx.el.time(row.at, class_name="muted"),
            rx.cond(IS_OPEN, command("Ignore", "hint", kind="ignore_change", subject=row.reference)),
            class_name="row-line",
        ),
        rx.el.p(row.summary),
    )


def gaps() -> rx.Component:
    """The telemetry that could not be read."""
    return panel("Not seen", rows(LiveState.gaps, _gap, empty("None: every configured source answered.")), name="gaps")


def _gap(row: GapRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(chip(row.signal, "degraded", "status"), rx.el.strong(row.reason), class_name="row-line"),
        rx.cond(row.remedy != "", rx.el.p(row.remedy)),
    )


def timeline() -> rx.Component:
    """The ledger's events of this incident, newest first."""
    return panel(
        "Timeline",
        rx.el.label(rx.el.input(type="checkbox"), rx.el.span("Show every step of the agents"), class_name="tick"),
        rows(
            by_row(LiveState.timeline),
            event,
            empty("Nothing has happened yet."),
            ordered=True,
            class_name="timeline",
        ),
        rx.cond(
            IS_STORED,
            rx.el.p(
                "The newest events, in UTC. ",
                server_link("All as JSON", f"/api/incidents/{LiveState.head.id}/timeline"),
                class_name="muted",
            ),
        ),
        name="timeline",
        aside=rx.cond(IS_REAL, opener("Write a note", "note", "quiet-button")),
    )
