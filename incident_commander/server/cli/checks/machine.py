"""Checks this machine's programs, port, data folder, database and keys for `doctor`."""

import asyncio
import contextlib
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from pathlib import Path

import httpx
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.access import SetToken, TokenUnusable, WeakToken, find_token_source
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.health import HealthRow
from incident_commander.core.release import RELEASE
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store import (
    DatabaseLost,
    DatabaseUnusable,
    LedgerKeyUnusable,
    UnsupportedDatabase,
    check_data_version,
    check_database,
    describe_database_url,
)
from incident_commander.core.store.database import has_events
from incident_commander.core.store.upkeep.outage import summarise_database_error
from incident_commander.core.store.upkeep.workflow_database import check_workflow_file, describe_workflow_failure
from incident_commander.core.store.url import find_sqlite_file
from incident_commander.core.utilities.network import describe_network
from incident_commander.fixes.consensus.keys import FileKeys
from incident_commander.fixes.consensus.known_keys import UnusableKey, read_public_keys
from incident_commander.server.operating.backup.health import check_backups
from incident_commander.server.operating.backup.lost_database import require_database
from incident_commander.server.operating.preflight import describe_doubtful_settings, describe_ignored_settings
from incident_commander.server.process import find_port_problem

from ..installed import open_database

NODE_SECONDS = 30.0


def check_machine(settings: Settings) -> tuple[HealthRow, ...]:
    """Check that this machine meets the server's requirements. The checks leave no files behind."""
    return (
        HealthRow(name="version", state="ok", detail=str(RELEASE)),
        HealthRow(name="python", state="ok", detail=f"{sys.version.split()[0]} at {sys.prefix}"),
        _node(),
        *(HealthRow(name="settings", state="degraded", detail=each) for each in describe_ignored_settings()),
        *(HealthRow(name="values", state="degraded", detail=doubt) for doubt in describe_doubtful_settings(settings)),
        *(HealthRow.valid(name, detail) for name, detail in describe_network().items()),
        _port(settings),
        _data(settings.data_dir),
        _database(settings),
        *_workflow_database(settings),
        *_check_key_and_backups(settings),
        _voters(settings),
        _operator_token(settings),
    )


def find_running_server(settings: Settings) -> httpx.URL | None:
    """Return the local URL of the Incident Commander server on the configured port, or None if it is not running."""
    host, port = settings.host, settings.port
    if not find_port_problem(host, port) or find_port_problem(host, 0):  # it is free, or not an address of this machine
        return None
    url = httpx.URL(f"http://{settings.local_address}")
    with contextlib.suppress(httpx.HTTPError):  # then it is another program
        if httpx.get(url.join("/health/live"), trust_env=False).text == '{"live":true}':
            return url
    return None


def _port(settings: Settings) -> HealthRow:
    host, port = settings.host, settings.port
    if not (problem := find_port_problem(host, port)):
        return HealthRow(name="port", state="ok", detail=f"{port} of {host} is free")
    if find_running_server(settings):
        return HealthRow(name="port", state="ok", detail=f"Incident Commander serves on {port} of {host}")
    return HealthRow(name="port", state="down", detail=problem)


def _node() -> HealthRow:
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", "")])
    node = shutil.which("node", path=path)
    if node is None:
        return HealthRow(name="javascript", state="down", detail="no node found; run scripts/setup")
    try:
        done = subprocess.run([node, "--version"], capture_output=True, text=True, timeout=NODE_SECONDS, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        return HealthRow(name="javascript", state="down", detail=f"{node} does not run ({error}); run scripts/setup")
    return HealthRow(name="javascript", state="ok", detail=f"{done.stdout.strip()} at {node}")


def _data(directory: Path) -> HealthRow:
    if not os.path.exists(directory):
        return HealthRow.untested("data", f"{directory.resolve()} will be created at the first start")
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(b"test")
    except OSError as error:
        detail = f"a file cannot be written in {directory.resolve()}: {error.strerror}; fix that, or set IC_DATA_DIR"
        return HealthRow(name="data", state="down", detail=detail)
    return HealthRow(name="data", state="ok", detail=str(directory.resolve()))


def _database(settings: Settings) -> HealthRow:
    try:
        require_database(settings)
        check_data_version(settings.resolved_database_url())
    except DatabaseLost as error:
        detail = f"{error}. A server that starts on SQLite restores the newest daily copy, if there is one"
        return HealthRow(name="database", state="down", detail=detail)
    except (UnsupportedDatabase, DatabaseUnusable) as error:
        return HealthRow(name="database", state="down", detail=str(error))
    shown = describe_database_url(settings.resolved_database_url())
    version = f"; SQLite {sqlite3.sqlite_version}" if shown.startswith("sqlite") else ""
    if (file := find_sqlite_file(settings.resolved_database_url())) and not os.path.exists(file):
        return HealthRow.untested("database", f"{shown} will be created at the first start{version}")
    return HealthRow(name="database", state="ok", detail=shown + version)


def _workflow_database(settings: Settings) -> tuple[HealthRow, ...]:
    """Return a row if the workflow engine has a database of its own, and cannot use it."""
    url = settings.resolved_workflow_database_url()
    try:
        if url != settings.resolved_database_url():
            (check_workflow_file if find_sqlite_file(url) else check_database)(url)
        return ()
    except UnsupportedDatabase as error:
        detail = f"IC_WORKFLOW_DATABASE_URL: {error}"
    except (DatabaseUnusable, sqlite3.Error) as error:
        detail = describe_workflow_failure(url, summarise_database_error(error.__cause__ or error))
    return (HealthRow(name="workflow engine", state="down", detail=detail),)


def _check_key_and_backups(settings: Settings) -> tuple[HealthRow, ...]:
    """Return a row if the ledger key does not match the ledger in the database, or else the rows about backups."""

    async def check() -> tuple[HealthRow, ...]:
        # Opening an empty ledger would create its key file.
        if not has_events(settings.resolved_database_url()):
            return ()
        async with open_database(settings) as database:
            await database.require_own_key()
            return await check_backups(settings, database)

    try:
        return asyncio.run(check())
    except LedgerKeyUnusable as error:
        return (HealthRow(name="ledger key", state="down", detail=str(error)),)
    except BadSettings, SQLAlchemyError, DatabaseUnusable, UnsupportedDatabase:
        return ()  # other rows report these, and the first start creates the schema


def _voters(settings: Settings) -> HealthRow:
    """Report how the voters run and where their keys are, without creating keys or calling AWS."""
    directory, apart = settings.keys_dir, settings.voters == "processes"
    how = "each in a process of its own" if apart else "together in one process"
    if settings.secret_key is not None and settings.voter_keys == "files":
        return HealthRow.valid("voters", f"{how}, keys from IC_SECRET_KEY")
    how += f", keys in {settings.voter_keys}"
    try:
        if settings.voter_keys == "files":
            for voter in VOTERS:
                if (directory / f"{voter}.pem").exists():
                    FileKeys(directory).load(voter)
        made = len(read_public_keys(directory)) if any(directory.glob("*.pub")) else 0
    except UnusableKey as error:
        return HealthRow(name="voters", state="down", detail=str(error))
    left = "" if made == len(VOTERS) else f"; {len(VOTERS) - made} of {len(VOTERS)} keys are created at the next start"
    if left or settings.voter_keys != "files":
        return HealthRow.untested("voters", how + (left or "; they are read at the next start"))
    return HealthRow(name="voters", state="ok", detail=how)


def _operator_token(settings: Settings) -> HealthRow:
    try:
        token = find_token_source(settings.operator_token, settings.keys_dir)
        known = token.digest() is not None
    except (WeakToken, TokenUnusable) as error:
        return HealthRow(name="operator token", state="down", detail=str(error))
    if not known:
        return HealthRow(name="operator token", state="off", detail="the first `up` creates one and shows it")
    detail = "set by IC_OPERATOR_TOKEN" if isinstance(token, SetToken) else "created; only its hash is stored"
    return HealthRow(name="operator token", state="ok", detail=detail)
