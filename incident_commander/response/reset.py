"""Resets the agents: removes injected faults and ends practice runs. Real incidents and quarantines are not changed."""

import secrets
from datetime import UTC, datetime

from ..domain.ballot import Voter
from ..domain.event import INSTALLATION, NewEvent
from ..store import Database
from .demo import Demos
from .faults import Faults


async def reset_agents(database: Database, faults: Faults, demos: Demos, by: str) -> tuple[Voter, ...]:
    """Reset the agents, and record `agents.reset`. Returns the voters whose injected fault was removed."""
    faulty = tuple(await faults.live())
    for voter in faulty:
        await faults.inject(voter, None, by, "The agents were reset.")
    await demos.reset()
    async with database.write() as unit:
        await unit.ledger.append(
            NewEvent(
                key=f"{INSTALLATION}/agents.reset/{secrets.token_hex(8)}",
                incident_id=INSTALLATION,
                kind="agents.reset",
                actor=by,
                clock="wall",
                occurred_at=datetime.now(UTC),
                payload={"by": by},
            )
        )
    return faulty
