"""The agents' cards, and the statistics of their runs."""

import reflex as rx

from incident_commander.core.fixes.ballot import AgentName
from incident_commander.web.views.board import AgentRow
from incident_commander.web.views.dashboard.cards import AgentCard, IncidentLink
from incident_commander.web.views.pages.address import INCIDENTS

from ..components.badges import render_chip
from ..components.icons import render_icon
from ..components.panels import render_muted_text, render_panel, render_rows, render_scrollable, render_table
from ..ops.state import LiveState
from ..reflex_internals import create_row_list_var
from .reset import render_reset_button

_LOOKS: dict[AgentName, tuple[str, str]] = {
    "detection": ("radar", "Detect"),
    "diagnosis": ("stethoscope", "Diagnose"),
    "prediction": ("trending-up", "Predict"),
    "resolution": ("wrench", "Fix"),
    "verification": ("shield-check", "Verify"),
    "communication": ("megaphone", "Notify"),
}
"""Each agent's icon, and its short name for phones."""


def render_agent_cards(*below: rx.Component) -> rx.Component:
    """Render the six cards, in the order in which the agents work, and the components `below` them."""
    return render_panel(
        "Agents",
        rx.el.ol(rx.foreach(create_row_list_var(LiveState.cards), _card), class_name="agent-cards"),
        *below,
        name="agents",
        aside=rx.fragment(_link(LiveState.followed), render_reset_button()),
    )


def render_agents_tab() -> rx.Component:
    """Render the cards, with the speed and reliability of each agent."""
    numbers = (rx.el.th(name, scope="col", class_name="number") for name in ("Runs", "Failed", "Median", "p95"))
    return rx.fragment(
        render_agent_cards(),
        render_panel(
            "Recent runs",
            render_muted_text(
                "Five of the six agents vote. The verification agent does not vote, because it checks whether the "
                "chosen fix worked. The table shows their recent work on ",
                rx.cond(LiveState.only_demo, "demo incidents.", "real incidents."),
            ),
            render_scrollable(
                render_table(("Agent", "Job", "Votes", *numbers), LiveState.agents, _run), panel_name="agent-runs"
            ),
            name="agent-runs",
        ),
    )


def agent_icon(name: str) -> rx.Component:
    icons = ((agent, render_icon(sign)) for agent, (sign, _) in _LOOKS.items())
    return rx.el.span(rx.match(name, *icons, rx.fragment()), class_name="agent-icon")


def render_agent_name(name: str) -> rx.Component:
    """Render an agent's name, and a short name that is shown instead when there is not enough room."""
    short = rx.match(name, *((agent, word) for agent, (_, word) in _LOOKS.items()), "")
    return rx.fragment(
        rx.el.span(name, class_name="agent-name"), rx.el.span(short, class_name="agent-short", aria_hidden="true")
    )


def render_other_incident(incident: IncidentLink) -> rx.Component:
    """Render a link to an incident, unless it is the one that the panel's heading names."""
    return rx.cond(incident.id != LiveState.followed.id, _link(incident))


def _link(incident: IncidentLink) -> rx.Component:
    link = rx.el.p(
        rx.cond(incident.practice, render_chip("Demo", "simulated", "clock")),
        rx.el.a(incident.title, href=f"{INCIDENTS}{incident.id}", title=incident.title),
        class_name="incident-link",
    )
    return rx.cond(incident.id != "", link)


def _card(card: AgentCard) -> rx.Component:
    return rx.el.li(
        rx.el.div(
            agent_icon(card.name),
            rx.el.h3(render_agent_name(card.name)),
            rx.el.p(
                rx.el.span(card.state_text, class_name="agent-status"),
                rx.cond(card.confidence != "", rx.el.span(card.confidence, class_name="confidence")),
                rx.cond(card.faulty, rx.el.span("Fault injected", class_name="agent-fault")),
            ),
            class_name="agent-head",
        ),
        rx.el.div(
            render_other_incident(card.incident),
            rx.el.p(
                rx.cond(card.by_model, rx.el.mark("From the model")),
                card.finding,
                rx.cond(card.setup != "", rx.el.a("Set up ", card.setup, href=f"/ops/setup#{card.setup}")),
                title=card.finding,
                data_of=card.name,
                class_name="agent-finding",
            ),
            render_rows(card.steps, lambda step: rx.el.li(step, title=step), ordered=True, class_name="agent-steps"),
            class_name="agent-body",
        ),
        data_agent=card.name,
        data_state=card.state,
        data_practice=card.incident.practice,
        data_shown=card.shown,
        data_faulty=card.faulty,
        key=card.name,
    )


def _run(row: AgentRow) -> rx.Component:
    return rx.el.tr(
        rx.el.th(row.label, scope="row"),
        rx.el.td(row.work),
        rx.el.td(rx.cond(row.votes, "Yes", "No")),
        rx.el.td(rx.cond(row.votes, f"{row.runs}", "Not timed"), class_name="number"),
        rx.el.td(rx.cond(row.votes, f"{row.failures}", ""), class_name="number", data_bad=row.failures > 0),
        rx.el.td(rx.cond(row.votes, row.p50_text, ""), class_name="number"),
        rx.el.td(rx.cond(row.votes, row.p95_text, ""), class_name="number"),
    )
