"""Renders a model's steps as they happen, and the citation that the address opens."""

import reflex as rx

from incident_commander.web.ui.components.model_trace import render_cited_lines, render_model_zone_note
from incident_commander.web.ui.components.panels import render_expandable, render_muted_text, render_panel
from incident_commander.web.views.model.steps import StepLine

from ..state import LiveState

_MAX_SHOWN_STEPS = 3
"""The number of steps that are shown at once. `.model-steps` in model.css reserves the same number of lines."""


def render_latest_steps() -> rx.Component:
    """Render the newest steps. The list has a fixed height, so that a new step does not move the page."""
    steps = rx.foreach(LiveState.model_work.steps[-_MAX_SHOWN_STEPS:], _step)
    return rx.el.div(
        rx.el.ol(steps, class_name="model-steps latest"), role="log", aria_label="The model's latest steps"
    )


def render_model_progress() -> rx.Component:
    """Render the model's progress or conclusion, with its steps and citations. Render nothing without a model."""
    work = LiveState.model_work
    everything = render_expandable(
        rx.cond(work.cited, "Show all steps and the cited lines", "Show all steps"),
        rx.el.ol(rx.foreach(work.steps, _step), class_name="model-steps"),
        render_cited_lines(work.cited),
        rx.cond(work.cited, render_model_zone_note()),
    )
    shown = render_panel(
        "Investigation by the model",
        rx.el.p(work.status, class_name="model-status", data_running=work.running),
        render_latest_steps(),
        everything,
        name="model-at-work",
        aside=rx.el.span("Not verified", class_name="muted"),
    )
    return rx.cond(work.status != "", shown)


def render_item_citation(item: str) -> rx.Component:
    """Render the citation that the address names, if it is about the item with this ID."""
    return rx.cond(LiveState.citation.item == item, _citation())


def render_standalone_citation() -> rx.Component:
    """Render the citation that the address names if no item shows it, or say that it was not found."""
    opened = LiveState.citation
    line = render_panel(
        "Citation", _citation(), render_muted_text("No plot or log pattern is stored for this line."), name="citation"
    )
    unknown = render_muted_text("The linked citation does not exist, or it is about a service that you cannot read.")
    return rx.fragment(
        rx.cond((opened.line != "") & (opened.item == ""), line),
        rx.cond(opened.is_unknown, render_panel("Citation", unknown, name="citation")),
    )


def _citation() -> rx.Component:
    opened = LiveState.citation
    caption = rx.el.figcaption(rx.el.strong("The model cited this line. "), opened.source, ".")
    return rx.el.figure(caption, rx.el.code(opened.line), render_model_zone_note(), class_name="opened-citation")


def _step(step: StepLine) -> rx.Component:
    found = rx.cond(step.found != "", rx.el.span(step.found, class_name="muted"))
    return rx.el.li(rx.el.span(step.text, title=step.text), " ", found, data_kind=step.kind, key=step.number)
