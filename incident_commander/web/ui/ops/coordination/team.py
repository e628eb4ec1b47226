"""Renders who leads an incident, who responds and where they meet, and the dialogs that change this."""

import reflex as rx

from incident_commander.core.story.team import LEAD
from incident_commander.incidents.coordination.requests import MAX_CALL_LENGTH, MAX_ROLE_LENGTH
from incident_commander.web.ui.components.icons import render_icon
from incident_commander.web.ui.components.operator import render_text_field
from incident_commander.web.ui.components.panels import render_muted_text

from ..incident.people import IS_OPEN, MAY_RESPOND, render_call_button, render_command_dialog
from ..incident.people_choice import PEOPLE_LIST, render_colleagues_button, render_people_list
from ..state import LiveState

_USUAL_ROLES = (LEAD, "Communications", "Operations", "Scribe")


def render_team_line() -> rx.Component:
    """Render the line under the title. An incident that one person handles has none."""
    shown = LiveState.coordination
    join = rx.el.a(
        render_icon("phone"),
        "Join the call",
        href=shown.call_url,
        title=shown.call_url,
        target="_blank",
        rel="noreferrer",
    )
    call = rx.cond(shown.call_url != "", join, rx.cond(shown.call != "", rx.el.span("Call: ", shown.call)))
    changes = rx.fragment(
        render_colleagues_button("Assign a role", "role", "link-button"),
        rx.cond(shown.call == "", render_call_button("Link to the call", "link-button")),
    )
    return rx.cond(
        shown.team != "", rx.el.p(rx.el.span(shown.team), call, rx.cond(IS_OPEN & MAY_RESPOND, changes), id="team")
    )


def render_team_dialogs() -> rx.Component:
    """Render the dialogs for a role and for the link to the call."""
    return rx.fragment(
        render_people_list(),
        render_command_dialog(
            "role",
            "Assign a role",
            render_text_field("Person", "person", required=True, max_length=300, list=PEOPLE_LIST),
            render_text_field(
                "Role", "role", max_length=MAX_ROLE_LENGTH, list="usual-roles", placeholder=", ".join(_USUAL_ROLES)
            ),
            rx.el.datalist(*(rx.el.option(value=role) for role in _USUAL_ROLES), id="usual-roles"),
            render_muted_text(
                f"The role {LEAD} puts this person in charge. They get a summary of the incident, but are not paged. "
                "To remove a role, leave the field empty."
            ),
            button="Save",
        ),
        render_command_dialog(
            "call",
            "Link to the call",
            render_text_field("Link", "link", max_length=MAX_CALL_LENGTH, placeholder="https://"),
            render_muted_text(
                "It is shown to people who are signed in, and is included in pages and in Slack. Only an https address "
                "becomes a link. To remove it, leave the field empty."
            ),
            button="Save",
        ),
    )
