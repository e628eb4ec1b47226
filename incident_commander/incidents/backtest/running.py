"""Runs a backtest: collects the alerts, replays them and stores the results."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from incident_commander.core.alert import Alert
from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.incident import ClockKind
from incident_commander.core.ports import ChangesPort, Environment, read_or
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import MemoryMode
from incident_commander.core.store import Database, upgrade_schema
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.policy.ladder import Ladder
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule

from ..workers import Workers
from .episodes import Episode, extract_episodes
from .folder import Backtest, Folder
from .history import select_alert_history
from .outcomes import BEFORE_END, EpisodeOutcome, infer_outcome_from_changes
from .past import BacktestStopped, Past, PastClock, Patience
from .rerun import Rerun

Progress = Callable[[str, float], None]
"""A callback that receives the name of the current step and its completed fraction."""

ASK_FIRST = FilePolicy(
    name="backtest", rules=(Rule(id="any action", actions=load_catalogue().default_actions, decision="needs_approval"),)
)
"""The default policy for backtests. People often run a backtest before they have written their own policy."""

_SAVE_EVERY_SECONDS = 1.0


@dataclass(frozen=True, slots=True)
class BacktestSubject:
    """The system whose alert history is replayed.

    Attributes:
        firings: Reads the system's alerts in a window, and reports the completed fraction to a callback.
        truth: Returns the actual outcomes of the episodes. If None, they are inferred from later changes.
        names: A mapping from the names that alert senders use to service names.
    """

    environment: Environment
    firings: Callable[[Window, Callable[[float], None]], Awaitable[Sequence[Alert]]]
    truth: Callable[[Sequence[Episode]], Sequence[EpisodeOutcome]] | None = None
    names: Mapping[str, ServiceName] = field(default_factory=dict)
    memory: MemoryMode = "off"
    patience: Patience = field(default_factory=Patience)
    notes: tuple[str, ...] = ()


def add_progress_recording(folder: Folder, progress: Progress) -> Progress:
    """Wrap a progress callback so that the progress is also saved for the web page to display."""
    backtest, saved_at = folder.backtest(), -_SAVE_EVERY_SECONDS

    def tell(step: str, done: float) -> None:
        nonlocal saved_at
        progress(step, done)
        if time.monotonic() - saved_at >= _SAVE_EVERY_SECONDS:
            folder.save(backtest.updated({"step": step, "done": done, "problem": ""}))
            saved_at = time.monotonic()

    return tell


async def run_backtest(
    folder: Folder, subject: BacktestSubject, analysts: Workers, ladder: Ladder, progress: Progress
) -> Backtest:
    """Run or resume a backtest, and store its results.

    Raises:
        Stopped: The backtest cannot continue at the moment. The reason is stored as well.
    """
    try:
        finished = await _run(folder, subject, analysts, ladder, progress)
    except BacktestStopped as error:
        folder.save(folder.backtest().updated({"problem": str(error)}))
        raise
    folder.save(finished)
    return finished


async def _run(
    folder: Folder, subject: BacktestSubject, analysts: Workers, ladder: Ladder, progress: Progress
) -> Backtest:
    backtest, history = folder.backtest(), folder.history()
    window = backtest.window
    if history is None:
        firings = await subject.firings(window, partial(progress, "Reading alerts"))
        folder.save(history := select_alert_history(firings, window, backtest.request.skip))
    await asyncio.to_thread(upgrade_schema, folder.url)
    kind: ClockKind = "simulated" if backtest.request.practice else "wall"
    past = Past(subject.environment, PastClock(window.start, kind), subject.patience)
    async with folder.database(lambda: past.clock.moment) as database:
        rerun = Rerun(folder, database, past, analysts, subject.names, subject.memory, ladder)
        await rerun.run(history.deliveries(), window.end, partial(progress, "Replaying"))
        episodes = await _episodes(database)
    await past.clock.advance_to(window.end)
    told = partial(progress, "Reading later changes")
    found = subject.truth(episodes) if subject.truth else await infer_episode_fixes(past, episodes, told)
    return backtest.updated(
        {
            "step": "Finished",
            "done": 1.0,
            "problem": "",
            "finished_at": get_utc_now(),
            "firings": len(history.firings),
            "notes": (*subject.notes, *history.notes, *_unseen(episodes)),
            "episodes": tuple(episodes),
            "found": tuple(found),
        }
    )


async def infer_episode_fixes(
    changes: ChangesPort, episodes: Sequence[Episode], progress: Callable[[float], None] = lambda _: None
) -> list[EpisodeOutcome]:
    """Infer the fix of each episode from the changes that were made shortly before the episode ended."""
    found = []
    for number, episode in enumerate(episodes):
        progress(number / len(episodes))
        if episode.ended_at is None:
            continue
        window = Window(start=episode.ended_at - BEFORE_END, end=episode.ended_at)
        late = await read_or([], partial(changes.changes, window), ())  # without changes, the outcome is "not known"
        if outcome := infer_outcome_from_changes(episode, late):
            found.append(outcome)
    return found


async def _episodes(database: Database) -> list[Episode]:
    episodes: list[Episode] = []
    async with database.read() as unit:
        for incident in await unit.incidents.all():
            episodes += extract_episodes(IncidentRecord(incident, await unit.ledger.of_incident(incident.id)))
    return sorted(episodes, key=lambda each: each.paged_at)


def _unseen(episodes: Sequence[Episode]) -> Iterator[str]:
    for signal in ("metrics", "logs", "traces", "changes", "topology"):
        if missing := sum(signal in each.unseen for each in episodes):
            yield (
                f"{signal.capitalize()}: "
                f"missing or incomplete in {missing} of {format_count(len(episodes), 'incident')}."
            )
