"""The Now tab: the situation, the plots, the affected services, the firing alerts, and a question."""

import reflex as rx

from incident_commander.web.ui.components.badges import render_provenance
from incident_commander.web.ui.components.charts import render_plot
from incident_commander.web.ui.components.commands import render_command
from incident_commander.web.ui.components.graph import render_graph_node, render_service_graph
from incident_commander.web.ui.components.help import render_help_link
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.panels import (
    render_expandable,
    render_fact,
    render_first_rows,
    render_muted_text,
    render_panel,
    render_rows,
)
from incident_commander.web.ui.components.timeline import render_timeline_event
from incident_commander.web.ui.reflex_internals import create_row_list_var
from incident_commander.web.views.incident.findings import EvidenceRow, HypothesisRow, PredictionRow
from incident_commander.web.views.pages.incident.inaction import InactionReason

from ...components.panels import render_warning
from ..investigate.clues import render_clues_panel
from ..investigate.model_steps import render_model_progress
from ..state import LiveState
from ..trial_mode import render_withheld_pages
from ..why.evidence import render_changed_metrics
from .ask import render_ask_panel
from .firing import render_alert_links, render_firing_alerts
from .learning import render_cause_controls
from .people import add_note
from .responders import render_responders_panel
from .suggestions import render_model_suggestions


def render_now_tab() -> rx.Component:
    """Render the first screen of an incident. Panels without data are left out."""
    latest = render_panel(
        "Latest",
        render_rows(
            create_row_list_var(LiveState.timeline), render_timeline_event, ordered=True, class_name="timeline"
        ),
        name="latest",
        aside=add_note(),
    )
    checking = rx.cond(LiveState.suggestions.running & ~LiveState.suggestions.leads, render_model_progress())
    also = render_changed_metrics(rx.el.a("Show all", href="?tab=evidence", class_name="quiet-button"))
    changed = rx.cond(LiveState.clues, render_clues_panel(), also)
    return rx.el.div(
        rx.el.div(
            _answers(),
            render_responders_panel(),
            render_model_suggestions(first_screen=True),
            _plots(),
            _topology(),
            render_firing_alerts(),
            class_name="column",
        ),
        rx.el.div(
            render_withheld_pages(),
            _why(),
            changed,
            latest,
            rx.cond(LiveState.about.kind != "fix", render_ask_panel()),
            checking,
            class_name="column",
        ),
        class_name="main-and-side",
    )


def render_inaction_explanation(found: InactionReason) -> rx.Component:
    """Render the explanation of why the agents took no action and what the user can do about it."""
    return rx.cond(
        found.reason != "",
        rx.el.div(
            render_icon("info"),
            rx.el.p(
                rx.el.strong(found.reason),
                " ",
                found.remedy,
                " ",
                rx.cond(found.href != "", rx.el.a(found.link, href=found.href)),
                rx.cond(
                    found.without_cause,
                    render_help_link("Help: why is there no root cause?", "no cause", "help"),
                    render_help_link("Help: why did no action run?", "no action", "help"),
                ),
            ),
            id="obstacle",
            class_name="callout",
        ),
    )


def _answers() -> rx.Component:
    answers = LiveState.answers
    successor = rx.el.a("Open the incident that these alerts were moved to", href=answers.successor)
    fix_command = rx.cond(answers.command != "", render_command(answers.command, label="Command for the fix"))
    needed = rx.fragment(
        answers.needed, rx.cond(answers.fix == "", fix_command), _model_steps(), render_alert_links(answers.links)
    )
    return rx.el.section(
        rx.cond(
            answers.warning != "",
            render_warning(rx.el.p(answers.warning)),
        ),
        rx.el.dl(
            rx.cond(
                answers.declarations,
                render_fact("Declared", rx.foreach(answers.declarations, lambda each: rx.el.p(each))),
            ),
            rx.cond(answers.firing != "", render_fact("Alerts", answers.firing)),
            rx.cond(
                LiveState.about.kind == "fix", render_fact("Risk", answers.what), render_fact("Root cause", _cause())
            ),
            render_fact("Started", answers.began),
            render_fact("Affects", answers.affected),
            render_fact("Response", answers.doing),
            render_fact("Next step", rx.cond(answers.successor != "", successor, needed)),
            rx.cond(answers.fix != "", render_fact("Manual fix", rx.fragment(answers.fix, fix_command))),
            rx.cond(answers.checked != "", render_fact("Last checked", answers.checked)),
        ),
        render_inaction_explanation(answers.obstacle),
        id="answers",
        class_name="panel",
        aria_label="Summary",
    )


def _cause() -> rx.Component:
    """Render the incident's answer and the other opinion. The quotations follow the result of the built-in checks."""
    answers = LiveState.answers
    quotations = rx.foreach(answers.quotations, lambda quotation: rx.el.p(quotation, class_name="quotation"))
    other_opinion = rx.cond(answers.other_opinion != "", rx.el.p(answers.other_opinion, id="other-opinion"))
    label = rx.el.p(answers.model_label, id="model-label")
    by_model = rx.fragment(
        rx.el.strong(answers.headline),
        rx.cond(answers.model_label != "", label),
        rx.foreach(answers.model_notes, lambda note: rx.el.p(note, class_name="model-note")),
        other_opinion,
        quotations,
    )
    return rx.fragment(
        rx.cond(answers.headline != "", by_model, rx.fragment(rx.el.strong(answers.what), quotations, other_opinion)),
        rx.cond(answers.missing != "", rx.el.p(answers.missing, id="missing-data")),
        render_cause_controls(),
    )


def _model_steps() -> rx.Component:
    answers = LiveState.answers
    steps = rx.el.p(rx.el.strong("The model's steps (not checked)"), answers.model_step, class_name="quotation")
    shown = rx.el.div(rx.el.p(answers.no_model_fix), rx.cond(answers.model_step != "", steps), id="model-steps")
    return rx.cond(answers.no_model_fix != "", shown)


def _plots() -> rx.Component:
    about, plots = LiveState.about, create_row_list_var(LiveState.plots)
    return rx.cond(
        LiveState.plots,
        rx.el.section(
            rx.el.h2("Abnormal metrics", class_name="sr-only"),
            rx.el.div(rx.foreach(plots[:1], render_plot), class_name="plots"),
            rx.cond(
                plots[1:],
                render_expandable("More plots", rx.el.div(rx.foreach(plots[1:], render_plot), class_name="plots")),
            ),
            rx.el.p(
                render_provenance(about.source_kind, about.source),
                "The plots end at the latest check.",
                class_name="row-meta",
            ),
            id="plots",
            class_name="panel",
        ),
    )


def _topology() -> rx.Component:
    graph = LiveState.topology
    return rx.cond(
        graph.nodes,
        render_panel(
            "Affected services",
            render_service_graph(graph),
            rx.el.ol(rx.foreach(graph.path, render_graph_node), class_name="graph-path"),
            rx.cond(graph.hidden > 0, render_muted_text(graph.hidden, " more affected services are not shown.")),
            name="topology",
            aside=rx.el.span("Callers first", class_name="muted"),
        ),
    )


def _why() -> rx.Component:
    predicted = render_fact("If nobody acts", render_first_rows(LiveState.predictions, _prediction, 1))
    why = render_panel(
        "Key evidence",
        rx.el.dl(
            _later_quotations(),
            rx.foreach(create_row_list_var(LiveState.hypotheses), _reasons),
            rx.cond(LiveState.unseen != "", render_fact("Missing data", LiveState.unseen)),
            rx.cond(LiveState.predictions, predicted),
            class_name="facts stacked",
        ),
        name="why",
        aside=rx.el.a("All evidence", href="?tab=evidence", class_name="quiet-button"),
    )
    return rx.cond(rx.Var.create(LiveState.hypotheses).bool() | rx.Var.create(LiveState.predictions).bool(), why)


def _later_quotations() -> rx.Component:
    """Render the quotations that a short phone has no room for above the approval bar. Other screens hide this copy."""
    later = LiveState.answers.quotations[1:]
    rows = rx.el.ul(rx.foreach(later, lambda quotation: rx.el.li(quotation)), class_name="rows")
    return rx.cond(later, rx.el.div(rx.el.dt("Also observed"), rx.el.dd(rows), id="later-quotations"))


def _reasons(cause: HypothesisRow) -> rx.Component:
    none = rx.el.span("No evidence contradicts this cause.")
    return rx.fragment(
        render_fact("For", render_first_rows(cause.evidence, _evidence, 1)),
        render_fact("Against", render_first_rows(cause.against, _evidence, 1, none)),
    )


def _evidence(row: EvidenceRow) -> rx.Component:
    return rx.el.li(row.what, " ", rx.el.span("(", row.strength, ")", title=row.weight, class_name="muted"))


def _prediction(row: PredictionRow) -> rx.Component:
    return rx.el.li(row.text, " by ", row.by, " (", row.probability_text, ")")
