"""Commands work in any locale, as root and with IPv6, and their errors name the real cause."""

import os
import socket
import sqlite3
import subprocess
import sys

import pytest
from sqlalchemy.exc import OperationalError

from incident_commander.core.files.ownership import keep_owner
from incident_commander.core.settings import Settings
from incident_commander.core.store.dialect import build_unusable_database_error
from incident_commander.server.process import find_port_problem
from tests.running import REPOSITORY

from .test_mistakes import run

SERVICE_USER = 65534
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can create files for another user")


@pytest.mark.usefixtures("processes")
def test_a_letter_that_the_terminal_cannot_show_is_replaced(tmp_path):
    (tmp_path / "ic.toml").write_text('[accounts."Łucja"]\nroles = ["viewer"]', "utf-8")
    env = {"PYTHONPATH": str(REPOSITORY), "PYTHONIOENCODING": "latin-1", "IC_DATA_DIR": str(tmp_path / "data")}
    command = [sys.executable, "-m", "incident_commander", "config", "apply", "ic.toml", "--yes", "--by", "Ada"]

    done = subprocess.run(command, env=env, cwd=tmp_path, capture_output=True)

    assert (done.returncode, b"?ucja" in done.stdout) == (0, True), done.stderr


@as_root
@pytest.mark.usefixtures("processes")
def test_what_root_creates_belongs_to_the_owner_of_the_data_folder(tmp_path):
    (home := tmp_path / "service").mkdir()
    os.chown(home, SERVICE_USER, SERVICE_USER)
    backup, copy = tmp_path / "backup.zip", home / "new/copy"
    for command in (["migrate"], ["operator-token", "--new"], ["backup", backup], ["restore", backup, "--into", copy]):
        done = run(tmp_path, *command, IC_DATA_DIR=str(home / "data"))
        assert done.returncode == 0, done.stderr

    assert (copy / "incident-commander.db").exists()
    assert {path.stat().st_uid for path in home.rglob("*")} == {SERVICE_USER}
    assert backup.stat().st_uid == 0


@as_root
def test_earlier_files_of_root_and_the_targets_of_links_keep_their_owner(tmp_path):
    (data := tmp_path / "data").mkdir()
    os.chown(data, SERVICE_USER, SERVICE_USER)
    (data / "earlier").touch()
    (tmp_path / "outside").touch()
    with keep_owner(data):
        (data / "new").touch()
        (data / "link").symlink_to(tmp_path / "outside")
        (data / "hard").hardlink_to(tmp_path / "outside")

    assert [path.name for path in data.iterdir() if path.stat().st_uid] == ["new"]


def test_a_database_of_another_user_is_reported_with_its_owner_and_the_remedy(tmp_path, monkeypatch):
    (file := tmp_path / "ic.db").touch()
    monkeypatch.setattr(os, "geteuid", lambda: 54321)
    monkeypatch.setattr(os, "access", lambda *_: False)
    error = OperationalError("", {}, sqlite3.OperationalError("unable to open database file"))

    message = str(build_unusable_database_error(f"sqlite:///{file}", error))

    assert f"{file} belongs to " in message
    assert "sudo chown -R 54321" in message


@pytest.mark.parametrize("host", ["::1", "[::1]", "[::]"])
def test_an_ipv6_address_has_brackets_only_in_urls(host):
    settings = Settings(host=host, port=8123, trusted_proxies=["[::1]", "[fd00::]/8"])

    assert (settings.host, settings.resolved_public_url()) == (host.strip("[]"), "http://[::1]:8123")
    assert settings.trusts_proxy("fd00::1")


def test_a_port_that_cannot_be_bound_is_reported_with_the_real_cause():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert "another server" in find_port_problem("127.0.0.1", taken.getsockname()[1])
    assert "without http:// or a port" in find_port_problem("127.0.0.1:8000", 0)
