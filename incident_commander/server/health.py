"""Reports the health of each dependency and how to enable disabled dependencies. This module makes no requests."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.alerts.alarms.already_firing import check_first_readings
from incident_commander.alerts.grafana_oncall.unmatched import check_resolutions
from incident_commander.alerts.sqs_consumers import SqsConsumers
from incident_commander.core.extensions.status import build_plugin_health_rows
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, DatabaseClosed, describe_database_url
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.core.texts.wording import format_count
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.incidents.workers import Workers
from incident_commander.oncall.service import Notifications
from incident_commander.telemetry.source import NOT_ASKED, SourceState
from incident_commander.web.setup.checks import NO_POLICY, build_source_health_rows
from incident_commander.web.setup.knowledge_uploads import check_knowledge_uploads
from incident_commander.web.setup.live import LiveConnections
from incident_commander.web.setup.live_model import LiveModel

from .operating.backup.health import check_backups

if TYPE_CHECKING:
    from incident_commander.alerts.sqs import QueueState
    from incident_commander.llm.ai_services import AiServices

_ACTIONS = f"{SETUP_PATH}#actions"


async def build_health_rows(
    settings: Settings,
    database: Database,
    analysts: Workers,
    asking: SlackAsking | None,
    sources: LiveConnections,
    queues: SqsConsumers,
    model: LiveModel,
    notifications: Notifications,
    exports: Mapping[str, HealthRow],
    broken_parts: Callable[[], Awaitable[Sequence[HealthRow]]],
    configured_parts: Callable[[], Sequence[HealthRow]],
) -> tuple[HealthRow, ...]:
    """Return a health row for each dependency of this installation."""
    try:
        async with database.read() as unit:
            newest = await unit.ledger.recent(None, 1)
            resolutions = await check_resolutions(unit, database.now())
            leader_work = (*await check_first_readings(unit), *await check_knowledge_uploads(unit, model.settings))
        events = newest[0].sequence if newest else 0
        notifying = (*await notifications.state(), *await broken_parts(), *resolutions, *leader_work)
        failing = {row.name for row in notifying}
        backups = tuple(row for row in await check_backups(settings, database) if row.name not in failing)
        stored = HealthRow(name="database", state="ok", detail=describe_database_url(settings.resolved_database_url()))
        ledger = HealthRow(name="ledger", state="ok", detail=f"It contains {format_count(events, 'event')}.")
    except (DatabaseClosed, SQLAlchemyError) as error:
        stored = HealthRow(name="database", state="down", detail=f"{type(error).__name__}: {error}"[:300])
        ledger = HealthRow(name="ledger", state="down", detail="It is stored in the database, which is down.")
        detail = "They are stored in the database, which is down."
        notifying = (HealthRow(name="notifications", state="down", detail=detail),)
        backups = ()
    rows: tuple[HealthRow, ...] = (
        stored,
        ledger,
        *backups,
        *exports.values(),
        HealthRow(
            name="analysis", state="ok", detail=f"Analysis runs in {format_count(analysts.processes, 'worker')}."
        ),
        *notifying,
        _slack(settings, asking),
        *build_telemetry_rows(sources.list_states()),
        *build_plugin_health_rows(settings),
        *build_queue_rows(queues.list_states()),
        *_model_rows(model),
        HealthRow.valid("policy", str(policy)) if (policy := sources.settings.find_file("policy")) else NO_POLICY,
    )
    rows = _with_problems(rows, configured_parts())
    # Errors quote commands with backticks for the terminal, and these rows are shown on pages.
    return tuple(row.updated({"detail": row.detail.replace("`", '"')}) if "`" in row.detail else row for row in rows)


def _with_problems(rows: Sequence[HealthRow], problems: Sequence[HealthRow]) -> tuple[HealthRow, ...]:
    """Replace the rows of the same name with the problems, except for rows that report a failure themselves."""
    failing = {row.name for row in rows if row.state in ("degraded", "down")}
    added = {row.name: row for row in problems if row.name not in failing}
    return (*(row for row in rows if row.name not in added), *added.values())


def _slack(settings: Settings, asking: SlackAsking | None) -> HealthRow:
    if asking is None:
        return HealthRow(name="slack", state="off", detail="Approval requests are not sent to Slack.", link=_ACTIONS)
    if asking.trouble:
        return HealthRow(name="slack", state="degraded", detail=asking.trouble)
    if not settings.slack_signing_secret:
        detail = "Approval requests are sent, but their buttons do not work until IC_SLACK_SIGNING_SECRET is set."
        return HealthRow(name="slack", state="degraded", detail=detail, link=_ACTIONS)
    return HealthRow(name="slack", state="ok", detail="Approval requests can be answered in Slack.")


def build_telemetry_rows(states: Sequence[SourceState]) -> tuple[HealthRow, ...]:
    """Return a health row for each telemetry source that is used for real incidents."""
    if not states:
        detail = "No metrics are connected, so real incidents get no root cause."
        return (HealthRow(name="telemetry", state="off", detail=detail, link=f"{SETUP_PATH}#metrics"),)
    return build_source_health_rows(states)


def build_queue_rows(states: Sequence[QueueState]) -> tuple[HealthRow, ...]:
    """Return a health row for each queue."""
    return tuple(
        HealthRow.untested(each.name, each.detail)
        if each.detail == NOT_ASKED
        else HealthRow(name=each.name, state=each.state, detail=each.detail)
        for each in states
    )


def _model_rows(model: LiveModel) -> tuple[HealthRow, ...]:
    if model.services is None:
        return ()
    if not model.end_of_life:
        return (_build_ai_row(model.services),)
    ending = model.end_of_life.state
    return _build_ai_row(model.services), HealthRow(name="end of life", state=ending.state, detail=ending.detail)


def _build_ai_row(ai_services: AiServices) -> HealthRow:
    """Return the health row for the AI services, based on their most recent calls."""
    if (provider := ai_services.endpoint) is not None:
        who = f"{provider.endpoint.model} at {provider.endpoint.host}"
        if problems := ai_services.reasoner.problems():
            detail = f"The last call to {who} failed. {format_as_sentence(problems[0])}"
            return HealthRow(name="models", state="degraded", detail=detail, link=f"{SETUP_PATH}#ai")
        if not provider.has_answered:
            return HealthRow.untested("models", f"{who} has not answered yet. Test it on the Setup page.")
        return HealthRow(name="models", state="ok", detail=f"{who} is used in addition to the built-in checks.")
    resting = ai_services.reasoner.list_failing_services()
    if resting:
        detail = f"{'; '.join(resting)} failed at the last call, so the built-in checks are used instead."
        return HealthRow(name="models", state="degraded", detail=detail, link=f"{SETUP_PATH}#ai")
    return HealthRow(name="models", state="ok", detail="AWS AI services are used besides the built-in checks.")
