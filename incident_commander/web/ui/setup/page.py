"""Builds the Setup page: the checklist with its progress, how to sign in, and the steps."""

import reflex as rx

from incident_commander.core.health import SETUP_PATH

from ..components.browser import OpenSection
from ..components.commands import render_command
from ..components.dialogs import render_dialog_button
from ..components.icons import render_icon
from ..components.operator import SIGNED_IN
from ..components.polling import render_polling
from ..settings.frame import render_settings_frame
from . import channels, connections, fixes, model, services, team
from .connect import render_system_dialogs
from .parts import IS_ADMIN, STEPS, get_step_status, render_mark
from .state import SetupState

LOOK_SECONDS = 2


def render_setup_page() -> rx.Component:
    steps = rx.el.div(
        rx.el.p(SetupState.trouble, class_name="problem", role="alert"),
        rx.cond(SetupState.ready & ~IS_ADMIN, _sign_in()),
        model.render_model_step(),
        connections.render_alerts_step(),
        team.render_team_step(),
        connections.render_systems_step(),
        fixes.render_fixes_step(),
        class_name="column",
    )
    content = rx.el.div(
        _checklist(),
        steps,
        connections.render_disconnect_prometheus_dialog(),
        channels.render_remove_channel_dialog(),
        model.render_disconnect_dialog(),
        model.render_turn_off_dialog(),
        render_system_dialogs(),
        services.render_correct_service_dialog(),
        rx.cond(
            SetupState.ready,
            rx.el.span(OpenSection.create(otherwise=SetupState.view.next_step), data_ready="", class_name="sr-only"),
        ),
        class_name="console setup",
    )
    looking = render_polling(LOOK_SECONDS, SetupState.look)
    links = (
        rx.el.li(rx.el.a(render_mark(get_step_status(name).state), title, href=f"#{name}"))
        for name, title in STEPS.items()
    )
    return render_settings_frame(SETUP_PATH, content, looking, sections=rx.el.ol(*links, aria_label="Steps"))


def _checklist() -> rx.Component:
    done = SetupState.view.done
    progress = rx.cond(SetupState.ready, f"Steps completed: {done} of {len(STEPS)}.", "Checking each step…")
    return rx.el.div(
        rx.el.h1("Setup"),
        rx.el.p(progress, id="setup-progress", class_name="muted"),
        rx.el.progress(value=done, max=len(STEPS), aria_labelledby="setup-progress"),
        class_name="checklist",
    )


def _sign_in() -> rx.Component:
    return rx.el.section(
        rx.el.h2(render_icon("key-round"), "Sign in as an admin to test and save"),
        rx.cond(
            SIGNED_IN,
            rx.el.p("With your role, you can only view the status of each step. Ask an admin to make changes."),
            rx.fragment(
                rx.el.p("Use an admin account or the operator token, or open the link that this command prints:"),
                render_command(SetupState.program, " sign-in", label="Command that prints a sign-in link"),
                rx.el.div(render_dialog_button("Sign in as an admin", "operator", "primary")),
            ),
        ),
        id="become-admin",
        class_name="panel step",
    )
