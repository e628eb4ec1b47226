"""A verification from the checkpoint reads only new events, and never takes damage for a valid ledger."""

import pytest

from incident_commander.core.store.upkeep.checkpoint import (
    count_unverified_events,
    move_checkpoint,
    verify_from_checkpoint,
    verify_whole_ledger,
)

from .databases import new_event, opened, tamper


@pytest.fixture
async def database(tmp_path):
    """A ledger of five events, with a checkpoint at the third."""
    async with opened(tmp_path) as database:
        await append(database, "abc")
        assert (await verify(database)).checked_from == 1
        await append(database, "de")
        yield database


async def append(database, keys):
    async with database.write() as unit:
        await unit.ledger.append_all([new_event(key, {"text": key}) for key in keys])


async def verify(database):
    report, reached = await verify_from_checkpoint(database)
    if reached:
        await move_checkpoint(database, reached)
    return report


def set_text(folder, sequence, text):
    tamper(folder, [("UPDATE ledger_events SET payload = ? WHERE sequence = ?", (f'{{"text":"{text}"}}', sequence))])


async def test_each_verification_begins_where_the_last_one_ended(database):
    assert await count_unverified_events(database) == 2
    reports = [await verify(database), await verify(database)]
    assert [(report.valid, report.checked_from, report.events) for report in reports] == [(True, 3, 5), (True, 5, 5)]
    assert reports[0].full_check_at is None
    full = await verify_whole_ledger(database)
    assert (await verify(database)).full_check_at == full.full_check_at is not None


async def test_the_checkpoint_does_not_move_past_damage(database, tmp_path):
    set_text(tmp_path, 4, "forged")
    assert [(await verify(database)).first_bad for _ in range(2)] == [4, 4]


@pytest.mark.parametrize("document", ["replace(document, '[3,', '[5,')", "'nonsense'"])
async def test_an_edited_checkpoint_counts_as_none(database, tmp_path, document):
    set_text(tmp_path, 2, "forged")
    tamper(tmp_path, [(f"UPDATE named_values SET document = {document} WHERE name = 'ledger/checkpoint'", ())])
    report = await verify(database)
    assert (report.checked_from, report.first_bad) == (1, 2)


async def test_a_ledger_that_ends_before_its_checkpoint_is_not_valid(database, tmp_path):
    tamper(tmp_path, [("DELETE FROM ledger_events WHERE sequence > 1", ())])
    report = await verify(database)
    assert (report.valid, report.events, report.first_bad) == (False, 1, 2)


async def test_a_failed_full_check_is_reported_until_a_full_check_passes(database, tmp_path):
    set_text(tmp_path, 1, "forged")
    unaware, reached = await verify_from_checkpoint(database)
    assert unaware.valid
    assert (await verify_whole_ledger(database)).first_bad == 1
    await move_checkpoint(database, reached)  # as a verification does that ran at the same time
    set_text(tmp_path, 1, "a")
    assert (await verify(database)).first_bad == 1
    assert (await verify_whole_ledger(database)).valid
    assert (await verify(database)).valid
