"""Alerts are accepted and paged while other parts are broken, and /health says which part is broken."""

import asyncio
import contextlib
import socket
import sqlite3
import threading
from datetime import timedelta
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from dbos import DBOS
from dbos._serialization import DefaultSerializer
from sqlalchemy.exc import DBAPIError

from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.fixes.consensus.keys import FileKeys
from incident_commander.incidents.people.assignment import record_acknowledgement
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.workflows import engine as workflow_engine
from incident_commander.incidents.workflows.engine import Engine
from incident_commander.oncall.decisions.watcher import Watcher
from incident_commander.server.cli.checks.machine import _workflow_database
from incident_commander.server.cli.checks.notifications import check_notifications
from incident_commander.web.views.on_call.overview import build_on_call_overview
from tests.core.store.databases import Home, sqlite_home
from tests.incidents.serving import commander, handed_over, post

pytestmark = pytest.mark.usefixtures("long_computation")

CRITICAL = {"alertname": "DiskFull", "service": "billing", "severity": "critical"}


@pytest.fixture(autouse=True)
def quick_checks(monkeypatch):
    for name in (
        "server.operating.optional_parts.RETRY_SECONDS",
        "server.operating.jobs.RESTART_SECONDS",
        "server.operating.leader.TRY_SECONDS",
        "server.operating.leadership.WATCH_SECONDS",
        "server.composition.lifetime.REPORT_SECONDS",
        "incidents.workflows.engine.CHECK_SECONDS",
        "core.configuration.watcher.LOOK_SECONDS",
    ):
        monkeypatch.setattr(f"incident_commander.{name}", 0.2)


@pytest.fixture
def pages():
    """The bodies that a receiver got, and the settings that send to it."""
    received = []
    with open_http_receiver(received) as port:
        yield received, {"notify_urls": [f"json://127.0.0.1:{port}"]}


async def until(condition):
    async with asyncio.timeout(120):
        while True:
            result = condition()
            if found := await result if asyncio.iscoroutine(result) else result:
                return found
            await asyncio.sleep(0.05)


async def get(serving, path):
    async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client:
        return (await client.get(path)).json()


async def problem(serving, name):
    health = await get(serving, "/health")
    found = [row["detail"] for row in health["dependencies"] if row["name"] == name and row["state"] != "ok"]
    assert not found or health["status"] == "degraded"
    return "".join(found)


@pytest.mark.usefixtures("processes")
async def test_paging_works_with_a_damaged_workflow_file_and_investigations_follow_the_remedy(tmp_path, pages, caplog):
    (received, settings), file = pages, tmp_path / "workflows.db"
    file.write_bytes(b"not a database" * 1000)
    async with commander(sqlite_home(tmp_path), **settings) as serving:
        (first,) = await post(serving, CRITICAL)
        assert b"The investigation has not started yet." in (await until(lambda: received))[0]
        await record_acknowledgement(serving.database, first, "ana", "ana")
        assert (await load_record(serving.database, first)).incident.taken_by == "ana"
        assert await get(serving, "/health/ready") == {"ready": True, "leader": True, "reason": ""}
        (doctor,) = _workflow_database(serving.settings)
        for said in (await problem(serving, "workflow engine"), doctor.detail, caplog.text):
            assert str(file) in said
            assert "move it away" in said
        file.unlink()
        await handed_over(serving, first)
        assert not await problem(serving, "workflow engine")

        damage_table(file, "operation_outputs")
        (second,) = await post(serving, CRITICAL | {"service": "search", "alertname": "Slow"})
        await until(lambda: b"search" in b"".join(received))
        await until(lambda: "the file is damaged" in caplog.text)
        assert await problem(serving, "workflow engine")
        file.unlink()
        await handed_over(serving, second)


def damage_table(file, table):
    """Overwrite the first page of a table and of its indexes, which leaves a file that SQLite still opens."""
    with contextlib.closing(sqlite3.connect(file, timeout=60, isolation_level=None)) as connection:
        (size,) = connection.execute("PRAGMA page_size").fetchone()
        roots = connection.execute("SELECT rootpage FROM sqlite_master WHERE tbl_name = ?", (table,)).fetchall()
        with file.open("r+b", buffering=0) as raw:
            connection.execute("BEGIN EXCLUSIVE")
            for (page,) in roots:
                raw.seek((page - 1) * size)
                raw.write(b"\xff" * size)
            connection.execute("PRAGMA user_version = 7")  # other connections then drop their cached pages
            connection.execute("COMMIT")


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("name", "owner", "method"), [("workflow engine", DBOS, "launch"), ("voters", FileKeys, "load")]
)
async def test_paging_works_while_a_part_hangs_at_its_start(tmp_path, pages, monkeypatch, name, owner, method):
    (received, settings), answers, real = pages, threading.Event(), getattr(owner, method)
    monkeypatch.setattr(owner, method, lambda *args: answers.wait(120) and real(*args))
    monkeypatch.setattr("incident_commander.server.operating.optional_parts.SLOW_SECONDS", 0.2)
    async with commander(sqlite_home(tmp_path), **settings) as serving:
        try:
            await post(serving, CRITICAL)
            await until(lambda: received)
            assert "does not answer" in await until(lambda: problem(serving, name))
        finally:
            answers.set()
        await until(lambda: serving.lifecycle.engine.launched and not serving.leadership.problems)


@pytest.mark.usefixtures("processes")
async def test_a_telemetry_source_and_a_receiver_that_never_answer_stop_neither_paging_nor_the_leader(tmp_path, pages):
    received, settings = pages
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        urls = [f"json://{address}", *settings["notify_urls"]]
        async with commander(sqlite_home(tmp_path), notify_urls=urls, prometheus_url=f"http://{address}") as serving:
            await post(serving, CRITICAL)
            await until(lambda: received)
            courier, looked_at = serving.notifications.courier, serving.notifications.courier.looked_at
            await until(lambda: courier.wake() or courier.looked_at > looked_at)
            assert (serving.leadership.leads, serving.notifications.is_stalled()) == (True, False)
            silent.close()


@pytest.mark.usefixtures("processes")
async def test_finished_workflows_are_deleted_without_retention_and_their_work_is_not_repeated(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.workflows.engine.HISTORY", timedelta(0))
    monkeypatch.setattr("incident_commander.server.operating.retention.EVERY_SECONDS", 0.2)

    async def none_left():
        return not await DBOS.list_workflows_async()

    async with commander(sqlite_home(tmp_path)) as serving:
        (incident,) = await post(serving, CRITICAL)
        stages = (await handed_over(serving, incident)).of_kind("stage.started")
        await until(none_left)
        await serving.lifecycle.respond(incident)
        await until(none_left)
        assert (await load_record(serving.database, incident)).of_kind("stage.started") == stages


@pytest.fixture
def without_investigations(monkeypatch):
    """Lets two workers in one process change roles, although a process has only one workflow engine."""

    async def idle(self, started):
        self._has_started.set()
        started()

    monkeypatch.setattr("incident_commander.server.composition.optional.Investigations._run", idle)
    monkeypatch.setattr("incident_commander.incidents.workers.Workers.warm", lambda _: asyncio.sleep(0))


@pytest.mark.usefixtures("without_investigations")
async def test_a_leader_that_cannot_write_resigns_until_it_can(postgres, tmp_path, monkeypatch):
    home, writes, attempts = Home(postgres.database(), tmp_path / "ledger.key"), asyncio.Event(), []
    async with commander(home) as serving:
        held = serving.database._writing.held

        @contextlib.asynccontextmanager
        async def hanging(**options):
            attempts.append(serving.leadership.leads)
            await writes.wait()
            async with held(**options):
                yield

        monkeypatch.setattr(serving.database._writing, "held", hanging)
        with monkeypatch.context() as patch:
            patch.setattr("incident_commander.server.operating.leadership.STALLED_SECONDS", 1)
            await until(lambda: False in attempts)
        async with commander(home) as other:
            assert (serving.leadership.leads, other.leadership.leads) == (False, True)
        writes.set()
        await until(lambda: serving.leadership.leads)


@pytest.mark.usefixtures("without_investigations")
async def test_a_stalled_paging_loop_is_started_again(tmp_path, pages, monkeypatch, caplog):
    (received, settings), look = pages, Watcher._look_once

    async def hang_once(self):
        monkeypatch.setattr(Watcher, "_look_once", look)
        monkeypatch.setattr("incident_commander.oncall.service.STALLED_SECONDS", 1)
        try:
            await asyncio.Future()
        finally:
            monkeypatch.setattr("incident_commander.oncall.service.STALLED_SECONDS", 30)

    monkeypatch.setattr(Watcher, "_look_once", hang_once)
    async with commander(sqlite_home(tmp_path), **settings) as serving:
        await post(serving, CRITICAL)
        await until(lambda: received)
    assert "no longer the leader" in caplog.text


@pytest.mark.usefixtures("without_investigations")
async def test_a_standby_reports_other_routes_the_leaders_problems_and_a_silent_leader(tmp_path, monkeypatch):
    routes = 'people.ana.notify = "json://127.0.0.1:1"\npeople.ben.notify = "json://127.0.0.1:2"\n[[routes]]\nnotify = '
    home, files = sqlite_home(tmp_path), {name: tmp_path / f"{name}.toml" for name in ("ana", "ben")}
    for name, file in files.items():
        file.write_text(f'{routes}"{name}"')
    async with commander(home, notify_file=files["ana"]) as leader, commander(home, notify_file=files["ben"]) as other:
        said = await until(lambda: problem(other, "routes"))
        assert "changed: route 1" in said
        assert (
            await build_on_call_overview(other.database, other.notifications, "", other.database.now())
        ).routes_difference == said
        assert said in [row.detail for row in await asyncio.to_thread(check_notifications, other.settings)]
        assert not await problem(leader, "routes")
        files["ben"].write_text(files["ana"].read_text())

        async def agree():
            return not await problem(other, "routes")

        await until(agree)

        (tmp_path / "workflows.db").write_bytes(b"not a database" * 1000)
        leader.leadership.problems["workflow engine"] = (row := _workflow_database(leader.settings)[0])
        assert await until(lambda: problem(other, "workflow engine")) == row.detail

        monkeypatch.setattr("incident_commander.server.operating.leadership.SILENT", timedelta(seconds=1))
        monkeypatch.setattr(leader.database, "try_write", lambda *_: asyncio.Future())
        assert "nobody is being paged" in await until(lambda: problem(other, "leader"))


async def test_the_engine_is_shut_down_even_if_it_is_cancelled_while_it_waits_for_workflows(tmp_path):
    engine, stopping = Engine(f"sqlite:///{tmp_path}/workflows.db", DefaultSerializer()), asyncio.Event()
    stuck = asyncio.create_task(stopping.wait())

    async def run():
        async with engine.running("one", "1", AsyncMock(return_value=())):
            engine._tasks[Mock(wraps=stuck, cancel=asyncio.current_task().cancel)] = None

    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(run())
    stopping.set()
    engine._tasks.clear()
    async with engine.running("two", "1", AsyncMock(return_value=())):
        assert DBOS.executor_id == "two"


@pytest.mark.usefixtures("processes")
async def test_an_answer_waits_for_the_tables_of_a_new_workflow_database(tmp_path, monkeypatch):
    send, errors = workflow_engine._send_with_client, []

    def send_until_ready(*arguments):
        if not errors:
            with pytest.raises(DBAPIError, match="no such table") as raised:
                send(*arguments)
            errors.append(raised.value)
            raise raised.value
        errors.append(None)

    monkeypatch.setattr(workflow_engine, "_send_with_client", send_until_ready)
    await Engine(f"sqlite:///{tmp_path}/workflows.db", DefaultSerializer()).send(
        "respond/inc-1", "approved", topic="approval"
    )
    assert errors[1:] == [None]
