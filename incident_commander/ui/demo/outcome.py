"""The results of a run: the amount saved, the comparison, the predictions and the true cause."""

import reflex as rx

from ...domain.times import MEANINGS
from ..components.badges import chip, provenance
from ..components.panels import empty, muted, panel, placeholder
from .frames import ROWS, Cell
from .many_cases import ScenarioCases
from .narration import PredictionLine
from .player import PlayerState
from .state import DemoState
from .view import COMMANDER, ENGINEER, NOBODY

_COLUMNS = {"ours": COMMANDER, "human": ENGINEER, "nobody": NOBODY}
_NOTES = {label: meaning[:1].upper() + meaning[1:] for label, meaning in MEANINGS.items()}


def headline() -> rx.Component:
    """Render the amount saved over the whole run."""
    view = DemoState.view
    return rx.el.section(
        rx.el.p(
            rx.el.strong(view.title),
            ", case ",
            view.seed,
            provenance(rx.cond(view.origin == "recorded", "recorded", "simulated"), ""),
            class_name="demo-eyebrow",
        ),
        rx.el.p(view.description, class_name="muted demo-description"),
        rx.el.h2(
            rx.el.span(
                view.saved, class_name="demo-figure", id="saved", data_gain=view.gain, data_long=view.long_figure
            ),
            rx.el.span(view.compared, class_name="demo-figure-note"),
        ),
        rx.el.p(view.result, class_name="demo-result", id="result"),
        rx.cond(view.yearly != "", rx.el.p(view.yearly, class_name="demo-result", id="yearly")),
        rx.el.p(
            provenance("simulated", "shop"),
            provenance("assumed", "prices and the engineer's times"),
            class_name="demo-sources",
        ),
        class_name="demo-headline",
        aria_label="What was saved",
    )


def many_cases() -> rx.Component:
    """Show how the stored cases ended, with a link to each."""
    many = DemoState.many
    return rx.el.section(
        rx.el.p(
            rx.el.strong(many.summary),
            rx.cond(many.scenarios, provenance("simulated", f"all scenarios, computed {many.date}")),
            class_name="demo-sources",
        ),
        rx.cond(
            many.scenarios,
            rx.el.details(
                rx.el.summary("All ", many.count, " cases"),
                rx.el.ul(rx.foreach(many.scenarios, _scenario_cases), class_name="demo-cases"),
                rx.el.p(
                    "These results use the default assumptions. To reproduce them, run ",
                    rx.el.code(many.command),
                    class_name="demo-note",
                ),
            ),
        ),
        class_name="panel",
        id="many-cases",
        aria_label="Results over many cases",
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


def comparison() -> rx.Component:
    """Render the comparison of all three responses.

    Savings are always relative to the engineer, not to doing nothing.
    """
    frame = PlayerState.frame
    sides = {"ours": frame.ours, "human": frame.human, "nobody": frame.nobody}
    return rx.el.section(
        rx.el.table(
            rx.el.thead(rx.el.tr(rx.el.td(), *(_head(name, course) for course, name in _COLUMNS.items()))),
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
        class_name="demo-comparison",
        id="comparison",
        aria_label="The same incident, handled in three ways",
    )


def _head(name: str, course: str) -> rx.Component:
    return rx.el.th(rx.el.span(class_name="chart-key", data_tone=course, aria_hidden="true"), name, scope="col")


def _cell(cell: Cell, name: str) -> rx.Component:
    return rx.el.td(rx.el.span(cell.text, class_name="demo-value", data_state=cell.state, id=name))


def ending() -> rx.Component:
    """Render the true cause and whether the response was correct. Both appear only at the end of playback."""
    end = DemoState.view.ending
    return panel(
        "The actual root cause",
        rx.cond(
            PlayerState.frame.ended,
            rx.el.div(
                rx.el.p(end.title, class_name="demo-verdict", data_tone=end.tone),
                rx.el.p(end.really),
                rx.el.p(end.named),
                rx.el.p(end.did),
                class_name="demo-ending",
            ),
            empty(
                "The actual root cause is shown when the playback ends. The agents cannot see which fault was injected."
            ),
        ),
        name="ending",
        aside=provenance("simulated", ""),
    )


def predictions() -> rx.Component:
    """Render the predictions with their probability and time, and whether they came true."""
    return panel(
        "What the agents predicted",
        rx.cond(
            DemoState.view.predictions,
            rx.cond(
                DemoState.view.predictions[0].made_seconds <= PlayerState.position,
                rx.el.ul(rx.foreach(DemoState.view.predictions, _prediction), class_name="rows"),
                empty("No prediction has been made yet."),
            ),
            empty("The agents made no prediction in this run."),
        ),
        name="demo-predictions",
        aside=provenance("simulated", "checked against a simulation in which nobody responds"),
    )


def _prediction(line: PredictionLine) -> rx.Component:
    return rx.cond(
        line.made_seconds <= PlayerState.position,
        rx.el.li(
            rx.el.div(
                rx.cond(
                    line.by_seconds <= PlayerState.position,
                    chip(
                        rx.match(line.state, ("hit", "Correct"), ("miss", "Wrong"), "Not checked"),
                        line.state,
                        "status",
                    ),
                    chip("Not due yet", "pending", "status"),
                ),
                rx.el.strong(line.text),
                rx.el.span(line.probability, " likely within ", line.by, " of the start"),
                class_name="row-line",
            ),
            rx.cond(
                (line.by_seconds <= PlayerState.position) & (line.outcome != ""),
                muted(line.outcome),
            ),
            data_state=line.state,
        ),
    )


def nothing() -> rx.Component:
    """Render the empty state: a placeholder while the page loads, and instructions for starting a run afterwards."""
    loading = rx.el.div(placeholder(5), placeholder(8), class_name="panel demo-shown", id="demo-loading")
    none = rx.el.section(
        rx.el.h2("This case has not been run yet"),
        empty("Select Run. The comparison appears here after about 10 seconds."),
        class_name="panel nothing",
        id="demo-nothing",
    )
    return rx.cond(DemoState.scenario == "", loading, rx.cond(~DemoState.running, none))
