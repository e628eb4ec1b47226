"""Starts and stops the services of a worker process, including the services that run only on the leader."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from functools import partial

from incident_commander.alerts.alarms import already_firing, watch
from incident_commander.core.access.rechecks import RECHECK_SECONDS, SignOnRechecks
from incident_commander.core.configuration import watcher
from incident_commander.core.store import DatabaseLost, upgrade_schema
from incident_commander.core.store.upkeep.contents import is_blank
from incident_commander.incidents import expiry
from incident_commander.incidents.backtest import shadow
from incident_commander.incidents.coordination import endings, reminders
from incident_commander.incidents.follow_up import NOTE_POSTMORTEMS_SECONDS, note_missing_postmortems
from incident_commander.incidents.impact.assessor import PRICES_SECONDS
from incident_commander.incidents.impact.results import STORE_SECONDS
from incident_commander.incidents.lasting import following
from incident_commander.incidents.people.revocations import RevokedHolders
from incident_commander.incidents.risks import notices as risk_notices
from incident_commander.incidents.risks.routes import RiskRoutes
from incident_commander.incidents.summaries.storage import expire_summaries
from incident_commander.incidents.workers import Workers
from incident_commander.oncall.duty import notices
from incident_commander.oncall.duty.overrides import LOAD_SECONDS
from incident_commander.oncall.duty.shift_record import ShiftRecorder
from incident_commander.oncall.heartbeat import LeaderHeartbeat
from incident_commander.oncall.trial_mode import switch
from incident_commander.platforms.platform import get_platform
from incident_commander.telemetry.log_parsing.helpers import use_log_processes
from incident_commander.web.setup.self_test.service import REQUEST_SECONDS
from incident_commander.web.setup.service import UPLOAD_SECONDS

from ..operating import disk_watch, remasking, retention
from ..operating.backup import copying
from ..operating.backup.last_restore import announce_restore
from ..operating.backup.locks import hold_worker_lock
from ..operating.backup.lost_database import is_database_lost
from ..operating.data_folder import prepare_data_folder
from ..operating.jobs import (
    Job,
    create_following_job,
    create_periodic_job,
    create_resting_job,
    run_background_jobs,
    skip_while,
)
from ..operating.known_names import refresh_known_names
from ..operating.last_good import SnapshotWriter
from ..operating.leader import create_leader_lock, join_election
from ..operating.leadership import REPORT_SECONDS
from ..process import ensure_installation_id
from . import optional, spreading
from .commander import Commander
from .idling import OTHERS_SECONDS, IdleWatch
from .warm_up import prepare_first_page

TIDY_SECONDS = 1.0
"""How often alerts are expired, demo simulations are advanced and missing workflows are started."""
LOG_HELPERS_REST_SECONDS = 120.0
"""How long the processes that parse logs stay alive after their last job. An open incident reads logs repeatedly."""


@contextlib.asynccontextmanager
async def open_worker(commander: Commander, *, wait: bool = True) -> AsyncIterator[Commander]:
    """Migrate the database and run a worker until the `async with` block ends.

    The worker becomes the leader if no other worker is the leader.

    Args:
        wait: Whether to enter the block only after investigations have started, or have been reported as down. Intake
            and paging start without them in either case.

    Raises:
        DatabaseLost: The data folder has been used, but the database is empty.
        LedgerKeyUnusable: The ledger's key cannot be used.
    """
    settings, database, leadership = commander.settings, commander.database, commander.leadership
    prepare_data_folder(settings)
    async with contextlib.AsyncExitStack() as stack:
        stack.enter_context(hold_worker_lock(settings))
        database.is_lost = await asyncio.to_thread(is_database_lost, settings)
        if database.is_lost:
            raise DatabaseLost
        await asyncio.to_thread(upgrade_schema, settings.resolved_database_url())
        await commander.company.lead(False)
        await database.open()
        stack.push_async_callback(database.close)
        if await asyncio.to_thread(is_blank, settings.resolved_database_url()):
            await database.try_write()  # The database must look used before the folder does, or it would count as lost.
        stack.push_async_callback(commander.operations.setup.senders.close)
        refresh_names = partial(refresh_known_names, database)
        await refresh_names()
        await commander.notifications.load_saved_routes(read_calendars=False)  # before anybody is paged
        await commander.overrides.load()
        await commander.sources.reload()
        snapshots = SnapshotWriter(database, commander.parts)
        await snapshots.store()
        await commander.operations.personal_channels.load()
        for pool in (commander.analysts, commander.judges, commander.verifiers):
            pool.open()
            stack.callback(pool.close)
        create_log_pool = partial(Workers, idle_seconds=LOG_HELPERS_REST_SECONDS, bridges_start=True)
        stack.enter_context(use_log_processes(create_log_pool))
        every, idle_watch = partial(create_resting_job, database.activity), IdleWatch(commander)
        commander.parts.follow(database.activity.wake)
        commander.model.follow(database.activity.wake)
        jobs: list[Job] = [
            idle_watch.run,
            create_periodic_job(watcher.LOOK_SECONDS, idle_watch.look_at_files),
            every(OTHERS_SECONDS, database.announce_others),
            every(TIDY_SECONDS, commander.company.tick),
            every(LOAD_SECONDS, commander.overrides.load, refresh_names),
            every(watcher.LOOK_SECONDS, commander.sources.tidy),
            every(watcher.LOOK_SECONDS, snapshots.store),
            every(watcher.LOOK_SECONDS, commander.operations.personal_channels.load),
            every(watcher.LOOK_SECONDS, commander.model.prepare),
            *optional.create_part_watch_jobs(commander),
            partial(optional.check_new_sources, commander),
            every(watcher.LOOK_SECONDS, commander.operations.setup.senders.sync),
            commander.lost_alerts.run,
            partial(prepare_first_page, database),
            lambda: commander.notifications.stand_by(lambda: leadership.leads),
        ]
        stack.callback(commander.model.close)
        if commander.summariser is not None:
            jobs.append(commander.summariser.run)
        stack.callback(commander.queues.close)
        jobs.append(commander.queues.run)
        stack.push_async_callback(commander.reloader.close)
        stack.push_async_callback(commander.company.close)
        investigations = optional.Investigations(commander, ensure_installation_id(settings.data_dir), TIDY_SECONDS)
        jobs.append(partial(spreading.follow_leader, commander))
        duties = partial(_leading, commander, investigations.run)
        watch = partial(leadership.watch, commander.notifications.is_stalled)
        async with (
            run_background_jobs(partial(optional.run_tracing, commander), investigations.load_keys),
            join_election(create_leader_lock(settings), leadership.require_eligible, duties, watch),
            run_background_jobs(*jobs),
        ):
            if wait:
                await investigations.wait_until_settled()
            yield commander


@contextlib.asynccontextmanager
async def _leading(commander: Commander, investigations: Job) -> AsyncIterator[None]:
    """Run the jobs that only the leader may run."""
    settings, intake, environments = commander.settings, commander.intake, commander.operations.environments
    activity = commander.database.activity
    every = partial(create_resting_job, activity)
    outside_storms = partial(skip_while, lambda: intake.in_storm)
    follower = following.FixFollower(
        commander.database,
        environments,
        commander.notifications,
        lambda: commander.reloader.loaded.settings,
    )
    storage = disk_watch.DiskWatch(commander.database, commander.notifications, commander.leadership.problems)
    firing = already_firing.FiringAlarmFinder(
        commander.database, intake, get_platform("aws").read_forwarded_alarms, settings.sns_topics
    )
    jobs: list[Job] = [
        create_periodic_job(REPORT_SECONDS, commander.leadership.report),
        create_periodic_job(disk_watch.LOOK_SECONDS, storage.keep_reserve, storage.look),
        every(TIDY_SECONDS, intake.expire),
        every(watch.LOOK_SECONDS, watch.HeldAlarmWatch(commander.database, intake, environments).look),
        create_periodic_job(
            already_firing.LOOK_SECONDS, lambda: firing.look(dict(commander.reloader.loaded.queue_clients))
        ),
        partial(remasking.encrypt_earlier_rows, commander.database),
        every(remasking.LOOK_SECONDS, outside_storms(partial(remasking.mask_earlier_texts, commander.database))),
        every(expiry.LOOK_SECONDS, expiry.Expiry(commander.database, intake, commander.notifications.routing).look),
        investigations,
        create_following_job(
            activity,
            PRICES_SECONDS,
            commander.assessor.read_prices,
            lambda: commander.reloader.loaded.settings.find_file("costs"),
        ),
        every(STORE_SECONDS, outside_storms(partial(commander.operations.results.count_all, store=True))),
        every(STORE_SECONDS, commander.operations.memory.store_totals),
        create_periodic_job(NOTE_POSTMORTEMS_SECONDS, partial(note_missing_postmortems, commander.database)),
        commander.notifications.run,
        every(notices.LOOK_SECONDS, commander.operations.absences.look),
        every(notices.LOOK_SECONDS, ShiftRecorder(commander.database, commander.notifications.routing).record),
        every(watcher.LOOK_SECONDS, RevokedHolders(commander.database, commander.notifications.routing).release),
        every(switch.LOOK_SECONDS, commander.operations.trial_mode.send_notices),
        every(notices.LOOK_SECONDS, partial(notices.send_notices, commander.database, commander.notifications)),
        every(
            notices.LOOK_SECONDS,
            partial(commander.operations.personal_channels.announce_expired, commander.notifications),
        ),
        create_periodic_job(
            shadow.LOOK_EVERY_SECONDS, partial(shadow.send_weekly, commander.database, commander.notifications)
        ),
        every(
            notices.LOOK_SECONDS,
            partial(reminders.send_update_reminders, commander.database, commander.notifications),
            outside_storms(partial(endings.announce_endings, commander.database, commander.notifications)),
        ),
        create_periodic_job(following.LOOK_SECONDS, outside_storms(follower.look)),
        every(watcher.LOOK_SECONDS, commander.sources.investigate_again),
        every(TIDY_SECONDS, commander.operations.drills.advance),
        create_periodic_job(UPLOAD_SECONDS, outside_storms(commander.operations.setup.upload_knowledge)),
        every(REQUEST_SECONDS, commander.operations.self_tests.advance),
        commander.scanner.run,
        partial(announce_restore, commander.database, commander.notifications),
    ]
    if settings.oidc_issuer or settings.proxy_user_header:
        rechecks = SignOnRechecks(settings, commander.permission.identity.accounts)
        jobs.append(create_periodic_job(RECHECK_SECONDS, rechecks.recheck))
    copier = None
    if file := commander.database.file:
        copier = copying.DailyCopier(settings, commander.database, file, commander.leadership.problems)
        jobs.append(every(copying.LOOK_SECONDS, outside_storms(copier.look)))
    if settings.risk_scan_minutes:
        send = partial(risk_notices.send_notices, commander.database, commander.notifications, RiskRoutes())
        jobs.append(create_periodic_job(commander.scanner.look_seconds, send))
    if (url := settings.heartbeat_url) is not None:
        heartbeat = LeaderHeartbeat(url, intake, commander.notifications.problem, commander.exports)
        jobs.append(create_periodic_job(settings.heartbeat_seconds, heartbeat.beat))
    if commander.asking is not None:
        jobs.append(commander.asking.run)
    if commander.slack_threads is not None:
        jobs.append(commander.slack_threads.run)
    if (days := settings.retention_days) is not None:
        jobs.append(create_periodic_job(retention.EVERY_SECONDS, partial(_archive, commander, days)))
    if (days := settings.summary_retention_days) is not None:
        jobs.append(create_periodic_job(retention.EVERY_SECONDS, partial(_expire_summaries, commander, days)))
    jobs.append(partial(_keep_checkpoint_recent, commander))
    if settings.ledger_mirror_table or settings.cloudwatch_installation:
        jobs.append(partial(optional.run_exports, commander))
    commander.leadership.leads = True
    activity.wake()
    try:
        async with run_background_jobs(*jobs):
            try:
                yield
            finally:
                commander.lifecycle.engine.halt()  # at once: the next leader may not wait until the jobs have stopped
    finally:
        commander.leadership.leads = False
        if copier is not None:
            await copier.close()
        for part in (disk_watch.PART, copying.ROW_NAME, copying.LOST_FILE):
            commander.leadership.problems.pop(part, None)
        activity.wake()
        await commander.company.lead(False)


async def _archive(commander: Commander, days: int) -> None:
    verify = commander.operations.ledger_verifier.verify_now
    before = retention.compute_cutoff(days)
    await retention.archive_incidents(commander.settings, commander.database, before, verify, commander.verifiers)


async def _expire_summaries(commander: Commander, days: int) -> None:
    await expire_summaries(commander.database, retention.compute_cutoff(days))


async def _keep_checkpoint_recent(commander: Commander) -> None:
    while True:
        await asyncio.sleep(retention.EVERY_SECONDS)  # first, because a server that has just started has other work
        await commander.operations.ledger_verifier.catch_up()
