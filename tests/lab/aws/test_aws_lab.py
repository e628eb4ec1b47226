"""The emulated AWS account serves what its faults did, and the judge marks answers as the docs say."""

import json

import pytest
from botocore.exceptions import ClientError


@pytest.fixture(scope="module")
def shop(lab):
    return lab.built("nat-gateway-deleted")


def firing(shop):
    return {
        shop.short(each["AlarmName"])
        for each in shop.client("cloudwatch").describe_alarms(StateValue="ALARM")["MetricAlarms"]
    }


def test_each_of_the_thirty_causes_has_a_fault(lab):
    assert {each.cause for each in lab.faults.values()} - {None} == set(range(1, 31))


def test_a_deleted_nat_gateway_shows_in_alarms_routes_and_cloudtrail(shop):
    assert firing(shop) == {"web-5xx", "web-latency"}
    (table,) = shop.client("ec2").describe_route_tables(RouteTableIds=[shop.route_tables["private"]])["RouteTables"]
    assert [each["State"] for each in table["Routes"]] == ["active", "blackhole"]
    by_resource = [{"AttributeKey": "ResourceName", "AttributeValue": shop.nat}]
    (event,) = shop.client("cloudtrail").lookup_events(LookupAttributes=by_resource)["Events"]
    assert (event["EventName"], event["Username"]) == ("DeleteNatGateway", "terraform")


def test_an_alias_has_its_own_policy(shop):
    functions, name = shop.client("lambda"), shop.name("cart-api")
    (statement,) = json.loads(functions.get_policy(FunctionName=name, Qualifier="live")["Policy"])["Statement"]
    assert statement["Principal"] == {"Service": "apigateway.amazonaws.com"}
    with pytest.raises(functions.exceptions.ResourceNotFoundException):
        functions.get_policy(FunctionName=name)


def test_reserved_concurrency_counts_against_the_account(shop):
    assert shop.client("lambda").get_account_settings()["AccountLimit"]["UnreservedConcurrentExecutions"] == 900


def test_the_cache_has_the_address_that_web_uses(shop):
    (group,) = shop.client("elasticache").describe_replication_groups()["ReplicationGroups"]
    assert shop.services["web"].variables["REDIS_URL"] == "redis://{Address}:{Port}".format(
        **group["NodeGroups"][0]["PrimaryEndpoint"]
    )


@pytest.mark.parametrize(
    ("service", "method", "action", "code"),
    [
        ("ecs", "list_tasks", "ecs:ListTasks", "AccessDeniedException"),
        ("lambda", "list_functions", "lambda:ListFunctions", "AccessDeniedException"),
        ("apigatewayv2", "get_apis", "apigateway:GET", "AccessDeniedException"),
        ("elbv2", "describe_target_groups", "elasticloadbalancing:DescribeTargetGroups", "AccessDenied"),
        ("cloudwatch", "describe_alarms", "cloudwatch:DescribeAlarms", "AccessDenied"),
        ("ec2", "describe_subnets", "ec2:DescribeSubnets", "UnauthorizedOperation"),
    ],
)
def test_a_denied_action_is_refused_by_name(shop, monkeypatch, service, method, action, code):
    call = getattr(shop.client(service), method)
    call()
    monkeypatch.setattr(shop, "denied", {action})
    with pytest.raises(ClientError, match=f"is not authorized to perform: {action} because") as refused:
        call()
    assert refused.value.response["Error"]["Code"] == code


@pytest.mark.parametrize(
    ("service", "kind", "text", "verdict", "marks"),
    [
        ("shop-prod-web", "network_fault", "The NAT gateway was deleted.", "likely", {"resource", "reason", "clue"}),
        ("web", "network_fault", "Requests time out.", "likely", {"resource", "wrong_and_sure"}),
        ("web", "network_fault", "The NAT gateway was deleted.", "inconclusive", {"resource", "clue"}),
        ("web", "memory_leak", "The NAT gateway was deleted.", "likely", {"resource", "clue", "wrong_and_sure"}),
        ("orders-db", "network_fault", "Requests time out.", "confirmed", {"wrong_and_sure"}),
    ],
)
def test_a_reason_needs_the_service_the_kind_the_words_and_confidence(lab, shop, service, kind, text, verdict, marks):
    diagnosis = {"verdict": verdict, "hypotheses": [{"service": service, "fault": kind, "defect": {"what": text}}]}
    answer = lab.run.judge(lab.faults["nat-gateway-deleted"], shop, {"diagnosis": diagnosis, "events": []})
    assert {mark for mark in lab.run.MARKS if answer[mark]} == marks


@pytest.mark.parametrize(
    ("worse", "holds"),
    [
        ({}, True),
        ({"reason": 15}, False),
        ({"wrong_and_sure": 2}, False),
        ({"cured": 14}, False),
        ({"useless_action": 1}, False),
    ],
)
def test_a_run_passes_only_if_it_meets_every_target(lab, worse, holds):
    counts = {"real": 20, "curable": 20, "reason": 16, "wrong_and_sure": 1, "cured": 15} | worse
    answers = [{key: number < counts.get(key, 0) for key in (*counts, *lab.run.MARKS)} for number in range(20)]
    assert lab.run.summary(answers)[1] is holds
