"""The AWS AI services, each with its purpose, who did its work in a recorded incident, and the result."""

import reflex as rx

from incident_commander.web.views.recording.contributions import Contribution

from ..components.badges import render_chip
from ..components.panels import render_muted_text, render_panel
from .address import PATH
from .state import TransparencyState


def render_ai_contributions() -> rx.Component:
    """Render each service's result in a few words, with a link to the whole of it."""
    rows = rx.el.ul(rx.foreach(TransparencyState.contributions.services, _render_brief_service))
    return render_panel("AWS AI services", rows, name="contributions", aside=_render_origin())


def render_ai_service_steps() -> rx.Component:
    """Render each service with its purpose, and with what its step found or wrote."""
    rows = rx.el.ul(rx.foreach(TransparencyState.contributions.services, _render_service))
    return render_panel("What each AWS AI service is for", _render_origin(), rows, name="service-steps")


def _render_origin() -> rx.Component:
    """Say who did the work. If no model investigated this incident, link to a recording in which one did."""
    shown, investigated = TransparencyState.contributions, TransparencyState.investigated
    link = rx.el.a("See a model at work", href=f"{PATH}?{investigated.query}&tab={TransparencyState.tab}")
    offers_link = (investigated.name != "") & ~shown.is_investigated
    return rx.el.p(shown.note, " ", rx.cond(offers_link, link), class_name="muted contributions-origin")


def _render_brief_service(row: Contribution) -> rx.Component:
    href = f"{PATH}?recording={TransparencyState.name}&tab=services#{row.anchor}"
    return rx.el.li(
        rx.el.a(row.name, href=href, class_name="contributor", prevent_scroll_reset=True),
        render_chip(row.origin_text, row.origin),
        render_muted_text(row.text),
        data_contributor=row.service,
    )


def _render_service(row: Contribution) -> rx.Component:
    item = rx.el.figure(rx.el.blockquote(row.item), rx.cond(row.source != "", rx.el.figcaption(row.source)))
    origin = rx.cond(row.origin == "local", "Local, not AWS", row.origin_text)
    return rx.el.li(
        rx.el.div(rx.el.h3(row.name), render_muted_text(row.purpose)),
        rx.el.div(render_chip(origin, row.origin)),
        rx.el.div(rx.el.p(rx.el.strong(row.text), " ", row.detail), rx.cond(row.item != "", item)),
        id=row.anchor,
    )
