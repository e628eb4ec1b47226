"""The part Evidence of "Why?": the ranked causes, hints, alerts, changes, missing data and predictions."""

import reflex as rx

from incident_commander.web.ui.components import commands
from incident_commander.web.ui.components.badges import render_provenance
from incident_commander.web.ui.components.charts import render_sparkline
from incident_commander.web.ui.components.decision import render_gap, render_prediction
from incident_commander.web.ui.components.panels import (
    render_columns,
    render_empty_state,
    render_expandable_line,
    render_first_rows,
    render_folded_panel,
    render_muted_text,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.reflex_internals import create_row_list_var
from incident_commander.web.views.incident.findings import ChangedRow, DefectRow, EvidenceRow, HypothesisRow
from incident_commander.web.views.ops import HintRow, RecentChangeRow
from incident_commander.web.views.pages.incident.remedies import METRICS

from ..ai import render_incident_ai_answers
from ..incident.firing import render_incident_alerts
from ..incident.people import IS_OPEN, IS_REAL, render_command_button
from ..state import LiveState


def render_evidence_part() -> rx.Component:
    """Render what the built-in checks had to go on, and how they ranked the causes."""
    return render_columns(
        [
            _render_ranked_causes(),
            _render_changed_metrics(),
            _render_predictions(),
            _render_side_notes(),
            render_incident_ai_answers(),
        ],
        [render_incident_alerts(), _render_changes(), _render_gaps()],
    )


def _render_ranked_causes() -> rx.Component:
    return render_panel(
        "Causes ranked by the built-in checks",
        render_rows(
            create_row_list_var(LiveState.hypotheses),
            _hypothesis,
            render_empty_state("The built-in checks have found no possible cause."),
            ordered=True,
            class_name="hypotheses",
        ),
        rx.cond(
            LiveState.hypotheses,
            rx.el.p(
                "A score compares the causes. It is not the chance of being right.",
                rx.foreach(LiveState.evidence_sources, lambda source: render_provenance(source[0], source[1])),
                class_name="row-meta",
            ),
        ),
        render_rows(LiveState.hints, _hint, heading=rx.el.h3("Hints")),
        name="hypotheses",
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
                rx.el.span(
                    rx.cond(row.probability_text != "", f"Score {row.probability_text}", ""), class_name="number"
                ),
                rx.el.meter(value=row.probability, min=0, max=1, aria_label="Score"),
                rx.el.span(row.counts, class_name="muted"),
            ),
            rx.cond(row.change != "", rx.el.p("Change: ", rx.el.code(row.change))),
            rx.cond(
                row.evidence,
                rx.el.div(rx.el.h3("For"), render_first_rows(row.evidence, _evidence, 3), class_name="evidence"),
            ),
            rx.cond(
                row.against,
                rx.el.div(rx.el.h3("Against"), render_first_rows(row.against, _evidence, 1), class_name="evidence"),
            ),
            rx.cond(
                row.defect.fix != "", rx.el.div(rx.el.h3("Manual fix"), _fix(row.defect), class_name="evidence defect")
            ),
            open=row.rank == 1,
        ),
        data_leading=row.leading,
    )


def _fix(row: DefectRow) -> rx.Component:
    return rx.fragment(
        rx.el.p(row.fix),
        rx.cond(row.command != "", commands.render_command(row.command, label=f"Command for {row.about}")),
        rx.el.p(row.about, class_name="row-meta"),
    )


def _render_side_notes() -> rx.Component:
    """Render the cluster defects that do not explain the alerts. Render nothing if there are none."""
    shown = render_folded_panel(
        "Side notes",
        rx.el.p("These problems do not explain this incident.", class_name="row-meta"),
        render_rows(LiveState.side_notes, _side_note),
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
    return rx.el.li(render_expandable_line([rx.el.span(row.what), render_sparkline(row.plot)], about))


def _render_changed_metrics() -> rx.Component:
    """Render the suspected services' metrics that changed when the problem began.

    Render nothing if there are none.
    """
    shown = render_folded_panel(
        "What else changed",
        rx.el.p(
            "These metrics changed when the problem began. Each may be a cause or an effect.", class_name="row-meta"
        ),
        render_rows(LiveState.also_changed, _render_changed_metric),
        name="also-changed",
    )
    return rx.cond(LiveState.also_changed, shown)


def _render_changed_metric(row: ChangedRow) -> rx.Component:
    return rx.el.li(
        rx.el.p(rx.el.code(row.metric), " of ", rx.el.strong(row.subject), " ", row.change, "."),
        rx.cond(row.help != "", render_muted_text(row.help)),
    )


def _hint(row: HintRow) -> rx.Component:
    withdraw = render_command_button("Withdraw", "hint", kind=row.kind, subject=row.subject, withdraw="yes")
    return rx.el.li(rx.el.span(row.by, ": ", row.text), rx.cond(IS_OPEN, withdraw), class_name="row-line")


def _render_changes() -> rx.Component:
    """Render the deployments and other changes that the diagnosis took into account."""
    return render_panel(
        "Changes",
        render_first_rows(LiveState.changes, _change, 2, render_empty_state(LiveState.without_changes)),
        name="changes",
    )


def _change(row: RecentChangeRow) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            rx.el.strong(row.title),
            rx.el.code(row.reference),
            rx.el.time(row.at, class_name="muted"),
            rx.cond(IS_OPEN, render_command_button("Ignore", "hint", kind="ignore_change", subject=row.reference)),
            class_name="row-line",
        ),
        rx.el.p(row.summary),
    )


def _render_gaps() -> rx.Component:
    """Render the telemetry that could not be read."""
    return render_panel(
        "Missing data",
        render_first_rows(LiveState.gaps, render_gap, 2, render_empty_state("No data is missing.")),
        name="gaps",
        aside=rx.cond(
            IS_REAL & rx.Var.create(LiveState.gaps).bool(),
            rx.el.a("Connect sources", href=METRICS, class_name="quiet-button"),
        ),
    )


def _render_predictions() -> rx.Component:
    rows = render_rows(LiveState.predictions, render_prediction)
    return rx.cond(LiveState.predictions, render_folded_panel("What happens if nobody acts", rows, name="predictions"))
