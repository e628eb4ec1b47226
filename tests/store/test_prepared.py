"""A prepared statement does on SQLite's driver what it does through SQLAlchemy."""

from contextlib import suppress
from datetime import timedelta, timezone

import pytest
from sqlalchemy import bindparam, insert, select
from sqlalchemy.exc import IntegrityError, PendingRollbackError

from incident_commander.store.prepared import Prepared
from incident_commander.store.tables import SenderRow

from .databases import NOON, opened

TABLE = SenderRow.__table__
ADD = Prepared(insert(TABLE).values(incidents=7), ["id", "heard_at"])
HEARD = Prepared(
    select(TABLE.c.id, TABLE.c.incidents)
    .where(TABLE.c.heard_at >= bindparam("since"), TABLE.c.id.in_(bindparam("ids", expanding=True)), TABLE.c.id != "b")
    .order_by(TABLE.c.id)
    .limit(2)
)
IN_TOKYO = NOON.astimezone(timezone(timedelta(hours=9)))


async def test_it_writes_and_reads_what_sqlalchemy_does(home):
    names = ("a'); --", "b", "c?", "d", "e")
    asked = {"since": IN_TOKYO, "ids": ["a'); --", "b", "d", "e", "early"]}
    async with opened(home) as database:
        async with database.write() as unit:
            await ADD.write(unit._session, [{"id": name, "heard_at": IN_TOKYO} for name in names])
            await ADD.write(unit._session, [{"id": "early", "heard_at": NOON - timedelta(seconds=1)}])
            while_writing = await HEARD.rows(unit._session, asked)
        async with database.read() as unit:
            assert while_writing == await HEARD.rows(unit._session, asked) == [("a'); --", 7), ("d", 7)]
            assert await unit.senders.heard_at("c?") == NOON


async def test_a_refused_row_raises_the_usual_error_and_undoes_the_transaction(home):
    async with opened(home) as database:
        with pytest.raises(IntegrityError):
            async with database.write() as unit:
                await ADD.write(unit._session, [{"id": "a", "heard_at": NOON}] * 2)
        async with database.read() as unit:
            assert await unit.senders.heard_at("a") is None


async def test_nothing_is_written_after_a_failed_flush_has_ended_the_transaction(home):
    async def go_on_after_an_error(unit):
        unit._session.add(SenderRow(id="a", heard_at=None, incidents=0))
        with suppress(IntegrityError):
            await unit._session.flush()
        await ADD.write(unit._session, [{"id": "b", "heard_at": NOON}])

    async with opened(home) as database:
        with pytest.raises(PendingRollbackError):
            async with database.write() as unit:
                await go_on_after_an_error(unit)
        async with database.read() as unit:
            assert await unit.senders.heard_at("b") is None
