"""The Backtest and Shadow tabs, which compare what the agents would have done with what people did."""

import reflex as rx

from incident_commander.incidents.backtest.wording import NOT_KNOWN, Headline
from incident_commander.web.views.backtest import EpisodeRow

from ..components.badges import chip, source_note
from ..components.operator import choice, control_form, field, for_operators, hidden, outcome, reason, submit, text_area
from ..components.panels import columns, empty, event_button, muted, panel, rows
from .backtest_state import BacktestState
from .state import LiveState


def backtest() -> rx.Component:
    """Render the newest backtest, with forms to import the actual outcomes, confirm the report and start a backtest."""
    finished = rx.fragment(
        _figures("Your past, replayed"), _incidents("No alert fired in this period."), columns([_sheet()], [_confirm()])
    )
    shown = LiveState.backtest
    under_way = (shown.running != "") | (shown.stopped != "") | (shown.id == "")
    return rx.el.div(
        rx.cond(under_way, _start()),
        rx.cond(shown.id != "", finished),
        rx.cond(~under_way, _start()),
        class_name="column",
    )


def shadow() -> rx.Component:
    """Show what the agents would have done in the real incidents of the last seven days."""
    about = muted(
        "If an action's trust level is Observe or Advise, the agents record their decision but do not run the "
        "action. Open an incident to say whether its plan was right. This report is also sent every Monday, if "
        "notifications are set up."
    )
    return rx.el.div(
        _figures("The last seven days", about),
        _incidents("There were no real incidents in this period."),
        class_name="column",
    )


def _figures(title: str, *about: rx.Component) -> rx.Component:
    report = LiveState.report
    return panel(
        title,
        *about,
        rx.el.dl(rx.foreach(report.figures, _figure), class_name="figures"),
        source_note(report.kind, report.source, report.period),
        rows(report.notes, rx.el.li, class_name="report-notes"),
        name="would-have",
    )


def _figure(figure: Headline) -> rx.Component:
    return rx.el.div(
        rx.el.dt(figure.name),
        rx.el.dd(figure.value, class_name="figure-value", data_known=figure.value != NOT_KNOWN),
        rx.el.dd(figure.note, class_name="figure-note"),
    )


def _incidents(otherwise: str) -> rx.Component:
    return panel("Incidents", rows(LiveState.report.rows, _incident, empty(otherwise)), name="episodes")


def _incident(row: EpisodeRow) -> rx.Component:
    def part(name: str, said: str, note: str, *marks: rx.Component) -> rx.Component:
        return rx.el.div(rx.el.dt(name), rx.el.dd(said, " ", *marks), rx.el.dd(note, class_name="figure-note"))

    naming = rx.cond(row.naming != "", chip(row.naming, row.naming_state, "status"))
    judgement = rx.cond(row.judgement != "", chip(row.judgement, row.judgement_state, "status"))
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
    form = control_form(
        choice("Incidents to replay", "past", [("own", "your own"), ("practice", "simulated")]),
        field("Days", "days", wide=False, default_value="90", input_mode="decimal", required=True),
        submit("Start", "backtest", "secondary"),
        on_submit=BacktestState.start,
        reset=False,
    )
    running = rx.el.label(rx.el.span(shown.running, " "), rx.el.progress(value=shown.percent, max=100))
    return panel(
        "Run a backtest",
        muted(
            "A backtest replays your past alerts and telemetry to show what the agents would have decided. It "
            "changes nothing and notifies nobody. To replay alerts exported from PagerDuty or Alertmanager, run ",
            rx.el.code("incident-commander backtest --alerts FILE"),
            ".",
        ),
        rx.cond(shown.stopped != "", rx.el.p("The last backtest stopped: ", shown.stopped, class_name="problem")),
        rx.cond(shown.running != "", running, for_operators(form, to="start one", right="administer")),
        outcome("backtest"),
        name="run-backtest",
    )


def _sheet() -> rx.Component:
    shown = LiveState.backtest
    download = rx.download(data=shown.sheet, filename="backtest-" + shown.id + ".csv")
    form = control_form(
        hidden("backtest", shown.id),
        text_area("Completed sheet (CSV, including the header row)", "sheet", rows=3, required=True),
        submit("Use it", "sheet", "secondary"),
        on_submit=BacktestState.fill_in,
        reset=False,
    )
    return panel(
        "What really happened",
        muted(
            "Download the sheet and enter the cause and the fix for each incident that you remember. Then paste the "
            "whole sheet here."
        ),
        for_operators(form, to="submit a sheet", right="approve"),
        outcome("sheet"),
        name="sheet",
        aside=event_button("Download the sheet", style="quiet-button", on_click=download),
    )


def _confirm() -> rx.Component:
    shown = LiveState.backtest
    form = control_form(
        hidden("backtest", shown.id),
        hidden("report", shown.fingerprint),
        reason(),
        submit("Confirm", "confirm-backtest"),
        on_submit=BacktestState.confirm,
    )
    return panel(
        "Update trust levels from this backtest",
        muted(
            "When the agents chose the same fix as your team, that counts towards a higher trust level for the "
            "action. A backtest can raise a level by one step at most. An action that would have caused harm gets a "
            "lower level."
        ),
        rows(shown.evidence, rx.el.li, empty("The agents would not have acted, so the trust levels stay the same.")),
        rx.cond(
            shown.confirmed != "", rx.el.p(shown.confirmed), for_operators(form, to="confirm it", right="administer")
        ),
        outcome("confirm-backtest"),
        name="confirm-backtest",
    )
