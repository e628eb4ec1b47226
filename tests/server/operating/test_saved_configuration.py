"""What commands, backups and a starting server make of the configuration in the database."""

import asyncio
from pathlib import Path
from zipfile import ZipFile

import pytest

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.configuration.stored import SavedSections, write_sections
from incident_commander.core.settings import Settings
from incident_commander.core.store import LedgerKeyUnusable
from incident_commander.server.operating import startup
from tests.core.store.databases import migrate_from_template

TEXTS = {"policy": 'name = "ours"', "costs": "service,item,low,high,source\ncart,revenue,100,200,finance\n"}
SECTIONS = SavedSections(texts=TEXTS, keys={"read": "r"}, keys_for_actions={"act": "a"})


@pytest.fixture
def saved(command):
    async def save():
        migrate_from_template(Settings().resolved_database_url())
        database = build_database(Settings())
        await database.open()
        async with database.write() as unit:
            await write_sections(database, unit, SECTIONS)
            await SAVED_VARIABLES.write(database, unit, {"anonymous": "none", "session_hours": 8, "port": 1})
        await database.close()

    asyncio.run(save())


def test_applied_settings_are_used_at_the_start_unless_a_variable_sets_them(saved, command, monkeypatch, port):
    monkeypatch.setenv("IC_SESSION_HOURS", "2")
    settings, _ = startup.read_server_settings()
    assert (settings.anonymous, settings.session_hours, settings.port) == ("none", 2, port)
    listed = command("settings")[1]
    assert "IC_ANONYMOUS = none" in listed
    assert "IC_POLICY_FILE = (saved in the database, not shown)" in listed


@pytest.mark.usefixtures("processes")
def test_doctor_checks_the_saved_sections(saved, command):
    report = command("doctor")[1]
    assert "the saved policy" in report
    assert "the saved list of costs: 1 price" in report


def test_a_server_never_runs_without_the_saved_access_settings(saved, monkeypatch):
    statuses = []
    monkeypatch.setattr(startup.os, "_exit", statuses.append)
    startup.exit_if_settings_were_missed(startup.read_server_settings()[0])
    assert statuses == []
    startup.exit_if_settings_were_missed(Settings())  # as they are if the database was down at the start
    assert statuses == [1]

    Path(".data/keys/ledger.pem").write_bytes(b"x" * 32)
    with pytest.raises(LedgerKeyUnusable, match="cannot be decrypted"):
        startup.read_server_settings()


def test_a_backup_has_the_sections_and_the_key_for_reading_but_not_the_key_for_actions(saved, command, monkeypatch):
    assert read_installed_settings().find_made_key("act").get_secret_value() == "a"
    assert command("backup", "backup.zip")[0] == 0
    with ZipFile("backup.zip") as backup:
        assert b"keys for actions" not in backup.read("database.ndjson")

    assert command("restore", "backup.zip", "--into", "restored")[0] == 0
    monkeypatch.setenv("IC_DATA_DIR", "restored")
    restored = read_installed_settings()
    assert restored.find_file("policy").text == 'name = "ours"'
    assert (restored.find_made_key("read").get_secret_value(), restored.find_made_key("act")) == ("r", None)
