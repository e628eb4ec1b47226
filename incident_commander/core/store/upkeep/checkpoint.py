"""Remembers how far the ledger has been verified, so that a server needs to verify only the newer events.

The checkpoint is sealed with the ledger key. One that is missing, edited or forged counts as none, so the next
verification begins at the first event. Damage behind the checkpoint is noted in it, because no later verification from
there would find it again. Only a full check that passes removes that note.
"""

import logging
from datetime import datetime

from pydantic import BaseModel, ValidationError
from sqlalchemy.exc import SQLAlchemyError

from ..database import Database, Unit
from ..keys import ValueKey
from ..ledger_key import LedgerKey
from ..ledger_verification import ChainPosition, LedgerReport

_log = logging.getLogger(__name__)


class LedgerCheckpoint(BaseModel):
    """What earlier verifications have established.

    Attributes:
        position: The newest event that was verified along with all before it.
        full_check_at: When a full check last passed.
        damage: The result of a check that failed since then, and that a verification from `position` would not repeat.
    """

    position: ChainPosition | None = None
    full_check_at: datetime | None = None
    damage: LedgerReport | None = None


class _Sealed(BaseModel):
    checkpoint: str
    seal: str


_CHECKPOINT = ValueKey("ledger/checkpoint", _Sealed)


async def verify_from_checkpoint(database: Database) -> tuple[LedgerReport, ChainPosition | None]:
    """Verify the head and the events since the checkpoint. Return the report, and the position that was reached.

    This only reads. Pass the position to `move_checkpoint`.
    """
    async with database.read(slow=True) as unit:
        checkpoint = await _load(unit, database.access.key)
        if checkpoint.damage is not None:
            return checkpoint.damage.model_copy(update={"full_check_at": checkpoint.full_check_at}), None
        report, reached = await unit.ledger.verify_from(checkpoint.position)
    first = checkpoint.position.sequence if checkpoint.position else 1
    covered = report.model_copy(update={"checked_from": first, "full_check_at": checkpoint.full_check_at})
    return covered, None if reached == checkpoint.position else reached


async def move_checkpoint(database: Database, position: ChainPosition) -> None:
    """Move the checkpoint forward to a position that `verify_from_checkpoint` has reached. Noted damage stays."""
    async with database.write() as unit:
        checkpoint = await _load(unit, database.access.key)
        if checkpoint.position is None or checkpoint.position.sequence < position.sequence:
            await _store(unit, database.access.key, checkpoint.model_copy(update={"position": position}))


async def record_ledger_damage(database: Database, report: LedgerReport) -> None:
    """Make every verification from the checkpoint return this report, until a full check passes."""
    async with database.write() as unit:
        checkpoint = await _load(unit, database.access.key)
        await _store(unit, database.access.key, checkpoint.model_copy(update={"damage": report}))


async def verify_whole_ledger(database: Database) -> LedgerReport:
    """Run the full check in this process, and note its result in the checkpoint if the database accepts writes."""
    key, began_at = database.access.key, database.now()
    async with database.read(slow=True) as unit:
        report = await unit.ledger.verify()
        try:
            if await unit.ledger.has_other_key():  # The installation could not read a checkpoint with this seal.
                return report
            known_damage = (await _load(unit, key)).damage
            if not report.valid:
                await record_ledger_damage(database, report)
                return report
            newest = await unit.ledger.after(report.events - 1, 1)
            position = ChainPosition(newest[0].sequence, newest[0].previous_hash) if newest else None
            await _renew(database, LedgerCheckpoint(position=position, full_check_at=began_at), known_damage)
        except SQLAlchemyError as error:
            _log.warning(
                "The server will not know this result, because it cannot be stored (%s).", type(error).__name__
            )
    return report.model_copy(update={"full_check_at": began_at}) if report.valid else report


async def count_unverified_events(database: Database) -> int:
    """Return how many events were appended after the checkpoint. Raises LedgerBroken if the head is invalid."""
    async with database.read() as unit:
        position = (await _load(unit, database.access.key)).position
        events, _ = await unit.ledger.signed_head()
    return events - (position.sequence if position else 0)


async def _renew(database: Database, checkpoint: LedgerCheckpoint, known_damage: LedgerReport | None) -> None:
    """Replace the checkpoint after a full check, unless another check has found damage since that one began."""
    async with database.write() as unit:
        if (await _load(unit, database.access.key)).damage in (None, known_damage):
            await _store(unit, database.access.key, checkpoint)


async def _load(unit: Unit, key: LedgerKey) -> LedgerCheckpoint:
    try:
        stored = await unit.values.get(_CHECKPOINT)
        if stored is None:
            return LedgerCheckpoint()
        if key.has_sealed(_build_message(stored.checkpoint), stored.seal):
            return LedgerCheckpoint.model_validate_json(stored.checkpoint)
        problem = "it is not sealed with this installation's key"
    except ValidationError:
        problem = "it is damaged"
    _log.warning("The ledger's checkpoint is ignored, because %s.", problem)
    return LedgerCheckpoint()


async def _store(unit: Unit, key: LedgerKey, checkpoint: LedgerCheckpoint) -> None:
    text = checkpoint.model_dump_json()
    await unit.values.put(_CHECKPOINT, _Sealed(checkpoint=text, seal=key.seal(_build_message(text))))


def _build_message(checkpoint: str) -> bytes:
    return b'{"checkpoint":%b,"ledger":"checkpoint"}' % checkpoint.encode()
