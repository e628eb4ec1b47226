"""The view in which a viewer starts a demo run with faulty agents and watches the vote."""

import reflex as rx

from incident_commander.core.texts.wording import format_as_label

from ..components.badges import render_chip, render_provenance
from ..components.icons import render_icon
from ..components.panels import (
    render_columns,
    render_empty_state,
    render_event_button,
    render_muted_text,
    render_panel,
    render_rows,
)
from ..components.seed import render_seed_field
from ..components.votes import render_vote_rounds
from .address import PATH, TABS, YOURS, format_tab_label
from .agents import CHOICES, render_agent_fault_fields
from .own_run_state import OwnRunState


def render_own_run() -> rx.Component:
    """Render the form, with the vote next to it."""
    return rx.fragment(
        rx.el.header(
            rx.el.h1("Inject faults in your own run"),
            render_muted_text(
                "Make some agents lie or fail during a simulated incident, and see how that affects the vote. Only "
                "you can see this run. It affects nothing else, and you do not need to sign in."
            ),
            class_name="trial-head",
        ),
        render_columns([_form()], [_vote()]),
    )


def _form() -> rx.Component:
    return render_panel(
        "Faulty agents",
        rx.el.form(
            rx.el.div(
                rx.el.div(
                    rx.el.label("Incident", html_for="own-scenario"),
                    rx.el.select(
                        rx.foreach(OwnRunState.scenarios, lambda card: rx.el.option(card.label, value=card.name)),
                        id="own-scenario",
                        name="scenario",
                        default_value=OwnRunState.scenario,
                        key=f"scenario-{OwnRunState.written_anew}",
                        on_change=OwnRunState.choose,
                        disabled=OwnRunState.running,
                    ),
                ),
                rx.el.div(
                    rx.el.label("Case", html_for="own-seed"),
                    render_seed_field("own", OwnRunState, "Another case"),
                    rx.el.p(OwnRunState.seed_problem, id="own-seed-note", class_name="problem", role="status"),
                ),
                class_name="trial-fields",
            ),
            render_agent_fault_fields(
                OwnRunState.agents,
                [(choice, format_as_label(choice)) for choice in CHOICES],
                OwnRunState.make_fail,
                prefix="own-fault",
                name="fault",
                written_anew=OwnRunState.written_anew,
                disabled=OwnRunState.running,
            ),
            rx.el.p(
                OwnRunState.bears, id="own-bears", class_name="bears", data_beyond=OwnRunState.beyond, role="status"
            ),
            rx.el.div(
                rx.cond(
                    OwnRunState.running,
                    render_event_button("Stop this run", on_click=OwnRunState.cancel),
                    rx.el.button(render_icon("play"), "Run", type="submit", class_name="primary", id="own-run"),
                ),
                render_event_button(
                    "Make all honest",
                    style="quiet-button",
                    on_click=OwnRunState.all_honest,
                    disabled=OwnRunState.running,
                ),
                class_name="trial-buttons",
            ),
            on_submit=OwnRunState.run,
            reset_on_submit=False,
            id="own-form",
            class_name="trial-form",
        ),
        rx.cond(
            OwnRunState.problem != "",
            rx.el.p(
                rx.el.strong("The run did not start or finish. "),
                OwnRunState.problem,
                class_name="problem",
                role="alert",
            ),
        ),
        rx.cond(
            OwnRunState.running,
            rx.el.div(
                rx.el.progress(value=OwnRunState.share, max=100, aria_label="Progress of the run"),
                rx.el.p(OwnRunState.step, role="status", class_name="trial-step"),
                rx.el.ul(rx.foreach(OwnRunState.lines, rx.el.li), class_name="trial-lines"),
                class_name="trial-progress",
            ),
        ),
        name="own",
        aside=render_provenance("simulated", "practice company"),
    )


def _vote() -> rx.Component:
    return render_panel(
        "The vote",
        rx.cond(OwnRunState.ending.there & ~OwnRunState.running, _ending()),
        rx.cond(
            OwnRunState.rounds,
            render_vote_rounds(OwnRunState.rounds),
            rx.cond(
                OwnRunState.running,
                render_empty_state("There are no votes yet. The agents vote after the diagnosis."),
                rx.cond(
                    ~OwnRunState.ending.there,
                    render_empty_state(
                        "Choose faults for some agents and press Run. With one faulty agent, the other four can "
                        "still decide. If two agents vote differently from the others, no action runs."
                    ),
                ),
            ),
        ),
        name="own-vote",
        aside=render_provenance("simulated", "practice company"),
    )


def _ending() -> rx.Component:
    ending = OwnRunState.ending
    return rx.el.div(
        rx.el.p(
            rx.el.strong(ending.scenario, ", case ", ending.seed),
            render_chip(ending.status_text, ending.status, "status"),
            class_name="row-line",
        ),
        render_rows(ending.faults, rx.el.li, rx.el.p("All five agents were honest."), class_name="why"),
        rx.el.p(rx.el.strong(ending.decided), rx.cond(ending.done != "", rx.fragment(". ", ending.done))),
        rx.el.p(rx.el.span(ending.judged, data_right=ending.right), "."),
        rx.el.p(
            "See the details: ",
            *(rx.el.a(format_tab_label(tab), href=f"{PATH}?recording={YOURS}&tab={tab}") for tab in TABS),
            class_name="trial-links",
        ),
        class_name="trial-ending",
        id="own-ending",
        data_status=ending.status,
    )
