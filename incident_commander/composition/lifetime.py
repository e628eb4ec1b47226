"""Starts and stops the services of a worker process, including the services that run only on the leader."""

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator
from functools import partial

from ..backtest import shadow
from ..business.assessor import PRICES_SECONDS
from ..onboarding.live import RELOAD_SECONDS
from ..operating import retention
from ..operating.data_folder import prepare_data_folder
from ..operating.jobs import Job, every, in_background
from ..operating.leader import election, leader_lock
from ..operating.traces import tracing
from ..paging.heartbeat import Heartbeat
from ..paging.on_call import notices
from ..paging.on_call.overrides import LOAD_SECONDS
from ..process import installation_id
from ..response import expiry
from ..store import migrate
from ..store.url import make_folder
from .commander import Commander

TIDY_SECONDS = 1.0
"""How often alerts are expired, practice simulations are advanced and missing workflows are started."""
OTHERS_SECONDS = 0.5
"""How often a worker checks for changes that other processes have made."""
RESUME_SECONDS = 4.0
"""How often the leader checks for workflows that no worker is running."""


@contextlib.asynccontextmanager
async def running(commander: Commander) -> AsyncIterator[Commander]:
    """Migrate the database and run a worker until the `async with` block ends.

    The worker becomes the leader if no other worker is the leader.

    Raises:
        UnusableKey, LedgerKeyUnusable: A key cannot be used.
    """
    settings, database = commander.settings, commander.database
    prepare_data_folder(settings)
    await asyncio.to_thread(migrate, settings.resolved_database_url())
    await asyncio.to_thread(commander.voters.public_keys)
    await commander.company.lead(False)
    await database.open()
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(database.close)
        await commander.overrides.load()  # before anybody is paged
        await commander.sources.reload()
        for pool in (commander.analysts, commander.judges):
            pool.open()
            stack.callback(pool.close)
        jobs: list[Job] = [
            every(OTHERS_SECONDS, database.announce_others),
            every(TIDY_SECONDS, commander.company.tick),
            every(LOAD_SECONDS, commander.overrides.load),
            every(RELOAD_SECONDS, commander.sources.reload),
            commander.analysts.warm,
            commander.sources.check,
            commander.lost_alerts.run,
            lambda: commander.notifications.stand_by(lambda: commander.lifecycle.engine.launched),
            lambda: commander.notifications.reload(lambda: commander.lifecycle.engine.launched),
        ]
        if commander.ai_services is not None:
            await commander.ai_services.open()
            stack.callback(commander.ai_services.close)
            jobs.append(commander.ai_services.warm)
        if commander.end_of_life is not None:
            stack.callback(commander.end_of_life.close)
            jobs.append(commander.end_of_life.look)
        if commander.queues is not None:
            stack.callback(commander.queues.close)
            jobs.append(commander.queues.run)
        if commander.executor is not None:
            stack.push_async_callback(commander.executor.close)
        stack.push_async_callback(commander.sources.close)
        stack.push_async_callback(commander.company.close)
        commander.lifecycle.tracer = await stack.enter_async_context(tracing(settings))
        duties = partial(_leading, commander, installation_id(settings.data_dir))
        async with election(leader_lock(settings), database.require_own_key, duties), in_background(*jobs):
            yield commander


@contextlib.asynccontextmanager
async def _leading(commander: Commander, name: str) -> AsyncIterator[None]:
    """Run the jobs that only the leader may run."""
    lifecycle, follow_up, intake = commander.lifecycle, commander.follow_up, commander.intake
    jobs: list[Job] = [
        every(TIDY_SECONDS, intake.expire, lifecycle.take_up),
        every(expiry.LOOK_SECONDS, expiry.Expiry(commander.database, intake, commander.notifications.routing).look),
        partial(follow_up.fill, lifecycle.queue),
        partial(lifecycle.queue.run, follow_up.follow),
        every(RESUME_SECONDS, lifecycle.engine.resume_idle),
        every(PRICES_SECONDS, commander.assessor.read_prices),
        commander.notifications.run,
        every(notices.LOOK_SECONDS, partial(notices.send_notices, commander.database, commander.notifications)),
        every(shadow.LOOK_EVERY_SECONDS, partial(shadow.send_weekly, commander.database, commander.notifications)),
        lambda: follow_up.watch(commander.sources),
        every(RELOAD_SECONDS, commander.sources.investigate_again),
    ]
    if (url := commander.settings.heartbeat_url) is not None:
        heartbeat = Heartbeat(url, intake, commander.notifications.problem, commander.exports)
        jobs.append(every(commander.settings.heartbeat_seconds, heartbeat.beat))
    if commander.model_queue is not None:
        jobs.append(commander.model_queue.run)
    if commander.asking is not None:
        jobs.append(commander.asking.run)
    if commander.slack_threads is not None:
        jobs.append(commander.slack_threads.run)
    if (days := commander.settings.retention_days) is not None:
        jobs.append(every(retention.EVERY_SECONDS, partial(_retire, commander, days)))
    make_folder(lifecycle.engine.url)
    await commander.company.lead(True)
    follow_up.open()
    try:
        async with lifecycle.running(lifecycle.engine.url, f"{name}-{secrets.token_hex(4)}"):
            await lifecycle.take_up()
            async with _exporting(commander), in_background(*jobs):
                try:
                    yield
                finally:
                    lifecycle.engine.halt()  # at once: the next leader may not wait until the jobs have stopped
    finally:
        follow_up.close()
        await commander.company.lead(False)


def _exporting(commander: Commander) -> contextlib.AbstractAsyncContextManager[None]:
    if not (commander.settings.ledger_mirror_table or commander.settings.cloudwatch_installation):
        return contextlib.nullcontext()
    from ..operating.exports import exporting  # the AWS client loads slowly

    return exporting(commander.settings, commander.operations, commander.exports)


async def _retire(commander: Commander, days: int) -> None:
    await retention.archive(commander.settings, commander.database, retention.cutoff(days))
    await commander.lifecycle.engine.forget(retention.cutoff(days))
