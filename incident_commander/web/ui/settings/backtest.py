"""The dry runs in Settings, which compare what the agents would have done with what people did."""

import reflex as rx

from incident_commander.incidents.backtest.wording import NOT_KNOWN, Headline
from incident_commander.web.views.backtest import BacktestReportView, EpisodeRow

from ..components.badges import render_chip, render_source_note
from ..components.operator import (
    render_choice_field,
    render_control_form,
    render_control_outcome,
    render_hidden_field,
    render_operator_controls,
    render_reason_field,
    render_submit_button,
    render_text_area,
    render_text_field,
)
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_event_button,
    render_first_rows,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..ops.state import LiveState
from .backtest_state import BacktestState

SHOWN_INCIDENTS = 3
"""How many incidents of the last seven days are shown at first, so that the backtest below them stays in sight."""


def render_dry_runs() -> rx.Component:
    """Render what the agents would have done in the last seven days, and in the newest backtest."""
    return rx.el.div(_render_last_week(), _render_backtest(), class_name="column")


def _render_last_week() -> rx.Component:
    report, nothing = LiveState.shadow, render_empty_state("There were no real incidents in this period.")
    return render_panel(
        "The last seven days",
        render_muted_text(
            "If a fix is set to Observe or Advise, the agents record what they would have done, and change nothing. "
            "Open an incident to say whether its fix was right. This report is also sent every Monday."
        ),
        rx.cond(report.rows, _render_figures(report)),
        render_first_rows(report.rows, _incident, SHOWN_INCIDENTS, nothing),
        name="shadow",
    )


def _render_backtest() -> rx.Component:
    """Render the newest backtest, with forms to import the actual outcomes, confirm the report and start another."""
    report, shown = LiveState.report, LiveState.backtest
    incidents = render_rows(report.rows, _incident, render_empty_state("No alert fired in this period."))
    finished = rx.fragment(
        render_panel("Your past, replayed", _render_figures(report), name="would-have"),
        render_panel("Replayed incidents", incidents, name="episodes"),
        render_columns([_sheet()], [_confirm()]),
    )
    under_way = (shown.running != "") | (shown.stopped != "") | (shown.id == "")
    return rx.el.div(
        rx.cond(under_way, _start()),
        rx.cond(shown.id != "", finished),
        rx.cond(~under_way, _start()),
        id="backtest",
        class_name="column",
    )


def _render_figures(report: BacktestReportView) -> rx.Component:
    return rx.fragment(
        rx.el.dl(rx.foreach(report.figures, _figure), class_name="figures"),
        render_source_note(report.kind, report.source, report.period),
        render_rows(report.notes, rx.el.li, class_name="report-notes"),
    )


def _figure(figure: Headline) -> rx.Component:
    return rx.el.div(
        rx.el.dt(figure.name),
        rx.el.dd(figure.value, class_name="figure-value", data_known=figure.value != NOT_KNOWN),
        rx.el.dd(figure.note, class_name="figure-note"),
    )


def _incident(row: EpisodeRow) -> rx.Component:
    def part(name: str, said: str, note: rx.Var[str] | str, *marks: rx.Component) -> rx.Component:
        return rx.el.div(rx.el.dt(name), rx.el.dd(said, " ", *marks), rx.el.dd(note, class_name="figure-note"))

    naming = rx.cond(row.naming != "", render_chip(row.naming, row.naming_state, "status"))
    judgement = rx.cond(row.judgement != "", render_chip(row.judgement, row.judgement_state, "status"))
    saved = rx.cond(row.saved != "", f"{row.action_note}; {row.saved} min saved", row.action_note)
    return rx.el.li(
        rx.el.div(rx.el.a(row.title, href=row.href), rx.el.p(rx.el.time(row.paged), class_name="figure-note")),
        rx.el.dl(
            part("Cause", row.cause, row.cause_note, naming),
            part("Would have done", row.action, saved, judgement),
            part("What happened", row.people, row.people_note),
        ),
        class_name="episode",
    )


def _start() -> rx.Component:
    shown = LiveState.backtest
    form = render_control_form(
        render_choice_field("Incidents to replay", "past", [("own", "Your own"), ("practice", "Demo incidents")]),
        render_text_field("Days", "days", wide=False, default_value="90", input_mode="decimal", required=True),
        render_submit_button("Start", "backtest", "secondary"),
        on_submit=BacktestState.start,
        reset=False,
    )
    running = rx.el.label(rx.el.span(shown.running, " "), rx.el.progress(value=shown.percent, max=100))
    return render_panel(
        "Run a backtest",
        render_muted_text(
            "A backtest replays your past alerts and telemetry to show what the agents would have decided. It "
            "changes nothing and notifies nobody. To replay alerts exported from PagerDuty or Alertmanager, run ",
            rx.el.code("incident-commander backtest --alerts FILE"),
            ".",
        ),
        rx.cond(shown.stopped != "", rx.el.p("The last backtest stopped: ", shown.stopped, class_name="problem")),
        rx.cond(shown.running != "", running, render_operator_controls(form, to="start one", right="administer")),
        render_control_outcome("backtest"),
        name="run-backtest",
    )


def _sheet() -> rx.Component:
    shown = LiveState.backtest
    download = rx.download(data=shown.sheet, filename="backtest-" + shown.id + ".csv")
    form = render_control_form(
        render_hidden_field("backtest", shown.id),
        render_text_area("Completed sheet (CSV, including the header row)", "sheet", rows=3, required=True),
        render_submit_button("Use it", "sheet", "secondary"),
        on_submit=BacktestState.fill_in,
        reset=False,
    )
    return render_panel(
        "What really happened",
        render_muted_text(
            "Download the sheet and enter the cause and the fix for each incident that you remember. Then paste the "
            "whole sheet here."
        ),
        render_operator_controls(form, to="submit a sheet", right="approve"),
        render_control_outcome("sheet"),
        name="sheet",
        aside=render_event_button("Download the sheet", style="quiet-button", on_click=download),
    )


def _confirm() -> rx.Component:
    shown = LiveState.backtest
    form = render_control_form(
        render_hidden_field("backtest", shown.id),
        render_hidden_field("report", shown.fingerprint),
        render_reason_field(),
        render_submit_button("Confirm", "confirm-backtest"),
        on_submit=BacktestState.confirm,
    )
    return render_panel(
        "Update the allowed fixes from this backtest",
        render_muted_text(
            "When the agents chose the same fix as your team, that counts towards a higher level under Allowed "
            "fixes. A backtest can raise a level by one step at most. A fix that would have caused harm gets a lower "
            "level."
        ),
        render_rows(
            shown.evidence,
            rx.el.li,
            render_empty_state("The agents would not have acted, so the allowed fixes stay the same."),
        ),
        rx.cond(
            shown.confirmed != "",
            rx.el.p(shown.confirmed),
            render_operator_controls(form, to="confirm it", right="administer"),
        ),
        render_control_outcome("confirm-backtest"),
        name="confirm-backtest",
    )
