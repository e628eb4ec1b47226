"""Turns the causes that people entered for a backtest into labels, from which the evidence weights are learned."""

import asyncio

from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.store import Database

from ..learning.examples import load_round_causes
from ..learning.labels import MAX_LABELS, check_cause_label, read_training_labels, record_labels, withdraw_label
from .episodes import Episode
from .folder import Backtest, Folder
from .outcomes import NOBODY, EpisodeOutcome, match_outcomes
from .past import BacktestStopped


async def create_backtest_labels(database: Database, folder: Folder, by: str) -> list[CauseLabel]:
    """Create labels for the most recent episodes whose cause was entered, and return the labels.

    The new labels replace any labels from an earlier sheet of this backtest. They also replace labels for the same
    outages in other backtests.

    Raises:
        Stopped: The backtest covers demo incidents.
    """
    backtest = await asyncio.to_thread(folder.backtest)
    require_real(backtest)
    stated, _ = match_outcomes(backtest.episodes, folder.outcomes().outcomes)
    episodes = [each for each in backtest.episodes if each.name in stated and stated[each.name].cause_service]
    async with folder.database() as past, past.read() as unit:
        given = [
            (_label(backtest, each, stated[each.name], by), await load_round_causes(unit, each.incident, each.round))
            for each in episodes[-MAX_LABELS:]
        ]
    usable = {label.occasion: label.incident for label, rows in given if not check_cause_label(label, rows).unusable}
    async with database.write() as unit:
        for old in await read_training_labels(unit):
            is_replaced = old.occasion in usable or old.incident.startswith(_prefix(backtest))
            if is_replaced and old.incident not in usable.values():
                await withdraw_label(unit, old.incident, by, f"replaced by a sheet of the backtest {backtest.id}")
        return await record_labels(unit, given)


def require_real(backtest: Backtest) -> None:
    """Raise Stopped for a backtest of the demo company."""
    if backtest.world != "live":
        raise BacktestStopped(
            f"the backtest {backtest.id} covers demo incidents; weights learn only from real incidents"
        )


def _label(backtest: Backtest, episode: Episode, outcome: EpisodeOutcome, by: str) -> CauseLabel:
    return CauseLabel(
        incident=_prefix(backtest) + episode.name,
        title=episode.title,
        service=None if outcome.cause_service == NOBODY else ServiceName(outcome.cause_service),
        kinds=tuple(kind for kind in outcome.cause_kinds if kind != "unknown"),
        by=by,
        reason=f"the backtest {backtest.id}",
        at=get_utc_now(),
        occasion=f"{episode.paged_at:%Y-%m-%d %H:%M} {episode.title}",
    )


def _prefix(backtest: Backtest) -> str:
    return f"backtest-{backtest.id}-"
