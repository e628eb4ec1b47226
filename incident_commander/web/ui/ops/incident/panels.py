"""The panels for the displayed incident: stages, root cause, changes, hints, missing telemetry and timeline."""

import reflex as rx

from incident_commander.web.ui.components import commands
from incident_commander.web.ui.components.badges import provenance
from incident_commander.web.ui.components.charts import sparkline
from incident_commander.web.ui.components.decision import gap
from incident_commander.web.ui.components.operator import checkbox
from incident_commander.web.ui.components.panels import empty, first_rows, folded_panel, line, muted, panel, rows
from incident_commander.web.ui.components.timeline import event
from incident_commander.web.ui.hosting.links import server_link
from incident_commander.web.ui.reflex_internals import by_row
from incident_commander.web.views.incident.findings import ChangedRow, DefectRow, EvidenceRow, HypothesisRow
from incident_commander.web.views.incident.stages import StageRow
from incident_commander.web.views.ops import ChangeRow, HintRow
from incident_commander.web.views.pages.incident.inaction import METRICS

from ..investigate.pins import pinned_row
from ..state import LiveState
from .people import IS_OPEN, IS_REAL, IS_STORED, add_note, command


def stages() -> rx.Component:
    """Render the ten stages of the newest investigation."""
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


def hypotheses() -> rx.Component:
    """Render the ranked root causes, with evidence that can be expanded."""
    return panel(
        "Root cause",
        rows(
            by_row(LiveState.hypotheses),
            _hypothesis,
            empty("No possible cause has been found."),
            ordered=True,
            class_name="hypotheses",
        ),
        rx.cond(
            LiveState.hypotheses,
            rx.el.p(
                "The remaining probability covers other causes and a false alarm.",
                rx.foreach(LiveState.evidence_sources, lambda source: provenance(source[0], source[1])),
                class_name="row-meta",
            ),
        ),
        rows(LiveState.hints, _hint, heading=rx.el.h3("Hints")),
        name="hypotheses",
        aside=rx.el.span(LiveState.about.verdict, class_name="verdict", data_state=LiveState.about.verdict),
    )


def _hypothesis(row: HypothesisRow) -> rx.Component:
    kind_of_fault = rx.fragment(rx.el.strong(row.service), ": ", rx.el.span(row.fault))
    return rx.el.li(
        rx.el.details(
            rx.el.summary(
                rx.el.span(row.rank, class_name="rank"),
                rx.el.span(
                    rx.cond(row.title != "", rx.el.strong(row.title), kind_of_fault), class_name="hypothesis-what"
                ),
                rx.el.span(row.probability_text, class_name="number"),
                rx.el.meter(value=row.probability, min=0, max=1, aria_label="Probability"),
                rx.el.span(row.counts, class_name="muted"),
            ),
            rx.cond(row.change != "", rx.el.p("Change: ", rx.el.code(row.change))),
            rx.cond(
                row.evidence,
                rx.el.div(rx.el.h3("For"), first_rows(row.evidence, _evidence, 3), class_name="evidence"),
            ),
            rx.cond(
                row.against,
                rx.el.div(rx.el.h3("Against"), first_rows(row.against, _evidence, 1), class_name="evidence"),
            ),
            rx.cond(row.defect.fix != "", rx.el.div(rx.el.h3("Fix"), _fix(row.defect), class_name="evidence defect")),
            open=row.rank == 1,
        ),
        data_leading=row.leading,
    )


def _fix(row: DefectRow) -> rx.Component:
    return rx.fragment(
        rx.el.p(row.fix),
        rx.cond(row.command != "", commands.command(row.command, label=f"Command for {row.about}")),
        rx.el.p(row.about, class_name="row-meta"),
    )


def side_notes() -> rx.Component:
    """Render the cluster defects that do not explain the alerts. Render nothing if there are none."""
    shown = folded_panel(
        "Side notes",
        rx.el.p("These problems do not explain this incident.", class_name="row-meta"),
        rows(LiveState.side_notes, _side_note),
        name="side-notes",
    )
    return rx.cond(LiveState.side_notes, shown)


def _side_note(row: DefectRow) -> rx.Component:
    return rx.el.li(rx.el.p(row.what), rx.el.details(rx.el.summary("How to fix it"), _fix(row)), class_name="defect")


def _evidence(row: EvidenceRow) -> rx.Component:
    about = rx.el.p(
        rx.el.span(row.signal),
        rx.el.time(row.at),
        rx.el.span(row.strength, " evidence"),
        rx.el.span(row.weight),
        class_name="row-meta",
    )
    return rx.el.li(line([rx.el.span(row.what), sparkline(row.plot)], about))


def also_changed(*more: rx.Component) -> rx.Component:
    """Render the suspected services' metrics that changed when the problem began.

    Render nothing if there are none.
    """
    shown = folded_panel(
        "What else changed",
        rx.el.p(
            "These metrics changed when the problem began. Each may be a cause or an effect.", class_name="row-meta"
        ),
        rows(LiveState.also_changed, _changed),
        *more,
        name="also-changed",
    )
    return rx.cond(LiveState.also_changed, shown)


def _changed(row: ChangedRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.code(row.metric), " of ", rx.el.strong(row.subject), " ", row.change, "."),
        rx.cond(row.help != "", muted(row.help)),
    )


def _hint(row: HintRow) -> rx.Component:
    withdraw = command("Withdraw", "hint", kind=row.kind, subject=row.subject, withdraw="yes")
    return rx.el.li(rx.el.span(row.by, ": ", row.text), rx.cond(IS_OPEN, withdraw), class_name="row-line")


def changes() -> rx.Component:
    """Render the deployments and other changes that the diagnosis took into account."""
    return panel(
        "Changes",
        first_rows(LiveState.changes, _change, 2, empty(LiveState.without_changes)),
        name="changes",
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
    """Render the telemetry that could not be read."""
    return panel(
        "Missing data",
        first_rows(LiveState.gaps, gap, 2, empty("No data is missing.")),
        name="gaps",
        aside=rx.cond(
            IS_REAL & rx.Var.create(LiveState.gaps).bool(),
            rx.el.a("Connect sources", href=METRICS, class_name="quiet-button"),
        ),
    )


def timeline() -> rx.Component:
    """Render this incident's ledger events, newest first."""
    return panel(
        "Timeline",
        checkbox("Show every event"),
        rows(
            by_row(LiveState.timeline),
            lambda row: rx.cond(row.kind == "pin", pinned_row(row), event(row)),
            empty("Nothing has happened yet."),
            ordered=True,
            class_name="timeline",
        ),
        rx.cond(
            IS_STORED,
            muted(
                "These are the newest events. ",
                server_link("Open all as JSON", f"/api/incidents/{LiveState.head.id}/timeline"),
            ),
        ),
        name="timeline",
        aside=add_note(),
    )
