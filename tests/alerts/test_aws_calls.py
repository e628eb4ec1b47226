"""CloudTrail and AWS Health events that EventBridge delivers become changes with their content, without secrets."""

import json
from datetime import UTC, datetime

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.sources.eventbridge import parse_eventbridge

NOW = datetime(2026, 1, 31, 12, tzinfo=UTC)


def changes(detail, kind="AWS API Call via CloudTrail"):
    event = {"id": "e-1", "detail-type": kind, "account": "111122223333", "region": "eu-west-1", "detail": detail}
    return [each.change for each in parse_eventbridge(event | {"time": "2026-01-31T12:00:00Z"}, NOW).changes]


def call(source, name, parameters, **more):
    who = {"arn": "arn:aws:sts::111122223333:assumed-role/admin/ana"}
    return {
        "eventSource": f"{source}.amazonaws.com",
        "eventName": name,
        "requestParameters": parameters,
        "userIdentity": who,
    } | more


@pytest.mark.parametrize(
    ("detail", "service", "kind", "summary"),
    [
        (
            call("lambda", "PutFunctionConcurrency20171031",
                 {"functionName": "cart", "reservedConcurrentExecutions": 3}),
            "cart", "scaling", "PutFunctionConcurrency on cart: reservedConcurrentExecutions to 3",
        ),
        (
            call("ecs", "UpdateService", {"cluster": "prod", "service": "web", "desiredCount": 0}),
            "web", "scaling", "UpdateService on web: desiredCount to 0",
        ),
        (
            call("dynamodb", "UpdateTable", {"tableName": "carts", "updates": [{"delete": {"indexName": "by-day"}}]}),
            "carts", "config", "UpdateTable on carts: by-day (removed)",
        ),
        (
            call("kms", "DisableKey", {"keyId": "k-1"}, errorCode="AccessDenied", errorMessage="no"),
            None, "config", "DisableKey on k-1 failed with AccessDenied",
        ),
    ],
)  # fmt: skip
def test_a_call_says_who_changed_what(detail, service, kind, summary):
    (change,) = changes(detail)
    assert (change.author, change.service, change.kind, change.summary) == ("ana", service, kind, summary)


@pytest.mark.parametrize(
    "detail",
    [
        call("logs", "CreateLogStream", {"logGroupName": "g"}),
        call("ec2", "DescribeSubnets", {}, readOnly=True),
        call(
            "ecs",
            "UpdateService",
            {"service": "web"},
            userIdentity={"invokedBy": "ecs.application-autoscaling.amazonaws.com"},
        ),
    ],
)
def test_a_routine_call_is_accepted_and_not_stored(detail):
    assert changes(detail) == []


@pytest.mark.parametrize(
    "detail",
    [
        call("ssm", "PutParameter", {"name": "/db", "value": "hunter22"}),
        call("rds", "ModifyDBInstance", {"dBInstanceIdentifier": "db", "masterUserPassword": "hunter22"}),
        call("lambda", "CreateFunction20150331", {"environment": {"variables": {"CLIENT_ID": "hunter22"}}}),
        call(
            "sns",
            "Subscribe",
            {"endpoint": "https://hooks.example.com/hunter22", "callbackUrl": "https://a.example/hunter22"},
        ),
        call(
            "apigateway",
            "UpdateStage",
            {"patchOperations": [{"op": "add", "path": "/variables/db", "value": "hunter22"}]},
        ),
        call("cloudformation", "UpdateStack", {"parameters": [{"parameterKey": "Db", "parameterValue": "hunter22"}]}),
    ],
)
def test_secrets_in_a_request_are_not_stored(detail):
    (change,) = changes(detail)
    assert "hunter22" not in change.model_dump_json()


def test_a_health_event_is_a_change_that_nobody_made():
    detail = {"eventArn": "arn:e", "service": "SQS", "eventTypeCode": "AWS_SQS_OPERATIONAL_ISSUE", "statusCode": "open"}
    (change,) = changes(detail | {"eventDescription": [{"latestDescription": "Errors rose."}]}, "AWS Health Event")
    assert (change.author, change.summary, change.detail) == (
        "AWS Health",
        "AWS_SQS_OPERATIONAL_ISSUE is open",
        "Errors rose.",
    )


def test_characters_that_cannot_be_stored_are_replaced():
    (change,) = changes(call("ecs", "UpdateService", {"service": "a\ud800\x00\\u0000"}))
    assert json.loads(change.model_dump_json())["service"] == "a??\\u0000"


def test_a_call_without_a_name_is_refused_with_the_field():
    with pytest.raises(BadAlert, match=r"detail\.eventName"):
        changes({"eventSource": "ecs.amazonaws.com"})


KEYS = st.sampled_from(["name", "value", "service", "cluster", "delete", "environment", "variables", "arn", "x"])
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=4),
)


@settings(max_examples=150, derandomize=True, deadline=None)
@given(JSON, JSON, JSON)
def test_any_parameters_give_a_change(parameters, answer, who):
    (change,) = changes(call("ecs", "UpdateService", parameters, responseElements=answer, userIdentity=who))
    assert change.summary.startswith("UpdateService")
