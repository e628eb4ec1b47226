"""`alerts try`, and how the other commands report a mistake in a sender file."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner, Result

from incident_commander.core.settings import read_settings
from incident_commander.server.cli import build_command_line
from incident_commander.server.cli.checks.intake import check_alert_intake
from incident_commander.web.api.alerts.preview import READERS
from incident_commander.web.api.alerts.wrong_paths import ENDPOINTS
from tests.alerts.test_sender_files import PROBE, PROBES, example

from .test_mistakes import run

KEY = "0123456789abcdef0123456789abcdef"
LABELS = {"alertname": "Lift stands", "service": "lifts"}
ALARM = {"AlarmName": "Lift stands", "NewStateValue": "ALARM", "StateChangeTime": "2026-03-01T11:58:00.000+0000"}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "probes.toml").write_text(PROBES)


def tried(*arguments: str, body: object = None) -> Result:
    return CliRunner().invoke(build_command_line(["alerts"]), ["alerts", "try", *arguments], input=json.dumps(body))


def test_every_endpoint_can_be_tried() -> None:
    assert READERS.keys() >= ENDPOINTS.keys()


@pytest.mark.parametrize(
    ("endpoint", "body"),
    [
        ("/api/alerts/generic", {"name": "Lift stands"}),
        ("/api/alerts/alertmanager", {"version": "4", "alerts": [{"status": "firing", "labels": LABELS}]}),
        ("/v2/alerts", {"message": "Lift stands", "alias": "lift-3"}),
        ("/api/v2/alerts", [{"labels": LABELS}]),
        (
            "/api/alerts/sns",
            {"TopicArn": "arn:aws:sns:eu-west-1:111122223333:a", "Timestamp": ALARM["StateChangeTime"],
             "Message": json.dumps(ALARM)},
        ),
        (
            "/v2/enqueue",
            {"routing_key": KEY, "event_action": "trigger",
             "payload": {"summary": "Lift stands", "source": "hall-7", "severity": "error"}},
        ),
    ],
)  # fmt: skip
def test_a_body_is_read_by_the_endpoint_for_its_format(endpoint: str, body: object) -> None:
    read = json.loads(tried("--json", body=body).stdout)
    assert (read["endpoint"], [alert["title"] for alert in read["alerts"]]) == (endpoint, ["Lift stands"])


def test_a_change_event_is_shown_as_a_change() -> None:
    body = {"routing_key": KEY, "payload": {"summary": "lifts 4.2 is live"}}
    read = json.loads(tried("--json", body=body).stdout)
    assert (read["alerts"], [change["summary"] for change in read["changes"]]) == ([], ["lifts 4.2 is live"])
    shown = tried(body=body).stdout
    assert "This is a change" in shown
    assert "lifts 4.2 is live" in shown


def test_a_deployment_webhook_is_read_as_a_change() -> None:
    deployment = {"id": 5, "sha": "4f2a91c", "environment": "production", "created_at": "2026-03-01T11:58:00Z"}
    body = {"deployment": deployment, "deployment_status": {"state": "success"}, "repository": {"name": "lifts"}}
    assert [change["service"] for change in json.loads(tried("--json", body=body).stdout)["changes"]] == ["lifts"]


def test_a_file_is_shown_with_its_sender_and_nothing_is_stored(tmp_path: Path) -> None:
    body = example("sentry-webhook-plugin")
    body["event"]["title"] = "OSError\x1b[2J"
    (tmp_path / "body.json").write_text(json.dumps(body), "utf-16")
    lines = [" ".join(line.split()) for line in tried("body.json").stdout.splitlines()]
    assert {"service lifts", "severity critical", "title OSError\\x1b[2J"} <= set(lines)
    assert lines[1].startswith("sender Sentry webhook plugin")
    assert sorted(each.name for each in tmp_path.iterdir()) == ["body.json", "probes.toml"]


def test_a_refusal_exits_with_1_and_says_why_a_custom_file_does_not_apply() -> None:
    refused = tried("--sender", "probes.toml", body={"probe": {"id": 3}})
    assert refused.exit_code == 1
    assert "probes.toml does not apply, because the body has no state." in refused.stdout
    assert "needs a message" in tried("--endpoint", "/v2/alerts", body={"alias": "lift-3"}).stdout
    assert "send it to /api/v2/alerts" in tried("--endpoint", "alertmanager", body=[{"labels": LABELS}]).stdout


def test_a_file_that_is_not_json_is_refused(tmp_path: Path) -> None:
    (tmp_path / "body.txt").write_text("state=red")
    refused = tried("body.txt")
    assert refused.exit_code == 1
    assert "not JSON" in refused.stdout


@pytest.mark.parametrize("setting", [".", "probes.toml", '["probes.toml"]'])
def test_the_setting_names_a_folder_or_files(monkeypatch: pytest.MonkeyPatch, setting: str) -> None:
    monkeypatch.setenv("IC_ALERT_SENDERS", setting)
    assert json.loads(tried("--json", body=PROBE).stdout)["sender"] == "Probes"


def test_examples_are_checked_by_the_command_and_by_doctor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("IC_ALERT_SENDERS", "probes.toml")

    def results() -> list[str]:
        return [row.result for row in check_alert_intake(read_settings(), "anybody") if row.name == "sender files"]

    assert (tried("probes.toml").stdout, results()) == ("probes.toml: 2 examples of Probes passed.\n", ["valid"])
    (tmp_path / "probes.toml").write_text(PROBES.replace('"probe.app"', '"probe.ap"'))
    wrong = tried("probes.toml", "--json")
    assert (wrong.exit_code, results()) == (1, ["degraded"])
    assert "expect.service" in json.loads(wrong.stdout)["senders"][0]["problems"][0]
    (tmp_path / "probes.toml").write_text(PROBES.replace("service =", "servce =", 1))
    assert results() == ["down"]


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("command", [("worker",), ("alerts", "try", "probes.toml")])
def test_a_file_that_is_not_valid_stops_the_start_with_its_line(tmp_path: Path, command: tuple[str, ...]) -> None:
    (tmp_path / "probes.toml").write_text(PROBES.replace("service =", "servce =", 1))
    done = run(tmp_path, *command, IC_ALERT_SENDERS="probes.toml")
    assert done.returncode == 2
    assert "probes.toml:10: alert.servce: unknown key; do you mean 'service'?" in done.stderr
