"""Adjusts the trust levels of actions based on backtest results that a person has confirmed."""

from collections.abc import Sequence
from datetime import datetime

from incident_commander.core.base import Digest, Value, get_utc_now
from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.fixes.operator import TrustChange
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.store import Database, Unit
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import format_count
from incident_commander.core.traits import World
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.fixes.policy.ladder import Ladder

from .folder import Backtest
from .report import BacktestReport, EvaluatedEpisode


class NotConfirmed(ValueError):
    """Raised when a backtest cannot be confirmed. The message gives the reason."""


class ClassEvidence(Value):
    """The results of a backtest for one type of action, as numbers of incidents.

    Attributes:
        agreed: Incidents in which the agents proposed the action before people acted, and people agreed with it. This
            excludes periods that an earlier confirmed backtest covers, and the time before the action was last demoted.
        open: Incidents in which it is unknown whether the action would have been harmful.
    """

    action: ActionName
    agreed: int
    harmful: int
    open: int

    @property
    def words(self) -> str:
        """A phrase that describes the effect of these results if the backtest is confirmed."""
        if self.harmful:
            return f"would have done harm in {format_count(self.harmful, 'incident')}"
        if self.open:
            return (
                f"counts nothing until {format_count(self.open, 'more incident')} "
                f"{'is' if self.open == 1 else 'are'} rated"
            )
        return f"{format_count(self.agreed, 'agreement')} with people"


class Confirmation(Value):
    """The payload of a `backtest.confirmed` event. `report` is the digest of the report that the person saw."""

    backtest: str
    world: World
    window: Window
    report: Digest
    by: str
    reason: str
    evidence: tuple[ClassEvidence, ...]
    changes: tuple[TrustChange, ...]


async def list_backtest_confirmations(unit: Unit) -> list[Confirmation]:
    """Return all confirmations of backtests, oldest first."""
    return [Confirmation.model_validate(each.payload) for each in await unit.ledger.of_kinds(("backtest.confirmed",))]


async def collect_backtest_evidence(unit: Unit, report: BacktestReport, world: World) -> tuple[ClassEvidence, ...]:
    """Return the results for each type of action that the agents would have run."""
    counted_before = [each.window for each in await list_backtest_confirmations(unit) if each.world == world]
    changes = (TrustChange.model_validate(each.payload) for each in await unit.ledger.of_kinds(("trust.changed",)))
    # A failed verification lowers the level on one service only, but outdates earlier successes just the same.
    failures = (change for change in changes if change.cause == "demoted" or change.by == "verification")
    demoted = {change.action: change.at for change in failures if change.world == world}
    rows = group_pairs((row.episode.action.name, row) for row in report.rows if row.episode.action is not None)
    return tuple(
        ClassEvidence(
            action=action,
            agreed=len({row.episode.incident for row in own if _counts(row, counted_before, demoted.get(action))}),
            harmful=len({row.episode.incident for row in own if row.harm == "yes"}),
            open=len({row.episode.incident for row in own if row.harm == "not known"}),
        )
        for action, own in sorted(rows.items())
    )


async def confirm_backtest(
    database: Database, ladder: Ladder, backtest: Backtest, report: BacktestReport, seen: str, by: str, reason: str
) -> Confirmation:
    """Record that a person has reviewed a backtest, and adjust the trust levels according to its results.

    Args:
        seen: The digest of the report that the person saw, or its first 12 characters.

    Raises:
        NotConfirmed: The backtest is unfinished or already confirmed, or its report has changed.
    """
    if backtest.finished_at is None:
        raise NotConfirmed(f"the backtest {backtest.id} has not finished; run the same command again to continue it")
    digest, key = report.content_digest(), f"backtest/{backtest.id}/confirmed"
    if seen not in (digest, digest[:12]):
        raise NotConfirmed("the report has changed since you viewed it; review it again before you confirm it")
    async with database.write() as unit:
        if earlier := await unit.ledger.get(key):
            raise NotConfirmed(f"{earlier.actor} confirmed this backtest on {earlier.occurred_at:%Y-%m-%d}")
        evidence, changes = await collect_backtest_evidence(unit, report, backtest.world), []
        for each in evidence:
            why, agreed = f"the backtest {backtest.id}: {each.words}", 0 if each.open else each.agreed
            if change := await ladder.record_backtest(
                unit, each.action, backtest.world, agreed, each.harmful > 0, by, why
            ):
                changes.append(change)
        confirmation = Confirmation(
            backtest=backtest.id,
            world=backtest.world,
            window=backtest.window,
            report=digest,
            by=by,
            reason=reason,
            evidence=evidence,
            changes=tuple(changes),
        )
        await unit.ledger.append(
            NewEvent(
                key=key,
                incident_id=INSTALLATION,
                kind="backtest.confirmed",
                actor=by,
                clock="wall",
                occurred_at=get_utc_now(),
                payload=confirmation.model_dump(mode="json"),
            )
        )
    return confirmation


def _counts(row: EvaluatedEpisode, counted_before: Sequence[Window], demoted_at: datetime | None) -> bool:
    episode, fixed_at = row.episode, row.outcome.fixed_at if row.outcome else None
    return (
        row.agreed == "yes"
        and (fixed_at is None or episode.at < fixed_at)
        and (demoted_at is None or demoted_at < episode.paged_at)
        and not any(each.start <= episode.paged_at < each.end for each in counted_before)
    )
