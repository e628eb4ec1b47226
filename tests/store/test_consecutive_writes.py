"""A transaction that follows another reuses what that one read, but never after somebody else has written."""

import contextlib

import pytest

from .databases import incident, new_event, opened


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
        assert (second is first) == (between == "nobody")
        async with other.read() as unit:
            assert (await unit.ledger.verify()).valid
