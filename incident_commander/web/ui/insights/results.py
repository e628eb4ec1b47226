"""The Results and Report tabs of /ops/insights: the metrics of a period, and its executive report."""

from datetime import UTC, datetime

import reflex as rx

from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.incidents.people.requests import MAX_POSTMORTEM_LENGTH, PostmortemAsked
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.reports.executive import edit_executive_report
from incident_commander.web.views.results import BUDGETS_COUNT, BudgetRow, ChoiceLink, TrendRow

from ..components.badges import render_chip, render_provenance
from ..components.bars import render_bar_plots
from ..components.dialogs import render_dialog, render_dialog_button
from ..components.icons import render_icon
from ..components.operator import (
    render_control_error,
    render_control_form,
    render_operator_controls,
    render_submit_button,
    render_text_area,
)
from ..components.panels import (
    render_empty_state,
    render_expandable,
    render_fact,
    render_muted_text,
    render_panel,
    render_scrollable,
    render_table,
)
from ..hosting.links import render_server_link
from ..operator import TOAST, Form, OperatorState, get_viewer_zone, handle_form
from ..ops.state import LiveState
from .model_record import render_model_record

_SAVING = f"{TOAST}report"


class ReportState(OperatorState):
    """Saves an operator's edits of the executive report."""

    @handle_form(_SAVING)
    async def save(self, operations: Operations, by: str, form: Form) -> str:
        """Save a new version of the executive report for the period that is given in the form."""
        asked = PostmortemAsked.model_validate({name: form.get(name) for name in ("markdown", "revision")})
        period = parse_reporting_period(str(form.get("window")), datetime.now(UTC), get_viewer_zone(self))
        await edit_executive_report(operations.database, period, by, asked)
        return "The report is saved as a new version."


def render_results_tab() -> rx.Component:
    """Render the figures of real and of demo incidents, the record of each model, and the error budgets."""
    has_all_services = LiveState.period.report_href != ""
    budgets = render_table(("Service", "Objective", "Allowed", "Lost", "Used", "State"), LiveState.budgets, _budget)
    return _of_period(
        _figures(
            "Real incidents",
            "figures",
            LiveState.figures,
            render_empty_state("No incident was opened in this period."),
        ),
        rx.cond(LiveState.trend_plots, render_panel("Trend", render_bar_plots(LiveState.trend_plots), name="trend")),
        rx.cond(has_all_services, render_model_record()),
        render_panel(
            "Error budgets",
            rx.cond(
                LiveState.budgets,
                rx.fragment(
                    render_scrollable(budgets, panel_name="budgets"), rx.el.p(BUDGETS_COUNT, class_name="row-meta")
                ),
                render_empty_state(
                    "No service has a service level objective (SLO). To add one, set ",
                    rx.el.code("IC_COST_FILE"),
                    " to a cost file with an ",
                    rx.el.code("slo"),
                    " row for the service.",
                ),
            ),
            name="budgets",
        ),
        rx.cond(
            has_all_services,
            _figures(
                "Demo incidents",
                "practice-figures",
                LiveState.demo_figures,
                render_empty_state(
                    "No demo incident was run in this period. ", rx.el.a("Run one", href="/ops/practice")
                ),
            ),
        ),
    )


def render_report_tab() -> rx.Component:
    """Render the executive report, with controls to edit and download it."""
    shown = LiveState.executive
    download = f"/api/reports/executive?{shown.query}&format="
    buttons = rx.el.div(
        render_dialog_button(
            "Edit",
            "report",
            "quiet-button",
            revision=shown.revision,
            window=LiveState.period.name,
            markdown=shown.markdown,
        ),
        render_server_link("Markdown", f"{download}md", "quiet-button"),
        render_server_link("Download PDF", f"{download}pdf", "primary"),
        class_name="buttons",
    )
    text = rx.el.div(
        rx.html(shown.html),
        rx.cond(shown.plots, render_bar_plots(shown.plots)),
        rx.html(shown.html_below),
        class_name="prose report",
    )
    versions = rx.el.nav(rx.foreach(shown.versions, render_choice_link), class_name="statuses", aria_label="Versions")
    return _of_period(
        rx.cond(shown.versions, versions),
        render_panel("Report", text, name="report", aside=buttons),
        _editor(),
    )


def _of_period(*content: rx.Component) -> rx.Component:
    """Render the caveats about the period, followed by the tab's content."""
    note = LiveState.period.note
    return rx.fragment(rx.cond(note != "", render_muted_text(note)), _estimate(), *content)


def _estimate() -> rx.Component:
    """Render the option to include costs that are based on default prices, if there are any such costs."""
    period = LiveState.period
    asked = period.estimate != ""
    note = rx.cond(
        asked,
        "Costs are estimated from industry default prices, which may differ greatly from your actual costs.",
        "Some costs are not shown, because no prices were set for those incidents.",
    )
    link = rx.el.a(
        rx.cond(asked, "Hide the estimate", "Show an estimate"), href=period.estimate_href, prevent_scroll_reset=True
    )
    return rx.cond(period.estimate_href != "", rx.el.p(render_icon("info"), note, " ", link, id="estimate"))


def _figures(title: str, name: str, shown: tuple[TrendRow, ...], otherwise: rx.Component) -> rx.Component:
    """Render the figures that have a value, and list the others in a collapsed section."""
    known = rx.el.dl(rx.foreach(shown, lambda row: rx.cond(row.known, _figure(row))), class_name="figures results")
    unknown = rx.el.dl(
        rx.foreach(shown, lambda row: rx.cond(~row.known, render_fact(row.name, row.note))),
        class_name="unknown-figures",
    )
    listed = rx.fragment(known, render_expandable("Figures without data", unknown))
    return render_panel(title, rx.cond(shown, listed, otherwise), name=name)


def _figure(row: TrendRow) -> rx.Component:
    change = rx.el.dd(rx.el.strong(row.change), " from ", row.before, class_name="figure-change", data_tone=row.tone)
    return rx.el.div(
        rx.el.dt(row.name, rx.cond(row.kind != "live", render_provenance(row.kind, ""))),
        rx.el.dd(rx.cond(row.href != "", rx.el.a(row.text, href=row.href), row.text), class_name="figure-value"),
        rx.cond(row.change != "", change),
        rx.el.dd(row.note, class_name="figure-note"),
    )


def _budget(row: BudgetRow) -> rx.Component:
    return rx.el.tr(
        rx.el.th(row.service, scope="row"),
        *(rx.el.td(cell) for cell in (row.objective, row.allowed, rx.el.a(row.lost, href=row.href), row.used)),
        rx.el.td(render_chip(row.state_text, row.state, "status")),
    )


def render_choice_link(link: ChoiceLink) -> rx.Component:
    """Render a link that chooses a period or a version, and mark it if that one is shown."""
    return rx.el.a(link.label, href=link.href, aria_current=link.shown, prevent_scroll_reset=True)


def _editor() -> rx.Component:
    form = render_control_form(
        *(rx.el.input(name=name, hidden=True, read_only=True) for name in ("window", "revision")),
        render_text_area(
            "Markdown (leave it empty to restore the generated report)",
            "markdown",
            rows=22,
            max_length=MAX_POSTMORTEM_LENGTH,
        ),
        render_muted_text("Figures are not updated after an edit. The plots are drawn from the Trend table."),
        render_operator_controls(render_submit_button("Save the report", _SAVING), to="do this"),
        on_submit=ReportState.save,
        reset=False,
    )
    return render_dialog("report", "Edit the report", form, render_control_error(_SAVING))
