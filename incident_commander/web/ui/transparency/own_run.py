"""The view in which a viewer starts a practice run with faulty agents and watches the vote."""

import reflex as rx

from incident_commander.core.texts.wording import sentence

from ..components.badges import chip, provenance
from ..components.icons import icon
from ..components.panels import columns, empty, event_button, muted, panel, rows
from ..components.seed import seed_field
from ..demo.state import ScenarioCard
from .address import PATH, TABS, YOURS, tab_label
from .agents import CHOICES, agent_fields
from .own_run_state import OwnRunState
from .rounds import rounds


def own_run() -> rx.Component:
    """Render the form, with the vote next to it."""
    return rx.fragment(
        rx.el.header(
            rx.el.h1("Inject faults in your own run"),
            muted(
                "Make some agents lie or fail during a simulated incident, and see how that affects the vote. Only "
                "you can see this run. It affects nothing else, and you do not need to sign in."
            ),
            class_name="trial-head",
        ),
        columns([_form()], [_vote()]),
    )


def _form() -> rx.Component:
    return panel(
        "Faulty agents",
        rx.el.form(
            rx.el.div(
                rx.el.div(
                    rx.el.label("Incident", html_for="own-scenario"),
                    rx.el.select(
                        rx.foreach(OwnRunState.scenarios, _scenario),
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
                    seed_field("own", OwnRunState, "Another case"),
                    rx.el.p(OwnRunState.seed_problem, id="own-seed-note", class_name="problem", role="status"),
                ),
                class_name="trial-fields",
            ),
            agent_fields(
                OwnRunState.agents,
                [(choice, sentence(choice)) for choice in CHOICES],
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
                    event_button("Stop this run", on_click=OwnRunState.cancel),
                    rx.el.button(icon("play"), "Run", type="submit", class_name="primary", id="own-run"),
                ),
                event_button(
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
        aside=provenance("simulated", "practice company"),
    )


def _scenario(card: ScenarioCard) -> rx.Component:
    return rx.el.option(card.label, value=card.name)


def _vote() -> rx.Component:
    return panel(
        "The vote",
        rx.cond(OwnRunState.ending.there & ~OwnRunState.running, _ending()),
        rx.cond(
            OwnRunState.rounds,
            rounds(OwnRunState.rounds),
            rx.cond(
                OwnRunState.running,
                empty("There are no votes yet. The agents vote after the diagnosis."),
                rx.cond(
                    ~OwnRunState.ending.there,
                    empty(
                        "Choose faults for some agents and press Run. With one faulty agent, the other four can "
                        "still decide. If two agents vote differently from the others, no action runs."
                    ),
                ),
            ),
        ),
        name="own-vote",
        aside=provenance("simulated", "practice company"),
    )


def _ending() -> rx.Component:
    ending = OwnRunState.ending
    return rx.el.div(
        rx.el.p(
            rx.el.strong(ending.scenario, ", case ", ending.seed),
            chip(ending.status_text, ending.status, "status"),
            class_name="row-line",
        ),
        rows(ending.faults, rx.el.li, rx.el.p("All five agents were honest."), class_name="why"),
        rx.el.p(rx.el.strong(ending.decided), rx.cond(ending.done != "", rx.fragment(". ", ending.done))),
        rx.el.p(rx.el.span(ending.judged, data_right=ending.right), "."),
        rx.el.p(
            "See the details: ",
            *(rx.el.a(tab_label(tab), href=f"{PATH}?recording={YOURS}&tab={tab}") for tab in TABS),
            class_name="trial-links",
        ),
        class_name="trial-ending",
        id="own-ending",
        data_status=ending.status,
    )
