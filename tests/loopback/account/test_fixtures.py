"""`doctor --aws --record`: it only reads, hides what names an account, and writes answers that AWS could have given."""

import json
from datetime import UTC, datetime

import pytest
from typer.testing import CliRunner

from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.server.cli import build_command_line

from ..aws.ai.test_practice_with_services import APPLICATION, EVERY_SERVICE
from ..aws.cases import ACCOUNT
from ..aws.client import REGION
from ..aws.cloud import metric
from ..aws.front import _permission
from ..aws.protocol import _wrong, service_model
from .locked_database import locked_database

pytestmark = pytest.mark.loopback
PRIVATE = (ACCOUNT, "billing", "invoices", "grace", "QWERTZUIOP", "hunter2", "Umbrella", "203.0.113.77", "55512345678")


def doctor(*arguments, **env):
    return CliRunner().invoke(build_command_line(["doctor"]), ["doctor", *arguments], env=env)


def recorded(folder):
    return {file.stem: json.loads(file.read_text())["calls"] for file in folder.iterdir()}


def test_answers_are_masked_consistently_and_fit_the_models(front, tmp_path):
    now = datetime.now(UTC)
    cloud = locked_database(front, now)
    cloud.functions = [{"FunctionName": "invoices", "Environment": {"Variables": {"Umbrella_KEY": "hunter2"}}}]
    cloud.metrics.append(metric("Umbrella", "invoices", Umbrella="grace"))
    cloud.log_groups, cloud.query_status = ["/aws/lambda/invoices"], ["Complete"]
    cloud.lines = [(cloud.log_groups[0], "a", now, "ERROR grace@example.com 山田 from 203.0.113.77")]
    event = json.dumps({"requestParameters": {"functionName": "invoices", "Umbrella": 55512345678}})
    cloud.events = [{"EventName": "TagResource", "EventTime": now, "Username": "grace", "CloudTrailEvent": event}]
    front.trouble("xray:GetServiceGraph", "deny")

    done = doctor("--aws", "--record", "new/answers", AWS_DEFAULT_REGION=REGION)

    assert (done.exit_code, "allow xray:GetServiceGraph" in done.stderr) == (1, True), done.output
    assert set(map(_permission, front.calls)) <= {"sts:GetCallerIdentity", *READING.actions, "apigateway:GET"}
    files = recorded(tmp_path / "new" / "answers")
    assert {name.replace(".", ":") for name in files} == set(front.calls)
    assert [word for word in (*PRIVATE, "山田") if word in json.dumps(files, ensure_ascii=False)] == []
    assert files.pop("xray.GetServiceGraph")[0]["error"]["Code"] == "AccessDeniedException"
    for name, calls in files.items():
        service, operation = name.split(".")
        model = service_model(service).operation_model(operation)
        for call in calls:
            assert _wrong(call["request"], model.input_shape) + _wrong(call["answer"], model.output_shape) == ""
            assert call["source"] == "loopback"
    first = {name.partition(".")[2]: calls[0]["answer"] for name, calls in files.items()}
    (database,) = first["DescribeDBInstances"]["DBInstances"]
    name, account = database["DBInstanceIdentifier"], first["GetCallerIdentity"]["Account"]
    assert (database["DBInstanceArn"], database["Engine"]) == (f"arn:aws:rds:{REGION}:{account}:db:{name}", "postgres")
    assert first["ListMetrics"]["Metrics"][0] == metric("AWS/RDS", "CPUUtilization", DBInstanceIdentifier=name)
    parameters = json.loads(first["LookupEvents"]["Events"][0]["CloudTrailEvent"])["requestParameters"]
    assert parameters["functionName"] == first["ListFunctions"]["Functions"][0]["FunctionName"]


def test_the_answers_of_enabled_ai_services_are_recorded_too(front, tmp_path):
    locked_database(front, datetime.now(UTC))
    done = doctor("--aws", "--json", "--record", "answers", **EVERY_SERVICE)
    assert (done.exit_code, bool(json.loads(done.stdout)["checks"])) == (0, True), done.output
    files = recorded(tmp_path / "answers")
    assert files["bedrock-runtime.Converse"][0]["answer"]["usage"]["inputTokens"] == 1000
    assert [word for word in (APPLICATION, "KB12345678", "runbooks") if word in json.dumps(files)] == []


@pytest.mark.parametrize(
    ("arguments", "code", "said"),
    [
        ("--record new", 2, "give --aws too"),
        ("--aws --record .", 2, "is not empty"),
        ("--aws --record file", 2, "cannot be written"),
        ("--aws --record new", 1, "must specify a region"),
    ],
)
def test_mistakes_are_named_before_aws_is_called(front, tmp_path, arguments, code, said):
    (tmp_path / "file").touch()
    done = doctor(*arguments.split())
    assert (done.exit_code, said in done.stderr, front.calls) == (code, True, []), done.output
