"""Starts the demo run that the panel on /ops shows."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime

from pydantic import BaseModel

from incident_commander.core.base import RunId
from incident_commander.core.demo import DemoRun, Pacing
from incident_commander.core.incident import Incident
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import AnyText, ValueKey

from ..simulator import DemoCompany

CASES = (("database_cascade", 3), ("ddos_attack", 2))
"""The scenarios and seeds that demos cycle through. In every case, the agents fix the incident without approval."""

SEEDS = {"api_overload": 3, "memory_leak": 3, "security_breach": 1, "storage_failure": 1} | dict(CASES)
"""The case that a demo runs for each scenario. The agents fix all of them, some after a simulated approval."""

_LOOK_SECONDS = 0.05
_MAX_CATCH_UP_SECONDS = 10.0


class _NewestDemo(BaseModel):
    run: AnyText


_NEWEST = ValueKey("demo", _NewestDemo, empty_is_missing=True)


@dataclass(frozen=True, slots=True)
class Demo:
    """A demo's run and its incident. The incident exists only after the first alert has fired."""

    run: DemoRun
    incident: Incident | None

    @property
    def is_running(self) -> bool:
        """Whether the demo is still in progress."""
        return not self.run.ended and (self.incident is None or self.incident.ended_at is None)


async def find_newest_demo(unit: Unit) -> Demo | None:
    """Return the most recently started demo, or None if no demo has been started."""
    stored = await unit.values.get(_NEWEST)
    run = await unit.practice.find(RunId(stored.run)) if stored else None
    if run is None:
        return None
    incidents = await unit.incidents.page(limit=100, practice_run=run.id)
    return Demo(run, incidents[-1] if incidents else None)


@dataclass(slots=True)
class Demos:
    """Starts demos, one at a time.

    Attributes:
        practise: Starts the workflow of a run.
        seconds: The approximate duration of a paced run.
    """

    database: Database
    company: DemoCompany
    practise: Callable[[RunId], Awaitable[None]]
    seconds: float
    _starting: asyncio.Lock = field(default_factory=asyncio.Lock, init=False)

    async def running(self) -> DemoRun | None:
        """Return the run of the demo in progress, or None if no demo is running."""
        async with self.database.read() as unit:
            demo = await find_newest_demo(unit)
        return demo.run if demo and demo.is_running else None

    async def start(
        self, scenario: str = "", *, quiet: bool = False, until_read: bool = False, by_visitor: bool = False
    ) -> DemoRun | None:
        """Start a demo and return its run, or None if a demo is already running. See `Pacing` for the options.

        Without a scenario, the next of `CASES` runs.

        Raises:
            ValueError: There is no such scenario.
        """
        async with self._starting:
            async with self.database.read() as unit:
                last = await find_newest_demo(unit)
            if last and last.is_running:
                return None
            before = (last.run.scenario, last.run.seed) if last else None
            scenario = scenario or CASES[(CASES.index(before) + 1) % len(CASES) if before in CASES else 0][0]
            pacing = Pacing(seconds=self.seconds, quiet=quiet, until_read=until_read)
            run = await self.company.start(scenario, SEEDS.get(scenario), pacing=pacing, by_visitor=by_visitor)
            async with self.database.write() as unit:
                other = await find_newest_demo(unit)  # another worker may have been quicker
                if first := not (other and other.is_running):
                    await unit.values.put(_NEWEST, _NewestDemo(run=run.id))
            await (self.practise if first else self.company.end)(run.id)
            return run if first else None

    async def reset(self) -> None:
        """End all demo runs, and stop showing the last one."""
        await self.company.reset()
        async with self.database.write() as unit:
            await unit.values.delete(_NEWEST)

    async def hurry(self) -> None:
        """Run the rest of a demo at full speed if its pacing has `until_read` set.

        Then wait for the demo to end. The wait never exceeds the time for which the demo has already been running.
        """
        async with self.database.read() as unit:
            demo = await find_newest_demo(unit)
        if demo is None or demo.run.ended or demo.run.pacing is None or not demo.run.pacing.until_read:
            return
        async with self.database.write() as unit:
            run = await unit.practice.get(demo.run.id)
            await unit.practice.update(run.updated({"pacing": Pacing(seconds=0)}))
        lost_seconds = (datetime.now(UTC) - run.started_at).total_seconds()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(min(lost_seconds, _MAX_CATCH_UP_SECONDS)):
                while not await self.company.has_ended(run.id):  # noqa: ASYNC110 - another worker may end it
                    await asyncio.sleep(_LOOK_SECONDS)
