"""Starts and stops the workflow engine, and resumes the leader's abandoned workflows."""

import asyncio
import contextlib
import logging
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from datetime import UTC, datetime, timedelta

import sqlalchemy
from dbos import DBOS, DBOSClient, Serializer, SetWorkflowID
from dbos import error as dbos_error
from sqlalchemy.engine.interfaces import DBAPIConnection
from sqlalchemy.exc import DBAPIError
from sqlalchemy.pool import ConnectionPoolEntry

from incident_commander.core.store.dialect import ABANDONED_MS
from incident_commander.core.store.pools import MAX_ENGINE_CONNECTIONS, ShrinkingPool
from incident_commander.core.store.upkeep.outage import is_outage, lacks_schema, summarise_database_error
from incident_commander.core.store.upkeep.workflow_database import check_workflow_file
from incident_commander.core.store.url import build_blocking_database_url, find_sqlite_file, make_folder
from incident_commander.core.utilities.activity import Activity

from .polling import limit_polling

Postponed = Callable[[Collection[str]], Awaitable[Collection[str]]]
"""A function that takes the IDs of unfinished workflows and returns those that the engine should not resume.

The caller restarts these workflows from its own queue instead.
"""

CHECK_SECONDS = 4.0
"""How often the engine's database is tested, and checked for workflows that no worker is running."""
ANSWER_SECONDS = 15.0
"""How long that check may take before the engine counts as failed."""
HISTORY = timedelta(days=1)
"""How long the records of finished workflows are kept, which is only for debugging.

The ledger decides whether a stage runs, so a workflow that is started again skips the stages that have finished.
"""

_NAME = "incident-commander"
_FAILED_STATES = ("ERROR", "CANCELLED", "MAX_RECOVERY_ATTEMPTS_EXCEEDED")
"""The states of a workflow that ended without completing its work."""
_STOP_SECONDS = 5.0
_RESTART_SECONDS, _RESEND_SECONDS = 30.0, 0.25
"""How long a message waits for a workflow that does not exist, and how often it is sent again in that time."""
_POLL_MESSAGES_SECONDS = 0.25
"""How often SQLite is asked for the answer that a workflow waits for. PostgreSQL reports it at once."""
_FLUSH_EVENTS_SECONDS = 0.25
"""How often DBOS announces events and streams on PostgreSQL. We use neither. Stopping the engine waits this long."""
_THREADS = 64
_LAUNCHER = ThreadPoolExecutor(1, "workflow-engine")
"""The thread that launches and stops DBOS, because both can block. A process has one DBOS, so they take turns."""
_USERS: dict[Engine, bool] = {}
"""The engines that use this process's DBOS or are waiting for it, and whether each is a leader's."""

_log = logging.getLogger(__name__)


class Engine:
    """The workflow engine on the database at `url`. With an `activity`, it polls rarely while the worker is idle."""

    def __init__(self, url: str, serializer: Serializer, activity: Activity | None = None) -> None:
        self.url = url
        self._serializer = serializer
        self._activity = activity or Activity()
        self.launched = False
        self._tasks: dict[asyncio.Task[object], str | None] = {}
        self._idle: set[str] = set()
        self._starting: set[str] = set()
        self._client_turn = asyncio.Lock()
        self._failure: Exception | None = None
        self._has_failed = False
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def is_busy(self) -> bool:
        """Whether a workflow is running or waiting in this process."""
        return bool(self._tasks)

    @contextlib.asynccontextmanager
    async def running(self, executor_id: str, version: str, postponed: Postponed) -> AsyncIterator[None]:
        """Launch the engine in this event loop and resume unfinished workflows. Cancel running workflows on exit."""
        async with self._launched(executor_id, version, None):
            await _take_over(executor_id, version, postponed)
            yield

    def launch_as_follower(self, queue: str, version: str, schema: str) -> contextlib.AbstractAsyncContextManager[None]:
        """Launch the engine on a separate schema, to run only the workflows in one queue."""
        return self._launched(queue, version, schema)

    @contextlib.asynccontextmanager
    async def _launched(self, executor_id: str, version: str, schema: str | None) -> AsyncIterator[None]:
        def launch() -> DBOS:
            make_folder(self.url)
            if self._has_failed:  # DBOS itself would launch on a partly damaged file
                check_workflow_file(self.url)
            dbos = DBOS(
                config={
                    "name": _NAME,
                    "system_database_url": self.url,
                    "application_version": version,
                    "executor_id": executor_id,
                    "serializer": self._serializer,
                    "log_level": "WARNING",
                    "sys_db_idle_transaction_timeout_sec": ABANDONED_MS / 1000,
                    "db_engine_kwargs": _engine_options(self.url),
                    "dbos_system_schema": schema or "dbos",
                    "use_listen_notify": schema is None,
                    "notification_listener_polling_interval_sec": _POLL_MESSAGES_SECONDS,
                    "notification_coalesce_sec": _FLUSH_EVENTS_SECONDS,
                }
            )
            if schema:
                DBOS.listen_queues([executor_id])
            DBOS.launch()
            limit_polling(dbos, self._activity)
            return dbos

        self._loop = asyncio.get_running_loop()
        _USERS[self] = schema is None
        try:
            while schema is None and not all(_USERS.values()):  # noqa: ASYNC110 - the follower may be in another loop
                await asyncio.sleep(_RESEND_SECONDS / 10)
            dbos = await self._loop.run_in_executor(_LAUNCHER, launch)
            # DBOS has no public way to resume workflows in the event loop of a thread that did not launch it.
            dbos._background_event_loop.set_main_loop()
            self.launched, self._failure, self._has_failed = True, None, False
            yield
        except Exception:
            self._has_failed = True
            raise
        finally:
            self.halt()
            try:
                if self._tasks:
                    await asyncio.wait(tuple(self._tasks), timeout=_STOP_SECONDS)
            finally:  # also if the wait is cancelled, or the next launch would find the old engine still running
                try:
                    await _destroy()
                finally:
                    del _USERS[self]

    def halt(self) -> None:
        """Cancel the running workflows and start no new ones.

        Otherwise the engine would run them until the event loop ends.
        """
        if self.launched:
            self.launched = False
            for task in self._tasks:
                task.cancel()

    async def start[**P](
        self, workflow: Callable[P, Coroutine[None, None, None]] | None, name: str, *args: P.args, **kwargs: P.kwargs
    ) -> bool:
        """Start a workflow unless it is running or complete, and return whether it was started.

        On a worker that is not the leader, this does nothing. The leader starts the workflow at its next check.
        """

        async def start() -> bool:
            if workflow is None or not self.launched:
                return False
            known = await DBOS.get_workflow_status_async(name)
            if known is not None and known.status in _FAILED_STATES:
                _log.error("workflow=<%s>, status=<%s> | ended without completing its work", name, known.status)
                await DBOS.delete_workflows_async([name])
                known = None
            if known is None:
                with SetWorkflowID(name):
                    await DBOS.start_workflow_async(workflow, *args, **kwargs)
            return known is None

        if name in self._starting:
            return False
        self._starting.add(name)
        # In a task and context of its own: a demo environment resumed within a step posts its alerts as part of
        # that step, where no workflow can be started.
        try:
            return await asyncio.create_task(start(), context=Context())
        except DBAPIError as error:
            self._failure = error
            raise
        finally:
            self._starting.remove(name)

    async def send(self, workflow: str, message: str, topic: str) -> None:
        """Store a message for a workflow, regardless of which worker is running the workflow.

        After an update, the leader deletes each unfinished workflow and starts it again. A message that arrives in
        between waits for the new workflow. After a restore, it also waits for the leader to create the tables.
        """

        async def send_as_client() -> None:
            async with self._client_turn:  # Each client opens a connection of its own.
                await asyncio.to_thread(_send_with_client, self.url, self._serializer, workflow, message, topic)

        deadline = time.monotonic() + _RESTART_SECONDS
        while True:
            sending = DBOS.send_async(workflow, message, topic=topic) if self.launched else send_as_client()
            try:
                return await sending
            except (dbos_error.DBOSNonExistentWorkflowError, DBAPIError) as error:
                if time.monotonic() >= deadline or (isinstance(error, DBAPIError) and not lacks_schema(error)):
                    raise
                await asyncio.sleep(_RESEND_SECONDS)

    @contextlib.contextmanager
    def supervise_workflow(self) -> Iterator[None]:
        """Wrap the body of a workflow. If the engine stops or cannot record a step, the workflow stays pending."""
        task = asyncio.current_task()
        # The web server stops the loop for a moment after its start-up. A workflow that is resumed just then is put on
        # the engine's own loop, where our locks do not work. `resume_idle` resumes it again.
        if task is None or not self.launched or task.get_loop() is not self._loop:
            raise asyncio.CancelledError
        self._tasks[task] = DBOS.workflow_id
        try:
            yield
        except Exception as error:
            if isinstance(error, DBAPIError):
                self._failure = error
            elif not is_outage(error):
                raise
            _log.warning(
                "workflow=<%s>, error=<%s> | paused until the database works",
                self._tasks[task],
                summarise_database_error(error),
            )
            raise asyncio.CancelledError from error
        finally:
            del self._tasks[task]

    async def watch(self) -> None:
        """Resume idle workflows until the engine's database fails or stops answering, and then raise that error."""
        async for _ in self._activity.repeat(CHECK_SECONDS):
            if self._failure is not None:
                raise self._failure
            async with asyncio.timeout(ANSWER_SECONDS):
                await DBOS.delete_workflows_async(["probe"])  # deletes nothing, but fails like any other write
                await self.resume_idle()

    async def resume_idle(self) -> None:
        """Resume the pending workflows that were idle during both this call and the previous call.

        A workflow can be left in that state by a full disk, for example.
        """
        pending = await DBOS.list_workflows_async(status="PENDING", load_input=False, load_output=False)
        idle = {each.workflow_id for each in pending}.difference(self._tasks.values())
        if idle:
            self._activity.wake()  # A resumed workflow waits in a queue, which is rarely polled on an idle worker.
        if stuck := idle & self._idle:
            await DBOS.resume_workflows_async(sorted(stuck))
        self._idle = idle - stuck

    async def forget(self) -> None:
        """Delete the records of the finished workflows that began more than HISTORY ago."""
        finished, before = ["SUCCESS", *_FAILED_STATES], datetime.now(UTC) - HISTORY
        while old := await DBOS.list_workflows_async(
            status=finished, end_time=before.isoformat(), limit=200, load_input=False, load_output=False
        ):
            await DBOS.delete_workflows_async([each.workflow_id for each in old])


def is_needed_by_leader() -> bool:
    """Return whether a leader in this process uses DBOS or is waiting for it. A follower must then stop its engine."""
    return any(_USERS.values())


def create_workflow_client(
    url: str, serializer: Serializer, schema: str = "dbos", connections: sqlalchemy.Engine | None = None
) -> DBOSClient:
    """Return a client that connects at its first use. The caller must destroy it."""
    return DBOSClient(
        system_database_url=url,
        system_database_engine=connections,
        dbos_system_schema=schema,
        application_name=_NAME,
        serializer=serializer,
        retry_connection_errors=False,
        lazy=True,
    )


def create_workflow_pool(url: str, connections: int) -> sqlalchemy.Engine:
    """Return a pool of up to `connections` PostgreSQL connections, with the same time limits as the engine's own."""
    options = _engine_options(url, connections) or {}
    return sqlalchemy.create_engine(build_blocking_database_url(url), pool_pre_ping=True, **options)


def _send_with_client(url: str, serializer: Serializer, workflow: str, message: str, topic: str) -> None:
    with contextlib.ExitStack() as stack:
        pool = None
        if not find_sqlite_file(url):
            pool = create_workflow_pool(url, 1)
            stack.callback(pool.dispose)
        client = create_workflow_client(url, serializer, connections=pool)
        stack.callback(client.destroy)
        client.send(workflow, message, topic)


def _engine_options(url: str, connections: int = MAX_ENGINE_CONNECTIONS) -> dict[str, object] | None:
    """Return the SQLAlchemy options that limit the connections to PostgreSQL, and how long they wait for an answer."""
    if find_sqlite_file(url):
        return None
    from incident_commander.core.store.answer_limit import limit_blocking_connection  # PostgreSQL's driver loads slowly

    return {
        "poolclass": ShrinkingPool,
        "pool_size": connections,
        "max_overflow": 0,
        "pool_events": [(limit_blocking_connection, "connect"), (_close_with_pool, "connect")],
    }


def _close_with_pool(connection: DBAPIConnection, record: ConnectionPoolEntry) -> None:
    """Close a connection when its pool is gone. Disposing of a pool skips the connections that threads still use."""
    finalizers = record.record_info
    assert finalizers is not None
    if earlier := finalizers.get("close"):  # It would keep the entry's previous connection in memory.
        earlier.detach()
    finalizers["close"] = weakref.finalize(record, connection.close)
    finalizers["close"].atexit = False


async def _take_over(executor_id: str, version: str, postponed: Postponed) -> None:
    """Resume the unfinished workflows of this version, and delete those of other versions.

    A workflow of another version cannot be resumed, because its steps were in a different order. It is started again
    instead, and the ledger prevents it from repeating an action.
    """
    left = await DBOS.list_workflows_async(status=["PENDING", "ENQUEUED"], load_input=False, load_output=False)
    if other := [each.workflow_id for each in left if each.app_version != version]:
        _log.warning("workflows=<%d>, version=<%s> | started by another version, starting again", len(other), version)
        await DBOS.delete_workflows_async(other)
    later = set(await postponed([each.workflow_id for each in left if each.app_version == version]))
    if later:
        await DBOS.delete_workflows_async(sorted(later))
    pending = (each for each in left if each.app_version == version and each.status == "PENDING")
    if orphans := [
        each.workflow_id for each in pending if each.executor_id != executor_id and each.workflow_id not in later
    ]:
        await DBOS.resume_workflows_async(orphans)


async def _destroy() -> None:
    """Stop the engine, and give the event loop a new default executor, because the engine replaces it with its own.

    If the engine does not stop in time, it finishes stopping in the background, so that it cannot delay a handover.
    """
    loop, threads = asyncio.get_running_loop(), ThreadPoolExecutor(_THREADS)
    loop.set_default_executor(threads)
    stopping = loop.run_in_executor(_LAUNCHER, DBOS.destroy)
    stopping.add_done_callback(lambda _: loop.set_default_executor(threads))
    await asyncio.wait([stopping], timeout=_STOP_SECONDS)
