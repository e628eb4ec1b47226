"""`diagnose --aws`, `doctor --aws` and `doctor --iam` with alarms of every type, and with an AWS that misbehaves."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from typer.testing import CliRunner

from incident_commander.platforms.aws.telemetry import place
from incident_commander.server.cli import build_command_line

from ..aws.cases import ACCOUNT
from ..aws.client import REGION
from ..aws.protocol import Refusal
from .locked_database import locked_database

pytestmark = pytest.mark.loopback
MARKER = "Zq7Marker"


def run(command, *arguments, **env):
    env = {"AWS_DEFAULT_REGION": REGION} | env
    return CliRunner().invoke(build_command_line([command]), [command, *arguments], env=env, catch_exceptions=False)


def firing(name, **fields):
    return {
        "AlarmName": name,
        "AlarmArn": f"arn:aws:cloudwatch:{REGION}:{ACCOUNT}:alarm:{name}",
        "StateValue": "ALARM",
        "StateReason": "Threshold Crossed",
        "StateUpdatedTimestamp": datetime.now(UTC) - timedelta(days=30),
    } | fields


def on_function(name, comparison):
    dimensions = [{"Name": "FunctionName", "Value": "mailer"}]
    return firing(
        name, Namespace="AWS/Lambda", MetricName="Errors", Dimensions=dimensions, ComparisonOperator=comparison
    )


SCALING_IN = on_function("TargetTracking-function:mailer:live-AlarmLow-1b437334", "LessThanThreshold")


def serve_alarms(front, metric_alarms, composite_alarms=()):
    locked_database(front, datetime.now(UTC))
    answer = {"MetricAlarms": metric_alarms, "CompositeAlarms": list(composite_alarms)}
    front.serve("cloudwatch", {"DescribeAlarms": lambda asked: answer})


def test_a_composite_alarm_has_the_services_of_its_alarms_however_old_they_are(front):
    composite = firing("site-down", AlarmRule='ALARM("mailer-errors") OR ALARM(quiet)')
    serve_alarms(front, [SCALING_IN, on_function("mailer-errors", "GreaterThanThreshold")], [composite])
    done = run("diagnose", "--aws", "--json")
    alarms = {alarm["name"]: alarm for alarm in json.loads(done.stdout)["alarms"]}
    assert done.exit_code in (1, 3)
    assert {
        name: (alarm["is_composite"], alarm["services"], alarm["explained_by"]) for name, alarm in alarms.items()
    } == {
        "site-down": (True, ["mailer"], []),
        "mailer-errors": (False, ["mailer"], []),
    }


def test_an_alarm_for_scaling_in_is_no_problem(front):
    serve_alarms(front, [SCALING_IN])
    done = run("diagnose", "--aws")
    assert (done.exit_code, "Firing alarms" in done.stdout) == (0, False)
    assert "Ignored 1 alarm that target tracking uses to scale in." in " ".join(done.stdout.split())


@pytest.mark.parametrize("trouble", ["no credentials", "garbage", "stall_before"])
def test_both_commands_fail_if_aws_does_not_answer_properly(front, monkeypatch, trouble):
    if trouble == "no credentials":
        monkeypatch.delenv("AWS_ACCESS_KEY_ID")
        monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    else:
        front.trouble("sts:GetCallerIdentity", trouble, times=100)
    if trouble == "stall_before":
        defaults = tuple(
            0.2 if value == place.CALL_SECONDS else value for value in place.AccountRegion.__init__.__defaults__
        )
        monkeypatch.setattr(place.AccountRegion.__init__, "__defaults__", defaults)
    diagnosed, checked = run("diagnose", "--aws"), run("doctor", "--aws")
    assert (diagnosed.exit_code, diagnosed.stdout, "sts:GetCallerIdentity" in diagnosed.stderr) == (2, "", True)
    assert (checked.exit_code, "Nothing could be read" in checked.stdout) == (1, True)


def test_unexpected_answers_are_reported_with_their_call_and_field_but_without_their_content(front, tmp_path):
    now = datetime.now(UTC)
    cloud = locked_database(front, now)
    event = {"EventId": "1", "EventName": MARKER, "EventSource": MARKER, "EventTime": now, "CloudTrailEvent": MARKER}
    cloud.events = [event]
    functions = [{"FunctionName": MARKER, "Description": 1, "State": MARKER, "Environment": {"Variables": {MARKER: 1}}}]
    front.send("lambda:ListFunctions", json.dumps({"Functions": functions}).encode())
    front.send("logs:DescribeLogGroups", json.dumps({"logGroups": [{"arn": MARKER}]}).encode())
    front.send("dynamodb:ListTables", json.dumps({MARKER: MARKER}).encode())
    front.trouble("kinesis:ListStreams", "garbage")

    def refuse(asked):
        raise Refusal(MARKER, MARKER, 400)

    front.serve("codedeploy", {"ListDeployments": refuse})

    done = run("doctor", "--aws", "--report", "report.json")

    text = (tmp_path / "report.json").read_text()
    reads = json.loads(text)["accounts"][0]["reads"]
    findings = {(read["call"], finding["field"], finding["mismatch"]) for read in reads for finding in read["findings"]}
    assert findings >= {
        ("cloudtrail:LookupEvents", "Events.CloudTrailEvent", "has an unexpected type or format"),
        ("lambda:ListFunctions", "Functions.Description", "has an unexpected type or format"),
        ("lambda:ListFunctions", "Functions.Environment.Variables.*", "has an unexpected type or format"),
        ("lambda:ListFunctions", "Functions.State", "has a value that this version of botocore does not know"),
        ("logs:DescribeLogGroups", "logGroups.logGroupName", "is missing"),
        ("dynamodb:ListTables", "", "gave an answer that cannot be parsed"),
        ("kinesis:ListStreams", "", "gave an answer that cannot be parsed"),
        ("codedeploy:ListDeployments", "", "failed"),
    }
    assert (done.exit_code, MARKER in text) == (1, False)
    assert "In the answer to logs:DescribeLogGroups, logGroups.logGroupName is missing." in done.stdout


@pytest.mark.parametrize(
    "arguments", ["--report a.json", "--aws --report no/folder.json", "--aws --report a --record b"]
)
def test_a_wrong_use_of_the_report_is_refused_before_aws_is_called(front, arguments):
    assert (run("doctor", *arguments.split()).exit_code, front.calls) == (2, [])


def test_the_policy_warns_only_of_an_unknown_account_or_region_that_it_contains(front, tmp_path):
    front.trouble("sts:GetCallerIdentity", "deny", times=100)
    reading_only = run("doctor", "--iam", AWS_DEFAULT_REGION=None, IC_AWS_REGIONS=json.dumps([REGION]))
    assert (reading_only.exit_code, "could not be read" in reading_only.stderr) == (0, False)
    mirror = {"IC_LEDGER_MIRROR_TABLE": "ledger"}
    assert "the AWS account could not be read" in run("doctor", "--iam", **mirror).stderr
    (tmp_path / "resources.toml").write_text(f'[accounts.shop]\nid = "{ACCOUNT}"\nregion = "{REGION}"\n')
    stated = run("doctor", "--iam", IC_RESOURCES_FILE="resources.toml", **mirror)
    assert (f"{ACCOUNT}:table/ledger" in stated.stdout, "could not be read" in stated.stderr) == (True, False)
