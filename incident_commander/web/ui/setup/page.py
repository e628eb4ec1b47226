"""Builds the Setup page: the checklist with its progress, how to sign in, and the steps."""

import reflex as rx

from incident_commander.core.health import SETUP_PATH
from incident_commander.web.views.setup.checklist import REQUIRED

from ..components.browser import Every, OpenSection
from ..components.chrome import page
from ..components.commands import command
from ..components.dialogs import opener
from ..components.icons import icon
from ..components.operator import SIGNED_IN
from ..components.panels import expandable
from ..ops.connection import connection
from . import connections, files, model, services
from .parts import IS_ADMIN, STEPS, mark
from .state import SetupState

LOOK_SECONDS = 2


def setup() -> rx.Component:
    steps = rx.el.div(
        rx.el.p(SetupState.trouble, class_name="problem", role="alert"),
        rx.cond(SetupState.access_warning != "", _access_warning()),
        rx.cond(SetupState.ready & ~IS_ADMIN, _sign_in()),
        connections.alerts(),
        connections.metrics(),
        model.model(),
        connections.notifications(),
        services.services(),
        files.infrastructure(),
        files.actions(),
        class_name="column",
    )
    content = rx.el.div(
        _checklist(),
        steps,
        connections.dialogs(),
        model.disconnect_dialog(),
        services.correction_dialog(),
        rx.cond(
            SetupState.ready,
            rx.el.span(OpenSection.create(otherwise=SetupState.view.next_step), data_ready="", class_name="sr-only"),
        ),
        class_name="console setup",
    )
    # `temporal` drops the event while the server is away, so that none pile up.
    looking = Every.create(seconds=LOOK_SECONDS, on_tick=SetupState.look.temporal)  # type: ignore[attr-defined]
    return page(content, looking, current=SETUP_PATH, status=connection())


def _checklist() -> rx.Component:
    done = SetupState.view.done
    progress = rx.cond(SetupState.ready, f"Required steps completed: {done} of {len(REQUIRED)}.", "Checking each step…")
    return rx.el.div(
        rx.el.h1("Setup"),
        rx.el.p(progress, id="setup-progress", class_name="muted"),
        rx.el.progress(value=done, max=len(REQUIRED), aria_labelledby="setup-progress"),
        rx.el.nav(*(rx.el.a(mark(name), title, href=f"#{name}") for name, title in STEPS.items()), aria_label="Steps"),
        class_name="checklist",
    )


def _access_warning() -> rx.Component:
    warning = rx.el.p(SetupState.access_warning)
    return rx.el.div(icon("triangle-alert"), warning, id="access-warning", class_name="callout", data_tone="warn")


def _sign_in() -> rx.Component:
    created = rx.fragment(
        rx.el.p(
            "Look for the line ",
            rx.el.code("Operator token:"),
            " in the terminal in which you first started the server. Sign in with your name and that token.",
        ),
        expandable(
            "I cannot find the token",
            rx.el.p("Run this in the folder in which the server runs. The new token replaces the old one."),
            command(SetupState.program, " operator-token --new", label="Command that creates a new operator token"),
        ),
    )
    configured = rx.el.p(
        "Sign in with an admin account, or with your name and the value of ", SetupState.token_origin, " of the server."
    )
    return rx.el.section(
        rx.el.h2(icon("key-round"), "Sign in as an admin to test and save"),
        rx.cond(
            SIGNED_IN,
            rx.el.p("With your role, you can only view the status of each step. Ask an admin to make changes."),
            rx.fragment(
                rx.cond(SetupState.token_origin != "", configured, created),
                rx.el.div(opener("Sign in as an admin", "operator", "primary")),
            ),
        ),
        id="become-admin",
        class_name="panel step",
    )
