"""The Confidence tab: stated probabilities, how accurate they are, and what could have changed the result."""

import reflex as rx

from incident_commander.web.views.recording.calibration import HeldRow
from incident_commander.web.views.recording.confidence import LikelihoodRow, SurenessRow

from ..components.badges import render_chip
from ..components.charts import render_chart
from ..components.decision import render_gap, render_prediction
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_expandable,
    render_fact,
    render_folded_panel,
    render_panel,
    render_rows,
    render_scrollable,
    render_table,
)
from .evidence import HOW_CHECKED
from .state import TransparencyState


def render_confidence_tab() -> rx.Component:
    return render_columns([_causes(), _doubts(), _gaps(), _held()], [_truth(), _agents(), _forecasts()])


def _causes() -> rx.Component:
    shown = TransparencyState.confidence
    return render_panel(
        "Score of each cause",
        render_rows(
            shown.hypotheses,
            _likelihood,
            render_empty_state("The built-in checks found no possible cause."),
            class_name="likelihoods",
        ),
        rx.el.dl(
            render_fact("Another cause, or none", shown.rest),
            rx.cond(shown.margin != "", render_fact("Leading cause", shown.margin)),
            class_name="facts stacked",
        ),
        render_expandable(
            "How the scores are computed and judged",
            rx.el.p(
                "The scores come from the weights of the evidence, and are not calibrated for your system. ",
                shown.rule,
            ),
        ),
        name="causes",
        aside=rx.el.span(shown.verdict_text, class_name="verdict", data_state=shown.verdict),
    )


def _likelihood(row: LikelihoodRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(
            row.text,
            rx.cond(row.leading, render_chip("Diagnosed")),
            rx.cond(row.true, render_chip("True cause", "met", "status")),
            class_name="likelihood-text",
        ),
        rx.el.span(class_name="share-bar", style={"--share": f"{row.probability}"}, aria_hidden="true"),
        rx.el.span(row.probability_text, class_name="number"),
        data_leading=row.leading,
    )


def _agents() -> rx.Component:
    return render_folded_panel(
        "Score of each agent",
        rx.el.ul(rx.foreach(TransparencyState.confidence.agents, _sureness), class_name="sureness"),
        name="sureness",
    )


def _sureness(row: SurenessRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(rx.el.strong(row.agent), rx.el.span(row.what), class_name="sureness-who"),
        rx.el.span(class_name="share-bar", style={"--share": f"{row.confidence}"}, aria_hidden="true"),
        rx.el.span(row.confidence_text, class_name="number"),
        rx.el.span(row.why, class_name="sureness-why"),
    )


def _forecasts() -> rx.Component:
    shown = TransparencyState.confidence
    scored = shown.calibration
    return render_folded_panel(
        "Predictions and results",
        render_rows(shown.forecasts, render_prediction, render_empty_state("There were no predictions.")),
        rx.cond(
            scored.scored > 0,
            rx.el.dl(
                render_fact("Came true", rx.fragment(scored.hits, " of ", scored.scored, " (", scored.share, ")")),
                render_fact("Average score", scored.stated),
                render_fact("95% confidence interval", scored.interval),
                render_fact("Brier score", rx.fragment(scored.brier, " (0 is perfect, guessing scores 0.25)")),
                class_name="facts calibration",
            ),
        ),
        rx.el.p(HOW_CHECKED, class_name="note"),
        name="forecasts",
    )


def _held() -> rx.Component:
    held = TransparencyState.held
    return render_folded_panel(
        "Accuracy of the scores",
        rx.cond(
            held.missing == "",
            rx.fragment(
                render_chart(TransparencyState.reliability),
                render_scrollable(
                    render_table(("Statement", "Came true", "Brier score", "Baseline", "Error"), held.rows, _held_row),
                    panel_name="held",
                ),
                rx.el.p(
                    rx.el.span("Measured over many runs on ", held.measured, " with "),
                    rx.el.code(held.command),
                    rx.el.span(
                        "The Brier score is the mean squared difference between probability and outcome; lower is "
                        "better. The baseline is the score for giving every statement the same probability. To "
                        "compute the error, statements are grouped into ten probability ranges. The error is the "
                        "mean difference between a range's probability and how often its statements were true. "
                        "Ranges with few statements are unreliable. The table below the chart shows how many "
                        "statements each range has."
                    ),
                    class_name="row-meta",
                ),
            ),
            render_empty_state(held.missing),
        ),
        name="held",
    )


def _held_row(row: HeldRow) -> rx.Component:
    return rx.el.tr(
        rx.el.th(row.name, rx.el.span(row.reported_on, class_name="muted"), scope="row"),
        rx.el.td(row.counted, class_name="number"),
        rx.el.td(row.brier, class_name="number"),
        rx.el.td(row.same_for_all, class_name="number"),
        rx.el.td(row.error, class_name="number"),
    )


def _truth() -> rx.Component:
    truth = TransparencyState.confidence.truth
    return render_panel(
        "True cause",
        rx.el.p(truth.cause, class_name="action-text"),
        rx.el.p(truth.right_text, class_name="truth", data_right=truth.right),
        render_expandable(
            "What happened, and what would have fixed it",
            rx.el.p(truth.explanation),
            rx.el.dl(
                rx.cond(truth.given != "", render_fact("Score that the agents gave this service", truth.given)),
                rx.cond(truth.onset != "", render_fact("Started", truth.onset)),
                rx.cond(truth.seen != "", render_fact("First abnormal metric", truth.seen)),
                render_fact("Would have fixed it", truth.remedies),
                render_fact("Would have made it worse", truth.harmful),
                class_name="facts stacked",
            ),
        ),
        name="truth",
        aside=rx.el.span("Hidden from the agents", class_name="muted"),
    )


def _doubts() -> rx.Component:
    shown = TransparencyState.confidence
    return render_folded_panel(
        "What could have changed the result",
        rx.cond(shown.next_question != "", rx.el.p(rx.el.strong("Next step: "), shown.next_question)),
        rx.el.ul(rx.foreach(shown.doubts, rx.el.li), class_name="why"),
        name="doubts",
    )


def _gaps() -> rx.Component:
    return render_folded_panel(
        "Missing telemetry",
        render_rows(
            TransparencyState.confidence.gaps,
            render_gap,
            render_empty_state("No data is missing."),
        ),
        name="gaps",
    )
