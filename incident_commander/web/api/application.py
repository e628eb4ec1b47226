"""Builds the API as one FastAPI application, which can be served with or without the web pages."""

from fastapi import Depends, FastAPI
from fastapi_offline import FastAPIOffline

from incident_commander.core.access.identity import Identity
from incident_commander.core.settings import Settings
from incident_commander.incidents.people.permission import Permission
from incident_commander.oncall.routes.editor import RoutesEditor
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from .acknowledge import build_acknowledge_router
from .alerts.grafana_oncall import IntegrationPaths, build_grafana_oncall_router
from .alerts.pagerduty import build_pagerduty_router
from .alerts.routes import build_alerts_router
from .alerts.shortcut import AlertShortcut
from .alerts.sns import build_sns_router
from .alerts.wrong_paths import NearMisses
from .configuration import build_configuration_router
from .connect import build_connect_router
from .controls import build_controls_router
from .demo import build_demo_router
from .guards.accounts import build_accounts_router
from .guards.devices import build_devices_router
from .guards.gate import RequestGate, limit_to_reader
from .guards.headers import SecurityHeaders
from .guards.sender_watch import SenderWatch
from .guards.sessions import build_sessions_router
from .health import build_health_router
from .incidents.action_items import build_action_items_router
from .incidents.approvals import build_approvals_router
from .incidents.assignment import build_assignment_router
from .incidents.coordination import build_coordination_router
from .incidents.declaring import build_declaring_router
from .incidents.learning import build_learning_router
from .incidents.manual import build_manual_router
from .incidents.memory import build_memory_router
from .incidents.people import build_people_router
from .incidents.regrouping import build_regrouping_router
from .incidents.routes import build_incidents_router
from .mcp.route import build_mcp_router
from .monitoring import build_monitoring_router
from .notify import build_notify_router
from .on_call.absences import build_absences_router
from .on_call.cover_links import build_cover_links_router
from .on_call.editing import build_editing_router
from .on_call.overrides import build_overrides_router
from .on_call.schedules import build_schedules_router
from .openapi import OpenApiInThread
from .opsgenie import OpsgeniePaths, opsgenie_alerts_router, opsgenie_heartbeats_router
from .pagerduty_webhook import build_pagerduty_webhook_router
from .problems import map_errors
from .reports.executive import build_executive_router
from .reports.insights import build_insights_router
from .reports.postmortems import build_postmortems_router
from .reports.status_page import build_status_page_router
from .results import build_results_router
from .risks import build_risks_router
from .schema_names import keep_released_schema_names
from .services import ApiServices
from .slack import build_slack_router
from .trial_mode import build_trial_mode_router
from .twilio import build_twilio_router
from .usage import build_usage_router

_ABOUT = """Send alerts, read incidents, and control the response.

Requests that decide or stop something need `Authorization: Bearer TOKEN`: a personal API token, or the operator token
and a name.

All errors have the form `{"error": {"field", "value", "problem", "remedy"}}`."""


def build_api(services: ApiServices) -> FastAPI:
    """Create the application with all routes. The documentation at `/docs` works without internet access."""
    permission = services.permission or Permission(
        Identity(Settings.model_construct(), services.database, services.access)
    )
    gate = RequestGate(permission, services.plugin_endpoints, services.known_senders)
    app = FastAPIOffline(
        title="Incident Commander",
        description=_ABOUT,
        version="1",
        redoc_url=None,
        dependencies=[Depends(gate), Depends(limit_to_reader)],
    )
    map_errors(app)
    keep_released_schema_names(app)
    opsgenie = (opsgenie_alerts_router(services), opsgenie_heartbeats_router(services))
    app.add_middleware(SenderWatch, senders=services.known_senders)  # innermost, because the others copy the scope
    app.add_middleware(OpenApiInThread, api=app)
    app.add_middleware(NearMisses, services=services, gate=gate)
    app.add_middleware(OpsgeniePaths, routers=opsgenie)
    app.add_middleware(IntegrationPaths)
    app.add_middleware(SecurityHeaders)
    shortcut = app.state.alert_shortcut = AlertShortcut(app, services, gate)
    app.add_middleware(shortcut.before)
    for router in (
        build_alerts_router(services),
        build_pagerduty_router(services),
        *opsgenie,
        build_grafana_oncall_router(services),
        build_pagerduty_webhook_router(services),
        build_sns_router(services),
        build_demo_router(services, permission),
        build_incidents_router(services),
        build_assignment_router(services),
        build_declaring_router(services),
        build_people_router(services),
        build_postmortems_router(services.database, lambda: services.operations.status_file),
        build_status_page_router(services.database, lambda: services.operations.status_file),
        build_regrouping_router(services),
        build_action_items_router(services),
        build_coordination_router(services),
        build_approvals_router(services),
        build_slack_router(services),
        build_controls_router(services),
        build_memory_router(services),
        build_learning_router(services),
        build_risks_router(services),
        build_sessions_router(permission.identity),
        build_accounts_router(services, permission.identity),
        build_devices_router(services, permission.identity),
        build_usage_router(services),
        build_results_router(services),
        build_executive_router(services),
        build_insights_router(services),
        build_health_router(services, permission.identity),
        build_monitoring_router(services),
        build_connect_router(services),
    ):
        app.include_router(router)
    if services.notifications is not None:
        app.include_router(build_notify_router(services.notifications))
        app.include_router(build_trial_mode_router(TrialModeSwitch(services.database, services.notifications)))
        app.include_router(build_acknowledge_router(services, services.notifications, permission))
        app.include_router(build_twilio_router(services.database, services.notifications))
    if services.manual is not None:
        app.include_router(build_manual_router(services, services.manual))
    if services.overrides is not None and services.notifications is not None:
        settings = permission.identity.settings
        server = settings.backend_url.rstrip("/") or settings.resolved_public_url()
        app.include_router(build_schedules_router(services.database, services.notifications, server))
        app.include_router(build_overrides_router(services.overrides))
        app.include_router(build_absences_router(services.operations))
        app.include_router(build_cover_links_router(services.operations))
        app.include_router(build_editing_router(RoutesEditor(services.database, services.notifications)))
    if services.configuration is not None:
        app.include_router(build_configuration_router(services.configuration))
    if services.assistance is not None:
        app.include_router(build_mcp_router(services.assistance, permission))
    return app


def prepare_routes(app: FastAPI) -> None:
    """Make FastAPI build all routes now. Otherwise, the first requests would hold up paging for half a second."""
    unknown = {"type": "http", "method": "GET", "path": "/no such path", "root_path": "", "headers": []}
    for route in app.routes:
        route.matches(dict(unknown))
