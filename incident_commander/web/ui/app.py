"""Builds the Reflex app with all pages."""

from collections.abc import Callable

import reflex as rx
from reflex.event import EventCallback
from starlette.applications import Starlette
from starlette.types import ASGIApp

from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.health import SETUP_PATH
from incident_commander.core.settings import Settings

from ..views.pages.address import INCIDENTS, PATHS
from ..views.pages.moved import MOVED
from .account.channels_state import ChannelsState
from .account.checklist import ChecklistState
from .account.page import render_account_page
from .account.phone import PhoneState
from .account.state import AccountState
from .components.chrome import THEME_SCRIPT
from .demo import state as demo_state
from .demo.page import render_demo_page
from .gate import EventGate, review_viewers
from .hosting.app import HostedApp
from .hosting.links import build_asset_url
from .insights.page import render_insights_page
from .landing.page import render_landing_page
from .landing.state import LandingState
from .on_call import state as on_call_state
from .on_call.page import render_on_call_page
from .operator import OperatorState
from .ops.frame import render_moved_page
from .ops.incident.approvers_state import ApproversState
from .ops.incident.ask_state import AskState
from .ops.incident.file_diffs import DiffsState
from .ops.incident.page import render_incident_page
from .ops.page import render_dashboard_page
from .ops.silences import render_silences_page
from .ops.state import LIVE_STATE, OpsState
from .reflex_internals import ReflexSockets, allow_socket_origins, build_error_boundary_wraps
from .settings.page import render_settings_page
from .settings.scenarios import render_scenarios_page
from .settings.system import render_system_page
from .setup.page import render_setup_page
from .setup.state import SetupState
from .transparency import address as transparency_address
from .transparency.live_faults_state import LiveFaultsState
from .transparency.own_run_state import OwnRunState
from .transparency.page import render_transparency_page
from .transparency.real_incidents import RealIncidentsState
from .transparency.state import TransparencyState
from .transparency.what_if_state import WhatIfState


def create_reflex_app(
    api: Starlette, settings: Settings | None = None, shortcut: Callable[[ASGIApp], ASGIApp] | None = None
) -> HostedApp:
    """Create the Reflex app with all pages, and serve `api` on the same port.

    The `shortcut` middleware runs before Reflex's own.
    """
    app = HostedApp(
        api_transformer=api,
        stylesheets=[
            "/tokens.css",
            "/console.css",
            "/incidents.css",
            "/incident-list.css",
            "/controls.css",
            "/dashboard.css",
            "/situation.css",
            "/command-menu.css",
            "/landing.css",
            "/incident.css",
            "/overview.css",
            "/written-fix.css",
            "/investigate.css",
            "/on-call.css",
            "/settings.css",
            "/allowed-fixes.css",
            "/setup.css",
            "/drill.css",
            "/memory.css",
            "/ai.css",
            "/model.css",
            "/ask.css",
            "/charts.css",
            "/risks.css",
            "/results.css",
            "/demo.css",
            "/practice.css",
            "/transparency.css",
            "/transparency-picture.css",
            "/why.css",
            "/postmortem.css",
        ],
        html_lang="en",
        head_components=[
            rx.el.script(THEME_SCRIPT),
            rx.el.link(rel="icon", href=build_asset_url("/favicon.svg"), type="image/svg+xml"),
            rx.el.link(rel="apple-touch-icon", href=build_asset_url("/icon-192.png")),
            # A sign-in proxy needs its cookie, which browsers do not send for a manifest by default.
            rx.el.link(rel="manifest", href=build_asset_url("/manifest.webmanifest"), cross_origin="use-credentials"),
        ],
        app_wraps=build_error_boundary_wraps(),
        toaster=None,
    )
    allow_socket_origins(app, None)  # its own origin only, until the app is wrapped in BehindProxy
    app.settings, app.shortcut = settings or Settings(), shortcut
    app.add_middleware(EventGate())
    app.register_lifespan_task(review_viewers)
    bar: list[EventCallback[()]] = [OperatorState.resume, OpsState.enter]
    app.add_page(
        render_landing_page,
        route="/",
        title="Incident Commander",
        description="From alert to verified fix: diagnosed with evidence, approved by you, and checked afterwards.",
        on_load=[*bar, LandingState.enter],
    )
    app.add_page(
        render_demo_page,
        route=demo_state.PATH,
        title="Demo · Incident Commander",
        description="What an incident would have cost, and what is saved: simulated runs, compared with an engineer's.",
        on_load=[*bar, demo_state.DemoState.enter],
    )
    for build, route, title in (
        (render_dashboard_page, PATHS["list"], "Operations"),
        (render_incident_page, f"{INCIDENTS}[incident_id]", "Incident"),
        (render_silences_page, PATHS["silences"], "Silences"),
        (render_insights_page, PATHS["insights"], "Insights"),
        (render_settings_page, PATHS["settings"], "Settings"),
        (render_scenarios_page, PATHS["practice"], "Demo scenarios"),
        (render_system_page, PATHS["system"], "System health"),
    ):
        on_load = (
            [*bar, ApproversState.look, DiffsState.look, AskState.look] if build is render_incident_page else [*bar]
        )
        app.add_page(
            build, route=route, title=f"{title} · Incident Commander", description="Incidents, live.", on_load=on_load
        )
    for route in MOVED:
        app.add_page(render_moved_page, route=route, title="Incident Commander", on_load=[*bar])
    app.add_page(
        render_on_call_page,
        route=on_call_state.PATH,
        title="On call · Incident Commander",
        on_load=[*bar, on_call_state.OnCallState.look],
    )
    app.add_page(
        render_setup_page,
        route=SETUP_PATH,
        title="Setup · Incident Commander",
        on_load=[
            *bar,
            SetupState.enter,
            SetupState.look,
            on_call_state.OnCallState.look,
            PhoneState.hide_code,
            ChannelsState.enter,
        ],
    )
    app.add_page(
        render_account_page,
        route=ACCOUNT_PATH,
        title="Account · Incident Commander",
        on_load=[*bar, PhoneState.hide_code, AccountState.enter, ChannelsState.enter, ChecklistState.look],
    )
    app.add_page(
        render_transparency_page,
        route=transparency_address.PATH,
        title="Transparency · Incident Commander",
        description="Recorded responses: every claim with its evidence, every vote with its reason, all verifiable.",
        on_load=[
            *bar,
            TransparencyState.enter,
            RealIncidentsState.enter,
            OwnRunState.enter,
            LiveFaultsState.look,
            WhatIfState.enter,
        ],
    )
    return app


def create_live_sockets(app: rx.App) -> ReflexSockets:
    """Return the websockets that carry the live updates of /ops to the app's viewers."""
    return ReflexSockets(app, LIVE_STATE)
