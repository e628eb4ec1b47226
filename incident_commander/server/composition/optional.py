"""Starts the parts that intake and paging do not need, such as investigations, and reports those that are broken."""

import asyncio
import secrets
from collections.abc import Callable
from functools import partial

from incident_commander.core.configuration import watcher
from incident_commander.core.extensions.status import build_unloaded_plugin_rows
from incident_commander.core.store.upkeep.workflow_database import describe_workflow_failure
from incident_commander.incidents.fixing.order_watch import OrderWatch
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.telemetry.sources import REFRESH_SECONDS

from ..operating import retention
from ..operating.jobs import Job, create_following_job, create_periodic_job, create_resting_job, run_background_jobs
from ..operating.optional_parts import keep_part_running
from ..operating.part_notices import PartNotices, Problems
from ..operating.traces import open_tracer
from . import spreading
from .commander import Commander

_NO_INVESTIGATIONS = "Alerts are still accepted and paged, but incidents are not investigated."
FILE_SETTLE_SECONDS = 1.5
"""How long a file must stay broken before the admins are notified, because it may be in the middle of being saved."""
SERVICE_SETTLE_SECONDS = 60.0
"""The same for a part that is retried, such as the workflow engine, because it may only be slow to start."""


def create_part_watch_jobs(commander: Commander) -> list[Job]:
    """Return the jobs that follow the configuration, and notify the admins of broken parts."""
    parts = commander.parts
    plugins = build_unloaded_plugin_rows(commander.settings)

    def find_in_configuration() -> Problems:
        broken = {name: (found.reason, found.row) for name, found in parts.list_problems().items() if found.reason}
        return broken | {row.name: (row.detail, row) for row in plugins}

    def find_in_services() -> Problems:
        down = commander.leadership.problems
        return {name: (name, row) for name, row in down.items() if name not in find_in_configuration()}

    notices = partial(PartNotices, commander.database, commander.notifications)
    configuration = notices("configuration", find_in_configuration, FILE_SETTLE_SECONDS)
    services = notices("services", find_in_services, SERVICE_SETTLE_SECONDS)
    every = partial(create_resting_job, commander.database.activity, watcher.LOOK_SECONDS)
    reloads: dict[str, Job] = {name: group.reload for name, group in parts.groups.items()}
    reloads[ROUTES.name] = lambda: commander.notifications.routes.look(record=commander.leadership.leads)
    return [*map(every, reloads.values()), every(configuration.send, services.send)]


class Investigations:
    """Loads the voters' keys on every worker, and runs the workflow engine with its jobs on the leader.

    Args:
        installation: The installation's ID, which is stored with each workflow.
        take_up_seconds: How often missing workflows are started.
    """

    def __init__(self, commander: Commander, installation: str, take_up_seconds: float) -> None:
        self._commander, self._installation, self._take_up_seconds = commander, installation, take_up_seconds
        self._problems = commander.leadership.problems
        self._has_keys, self._has_started = asyncio.Event(), asyncio.Event()

    async def load_keys(self) -> None:
        """Load the voters' keys, and retry until that succeeds. The keys may be in a remote service."""

        async def load(started: Callable[[], None]) -> None:
            await asyncio.to_thread(self._commander.voters.public_keys)
            started()

        explain = f"The voters' keys cannot be loaded ({{}}). {_NO_INVESTIGATIONS}".format
        await keep_part_running("voters", load, explain, self._problems)
        self._has_keys.set()

    async def run(self) -> None:
        """Investigate incidents until cancelled. If the engine fails, stop it and launch it again."""
        await self._commander.company.lead(True)
        await self._has_keys.wait()
        url = self._commander.lifecycle.engine.url
        await keep_part_running(
            "workflow engine",
            self._run,
            lambda why: f"{describe_workflow_failure(url, why)} {_NO_INVESTIGATIONS}",
            self._problems,
        )

    async def wait_until_settled(self) -> None:
        """Wait until this worker's share of the investigations has started, or a part has been reported as down."""
        done = self._has_started if self._commander.leadership.leads else self._has_keys
        while not done.is_set() and not self._problems:  # noqa: ASYNC110 - the problems have no event
            await asyncio.sleep(0.01)

    async def _run(self, started: Callable[[], None]) -> None:
        commander, lifecycle, follow_up = self._commander, self._commander.lifecycle, self._commander.follow_up
        activity = commander.database.activity
        jobs: list[Job] = [
            create_resting_job(activity, self._take_up_seconds, lifecycle.take_up),
            OrderWatch(commander.database, lifecycle.hurry_to_order).run,
            partial(follow_up.fill, lifecycle.queue),
            partial(lifecycle.queue.run, follow_up.follow),
            lambda: follow_up.watch(commander.sources),
            create_following_job(
                activity, REFRESH_SECONDS, commander.sources.refresh, lambda: commander.sources.sources.infrastructure
            ),
            create_periodic_job(retention.EVERY_SECONDS, lifecycle.engine.forget),
            partial(spreading.dispatch_work, commander),
            commander.model_queue,
        ]
        follow_up.open()  # its first check covers all incidents, including those that arrived in the meantime
        try:
            executor_id = f"{self._installation}-{secrets.token_hex(4)}"
            async with lifecycle.running(lifecycle.engine.url, executor_id), run_background_jobs(*jobs):
                started()
                self._has_started.set()
                await lifecycle.engine.watch()
        finally:
            follow_up.close()


async def check_new_sources(commander: Commander) -> None:
    """Test each source once, at the start or when it has been connected, until cancelled."""
    checked = commander.sources.sources.every
    await commander.sources.check()
    async for _ in commander.database.activity.repeat(watcher.LOOK_SECONDS):
        present = commander.reloader.loaded.sources.every
        await asyncio.gather(*(source.check() for source in present if source not in checked))
        checked = present


async def run_tracing(commander: Commander) -> None:
    """Export the traces of investigations until cancelled, if an endpoint is configured."""

    async def trace(started: Callable[[], None]) -> None:
        async with open_tracer(commander.settings) as commander.lifecycle.tracer:
            started()
            await asyncio.Future[None]()

    explain = "Traces are not exported ({}). Check IC_OTLP_ENDPOINT and the OTEL_ variables.".format
    await keep_part_running("tracing", trace, explain, commander.leadership.problems)


async def run_exports(commander: Commander) -> None:
    """Run the leader's exports to AWS until cancelled."""
    from ..operating.exports import run_aws_exports  # the AWS client loads slowly

    async with run_aws_exports(commander.settings, commander.operations, commander.exports):
        await asyncio.Future[None]()
