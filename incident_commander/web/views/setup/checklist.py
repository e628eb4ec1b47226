"""The checklist of the Setup page: the status of each step, and where each setting is configured."""

import asyncio
from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.configuration.origins import describe_setting_origin
from incident_commander.core.health import HealthRow
from incident_commander.core.incident import TEST_SOURCE
from incident_commander.core.settings import Settings
from incident_commander.core.texts import wording as text
from incident_commander.oncall.health import LOST_ALERTS_TOPIC
from incident_commander.oncall.health import NAME as NOTIFICATIONS
from incident_commander.telemetry.source import NOT_ASKED
from incident_commander.web.setup.checks import build_gap_health_row, build_source_health_rows
from incident_commander.web.setup.corrections import list_unconfirmed_claims
from incident_commander.web.setup.coverage import HOW_TO_ADD_SERVICES, UNREADABLE

from ...setup.saved import SAVED_CHANNELS, SAVED_PROMETHEUS
from ..on_call.overview import parse_channel_service
from ..operations import Operations
from .fixes import build_fixes_step
from .model import ModelView, build_model_step_view
from .senders import build_senders_step
from .step import ChecklistStep, Configured, State
from .systems import SystemKind, build_systems_step, list_system_kinds
from .team import build_team_step

STEP_NAMES = ("alerts", "team", "systems", "fixes")
_MAX_FAILURES = 3
"""How many failed readings the services step shows. One outage often causes many similar failures."""

_SENDERS = {
    "alertmanager": "Alertmanager", "prometheus": "Prometheus", "sns": "Amazon SNS",
    "eventbridge": "Amazon EventBridge", "generic": "a webhook",
    "pagerduty": "a tool that uses PagerDuty's API", "opsgenie": "a tool that uses Opsgenie's API",
}  # fmt: skip
_READ_ONLY = {
    "senders": ("alert_access", "alert_secrets"),
    "metrics": ("prometheus_url", "topology_file"),
    "notifications": ("notify_urls", "notify_file"),
    "fixes": ("policy_file",),
}


class ChannelRow(Value):
    """A channel or person that can be notified. If `is_saved` is true, the channel can be removed on the page."""

    name: str
    detail: str
    is_saved: bool = False


class SetupView(Value):
    """The data that the Setup page shows before any test is run.

    Attributes:
        done: How many of the four steps are done.
        next_step: The first step that is not done, or else the first part with a problem. It may be empty.
        kinds: The connected systems. It is empty unless the viewer is an admin.
        channels_for_all: How many of the channels get every notification.
        prometheus_url: The saved Prometheus URL, which contains no credentials. It is empty if no URL is saved.
        prometheus_credentials: The kind of the saved credentials; empty if there are none.
        metrics_locked, notifications_locked: Whether environment variables already set the values that the step's form
            would save.
        alerts_need_secret: Whether senders must authenticate with one of the secrets in IC_ALERT_SECRETS.
    """

    alerts: ChecklistStep = ChecklistStep()
    team: ChecklistStep = ChecklistStep()
    systems: ChecklistStep = ChecklistStep()
    fixes: ChecklistStep = ChecklistStep()
    senders: ChecklistStep = ChecklistStep()
    metrics: ChecklistStep = ChecklistStep()
    services: ChecklistStep = ChecklistStep()
    notifications: ChecklistStep = ChecklistStep()
    ai: ChecklistStep = ChecklistStep()
    model: ModelView = ModelView()
    kinds: tuple[SystemKind, ...] = ()
    done: int = 0
    next_step: str = ""
    channels: tuple[ChannelRow, ...] = ()
    channels_for_all: int = 0
    prometheus_url: str = ""
    prometheus_credentials: str = ""
    metrics_locked: bool = False
    notifications_locked: bool = False
    alerts_need_secret: bool = False


async def build_setup_view(operations: Operations, *, is_for_admin: bool = False) -> SetupView:
    """Read the status of each setup step. The result contains no secrets."""
    setup = operations.setup
    settings = setup.settings
    kinds = await list_system_kinds(setup)
    steps = await _read_parts(operations)
    sources = build_source_health_rows([source.get_state() for source in setup.connections.sources.infrastructure])
    steps |= {
        "alerts": await _alerts(operations),
        "team": await build_team_step(operations, steps["notifications"]),
        "systems": build_systems_step(kinds, sources, steps["metrics"], is_for_admin=is_for_admin),
        "fixes": await build_fixes_step(operations),
    }
    for name, fields in _READ_ONLY.items():
        configured = tuple(_describe_setting(settings, each) for each in fields if getattr(settings, each))
        steps[name] = steps[name].updated({"configured": configured})
    given = tuple(
        _describe_setting(settings, name) for name in ("ai", "ai_text_in_messages") if settings.is_given(name)
    )
    steps["ai"] = steps["ai"].updated({"configured": given})
    unfinished = [name for name in STEP_NAMES if steps[name].state != "done"]
    unfinished += (name for name, step in steps.items() if step.state == "problem")
    prometheus = setup.find_saved(SAVED_PROMETHEUS)
    credentials = prometheus and ("bearer token" if prometheus.token else "password" if prometheus.basic_auth else "")
    return SetupView().updated(
        {
            **steps,
            "kinds": kinds if is_for_admin else (),
            "model": await asyncio.to_thread(build_model_step_view, setup),
            "done": sum(steps[name].state == "done" for name in STEP_NAMES),
            "next_step": next(iter(unfinished), ""),
            "channels": _channels(operations),
            "channels_for_all": len(operations.notifications.routing.always),
            "prometheus_url": prometheus.url if prometheus else "",
            "prometheus_credentials": credentials or "",
            "metrics_locked": bool(settings.prometheus_url),
            "notifications_locked": bool(settings.notify_urls),
            "alerts_need_secret": bool(settings.alert_secrets),
        }
    )


async def _read_parts(operations: Operations) -> dict[str, ChecklistStep]:
    """Return the status of everything that is not a numbered step."""
    parts = {
        "senders": build_senders_step(operations.setup),
        "metrics": _of_sources(await operations.setup.metrics_rows(), "No metrics are connected."),
        "services": _services(operations),
        "notifications": await _notifications(operations),
        "ai": _ai(operations),
    }
    for row in operations.setup.connections.configuration.rows():
        if (step := row.link.partition("#")[2]) in parts:
            parts[step] = parts[step].updated({"state": "problem", "status": row.detail})
    return parts


async def _alerts(operations: Operations) -> ChecklistStep:
    if refused := operations.setup.senders.build_health_rows():
        return ChecklistStep(state="problem", status=refused[0].detail)
    async with operations.database.read() as unit:
        newest = await unit.senders.newest(but=TEST_SOURCE)
    if await operations.notifications.has_warned_since(LOST_ALERTS_TOPIC, newest.heard_at if newest else None):
        status = "The last alerts were refused. The server's log says why. Correct the sender, and send an alert again."
        return ChecklistStep(state="problem", status=status)
    queues = operations.setup.queues.list_account_states()
    if any(queue.state == "down" for queue in queues):
        status = "The queue of an AWS account cannot be read, so its alarms page nobody. Test it under Your systems."
        return ChecklistStep(state="problem", status=status)
    if newest is None and any(queue.detail != NOT_ASKED for queue in queues):
        return ChecklistStep(state="done", status="CloudWatch alarms are connected. None has changed its state yet.")
    if newest is None:
        return ChecklistStep(status="No alert has arrived from your monitoring yet.")
    source, age = newest.id.partition(" ")[0], (operations.database.now() - newest.heard_at).total_seconds()
    sender = _SENDERS.get(source, text.format_identifier(source))
    return ChecklistStep(
        state="done", status=f"Last alert {text.format_duration(max(1, round(age)))} ago, from {sender}."
    )


def _of_sources(rows: Sequence[HealthRow], otherwise: str) -> ChecklistStep:
    if not rows:
        return ChecklistStep(status=otherwise)
    if failing := [row.name for row in rows if row.state != "ok"]:
        return ChecklistStep(state="problem", status=f"There is a problem with {', '.join(failing)}.", rows=tuple(rows))
    names = ", ".join(row.name for row in rows)
    if any(row.unproven == "untested" for row in rows):
        return ChecklistStep(status=f"Connecting to {names}…")
    return ChecklistStep(state="done", status=f"Metrics are read from {names}.", rows=tuple(rows))


def _services(operations: Operations) -> ChecklistStep:
    latest = operations.setup.latest
    if not latest.refresh(operations.setup.connections.environment):
        return ChecklistStep(status="Reading the services from the last hour of telemetry…")
    coverage = latest.coverage
    rows = tuple(map(build_gap_health_row, coverage.failures[:_MAX_FAILURES]))
    if not coverage.services:
        if rows:
            return ChecklistStep(state="problem", status=UNREADABLE, rows=rows)
        return ChecklistStep(status=f"No service has been found yet. {HOW_TO_ADD_SERVICES}")
    waiting = len(list_unconfirmed_claims(coverage))
    review = f", with {text.format_count(waiting, 'inferred item')} to review" if waiting else ""
    status = f"Found {text.format_count(len(coverage.services), 'service')}{review}."
    return ChecklistStep(state="todo" if waiting else "done", status=status, rows=rows)


async def _notifications(operations: Operations) -> ChecklistStep:
    row = next(row for row in await operations.notifications.state() if row.name == NOTIFICATIONS)
    if row.state == "ok" and not operations.notifications.routing.always:
        return ChecklistStep(status="There is no shared channel that receives all incidents.")
    states: dict[str, State] = {"ok": "done", "off": "todo"}
    return ChecklistStep(state=states.get(row.state, "problem"), status=row.detail)


def _channels(operations: Operations) -> tuple[ChannelRow, ...]:
    routing = operations.notifications.routing
    saved = {channel.name: channel.service for channel in operations.setup.find_saved(SAVED_CHANNELS) or ()}
    rows = [ChannelRow(name=name, detail=f"{kind}, saved on this page", is_saved=True) for name, kind in saved.items()]
    rows += (ChannelRow(name=name, detail="From IC_NOTIFY_URLS") for name in routing.always if name not in saved)
    origin = "the On call page" if routing.is_saved else "the routes file"
    for name, recipient in routing.by_name.items():
        channels = recipient.channels
        services = dict.fromkeys(parse_channel_service(channel.removeprefix(f"{name}: ")) for channel in channels)
        rows.append(ChannelRow(name=name, detail=f"{', '.join(services) or 'No channel'}, from {origin}"))
    return tuple(rows)


def _ai(operations: Operations) -> ChecklistStep:
    model = operations.setup.model
    if (services := model.services) is None:
        return ChecklistStep(status="No language model is connected. All analysis runs locally.")
    if failing := services.reasoner.list_failing_services():
        rows = tuple(
            HealthRow(name=name, state="down", detail=text.format_clause_as_sentence(problem))
            for name, problem in zip(failing, services.reasoner.problems(), strict=True)
        )
        return ChecklistStep(state="problem", status=f"The last call failed for: {', '.join(failing)}.", rows=rows)
    if (provider := services.endpoint) is None:
        on = sum(each.on for each in operations.ai_services)
        switched_on = f"{on} of {len(operations.ai_services)} AWS AI services are switched on."
        return ChecklistStep(state="done", status=f"Claude on Amazon Bedrock investigates incidents. {switched_on}")
    who = f"{provider.endpoint.model} at {provider.endpoint.host}"
    if model.saved is None and not provider.has_answered:
        return ChecklistStep(
            status=f"{who} is configured, but has not responded since the server started or since the last test."
        )
    return ChecklistStep(state="done", status=f"{who} investigates incidents and answers questions.")


def _describe_setting(settings: Settings, name: str) -> Configured:
    value = getattr(settings, name) if Settings.model_fields[name].repr else ""
    return Configured(
        origin=describe_setting_origin(name), value=", ".join(value) if isinstance(value, list) else str(value)
    )
