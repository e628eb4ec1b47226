"""Retention deletes only what it has stored in S3 and read back from there."""

import asyncio
import gzip
import subprocess
import sys
from functools import partial
from uuid import uuid4

import pytest

from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.settings import Settings
from incident_commander.core.store.dialect import open_database_snapshot
from incident_commander.server.operating.archive.locations import S3_PERMISSIONS

from ...core.store.databases import NOON, incident, migrate_from_template, new_event
from ...server.operating.commands import run
from .client import REGION, client_of

pytestmark = pytest.mark.loopback

ARCHIVE = ("ledger", "archive", "--days", "0")


@pytest.fixture
def bucket(moto) -> str:
    name = str(uuid4())
    client_of("s3", moto).create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": REGION})
    return name


@pytest.fixture
def command(front, bucket, capsys, monkeypatch, tmp_path):
    """Runs commands on an installation that has one ended incident, and archives to the bucket."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AWS_REGION", REGION)
    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setenv("IC_ARCHIVE_DIR", f"s3://{bucket}/old/")

    async def fill() -> None:
        database = build_database(Settings())
        await database.open()
        async with database.write() as unit:
            ended = incident().updated({"status": "closed", "ended_at": NOON})
            await unit.incidents.add(ended)
            await unit.ledger.append(new_event("a", {"text": "kept for years"}).updated({"incident_id": ended.id}))
        await database.close()

    migrate_from_template(Settings().resolved_database_url())
    asyncio.run(fill())
    return partial(run, capsys)


def count_incidents() -> int:
    with open_database_snapshot(Settings().resolved_database_url()) as connection:
        return connection.exec_driver_sql("SELECT count(*) FROM incidents").scalar_one()


def test_an_incident_moves_to_s3_where_its_file_can_be_verified(command, bucket, front, moto):
    assert command(*ARCHIVE) == (0, f"archived 1 incident(s) in 1 file(s) in s3://{bucket}/old\n")
    assert (count_incidents(), set(front.calls)) == (0, set(S3_PERMISSIONS))
    s3 = client_of("s3", moto)
    (key,) = (entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket, Prefix="old/incidents-")["Contents"])
    assert b"kept for years" in gzip.decompress(s3.get_object(Bucket=bucket, Key=key)["Body"].read())
    assert command("ledger", "verify", "--archive")[0] == 0
    assert command("backup", "backup.zip")[0] == 0
    assert f"arn:aws:s3:::{bucket}/old/*" in command("doctor", "--iam")[1]
    s3.put_object(Bucket=bucket, Key=key, Body=b"other")
    changed = f"NOT valid: s3://{bucket}/{key} was changed after it was written\n"
    assert command("ledger", "verify", "--archive") == (1, changed)
    s3.delete_object(Bucket=bucket, Key=key)
    assert "cannot be read" in command("ledger", "verify", "--archive")[1]


@pytest.mark.parametrize(
    ("call", "trouble"), [("s3:PutObject", "fail"), ("s3:PutObject", "drop_after"), ("s3:GetObject", "deny")]
)
def test_nothing_is_deleted_if_s3_fails(command, front, call, trouble):
    front.trouble(call, trouble)
    assert (command(*ARCHIVE)[0], count_incidents()) == (1, 1)
    assert (command(*ARCHIVE)[0], count_incidents()) == (0, 0)


def test_nothing_is_deleted_if_the_file_comes_back_changed(command, front):
    front.send("s3:GetObject", gzip.compress(b"{}"))
    status, output = command(*ARCHIVE)
    assert (status, count_incidents()) == (1, 1)
    assert "was changed after it was written, so its incidents stay in the database" in output


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_a_kill_between_the_upload_and_the_deletion_loses_nothing(command, front):
    front.trouble("s3:GetObject", "stall_after")
    with subprocess.Popen([sys.executable, "-m", "incident_commander", *ARCHIVE]) as process:
        try:
            assert front.stalled.wait(120)
        finally:
            process.kill()
    front.let_go()
    assert count_incidents() == 1
    assert (command(*ARCHIVE)[0], count_incidents()) == (0, 0)
    assert command("ledger", "verify", "--archive")[0] == 0
