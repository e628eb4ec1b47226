"""Reports the health of each dependency and how to enable those that are off. Makes no requests itself."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from sqlalchemy.exc import SQLAlchemyError

from .domain.health import HealthRow
from .domain.settings import Settings
from .response.notifying.service import Notifications
from .response.slack.questions import SlackAsking
from .response.workers import Workers
from .store import Database, DatabaseClosed, shown_url
from .telemetry.source import SourceState
from .telemetry.sources import Sources

if TYPE_CHECKING:
    from .ingest.sqs import QueueState, SqsConsumers
    from .reasoning.ai_services import AiServices
    from .reasoning.model_catalogue import EndOfLifeCheck


async def health(
    settings: Settings,
    database: Database,
    analysts: Workers,
    asking: SlackAsking | None,
    sources: Sources,
    queues: "SqsConsumers | None",
    ai_services: "AiServices | None",
    end_of_life: "EndOfLifeCheck | None",
    notifications: Notifications,
    exports: Mapping[str, HealthRow],
) -> tuple[HealthRow, ...]:
    """One row for each dependency of this installation."""
    try:
        async with database.read() as unit:
            newest = await unit.ledger.recent(None, 1)
        events = newest[0].sequence if newest else 0
        notifying = await notifications.state()
        stored = HealthRow(name="database", state="ok", detail=shown_url(settings.resolved_database_url()))
        ledger = HealthRow(
            name="ledger", state="ok", detail=f"{events} events; `incident-commander ledger verify` checks them"
        )
    except (DatabaseClosed, SQLAlchemyError) as error:
        stored = HealthRow(name="database", state="down", detail=f"{type(error).__name__}: {error}"[:300])
        ledger = HealthRow(name="ledger", state="down", detail="it is stored in the database, which is down")
        detail = "they are stored in the database, which is down"
        notifying = (HealthRow(name="notifications", state="down", detail=detail),)
    return (
        stored,
        ledger,
        *exports.values(),
        HealthRow(name="analysis", state="ok", detail=f"{analysts.processes} worker process(es)"),
        *notifying,
        _slack(settings, asking),
        *telemetry_rows(sources.seen()),
        *(queue_rows(queues.seen()) if queues is not None else ()),
        *(faculty_rows(ai_services) if ai_services is not None else ()),
        *((outlook_row(end_of_life),) if end_of_life is not None else ()),
        HealthRow(name="policy", state="ok", detail=str(settings.policy_file))
        if settings.policy_file
        else HealthRow(name="policy", state="off", detail="no action on real systems is allowed; set IC_POLICY_FILE"),
    )


def _slack(settings: Settings, asking: SlackAsking | None) -> HealthRow:
    if asking is None:
        return HealthRow(
            name="slack", state="off", detail="approval requests are only on /ops; set IC_SLACK_WEBHOOK_URL"
        )
    if asking.trouble:
        return HealthRow(name="slack", state="degraded", detail=asking.trouble)
    if settings.slack_signing_secret is None:
        detail = "approval requests are sent, but buttons do not work; set IC_SLACK_SIGNING_SECRET"
        return HealthRow(name="slack", state="degraded", detail=detail)
    return HealthRow(name="slack", state="ok", detail="approval requests can be answered in Slack")


def telemetry_rows(states: Sequence[SourceState]) -> tuple[HealthRow, ...]:
    """A row for each telemetry source of real incidents."""
    if not states:
        detail = "no live source; docs/telemetry.md shows how to connect one. Practice runs do not need one"
        return (HealthRow(name="telemetry", state="off", detail=detail),)
    return tuple(HealthRow(name=each.name, state=each.state, detail=each.detail) for each in states)


def queue_rows(states: "Sequence[QueueState]") -> tuple[HealthRow, ...]:
    """A row for each queue."""
    return tuple(HealthRow(name=each.name, state=each.state, detail=each.detail) for each in states)


def faculty_rows(ai_services: "AiServices") -> tuple[HealthRow, ...]:
    """A row for the AI services, with the state of their last calls."""
    resting = ai_services.resting()
    if resting:
        detail = f"{'; '.join(resting)} failed at the last call; local analysis is used instead. The usage log says why"
        return (HealthRow(name="models", state="degraded", detail=detail),)
    return (HealthRow(name="models", state="ok", detail="AWS AI services are used in addition to local analysis"),)


def outlook_row(end_of_life: "EndOfLifeCheck") -> HealthRow:
    """A row for models near their end of life, as checked when the process started."""
    return HealthRow(name="end of life", state=end_of_life.state.state, detail=end_of_life.state.detail)
