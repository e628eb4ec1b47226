"""Settings are read as people write them, and `doctor` refuses whatever `up` refuses."""

import json
import socket
from pathlib import Path

import pytest

from incident_commander.core.settings import Settings, read_settings
from incident_commander.server.operating.data_folder import prepare_data_folder

from .commands import Command

LINES = "IC_LOKI_TENANT=café\nIC_ANALYSIS_PROCESSES=3\nIC_POLICY_FILE=\n"


@pytest.mark.parametrize(
    "saved",
    [
        *(LINES.replace("\n", "\r\n").encode(encoding) for encoding in ("utf-8-sig", "utf-16", "cp1252")),
        LINES.replace("\n", "\r").encode(),
        "export IC_LOKI_TENANT = “café”\n ic_analysis_processes='3' # cores\nIC_POLICY_FILE= # later".encode(),
        "IC_LOKI_TENANT=café\n".encode() + "IC_ANALYSIS_PROCESSES=3\r\n".encode("utf-16-le"),
    ],
)
def test_an_env_file_is_read_however_it_was_saved(command: Command, saved: bytes) -> None:
    Path(".env").write_bytes(saved)
    settings = read_settings()
    assert (settings.loki_tenant, settings.analysis_processes, settings.policy_file) == ("café", 3, None)
    assert "is ignored" not in command("settings")[1]


def test_every_empty_setting_is_unset(command: Command) -> None:
    empty = {f"IC_{name.upper()}": "" for name in Settings.model_fields if name != "port"}
    assert command("settings", **empty) == command("settings")


@pytest.mark.usefixtures("processes")
def test_unknown_names_and_unread_lines_are_reported_without_their_values(command: Command) -> None:
    Path(".env").write_text("IC_PROMETHEUS_TOKN=hunter2\n\nIC_LOKI_TOKEN: hunter2\n")
    status, output = command("doctor", IC_DATABSE_URL="hunter2", IC_WORKER_SLOT="3")
    assert status == 0
    assert "IC_PROMETHEUS_TOKN in .env is not a setting and is ignored; the nearest is IC_PROMETHEUS_TOKEN" in output
    assert "IC_DATABSE_URL in the environment is not a setting and is ignored; the nearest is IC_DATABASE_URL" in output
    assert "line 3 of .env is not NAME=value" in output
    assert "hunter2" not in output


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    "setting",
    [
        "IC_MEMORY=own", "IC_OPERATOR_TOKEN=short", "IC_HOST=0.0.0.0", "IC_SECRET_KEY=short",
        "IC_SECRET_KEY=file:gone", "IC_DATABASE_URL=mysql://", "IC_DATA_DIR=.env/data", "IC_ARCHIVE_DIR=.env",
        "IC_POLICY_FILE=gone", "IC_RESOURCES_FILE=gone", "IC_NOTIFY_FILE=gone", "IC_CLOUDWATCH_METRICS=gone",
        'IC_MODEL_IDS={"a": "b"}', 'IC_SQS_QUEUE_URLS=["a"]', "IC_SLACK_BOT_TOKEN=xoxb", "IC_JIRA_PROJECT=OPS",
        "IC_PROMETHEUS_URL=ftp://", "IC_SECRET_KEY=ickeys1_ab",
    ],
)  # fmt: skip
def test_doctor_refuses_what_up_refuses_in_the_same_words(command: Command, port: int, setting: str) -> None:
    Path(".env").write_text(setting)
    with socket.socket() as taken:  # the only mistake of the first case; it also keeps `up` from serving
        taken.bind(("127.0.0.1", port))
        refused, said = command("up")
        status, output = command("doctor", "--json")
    down = [row["detail"] for row in json.loads(output)["checks"] if row["result"] == "down"]
    assert (refused, status) == (1 if setting == "IC_MEMORY=own" else 2, 1), said
    assert any(detail in said for detail in down), (said, down)


@pytest.mark.parametrize(("other", "mode"), [("workflows.db", 0o700), ("notes.txt", 0o755)])
def test_earlier_files_become_private_and_a_shared_folder_keeps_its_mode(tmp_path: Path, other: str, mode: int) -> None:
    database = tmp_path / "incident-commander.db"
    for path in (database, tmp_path / other):
        path.touch()
        path.chmod(0o644)
    tmp_path.chmod(0o755)
    prepare_data_folder(Settings(data_dir=tmp_path))
    assert (database.stat().st_mode & 0o777, tmp_path.stat().st_mode & 0o777) == (0o600, mode)


@pytest.mark.usefixtures("processes")
def test_a_variable_of_reflex_in_the_env_file_is_reported_unless_it_is_exported(command: Command) -> None:
    Path(".env").write_text("REFLEX_REDIS_URL=redis://:hunter2@127.0.0.1\n")
    output = command("doctor")[1]
    assert ("REFLEX_REDIS_URL in .env is ignored" in output, "hunter2" in output) == (True, False)
    assert "is ignored" not in command("doctor", REFLEX_REDIS_URL="redis://127.0.0.1")[1]


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("settings", "state"),
    [
        ({}, "off"),
        ({"IC_PUBLIC_URL": "http://localhost:8000"}, "off"),
        ({"IC_PUBLIC_URL": "https://name.reflex.run"}, "degraded"),
        ({"IC_HOST": "0.0.0.0"}, "degraded"),
        ({"IC_ALLOWED_ORIGINS": '["https://ic.shop.example"]'}, "degraded"),
        ({"IC_HOST": "0.0.0.0", "IC_ALERT_SECRETS": json.dumps({"default": "s" * 20})}, "valid"),
    ],
)
def test_doctor_and_a_starting_worker_say_when_strangers_can_send_alerts(
    command: Command,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    settings: dict[str, str],
    state: str,
) -> None:
    if "IC_ALERT_SECRETS" not in settings:
        settings = settings | {"IC_ALERT_ACCESS": "anybody"}
    rows = json.loads(command("doctor", "--json", **settings)[1])["checks"]
    assert [row["result"] for row in rows if row["name"] == "alert intake"] == [state]
    monkeypatch.setattr("incident_commander.server.cli.worker.configure_logs", lambda _: None)
    command("worker", IC_OPERATOR_TOKEN="too short to start", **settings)
    assert ("alert intake is open" in caplog.text) == (state == "degraded")
    assert ["real incidents need a sign-in" in row["detail"] for row in rows if row["name"] == "sign-in"] == [True]
