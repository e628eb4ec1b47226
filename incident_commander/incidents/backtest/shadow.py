"""Builds the shadow report, which shows the actions that the agents would have run at a higher trust level."""

import asyncio
from collections.abc import Sequence
from datetime import datetime, timedelta

from pydantic import BaseModel

from incident_commander.core.event import EventKind
from incident_commander.core.fixes.operator import TrustChange
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.keys import AnyText, ValueKey
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.service import Notifications
from incident_commander.telemetry.recorded_changes import RecordedChanges

from .episodes import Episode, extract_episodes
from .outcomes import EpisodeOutcome
from .report import BacktestReport, build_backtest_report
from .running import infer_episode_fixes
from .wording import format_backtest_period, format_backtest_report

WEEK = timedelta(days=7)
LOOK_EVERY_SECONDS = 3600.0
"""How often the leader process checks whether the weekly report is due."""

_READ: tuple[EventKind, ...] = (
    "incident.opened", "incident.status_changed", "alert.grouped", "stage.started", "stage.finished", "diagnosis.made",
    "plans.proposed", "plan.edited", "quorum.reached", "quorum.failed", "order.accepted", "authorisation.decided",
)  # fmt: skip
_MAX_EVENTS = 20_000
_ROWS_SENT = 10


class _SentReport(BaseModel):
    week: AnyText = ""


_SENT = ValueKey("shadow/sent", _SentReport)


async def build_shadow_report(database: Database, window: Window) -> BacktestReport:
    """Build the report for the real incidents that paged in a window, from the ledger and the reported changes."""
    episodes: list[Episode] = []
    async with database.read() as unit:
        changes = [TrustChange.model_validate(each.payload) for each in await unit.ledger.of_kinds(("trust.changed",))]
        real = await unit.incidents.real_between(window)
    for incident in real:
        await asyncio.sleep(0)  # SQLite is read in the event loop
        async with database.read() as unit:
            events = tuple(reversed(await unit.ledger.newest_of(incident.id, _READ, _MAX_EVENTS)))
        episodes += (
            e for e in extract_episodes(IncidentRecord(incident, events)) if window.start <= e.paged_at < window.end
        )
    episodes.sort(key=lambda each: each.paged_at)
    return build_backtest_report(
        window,
        episodes,
        await infer_episode_fixes(RecordedChanges(database), episodes),
        _build_rated_outcomes(episodes, changes),
    )


def last_week(now: datetime) -> Window:
    """Return the most recent complete week, from Monday to Monday in UTC."""
    monday = now.replace(hour=0, minute=0, second=0, microsecond=0) - timedelta(days=now.weekday())
    return Window(start=monday - WEEK, end=monday)


def _build_rated_outcomes(episodes: Sequence[Episode], changes: Sequence[TrustChange]) -> list[EpisodeOutcome]:
    """Build outcomes from people's ratings of plans that were recorded but not run.

    Each rating applies to the incident's most recent episode that had proposed an action by the time of the rating.
    """
    stated: dict[str, EpisodeOutcome] = {}
    for change in changes:
        if change.incident is None or change.by == "verification":
            continue
        own = [e for e in episodes if e.incident == change.incident and e.action and e.at <= change.at]
        if own and own[-1].action and own[-1].action.name == change.action:
            right, note = change.cause in ("agreed", "promoted"), f"{change.by}: {change.reason}"
            said = {"rating": "right"} if right else {"fix": "other"}
            stated[own[-1].name] = EpisodeOutcome(source="person", episode=own[-1].name, note=note).updated(said)
    return list(stated.values())


async def send_weekly(database: Database, notifications: Notifications) -> None:
    """Send last week's report if it has not been sent yet and the agents would have acted during that week."""
    week = last_week(database.now())
    sent = _SentReport(week=week.start.isoformat())
    async with database.read() as unit:
        if await unit.values.get(_SENT) == sent:
            return
    report = await build_shadow_report(database, week)
    acting = tuple(row for row in report.rows if row.episode.action)[:_ROWS_SENT]
    link = f"{notifications.page}/settings?tab=dry-runs"
    lines = (format_backtest_period(week), "", *format_backtest_report(report.updated({"rows": acting})), "", link)
    subject = f"Shadow report: the agents would have acted in {format_count(report.would_have_acted, 'incident')}"
    async with database.write() as unit:
        if await unit.values.get(_SENT) != sent and acting:
            await notifications.report(unit, subject, "\n".join(lines))
        await unit.values.put(_SENT, sent)
