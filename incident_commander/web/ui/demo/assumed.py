"""The form with all assumptions of a run and their sources."""

import reflex as rx
from reflex.event import EventSpec

from ..components.badges import render_chip
from ..components.panels import render_event_button, render_folded_panel, render_muted_text
from .assumptions import INCIDENTS, REVENUE, AssumptionRow, OwnFigure
from .sizes import SizeOption
from .state import DemoState


def render_own_figures() -> rx.Component:
    """Render the sizes of company, and the fields for the viewer's own revenue and number of incidents."""
    return rx.el.div(
        rx.el.fieldset(
            rx.el.legend("Company size and assumed revenue per hour"),
            rx.el.div(rx.foreach(DemoState.company.sizes, _size), class_name="demo-sizes"),
        ),
        _own_field(REVENUE, "Your revenue per hour (USD)", "such as 50,000", DemoState.revenue),
        _own_field(INCIDENTS, "Your incidents per year", "such as 12", DemoState.incidents),
        class_name="demo-own",
    )


def render_assumptions_form() -> rx.Component:
    """Render the assumptions form. Price changes apply immediately. Other changes apply to the next run."""
    return render_folded_panel(
        "Assumptions",
        render_muted_text(
            "Price changes apply immediately. If you change one of the engineer's response times, run the simulation "
            "again. If you do not enter the cost of failed and slow requests, it is calculated from the revenue."
        ),
        rx.el.h3("Prices"),
        _fields("price"),
        rx.el.h3("The engineer on call"),
        _fields("human"),
        rx.el.details(
            rx.el.summary("Assumptions that cannot be changed"),
            _fields("other"),
            class_name="demo-others",
        ),
        rx.el.div(
            rx.cond(
                DemoState.untried > 0,
                render_event_button("Run again with these", on_click=DemoState.run_again, disabled=DemoState.running),
            ),
            render_event_button("Reset all", on_click=DemoState.assume_as_shipped, disabled=DemoState.edited == 0),
            rx.el.p(
                rx.cond(
                    DemoState.running,
                    rx.el.span("Running: ", DemoState.step),
                ),
                rx.cond(
                    (DemoState.untried > 0) & ~DemoState.running,
                    rx.el.span(
                        "The results shown do not yet include ",
                        rx.cond(DemoState.untried == 1, "one", DemoState.untried),
                        " of your changes.",
                    ),
                ),
                role="status",
                class_name="muted",
                id="untried",
            ),
            class_name="demo-controls",
        ),
        name="assumptions",
        note="Change the prices and the engineer's times.",
    )


def _size(size: SizeOption) -> rx.Component:
    return rx.el.button(
        rx.el.strong(size.name),
        " ",
        rx.el.span(size.revenue),
        type="button",
        aria_pressed=rx.cond(size.chosen, "true", "false"),
        on_click=DemoState.choose_size(size.name),
    )


def _own_field(name: str, label: str, example: str, figure: OwnFigure) -> rx.Component:
    return rx.el.div(
        rx.el.label(label, html_for=f"own-{name}"),
        rx.el.input(
            id=f"own-{name}",
            input_mode="decimal",
            auto_complete="off",
            max_length=40,
            placeholder=example,
            default_value=figure.value,
            on_change=_assume(name),
            disabled=DemoState.scenario == "",
            aria_invalid=figure.problem != "",
            aria_describedby=f"own-{name}-note",
            key=f"{name}-{DemoState.written_anew}",
        ),
        rx.el.p(figure.problem, id=f"own-{name}-note", class_name="demo-note problem", role="status"),
    )


def _fields(group: str) -> rx.Component:
    return rx.el.ul(
        rx.foreach(DemoState.assumptions, lambda row: rx.cond(row.group == group, _field(row))),
        class_name="demo-fields",
    )


def _field(row: AssumptionRow) -> rx.Component:
    field, note = f"assume-{row.name}", f"assume-{row.name}-note"
    return rx.el.li(
        rx.el.label(row.label, html_for=field),
        rx.el.div(
            rx.el.input(
                id=field,
                input_mode="decimal",
                auto_complete="off",
                max_length=40,
                default_value=row.value,
                read_only=row.group == "other",
                on_change=_assume(row.name),
                aria_invalid=row.problem != "",
                aria_describedby=note,
                key=f"{row.name}-{row.shipped}-{DemoState.written_anew}",
            ),
            rx.el.span(row.unit),
            rx.cond(
                row.yours,
                rx.fragment(
                    render_chip("your assumption", "yours", "chip"),
                    rx.el.span("default: ", row.shipped, class_name="muted"),
                ),
            ),
            class_name="demo-field",
        ),
        rx.el.p(
            rx.cond(
                row.problem != "",
                rx.el.span(row.problem, " ", row.value, " is still used.", class_name="problem"),
                row.source,
            ),
            id=note,
            class_name="demo-note",
        ),
        data_name=row.name,
    )


def _assume(name: str) -> EventSpec:
    return lambda written: DemoState.assume(name, written)  # type: ignore[return-value]
