"""The results of a run: the amount saved, the comparison, the predictions and the true cause."""

import reflex as rx

from ..components.badges import chip, empty, panel, provenance
from .frames import Cell
from .many_cases import ScenarioCases
from .narration import PredictionLine
from .player import PlayerState
from .state import DemoState


def headline() -> rx.Component:
    """The amount saved over the whole run."""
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
            rx.el.span(
                rx.match(
                    view.gain,
                    ("saved", "saved compared with"),
                    ("lost", "saved: it cost more than"),
                    "saved: the same as",
                ),
                " an engineer, same case",
                class_name="demo-figure-note",
            ),
        ),
        rx.el.p(view.result, class_name="demo-result", id="result"),
        rx.cond(view.yearly != "", rx.el.p(view.yearly, class_name="demo-result", id="yearly")),
        rx.el.p(
            provenance("simulated", "shop"),
            provenance("assumed", "prices, engineer's times"),
            class_name="demo-sources",
        ),
        class_name="demo-headline",
        aria_label="What was saved",
    )


def many_cases() -> rx.Component:
    """How the stored cases ended, with a link to each."""
    many = DemoState.many
    return rx.el.section(
        rx.el.p(
            rx.el.strong(many.summary),
            rx.cond(many.scenarios, provenance("simulated", f"all kinds of incident, computed {many.date}")),
            class_name="demo-sources",
        ),
        rx.cond(
            many.scenarios,
            rx.el.details(
                rx.el.summary("All ", many.count, " cases"),
                rx.el.ul(rx.foreach(many.scenarios, _scenario_cases), class_name="demo-cases"),
                rx.el.p(
                    "Harm: it ran an action that does not fix the fault. Computed with the default assumptions by ",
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
    """The figures of all three responders. Savings are always relative to the engineer, never to nobody."""
    frame = PlayerState.frame
    ours, human, nobody = frame.ours, frame.human, frame.nobody
    simulated, modelled = ("simulated",), ("simulated", "assumed")
    return rx.el.section(
        rx.el.table(
            rx.el.thead(
                rx.el.tr(
                    rx.el.td(),
                    _head("Incident Commander", "ours"),
                    _head("Engineer on call", "human", "simulated: always right in the end"),
                    _head("Nobody", "nobody"),
                )
            ),
            rx.el.tbody(
                _row(
                    "Cost to customers", "", "usd", (ours.usd, modelled), (human.usd, modelled), (nobody.usd, modelled)
                ),
                _row(
                    "Failed requests",
                    "",
                    "failed",
                    (ours.failed, simulated),
                    (human.failed, modelled),
                    (nobody.failed, simulated),
                ),
                _row(
                    "Time to detect",
                    "MTTD: until the alarm, which is the same for all",
                    "mttd",
                    (ours.mttd, simulated),
                    (human.mttd, simulated),
                    (nobody.mttd, simulated),
                ),
                _row(
                    "Time to acknowledge",
                    "MTTA: until somebody works on it",
                    "mtta",
                    (ours.mtta, simulated),
                    (human.mtta, modelled),
                    (nobody.mtta, simulated),
                ),
                _row(
                    "Time to repair",
                    "MTTR: for Incident Commander until verified, for others until customers are not affected",
                    "mttr",
                    (ours.mttr, modelled),
                    (human.mttr, modelled),
                    (nobody.mttr, simulated),
                ),
            ),
        ),
        class_name="panel demo-comparison",
        id="comparison",
        aria_label="The same incident with three responders",
    )


def _head(name: str, course: str, note: str = "") -> rx.Component:
    return rx.el.th(
        rx.el.span(class_name="chart-key", data_tone=course, aria_hidden="true"),
        name,
        rx.el.span(note, class_name="muted") if note else rx.fragment(),
        scope="col",
    )


def _row(name: str, note: str, figure: str, *cells: tuple[Cell, tuple[str, ...]]) -> rx.Component:
    return rx.el.tr(
        rx.el.th(name, rx.el.span(note, class_name="muted") if note else rx.fragment(), scope="row"),
        *(
            _cell(cell, kinds, f"{figure}-{course}", column)
            for (cell, kinds), course, column in zip(
                cells,
                ("ours", "human", "nobody"),
                ("Commander", "Engineer", "Nobody"),
                strict=True,
            )
        ),
    )


def _cell(cell: Cell, kinds: tuple[str, ...], name: str, column: str) -> rx.Component:
    return rx.el.td(
        rx.el.span(column, class_name="demo-column", aria_hidden="true"),
        rx.el.span(cell.text, class_name="demo-value", data_state=cell.state, id=name),
        rx.el.span(*(provenance(kind, "") for kind in kinds), class_name="demo-kinds"),
    )


def ending() -> rx.Component:
    """The true cause, and whether the response was right. Only shown at the end."""
    end = DemoState.view.ending
    return panel(
        "What was really wrong",
        rx.cond(
            PlayerState.frame.ended,
            rx.el.div(
                rx.el.p(end.title, class_name="demo-verdict", data_tone=end.tone),
                rx.el.p(end.really),
                rx.el.p(end.named),
                rx.el.p(end.did),
                class_name="demo-ending",
            ),
            empty("Shown at the end. Incident Commander and its agents do not see it either."),
        ),
        name="ending",
        aside=provenance("simulated", "the practice company's true cause"),
    )


def predictions() -> rx.Component:
    """The predictions with their probability and time, and whether they came true."""
    return panel(
        "What it predicted, if nobody acts",
        rx.cond(
            DemoState.view.predictions,
            rx.cond(
                DemoState.view.predictions[0].made_seconds <= PlayerState.position,
                rx.el.ul(rx.foreach(DemoState.view.predictions, _prediction), class_name="rows"),
                empty("Nothing yet at this moment."),
            ),
            empty("It predicted nothing in this run."),
        ),
        name="demo-predictions",
        aside=provenance("simulated", "scored in the same run with nobody acting"),
    )


def _prediction(line: PredictionLine) -> rx.Component:
    return rx.cond(
        line.made_seconds <= PlayerState.position,
        rx.el.li(
            rx.el.div(
                rx.cond(
                    line.by_seconds <= PlayerState.position,
                    chip(
                        rx.match(line.state, ("hit", "came true"), ("miss", "did not"), "not scored"),
                        line.state,
                        "status",
                    ),
                    chip("not due yet", "pending", "status"),
                ),
                rx.el.strong(line.text),
                rx.el.span(line.probability, " likely, by ", line.by),
                class_name="row-line",
            ),
            rx.el.p(line.basis, class_name="muted"),
            rx.cond(
                (line.by_seconds <= PlayerState.position) & (line.outcome != ""),
                rx.el.p("It ", line.outcome, ".", class_name="muted"),
            ),
            data_state=line.state,
        ),
    )


def nothing() -> rx.Component:
    """The text shown while there is no run."""
    return rx.cond(
        DemoState.running | (DemoState.scenario == ""),
        rx.fragment(),
        rx.el.section(
            rx.el.h2("No run yet"),
            empty("Press Run. The figures, the chart and the events appear here after about 10 seconds."),
            class_name="panel nothing",
            id="demo-nothing",
        ),
    )
