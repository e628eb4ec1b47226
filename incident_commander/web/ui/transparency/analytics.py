"""The Analytics tab: duration of each stage, evidence by signal, agreement between voters, and cost saved."""

import reflex as rx

from incident_commander.web.views.recording.analytics import (
    AgreementCell,
    AgreementRow,
    CurveView,
    DurationRow,
    RunFigureRow,
    SignalRow,
)

from ..components.badges import render_provenance, render_source_note
from ..components.charts import render_chart
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_expandable,
    render_fact,
    render_folded_panel,
    render_panel,
    render_scrollable,
    render_table,
)
from .evidence import HOW_CHECKED, WEIGHTS
from .state import TransparencyState


def render_analytics_tab() -> rx.Component:
    return rx.fragment(
        rx.el.dl(rx.foreach(TransparencyState.analytics.figures, _figure), class_name="figures run-figures"),
        render_columns([_impact(), _signals()], [_durations(), _agreement(), _predictions()]),
    )


def _figure(row: RunFigureRow) -> rx.Component:
    return rx.el.div(
        rx.el.dt(row.name),
        rx.el.dd(row.text, class_name="figure-value"),
        rx.el.dd(
            render_expandable("Basis", rx.el.p(row.note), render_provenance(row.kind, row.source)),
            class_name="figure-note",
        ),
    )


def _impact() -> rx.Component:
    shown = TransparencyState.analytics.impact
    return render_panel(
        "Impact",
        rx.cond(
            shown.curves,
            rx.el.div(
                render_chart(shown.chart),
                rx.el.dl(rx.foreach(shown.curves, _curve), class_name="facts"),
                rx.el.p("Saved compared with the simulated engineer: ", rx.el.strong(shown.saved), class_name="saved"),
                render_expandable(
                    "Assumed prices",
                    rx.el.ul(rx.foreach(shown.prices, rx.el.li), class_name="why"),
                    render_provenance("assumed", "demo/simulator/assumptions.toml"),
                ),
            ),
            render_empty_state("The recording has no prices, so no cost can be shown."),
        ),
        name="impact",
    )


def _curve(row: CurveView) -> rx.Component:
    return rx.el.div(rx.el.dt(row.name), rx.el.dd(rx.el.strong(row.total), ", ", row.well))


def _durations() -> rx.Component:
    shown = TransparencyState.analytics
    return render_folded_panel(
        "Time by stage",
        rx.cond(
            shown.durations,
            render_scrollable(
                render_table(
                    ("Stage", "Simulated time", "Computing time"),
                    shown.durations,
                    _duration,
                    rx.el.tfoot(
                        rx.el.tr(
                            rx.el.th("Total", scope="row"),
                            rx.el.td(shown.simulated_total),
                            rx.el.td(shown.measured_total),
                        )
                    ),
                ),
                panel_name="durations",
                class_name="table bars",
            ),
            render_empty_state("No stage ran."),
        ),
        render_source_note(
            "assumed",
            "demo/simulator/assumptions.toml",
            "The simulated durations are assumptions, except for execution and verification.",
        ),
        rx.el.p("Computing time was measured on the machine that made the recording.", class_name="note"),
        name="durations",
    )


def _duration(row: DurationRow) -> rx.Component:
    return rx.el.tr(
        rx.el.th(row.label, scope="row"),
        rx.el.td(_bar(row.simulated_share, "simulated"), row.simulated),
        rx.el.td(_bar(row.measured_share, "measured"), row.measured),
    )


def _bar(share: float, tone: str) -> rx.Component:
    return rx.el.span(class_name="bar-part", data_tone=tone, style={"--share": f"{share}%"}, aria_hidden="true")


def _signals() -> rx.Component:
    shown = TransparencyState.analytics
    return render_folded_panel(
        "Evidence by kind of telemetry",
        rx.cond(
            shown.signals,
            rx.el.div(
                rx.el.p(
                    "The total weight for and against the hypothesis that ",
                    rx.el.strong(shown.leading),
                    ", with the number of observations.",
                ),
                rx.el.p(WEIGHTS, class_name="read"),
                rx.el.ul(rx.foreach(shown.signals, _signal), class_name="signals"),
            ),
            render_empty_state("There was no evidence."),
        ),
        name="signals",
    )


def _signal(row: SignalRow) -> rx.Component:
    return rx.el.li(
        rx.el.span(row.signal, class_name="signal-name"),
        rx.el.span(
            rx.el.span(class_name="signal-bar", data_side="against", style={"--share": f"{row.contra_share}%"}),
            class_name="signal-half against",
            aria_hidden="true",
        ),
        rx.el.span(
            rx.el.span(class_name="signal-bar", data_side="for", style={"--share": f"{row.pro_share}%"}),
            class_name="signal-half",
            aria_hidden="true",
        ),
        rx.el.span(
            rx.cond(row.pro > 0, rx.el.span(row.pro_text, " (", row.pro, ")")),
            rx.cond(row.contra > 0, rx.el.span(row.contra_text, " (", row.contra, ")")),
            class_name="signal-figures",
        ),
    )


def _agreement() -> rx.Component:
    shown = TransparencyState.analytics
    return render_folded_panel(
        "Agreement between agents",
        rx.cond(
            shown.agreement,
            rx.el.div(
                rx.el.p(
                    rx.el.strong(shown.agreed), ". A value of 1 means that two agents gave every plan the same score."
                ),
                render_scrollable(
                    render_table(
                        (rx.el.td(), rx.foreach(shown.voters, lambda voter: rx.el.th(rx.el.span(voter), scope="col"))),
                        shown.agreement,
                        _voter,
                    ),
                    panel_name="agreement",
                    class_name="matrix",
                ),
                rx.el.p("Underlined pairs voted for the same plan.", class_name="note"),
            ),
            render_empty_state("There was no vote."),
        ),
        name="agreement",
    )


def _voter(row: AgreementRow) -> rx.Component:
    return rx.el.tr(rx.el.th(row.voter, scope="row", title=row.choice), rx.foreach(row.cells, _cell))


def _cell(cell: AgreementCell) -> rx.Component:
    return rx.el.td(
        cell.text,
        rx.cond(cell.same, rx.el.span(", same plan", class_name="sr-only")),
        data_own=cell.own,
        data_same=cell.same,
        style={"--share": f"{cell.agreement}"},
    )


def _predictions() -> rx.Component:
    shown = TransparencyState.analytics
    return render_folded_panel(
        "Predictions",
        rx.el.dl(
            render_fact("Came true", rx.el.strong(shown.hits)),
            render_fact("Did not come true", rx.el.strong(shown.misses)),
            render_fact("Could not be checked", rx.el.strong(shown.unscored)),
            class_name="facts",
        ),
        rx.el.p(HOW_CHECKED, class_name="note"),
        name="predictions",
    )
