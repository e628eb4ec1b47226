"""Remembers what can be fixed on the connected systems, and asks them again in the background."""

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Topology
from incident_commander.fixes.allowed.plugin_targets import FixablePlugins
from incident_commander.fixes.allowed.targets import FixableSystems, FixBlocker, FixSurvey, FixTarget
from incident_commander.platforms.platform import Platform
from incident_commander.telemetry.sources import Sources

from .live import LiveConnections

log = logging.getLogger(__name__)

MAX_SURVEY_AGE_SECONDS = 30.0
"""How long a survey is shown before it is repeated. Nothing is asked while nobody looks at the table."""
MAX_PERMISSION_AGE_SECONDS = 600.0
"""How long an answer of IAM or RBAC is shown. "Check again" asks earlier."""
MAX_PERMISSION_CHECKS = 4
"""How many permissions are checked at the same time."""
MAX_PERMISSION_WAIT_SECONDS = 10.0
"""How long a change of many fixes waits for the systems to say which of them they refuse."""

FixRow = tuple[FixableSystems, FixTarget]


@dataclass
class _Survey:
    """The last result for one platform, the systems that gave it, and the task that replaces it."""

    result: FixSurvey = field(default_factory=FixSurvey)
    systems: FixableSystems | None = None
    task: asyncio.Task[None] | None = None
    sources: Sources | None = None
    begun_at: float = 0.0


class FixInventory:
    """The rows of the table of allowed fixes.

    Attributes:
        topology: The topology at the time of the last survey, or None if it could not be read.
    """

    def __init__(self, connections: LiveConnections) -> None:
        self._connections = connections
        self._settings: Settings | None = None
        self._systems: dict[type[FixableSystems], FixableSystems] = {}
        self._surveys: dict[type[FixableSystems], _Survey] = {}
        self._denials: dict[tuple[FixPlace, ActionName], FixBlocker] = {}
        self._checked_at: dict[tuple[FixPlace, ActionName], float] = {}
        self._checking: asyncio.Task[None] | None = None
        self.topology: Topology | None = None

    @property
    def is_surveying(self) -> bool:
        """Whether some system has yet to answer."""
        return bool(self.list_running_surveys())

    def list_targets(self) -> list[FixRow]:
        """Return each known service with the systems of its platform."""
        surveys = ((self._systems[kind], survey.result) for kind, survey in self._surveys.items())
        return [(systems, self._add_denials(target)) for systems, result in surveys for target in result.targets]

    def list_problems(self) -> list[str]:
        """Return a sentence about each system that could not be read."""
        problems = (problem for survey in self._surveys.values() for problem in survey.result.unread.values())
        return list(dict.fromkeys(problems))

    async def update(self, wait_seconds: float, *, anew: bool = False) -> None:
        """Start the surveys that are due, and wait a limited time for those that this call has started."""
        settings = self._connections.settings
        if anew:
            self._checked_at.clear()
        if settings is not self._settings:
            loaded = await asyncio.to_thread(_load_systems, settings)
            self._settings, self._systems = settings, {type(systems): systems for systems in loaded}
            self._checked_at = {key: at for key, at in self._checked_at.items() if key not in self._denials}
            self._surveys = {kind: self._surveys.get(kind) or _Survey() for kind in self._systems}
            for survey in self._surveys.values():
                survey.sources = None
        started = [
            self._start(survey, partial(self._ask, survey, self._systems[kind], anew=anew))
            for kind, survey in self._surveys.items()
            if self._is_due(survey, anew=anew)
        ]
        if started and wait_seconds:
            await asyncio.wait(started, timeout=wait_seconds)

    def check_permissions(self, rows: Sequence[FixRow]) -> asyncio.Task[None]:
        """Ask in the background whether IAM or RBAC refuses the fixes of some rows, unless that is known."""
        if self._checking is None or self._checking.done():
            self._checking = asyncio.create_task(self._check_permissions(rows))
        return self._checking

    async def wait_for_denials(self, rows: Sequence[FixRow]) -> list[FixRow]:
        """Return some rows with all that IAM or RBAC refuses, as far as they answer within a limited time."""
        places = {target.place for _, target in rows}

        def list_own_rows() -> list[FixRow]:
            return [row for row in self.list_targets() if row[1].place in places]

        with contextlib.suppress(TimeoutError):  # The checks go on, and the cells show their results later.
            async with asyncio.timeout(MAX_PERMISSION_WAIT_SECONDS):
                await asyncio.wait([*self.list_running_surveys(), self.check_permissions(())])
                await asyncio.shield(self.check_permissions(list_own_rows()))
        denials = {target.place: target for _, target in list_own_rows()}
        return [(systems, denials.get(target.place, target)) for systems, target in rows]

    async def _check_permissions(self, rows: Sequence[FixRow]) -> None:
        turns = asyncio.Semaphore(MAX_PERMISSION_CHECKS)

        async def check(systems: FixableSystems, target: FixTarget, action: ActionName) -> None:
            key = target.place, action
            if (survey := self._surveys.get(type(systems))) is None or survey.systems is not systems:
                return  # Systems that were just loaded know no discovered resource, so they would refuse nothing.
            if time.monotonic() - self._checked_at.get(key, -math.inf) < MAX_PERMISSION_AGE_SECONDS:
                return
            if any(blocker != self._denials.get(key) for blocker in target.uses[action].blockers):
                return  # What is known already must be fixed first.
            self._checked_at[key] = time.monotonic()
            async with turns:
                denial = await systems.check_permission(target, action)
            self._denials.pop(key, None)
            if denial is not None:
                self._denials[key] = denial

        checks = (check(systems, target, action) for systems, target in rows for action in target.uses)
        for error in filter(None, await asyncio.gather(*checks, return_exceptions=True)):
            log.error("the permission for a fix could not be checked", exc_info=error)

    def _add_denials(self, target: FixTarget) -> FixTarget:
        uses = dict(target.uses)
        for action, use in target.uses.items():
            if denial := self._denials.get((target.place, action)):
                uses[action] = replace(use, blockers=(*use.blockers, denial))
        return replace(target, uses=uses)

    def list_running_surveys(self) -> list[asyncio.Task[None]]:
        """Return the surveys that have not ended."""
        return [survey.task for survey in self._surveys.values() if survey.task and not survey.task.done()]

    def _is_due(self, survey: _Survey, *, anew: bool) -> bool:
        if survey.sources is not self._connections.sources:
            return True
        is_old = anew or time.monotonic() - survey.begun_at > MAX_SURVEY_AGE_SECONDS
        return is_old and survey.task not in self.list_running_surveys()

    def _start(self, survey: _Survey, ask: Callable[[], Coroutine[Any, Any, None]]) -> asyncio.Task[None]:
        if survey.task is not None:
            survey.task.cancel()
        survey.sources, survey.begun_at = self._connections.sources, time.monotonic()
        survey.task = asyncio.create_task(ask())
        return survey.task

    async def _ask(self, survey: _Survey, systems: FixableSystems, *, anew: bool) -> None:
        environment = self._connections.environment
        try:
            self.topology = await self._read_topology()
            result = await systems.survey(environment, self.topology or Topology(), anew=anew)
        except Exception as error:  # The other platforms' rows are still shown.
            log.exception("section=<%s> | what can be fixed could not be listed", systems.section)
            problem = f"Some services could not be listed ({type(error).__name__}). The server's log has the details."
            survey.result = FixSurvey(survey.result.targets, {"": problem})
            return
        # A system that does not answer keeps its rows, so that its fixes can still be turned off.
        listed = {target.place for target in result.targets}
        earlier = (target for target in survey.result.targets if target.place.system in result.unread)
        kept = (target for target in earlier if target.place not in listed)
        survey.result = FixSurvey((*result.targets, *kept), result.unread)
        survey.systems = systems

    async def _read_topology(self) -> Topology | None:
        try:
            return await self._connections.environment.topology.topology()
        except SourceUnavailable:
            return None


def _load_systems(settings: Settings) -> list[FixableSystems]:
    of_platforms = (platform.load_fixable_systems(settings) for platform in list_platforms(Platform))
    return [*filter(None, of_platforms), FixablePlugins(settings)]
