"""`diagnose --aws` and `doctor --aws` on emulated accounts, including accounts that can hardly be read."""

import json

import pytest
from botocore.exceptions import NoCredentialsError
from typer.testing import CliRunner

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.aws.sdk.errors import convert_to_aws_error
from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.platforms.aws.telemetry.place import derive_iam_action
from incident_commander.platforms.aws.telemetry.state import reader as reading
from incident_commander.server.cli import build_command_line

from .reading import use_credentials_of
from .test_state import more_resources

pytestmark = pytest.mark.loopback
MARKER = "zq7marker"


def run(command, *arguments):
    return CliRunner().invoke(build_command_line([command]), [command, "--aws", *arguments], catch_exceptions=False)


def with_file_system_alarm(shop):
    """Add two file systems, which are of an unsupported type, and an alarm that fires for one of them."""
    for name in ("fs-0a1b2c3d", "fs-0e4f5a6b"):
        shop.tag(shop.arn("elasticfilesystem", f"file-system/{name}"), "uploads")
    dimensions = {"FileSystemId": "fs-0a1b2c3d"}
    shop.effect(lambda state, minutes: setattr(state, "io_percent", 99 if minutes >= 0 else 20))
    metric = shop.add_metric("AWS/EFS", dimensions, "PercentIOLimit", "level", lambda state: state.io_percent)
    shop.add_alarm("uploads-io", "uploads", metric, "Average", 90)


def test_an_unexplained_alarm_is_listed_with_everything_that_was_not_read(lab, monkeypatch):
    shop = lab.built(with_file_system_alarm)
    shop.denied = {"kms:DescribeKey", "cloudtrail:LookupEvents"}
    use_credentials_of(shop, monkeypatch)
    monkeypatch.setattr(reading, "MAX_CALLS_PER_ACCOUNT", 10)
    done = run("diagnose")
    text = " ".join(done.stdout.split())
    assert (done.exit_code, done.stdout.splitlines()[0]) == (3, "1 alarm is firing, and its cause is unknown.")
    assert "No defects were found" not in text
    for expected in (
        "shop-prod-uploads-io, since",
        "Watches: PercentIOLimit in AWS/EFS (FileSystemId=fs-0a1b2c3d) Reason: Threshold Crossed",
        "No defect explains it.",
        "allow cloudtrail:LookupEvents",
        "the limit of 10 calls was reached",
        "not supported - elasticfilesystem:file-system (2) - AWS/EFS (1) Checked",
    ):
        assert expected in text


@pytest.mark.full
def test_a_deletion_behind_a_firing_alarm_is_its_cause(lab, monkeypatch):
    def policy_deleted(shop):
        with_file_system_alarm(shop)
        request = {"FileSystemId": "fs-0a1b2c3d"}
        shop.record(shop.onset - 30, "jonas", "efs", "DeleteFileSystemPolicy", request)

    use_credentials_of(lab.built(policy_deleted), monkeypatch)
    done = run("diagnose", "--json")
    report = json.loads(done.stdout)
    (alarm,) = report["alarms"]
    (position,) = alarm["explained_by"] + alarm["possibly_explained_by"]
    assert done.exit_code == 1
    assert "jonas" in report["defects"][position]["what"]


@pytest.mark.full
def test_both_commands_fail_if_every_read_is_denied(lab, monkeypatch):
    shop = lab.built(lambda shop: None)
    shop.denied = {*READING.actions, "apigateway:GET"}
    use_credentials_of(shop, monkeypatch)
    diagnosed, checked = run("diagnose"), run("doctor")
    assert (diagnosed.exit_code, diagnosed.stdout) == (2, "")
    assert "cloudwatch:DescribeAlarms" in diagnosed.stderr
    assert (checked.exit_code, "ecs:ListClusters" in checked.stdout) == (1, True)
    shop.denied.remove("cloudwatch:DescribeAlarms")
    assert run("diagnose").exit_code == 2


def test_every_read_is_checked_and_the_report_holds_nothing_from_the_account(lab, monkeypatch, tmp_path):
    def marked(shop):
        more_resources(shop)
        shop.tagged = {arn: tags | {MARKER: MARKER} for arn, tags in shop.tagged.items()}
        shop.configure_function(shop.onset, "jonas", "cart-api", Environment={"Variables": {MARKER: MARKER}})
        shop.log("web", 5, lambda at, _: f"ERROR {MARKER}", start=-60)
        metric = shop.add_metric(f"AWS/{MARKER}", {"Service": MARKER, MARKER: MARKER}, MARKER, "level", lambda m: 9)
        shop.add_alarm(MARKER, "web", metric, "Average", 1)

    shop_class, _ = lab.run.load("shop")
    for name in ("application", "prefix", "cluster", "team", "environment"):
        monkeypatch.setattr(shop_class, name, MARKER + getattr(shop_class, name))
    shop = lab.built(marked)
    shop.denied = {"iam:ListAttachedRolePolicies"}
    use_credentials_of(shop, monkeypatch)
    shop.calls.clear()

    done = run("doctor", "--report", str(tmp_path / "report.json"))

    text = (tmp_path / "report.json").read_text()
    (account,) = json.loads(text)["accounts"]
    reads = {read["call"]: read for read in account["reads"]}
    outcomes = {call: read["outcome"] for call, read in reads.items()}
    assert done.exit_code == 0, done.output
    assert "Allow iam:ListAttachedRolePolicies." in done.stdout
    assert set(map(derive_iam_action, shop.calls)) <= {*READING.actions, "apigateway:GET", "sts:GetCallerIdentity"}
    assert (outcomes["iam:ListAttachedRolePolicies"], outcomes["logs:StopQuery"]) == ("denied", "skipped")
    for call in ("sqs:GetQueueAttributes", "iam:GetRolePolicy", "cloudtrail:LookupEvents", "logs:FilterLogEvents"):
        assert (outcomes[call], shop.calls[call] <= 3) == ("passed", True), call
    assert shop.calls["cloudwatch:GetMetricData"] == shop.calls["logs:StartQuery"] == 1
    assert reads["lambda:ListFunctions"]["fields"]["Functions.Environment.Variables.*"]["type"] == "string"
    assert account["changes"] > 0
    assert {"AWS/Lambda", "other"} <= {timing["namespace"] for timing in account["metrics"]}
    private = (MARKER, shop.account, shop.region, "arn:", "jonas", "not authorized", "127.0.0.1")
    assert [word for word in private if word in text] == []


def test_missing_credentials_are_reported_once(monkeypatch):
    async def without_credentials(self, service, operation, work, **_):
        raise convert_to_aws_error(NoCredentialsError(), service, operation)

    monkeypatch.setenv("IC_AWS_REGIONS", '["eu-west-1"]')
    monkeypatch.setattr(Aws, "_in_thread", without_credentials)
    done = run("diagnose")
    assert (done.exit_code, " ".join(done.stderr.split()).count("Unable to locate credentials")) == (2, 1)
