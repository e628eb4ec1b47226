"""Builds the API as one FastAPI application, which can be served with or without the web pages."""

from fastapi import Depends, FastAPI
from fastapi_offline import FastAPIOffline

from incident_commander.core.access.identity import Identity
from incident_commander.core.settings import Settings
from incident_commander.incidents.people.permission import Permission
from incident_commander.oncall.routes.editor import RoutesEditor
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..views.reports.status.file import load_status_file
from .acknowledge import acknowledge_router
from .alerts.pagerduty import pagerduty_router
from .alerts.routes import alerts_router
from .alerts.shortcut import AlertShortcut
from .alerts.sns import sns_router
from .alerts.wrong_paths import NearMisses
from .controls import controls_router
from .guards.accounts import accounts_router
from .guards.devices import devices_router
from .guards.gate import RequestGate, limit_to_reader
from .guards.headers import SecurityHeaders
from .guards.sessions import sessions_router
from .health import health_router
from .incidents.action_items import action_items_router
from .incidents.approvals import approvals_router
from .incidents.assignment import taking_router
from .incidents.declaring import declaring_router
from .incidents.learning import learning_router
from .incidents.manual import manual_router
from .incidents.memory import memory_router
from .incidents.people import people_router
from .incidents.regrouping import regrouping_router
from .incidents.routes import incidents_router
from .mcp.route import mcp_router
from .notify import notify_router
from .on_call.absences import absences_router
from .on_call.cover_links import cover_links_router
from .on_call.editing import editing_router
from .on_call.overrides import overrides_router
from .on_call.schedules import schedules_router
from .opsgenie import OpsgeniePaths, opsgenie_alerts_router, opsgenie_heartbeats_router
from .pagerduty_webhook import pagerduty_webhook_router
from .practice import practice_router
from .probes import probes_router
from .problems import map_errors
from .reports.executive import executive_router
from .reports.postmortems import postmortems_router
from .reports.status_page import status_page_router
from .results import results_router
from .risks import risks_router
from .services import ApiServices
from .slack import slack_router
from .trial_mode import trial_mode_router
from .twilio import twilio_router
from .usage import usage_router

_ABOUT = """Send alerts, read incidents, and control the response.

Requests that decide or stop something need `Authorization: Bearer TOKEN`: a personal API token, or the operator token
and a name.

All errors have the form `{"error": {"field", "value", "problem", "remedy"}}`."""


def build_api(services: ApiServices) -> FastAPI:
    """Create the application with all routes. The documentation at `/docs` works without internet access."""
    permission = services.permission or Permission(
        Identity(Settings.model_construct(), services.database, services.access)
    )
    gate = RequestGate(permission, services.plugin_endpoints)
    status = load_status_file(permission.identity.settings.status_file)
    app = FastAPIOffline(
        title="Incident Commander",
        description=_ABOUT,
        version="1",
        redoc_url=None,
        dependencies=[Depends(gate), Depends(limit_to_reader)],
    )
    map_errors(app)
    opsgenie = (opsgenie_alerts_router(services), opsgenie_heartbeats_router(services))
    app.add_middleware(NearMisses, services=services, gate=gate)
    app.add_middleware(OpsgeniePaths, routers=opsgenie)
    app.add_middleware(SecurityHeaders)
    shortcut = app.state.alert_shortcut = AlertShortcut(app, services, gate)
    app.add_middleware(shortcut.before)
    for router in (
        alerts_router(services),
        pagerduty_router(services),
        *opsgenie,
        pagerduty_webhook_router(services),
        sns_router(services),
        practice_router(services, permission),
        incidents_router(services),
        taking_router(services),
        declaring_router(services),
        people_router(services),
        postmortems_router(services.database, status),
        status_page_router(services.database, status),
        regrouping_router(services),
        action_items_router(services),
        approvals_router(services),
        slack_router(services),
        controls_router(services),
        memory_router(services),
        learning_router(services),
        risks_router(services),
        sessions_router(permission.identity),
        accounts_router(services, permission.identity),
        devices_router(services, permission.identity),
        usage_router(services),
        results_router(services),
        executive_router(services),
        health_router(services, permission.identity),
        probes_router(services),
    ):
        app.include_router(router)
    if services.notifications is not None:
        app.include_router(notify_router(services.notifications))
        app.include_router(trial_mode_router(TrialModeSwitch(services.database, services.notifications)))
        app.include_router(acknowledge_router(services, services.notifications, permission))
        app.include_router(twilio_router(services.database, services.notifications))
    if services.manual is not None:
        app.include_router(manual_router(services, services.manual))
    if services.overrides is not None and services.notifications is not None:
        settings = permission.identity.settings
        server = settings.backend_url.rstrip("/") or settings.resolved_public_url()
        app.include_router(schedules_router(services.database, services.notifications, server))
        app.include_router(overrides_router(services.overrides))
        app.include_router(absences_router(services.operations))
        app.include_router(cover_links_router(services.operations))
        app.include_router(editing_router(RoutesEditor(services.database, services.notifications)))
    if services.assistance is not None:
        app.include_router(mcp_router(services.assistance, permission))
    return app


def prepare_routes(app: FastAPI) -> None:
    """Make FastAPI build all routes now. Otherwise, the first requests would hold up paging for half a second."""
    unknown = {"type": "http", "method": "GET", "path": "/no such path", "root_path": "", "headers": []}
    for route in app.routes:
        route.matches(dict(unknown))
