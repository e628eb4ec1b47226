"""The results of a run: the amount saved, and the folded details such as the comparison and the true cause."""

import reflex as rx

from incident_commander.core.times import MEANINGS

from ..components.badges import render_chip, render_provenance
from ..components.panels import render_empty_state, render_folded_panel, render_muted_text, render_placeholder
from .frames import ROWS, FigureCell
from .many_cases import ScenarioCases
from .narration import NarratedSentence, PredictionLine
from .player import PlayerState
from .state import DemoState
from .view import RESPONDERS

_NOTES = {label: meaning[:1].upper() + meaning[1:] for label, meaning in MEANINGS.items()}


def render_savings_headline() -> rx.Component:
    """Render the amount saved over the whole run."""
    view = DemoState.view
    return rx.el.section(
        rx.el.p(
            rx.el.span(rx.el.strong(view.title), ", case ", view.seed),
            render_provenance(rx.cond(view.origin == "recorded", "recorded", "simulated"), "run"),
            render_provenance("assumed", "prices and response times"),
            class_name="demo-eyebrow",
        ),
        rx.el.h2(
            rx.el.span(
                view.saved, class_name="demo-figure", id="saved", data_gain=view.gain, data_long=view.long_figure
            ),
            rx.el.span(
                view.compared,
                " ",
                rx.el.span(DemoState.company.description, id="saved-for"),
                class_name="demo-figure-note",
            ),
        ),
        rx.el.p(view.result, class_name="demo-result", id="result"),
        rx.cond(view.yearly != "", rx.el.p(view.yearly, class_name="demo-result", id="yearly")),
        rx.el.p(
            rx.cond(DemoState.standing != "", DemoState.standing, DemoState.many.summary),
            class_name="muted demo-standing",
            id="standing",
        ),
        class_name="demo-headline",
        aria_label="What was saved",
    )


def render_stored_cases() -> rx.Component:
    """Show how the stored cases ended, with a link to each."""
    many = DemoState.many
    return render_folded_panel(
        "Other cases",
        rx.cond(
            many.scenarios,
            rx.fragment(
                rx.el.ul(rx.foreach(many.scenarios, _scenario_cases), class_name="demo-cases"),
                rx.el.p(
                    f"These cases were simulated on {many.date} with the default assumptions. To reproduce them, run ",
                    rx.el.code(many.command),
                    class_name="demo-note",
                ),
            ),
        ),
        name="many-cases",
        note=many.summary,
    )


def _scenario_cases(group: ScenarioCases) -> rx.Component:
    return rx.el.li(
        rx.el.strong(group.label),
        rx.el.p(group.summary, class_name="demo-note"),
        rx.foreach(
            group.cases,
            lambda line: rx.el.p(
                rx.el.a(
                    "Case ",
                    line.case,
                    href=f"/demo?scenario={group.scenario}&case={line.case}&{DemoState.figures_query}",
                ),
                ": ",
                line.ending,
            ),
        ),
    )


def render_response_comparison() -> rx.Component:
    """Render the comparison of all three responses.

    Savings are always relative to the engineer, not to doing nothing.
    """
    frame = PlayerState.frame
    sides = {"ours": frame.ours, "human": frame.human, "nobody": frame.nobody}
    return render_folded_panel(
        "The three responses in figures",
        rx.el.table(
            rx.el.thead(rx.el.tr(rx.el.td(), *(_head(name, course) for course, name in RESPONDERS.items()))),
            rx.el.tbody(
                *(
                    rx.el.tr(
                        rx.el.th(label, rx.el.span(_NOTES.get(label, ""), class_name="muted"), scope="row"),
                        *(_cell(getattr(side, figure), f"{figure}-{course}") for course, side in sides.items()),
                    )
                    for figure, label in ROWS.items()
                )
            ),
        ),
        rx.el.p(
            "All figures are simulated, and amounts are rounded. The engineer always picks the right fix, and is "
            "assumed to resolve the incident as soon as the shop recovers.",
            class_name="demo-note",
        ),
        name="comparison",
    )


def _head(name: str, course: str) -> rx.Component:
    return rx.el.th(rx.el.span(class_name="chart-key", data_tone=course, aria_hidden="true"), name, scope="col")


def _cell(cell: FigureCell, name: str) -> rx.Component:
    return rx.el.td(rx.el.span(cell.text, class_name="demo-value", data_state=cell.state, id=name))


def render_demo_timeline() -> rx.Component:
    """Render all events side by side, for Incident Commander and for the engineer."""
    return render_folded_panel(
        "Timeline",
        rx.el.div(
            _side("With Incident Commander", "ours", DemoState.view.ours),
            _side("With an engineer on call, at the assumed times", "human", DemoState.view.human),
            class_name="demo-pair",
        ),
        rx.el.p("This case was ", DemoState.view.when, ".", class_name="demo-note"),
        name="demo-timeline",
    )


def _side(title: str, course: str, sentences: tuple[NarratedSentence, ...]) -> rx.Component:
    return rx.el.div(
        rx.el.h3(title), rx.el.ol(rx.foreach(sentences, _sentence), class_name="demo-story"), id=f"side-{course}"
    )


def _sentence(sentence: NarratedSentence) -> rx.Component:
    return rx.el.li(
        rx.el.span(sentence.time, class_name="demo-time"),
        rx.el.div(rx.el.p(sentence.text), rx.cond(sentence.detail != "", render_muted_text(sentence.detail))),
        data_tone=sentence.tone,
    )


def render_true_cause() -> rx.Component:
    """Render the true cause and whether the response was correct."""
    end = DemoState.view.ending
    return render_folded_panel(
        "The actual root cause",
        rx.el.div(
            rx.el.p(end.really),
            rx.el.p(end.named),
            rx.el.p(end.did),
            render_muted_text("The agents cannot see which fault was injected."),
            class_name="demo-ending",
        ),
        name="ending",
        note=end.title,
    )


def render_checked_predictions() -> rx.Component:
    """Render the predictions that were checked, or nothing if there are none."""
    checked = DemoState.view.predictions
    return rx.cond(
        checked,
        render_folded_panel(
            "What the agents predicted",
            rx.el.ul(rx.foreach(checked, _prediction), class_name="rows"),
            name="demo-predictions",
            note="Checked against the simulation in which nobody responds",
        ),
    )


def _prediction(line: PredictionLine) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            render_chip(rx.cond(line.state == "hit", "Correct", "Wrong"), line.state, "status"),
            rx.el.strong(line.text),
            rx.el.span("Expected within ", line.by, " of the start"),
            class_name="row-line",
        ),
        render_muted_text(line.outcome),
        data_state=line.state,
    )


def render_empty_demo() -> rx.Component:
    """Render the empty state: a placeholder while the page loads, and instructions for starting a run afterwards."""
    loading = rx.el.div(render_placeholder(5), class_name="panel", id="demo-loading")
    none = rx.el.section(
        rx.el.h2("This case has not been run yet"),
        render_empty_state("Select Run below. The comparison appears here after about 10 seconds."),
        class_name="panel nothing",
        id="demo-nothing",
    )
    return rx.cond(DemoState.scenario == "", loading, rx.cond(~DemoState.running, none))
