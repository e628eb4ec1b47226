"""Badge components. Every badge has a text label, so it never relies on colour alone."""

import reflex as rx

from .panels import render_empty_state, render_panel

__all__ = ["render_chip", "render_empty_state", "render_panel", "render_provenance"]

_SOURCE_LABELS = {"practice company": "demo company", "ledger": "audit log"}
"""What pages call the sources whose stored names are our own terms."""


def render_chip(
    text: rx.Var[str] | str, state: rx.Var[str] | str = "", kind: str = "chip", title: str = ""
) -> rx.Component:
    """Render a badge with a short label. The stylesheet sets the colour based on `state`."""
    return rx.el.span(text, class_name=kind, data_state=state, title=title)


def render_provenance(kind: rx.Var[str] | str, source: str) -> rx.Component:
    """Render a badge that shows where a figure comes from, given the kind of provenance and the source."""
    shown = rx.match(source, *_SOURCE_LABELS.items(), source)
    return rx.el.span(
        rx.el.span(kind, class_name="provenance-kind"),
        rx.cond(source != "", rx.el.span(shown, class_name="provenance-source")),
        rx.cond(
            rx.Var.create(source).to(str).startswith("loopback"),
            rx.el.span("stand-in, not AWS", class_name="provenance-stand-in"),
        ),
        class_name="provenance",
        data_kind=kind,
    )


def render_source_note(kind: rx.Var[str] | str, source: str, text: str) -> rx.Component:
    """Render the origin of a panel's figures, with an explanation."""
    return rx.el.p(render_provenance(kind, source), rx.el.span(text), class_name="row-meta")
