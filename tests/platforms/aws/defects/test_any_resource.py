"""What the checks conclude from problems and errors that no signature describes."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from uuid import NAMESPACE_URL, uuid5

import pytest

from incident_commander.core.aws.account import AccountSnapshot, Resource, ResourceProblem
from incident_commander.core.telemetry import LogRecord
from incident_commander.diagnosis.defects.detected import PROBABLE
from incident_commander.platforms.aws.defects.defects import find_account_causes
from incident_commander.platforms.aws.defects.service_errors import parse_aws_service_error
from incident_commander.platforms.aws.defects.view import InspectedAccount

NOW = datetime(2026, 3, 4, 12, 15, tzinfo=UTC)
BEGAN = NOW - timedelta(minutes=4)
PAUSED = "Sending paused for this account."
IN_PYTHON = f"An error occurred (SendingPausedException) when calling the SendEmail operation: {PAUSED}"


def causes(*resources, logs=()):
    """Return the defects that can be the cause of an alert for portal."""
    alerting = frozenset({"portal"})
    state = AccountSnapshot("111122223333", "eu-west-1", NOW, resources)
    account = InspectedAccount(state, logs, alerting=alerting, began=BEGAN.timestamp(), abnormal=alerting)
    return [defect for defect in find_account_causes(account) if defect.certainty >= PROBABLE]


def repeated(line, count, start=BEGAN):
    seconds = (NOW - start).total_seconds() / count
    return [LogRecord(start + timedelta(seconds=seconds * index), "portal", "ERROR", line) for index in range(count)]


def instance(name, stopped_at=None, service="portal"):
    stopped = ResourceProblem(
        fault="service_down", what="is stopped", reason="Server.ScheduledStop", fix="Start {it}.", at=stopped_at
    ).updated({"may_be_intended": True})
    problems = (stopped,) if stopped_at else ()
    return Resource(
        kind="instance", noun="instance", id=name, name=name, service=service, problems=problems, is_current=True
    )


def test_a_problem_that_began_with_the_alert_is_the_cause():
    [defect] = causes(instance("i-1", BEGAN))
    assert defect.title == "the instance of portal is stopped"
    assert defect.what == 'The instance i-1 is stopped (AWS reports "Server.ScheduledStop").'
    assert defect.fix == "Start {it}."


@pytest.mark.parametrize(
    "instances",
    [
        [instance("i-1", BEGAN - timedelta(days=30)), instance("i-2")],
        [instance("i-1", BEGAN), instance("i-2"), instance("i-3")],
        [instance("i-1", BEGAN, service="reports"), instance("i-2")],
    ],
    ids=["stopped long ago", "one of several", "of another service"],
)
def test_a_problem_that_healthy_services_have_too_is_not_the_cause(instances):
    assert causes(*instances) == []


@pytest.mark.parametrize(
    "line",
    [
        IN_PYTHON,
        IN_PYTHON.replace("operation:", "operation (reached max retries: 4):"),
        "operation error SESv2: SendEmail, https response error StatusCode: 400, RequestID: 1f, "
        f"SendingPausedException: {PAUSED}",
        f"SendingPausedException: {PAUSED}\n\tstatus code: 400, request id: 1f",
        f"com.amazonaws.AmazonServiceException: {PAUSED} (Service: AmazonSES; Status Code: 400; "
        "Error Code: SendingPausedException; Request ID: 1f)",
        f"software.amazon.awssdk.services.sesv2.model.SendingPausedException: {PAUSED} (Service: SesV2, Status Code: 4",
        f"Amazon.SimpleEmailV2.Model.SendingPausedException: {PAUSED}",
        f"Aws::SESV2::Errors::SendingPausedException: {PAUSED}",
        'Error executing "SendEmail" on "https://email.eu-west-1.amazonaws.com"; AWS HTTP error: Client error:\n'
        f" SendingPausedException (client): {PAUSED}",
        f"SendingPausedException: {PAUSED}\n    at de_Error (/app/node_modules/@aws-sdk/client-sesv2/index.js:7:9)",
    ],
)
def test_the_error_of_an_aws_service_is_recognised_in_the_format_of_each_sdk(line):
    error = parse_aws_service_error(line)
    assert (error.code, error.message) == ("SendingPausedException", PAUSED)


@pytest.mark.parametrize(
    "line",
    [
        "KeyError: 'total'",
        "TypeError: id is undefined\n    at se_Item (/app/node_modules/@aws-sdk/client-dynamodb/index.js:7:9)",
        "Aa: " * 16_000,
    ],
    ids=["python", "javascript", "long"],
)
def test_an_error_of_the_application_is_not_one_of_aws(line):
    assert parse_aws_service_error(line) is None


@pytest.mark.parametrize(
    ("code", "message", "faults"),
    [
        ("AccessControlListNotSupported", "The bucket does not allow ACLs", ["bad_config"]),
        ("InternalFailure", "We encountered an internal error", ["dependency_failure"]),
        ("ResourceNotFoundException", "User pool client 4fce4f2bbc2c does not exist", ["bad_config"]),
        ("NoSuchKey", "The specified key does not exist", []),
    ],
)
def test_the_code_gives_the_kind_of_fault_and_a_message_without_a_reason_is_only_a_lead(code, message, faults):
    line = f"An error occurred ({code}) when calling the PutObject operation: {message}"
    assert [defect.fault for defect in causes(logs=repeated(line, 40))] == faults


def test_an_unknown_error_of_an_aws_service_is_quoted():
    [defect] = causes(logs=repeated(IN_PYTHON, 40))
    assert defect.title == "AWS answers the requests of portal with SendingPausedException"
    assert '"Sending paused for this account"' in defect.what
    assert defect.command == ""


@pytest.mark.parametrize(
    "logs",
    [
        repeated(IN_PYTHON, 600, start=BEGAN - timedelta(hours=1)),
        repeated(IN_PYTHON, 3),
        repeated(IN_PYTHON, 20) + repeated("KeyError: 'total'", 100),
        repeated(IN_PYTHON, 2, start=BEGAN - timedelta(hours=1)) + repeated(IN_PYTHON, 120)[:25],
    ],
    ids=["routine", "rare", "not the main error", "a burst"],
)
def test_an_error_of_an_aws_service_is_not_the_cause_of_everything(logs):
    assert causes(logs=logs) == []


@pytest.mark.parametrize(("service", "is_cause"), [("portal", True), ("reports", False)])
def test_throttling_counts_only_in_a_service_that_the_incident_involves(service, is_cause):
    function = Resource(kind="lambda_function", id=service, name=service, service=service, is_current=True)
    logs = [replace(line, service=service) for line in repeated("ThrottlingException: Rate exceeded", 40)]
    assert bool(causes(function, logs=logs)) == is_cause


def test_lines_that_differ_only_in_their_ids_are_one_error_wherever_those_are():
    ids = (uuid5(NAMESPACE_URL, str(number)) for number in range(40))
    logs = [replace(line, message=f"{IN_PYTHON:<385} {id}") for line, id in zip(repeated("", 40), ids, strict=True)]
    [defect] = causes(logs=logs)
    assert "40 times" in defect.what
