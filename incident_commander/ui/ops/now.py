"""The tab Now: the five answers, the metric that went wrong, the affected services, and a question."""

import reflex as rx

from ...views.findings import EvidenceRow, HypothesisRow, PredictionRow
from ...views.pages.now import LinkRow
from ...views.pages.questions import LONGEST_QUESTION, Fact
from ...views.pages.topology import Node
from ..components.badges import provenance
from ..components.browser import LocalTime
from ..components.charts import plot
from ..components.dialogs import opener
from ..components.operator import hidden, outcome
from ..components.panels import empty, fact, panel, rows
from ..components.timeline import event
from ..live import by_row
from .people import IS_REAL
from .people_state import InquiryState
from .state import LiveState


def now() -> rx.Component:
    """The first screen of an incident."""
    latest = panel(
        "Latest",
        rows(by_row(LiveState.timeline), event, ordered=True, class_name="timeline"),
        name="latest",
        aside=rx.cond(IS_REAL, opener("Write a note", "note", "quiet-button")),
    )
    return rx.el.div(
        rx.el.div(_answers(), _plots(), _topology(), class_name="column"),
        rx.el.div(_why(), _ask(), latest, class_name="column"),
        class_name="main-and-side",
    )


def _answers() -> rx.Component:
    answers = LiveState.answers
    return rx.el.section(
        rx.cond(answers.warning != "", rx.el.p(answers.warning, class_name="problem")),
        rx.el.dl(
            fact("Cause", answers.what),
            fact("Since", LocalTime.create(at=answers.began)),
            fact("Affects", answers.affected),
            fact("Response", answers.doing),
            fact("Your part", answers.needed),
            rx.cond(answers.checked != "", fact("Last checked", LocalTime.create(at=answers.checked))),
        ),
        rx.cond(answers.links, rx.el.div(rx.foreach(answers.links, _link), class_name="buttons")),
        id="answers",
        class_name="panel",
        aria_label="The situation",
    )


def _link(link: LinkRow) -> rx.Component:
    return rx.el.a(link.name, href=link.href, target="_blank", rel="noreferrer", class_name="quiet-button")


def _plots() -> rx.Component:
    about = LiveState.about
    return rx.el.section(
        rx.el.h2("What went wrong", class_name="sr-only"),
        rx.cond(
            LiveState.plots,
            rx.fragment(
                rx.el.div(rx.foreach(by_row(LiveState.plots), plot), class_name="plots"),
                rx.el.p(
                    provenance(about.source_kind, about.source),
                    "As of the last investigation; UTC.",
                    class_name="row-meta",
                ),
            ),
            empty(
                "No plot: no abnormal metric is stored for this incident. ",
                rx.el.a("Check the sources", href="/ops/system"),
            ),
        ),
        id="plots",
        class_name="panel",
    )


def _topology() -> rx.Component:
    graph = LiveState.topology
    return rx.cond(
        graph.nodes,
        panel(
            "Affected services",
            rx.el.div(
                rx.el.svg(
                    rx.el.svg.path(d=graph.edges),
                    view_box="0 0 100 100",
                    preserve_aspect_ratio="none",
                    aria_hidden="true",
                ),
                rx.el.ul(rx.foreach(graph.nodes, _node)),
                class_name="graph",
                style={"--rows": graph.rows, "--width": f"{graph.width}%"},
            ),
            rx.el.ol(rx.foreach(graph.path, _node), class_name="graph-path"),
            rx.cond(graph.hidden > 0, rx.el.p(graph.hidden, " more are not drawn.", class_name="muted")),
            name="topology",
            aside=rx.el.span("callers first", class_name="muted"),
        ),
    )


def _node(node: Node) -> rx.Component:
    place = {"--x": f"{node.x}%", "--y": f"{node.y}%"}
    return rx.el.li(rx.el.strong(node.name), rx.el.span(node.note), title=node.name, data_role=node.role, style=place)


def _why() -> rx.Component:
    return panel(
        "Why",
        rx.cond(LiveState.hypotheses, rx.fragment(), empty("No cause is clear enough to be named.")),
        rx.el.dl(
            rx.foreach(by_row(LiveState.hypotheses), _reasons),
            fact("Not seen", rx.cond(LiveState.unseen != "", LiveState.unseen, "Nothing.")),
            rx.cond(
                LiveState.predictions, fact("If nobody acts", rows(LiveState.predictions, _prediction, class_name=None))
            ),
            class_name="facts stacked",
        ),
        name="why",
        aside=rx.el.a("All evidence", href="?tab=evidence", class_name="quiet-button"),
    )


def _reasons(cause: HypothesisRow) -> rx.Component:
    return rx.fragment(
        fact("For", rows(cause.evidence, _evidence, class_name="reasons")),
        fact("Against", rows(cause.against, _evidence, rx.el.span("Nothing."), class_name="reasons")),
    )


def _evidence(row: EvidenceRow) -> rx.Component:
    return rx.el.li(row.what, " ", rx.el.span("(", row.strength, ")", title=row.weight, class_name="muted"))


def _prediction(row: PredictionRow) -> rx.Component:
    return rx.el.li(row.text, " by ", row.by, " (", row.probability_text, ")")


def _ask() -> rx.Component:
    answer = InquiryState.answer
    return panel(
        "Ask about this incident",
        rx.el.form(
            hidden("incident", LiveState.about.name),
            rx.el.input(
                name="question",
                aria_label="Question",
                placeholder="Did anything deploy?",
                required=True,
                max_length=LONGEST_QUESTION,
                auto_complete="off",
            ),
            rx.el.button("Ask", type="submit", class_name="secondary"),
            on_submit=InquiryState.ask,
            reset_on_submit=False,
            class_name="list-search",
        ),
        rx.el.div(
            rx.cond(
                InquiryState.asked_about == LiveState.about.name,
                rx.fragment(
                    rx.el.p(answer.text),
                    rows(answer.facts, _fact, class_name="reasons"),
                    rx.el.p(answer.by, class_name="row-meta"),
                ),
            ),
            role="status",
            class_name="control-outcome",
        ),
        outcome("ask"),
        name="ask",
    )


def _fact(cited: Fact) -> rx.Component:
    return rx.el.li(cited.text, " ", rx.el.a("Show", href=cited.href))
