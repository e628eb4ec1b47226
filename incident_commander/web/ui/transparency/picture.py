"""The picture of the reasoning: the alert, the evidence, the competing causes, the vote and the verified fix."""

import reflex as rx

from incident_commander.web.views.recording.picture.parts import CauseNode, EvidenceNode, PictureLine, PictureNode
from incident_commander.web.views.recording.picture.view import PictureView

from ..components.badges import render_chip
from ..components.charts import render_sparkline
from ..components.icons import render_icon
from ..components.panels import render_empty_state, render_rows
from ..components.votes import render_voter_mark
from .address import PATH
from .state import TransparencyState


class Lines(rx.Component):
    """Draws lines between the elements with `data-node` in its parent, wherever the layout has put them."""

    library = "$/public/transparency.js"
    tag = "Lines"

    lines: rx.Var[tuple[PictureLine, ...]]


def render_reasoning_picture() -> rx.Component:
    """Render the picture, and below it the comparison with the fault that the simulation injected."""
    head = TransparencyState.head
    return rx.el.section(
        rx.cond(
            head.incident != "",
            render_diagram(TransparencyState.picture, f"{PATH}?recording={TransparencyState.name}&tab="),
            render_empty_state("No alert fired in this run, so there was nothing to decide."),
        ),
        rx.el.p(
            rx.cond(head.right, render_icon("circle-check"), render_icon("circle-x")),
            rx.el.span(head.judgement),
            class_name="judgement",
            data_right=head.right,
        ),
        id="picture",
        class_name="panel",
        aria_label="The reasoning, from the alert to the fix",
    )


def render_diagram(shown: PictureView, tabs_href: str) -> rx.Component:
    """Render the steps from the alert to the result. Each node links to `tabs_href` followed by the name of its tab."""
    keys = rx.el.p(
        rx.el.span("supports", data_kind="supports"),
        rx.el.span("contradicts", data_kind="contradicts"),
        class_name="line-keys",
        aria_hidden="true",
    )
    return rx.el.div(
        Lines.create(lines=shown.lines),
        _step("alert", "Alert", _node(shown.alert, tabs_href)),
        _step(
            "evidence",
            "Evidence",
            render_rows(
                shown.evidence,
                lambda node: _evidence(node, tabs_href),
                render_empty_state("No observation pointed to a cause."),
                class_name="nodes",
            ),
            aside=rx.cond(shown.evidence, keys),
        ),
        _step(
            "causes",
            "Possible causes",
            rx.cond(shown.inconclusive.id != "", _node(shown.inconclusive, tabs_href)),
            render_rows(shown.causes, lambda node: _cause(node, tabs_href), ordered=True, class_name="nodes"),
        ),
        rx.cond(shown.model.id != "", _model(shown.model, tabs_href)),
        _step(
            "vote",
            "Vote",
            _node(shown.vote, tabs_href, render_rows(shown.voters, render_voter_mark, class_name="voters")),
        ),
        _step("fix", "Fix and result", _node(shown.fix, tabs_href), _node(shown.result, tabs_href)),
        class_name="diagram",
    )


def _step(name: str, title: str, *nodes: rx.Component, aside: rx.Component | None = None) -> rx.Component:
    return rx.el.div(
        rx.el.div(rx.el.h2(title), aside if aside is not None else rx.fragment(), class_name="step-head"),
        rx.el.div(*nodes, class_name="step-nodes"),
        class_name="diagram-step",
        data_step=name,
    )


def _box(node: PictureNode, *content: rx.Component) -> rx.Component:
    return rx.el.div(*content, class_name="diagram-node", data_node=node.id, data_tone=node.tone)


def _title(node: PictureNode, tabs_href: str) -> rx.Component:
    """Render the link to a node's details. The stylesheet stretches it over the whole node."""
    return rx.el.a(
        node.title, href=f"{tabs_href}{node.tab}#{node.anchor}", class_name="node-title", prevent_scroll_reset=True
    )


def _label(node: PictureNode) -> rx.Component:
    return rx.cond(node.label != "", rx.el.p(node.label, class_name="node-label"))


def _notes(node: PictureNode) -> rx.Component:
    return rx.foreach(node.notes, lambda note: rx.el.p(note, class_name="node-note"))


def _node(node: PictureNode, tabs_href: str, *more: rx.Component) -> rx.Component:
    return _box(node, _label(node), _title(node, tabs_href), _notes(node), *more)


def _evidence(node: EvidenceNode, tabs_href: str) -> rx.Component:
    effects = rx.el.p(
        rx.cond(node.supports != "", render_chip(f"Supports {node.supports}", "supports")),
        rx.cond(node.contradicts != "", render_chip(f"Contradicts {node.contradicts}", "contradicts")),
        rx.cond(node.lowers != "", render_chip(f"Lowers the score of {node.lowers}", "lowers")),
        class_name="node-effects",
        aria_hidden="true",
    )
    return rx.el.li(
        _box(
            node,
            rx.el.div(_label(node), render_sparkline(node.plot), class_name="node-source"),
            _title(node, tabs_href),
            effects,
            rx.el.p(node.effects, class_name="sr-only"),
        )
    )


def _cause(node: CauseNode, tabs_href: str) -> rx.Component:
    probability = rx.el.p(
        rx.el.span(class_name="share-bar", style={"--share": f"{node.probability}"}, aria_hidden="true"),
        rx.el.span(rx.el.small("Score "), rx.el.strong(node.probability_text)),
        class_name="node-probability",
    )
    letter = rx.el.span(class_name="node-letter", data_letter=node.letter, aria_hidden="true")
    return rx.el.li(
        _box(
            node,
            letter,
            _label(node),
            _title(node, tabs_href),
            _notes(node),
            rx.cond(node.probability_text != "", probability),
        )
    )


def _model(node: PictureNode, tabs_href: str) -> rx.Component:
    return rx.el.div(
        _box(
            node,
            rx.el.h2(render_icon("sparkles"), "A language model's second opinion"),
            _title(node, tabs_href),
            _notes(node),
            rx.el.p(render_chip("Recorded", "recorded"), rx.el.span(node.label), class_name="node-note node-origin"),
        ),
        class_name="diagram-model",
    )
