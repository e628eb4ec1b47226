"""A transaction that follows another reuses what that one read, but never what somebody else has changed since."""

import contextlib

import pytest

from .databases import NOON, alert, incident, new_event, opened


@pytest.mark.parametrize("between", ["nobody", "this process", "another process", "a failure"])
async def test_a_following_transaction_sees_what_is_stored(home, between):
    async with opened(home) as database, opened(home) as other:
        async with database.write() as first:
            await first.incidents.add(incident(title="old"))
            await first.ledger.append(new_event("opened"))
        if between != "nobody":
            writing = (other if between == "another process" else database).write(
                first if between == "a failure" else None
            )
            with contextlib.suppress(InterruptedError):
                async with writing as unit:
                    await unit.incidents.update(incident(title="new"))
                    await unit.ledger.append(new_event("renamed"))
                    if between == "a failure":
                        raise InterruptedError
        async with database.write(first) as second:
            assert (await second.incidents.get("inc-1")).title == ("new" if "process" in between else "old")
            await second.ledger.append(new_event("last"))
        assert (second is first) == (between in ("nobody", "this process"))
        async with other.read() as unit:
            assert (await unit.ledger.verify()).valid


@pytest.mark.parametrize("change", ["opened", "ended", "tied", "alert"])
async def test_nothing_is_reused_after_a_change_that_grouping_depends_on(database, change):
    async with database.write() as first:
        await first.incidents.add(incident())
        await first.ledger.append(new_event("opened"))
    async with database.write() as unit:
        if change == "opened":
            await unit.incidents.add(incident("inc-2"))
        elif change == "ended":
            await unit.incidents.update(incident().model_copy(update={"ended_at": NOON}))
        elif change == "tied":
            await unit.ties.add("inc-1", ["key"], "Rule", NOON)
        else:
            await unit.alerts.save(alert(), "inc-1")
    async with database.write(first) as second:
        assert second is not first
