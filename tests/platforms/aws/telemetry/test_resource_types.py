"""The table of resource types matches AWS's models, and the code that reads it copes with any answer."""

import re
from datetime import timedelta

import botocore.session
import pytest

from incident_commander.core.aws.account import ResourceProblem
from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import Denied, NotFound
from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Window
from incident_commander.platforms.aws.resource_types import RESOURCE_TYPES, list_resource_reads
from incident_commander.platforms.aws.resource_types.resource_type import Measures, Read, Relation, ResourceType
from incident_commander.platforms.aws.telemetry.inventory import InventoryCache
from incident_commander.platforms.aws.telemetry.names import AwsServiceNames
from incident_commander.platforms.aws.telemetry.place import AccountRegion, derive_iam_action
from incident_commander.platforms.aws.telemetry.state.conversion import convert_survey_resources
from incident_commander.platforms.aws.telemetry.state.documents import ResourceEntry
from incident_commander.platforms.aws.telemetry.state.reader import AwsState
from incident_commander.platforms.aws.telemetry.state.references import MAX_REFERENCES
from incident_commander.platforms.aws.telemetry.state.survey import AccountSurvey

WHERE = Where(account="111122223333", region="eu-west-1")


def arn(api, resource):
    return f"arn:aws:{api}:{WHERE.region}:{WHERE.account}:{resource}"


class Answers(AccountRegion):
    """An account that answers each call with a value, an error or a function's result, and others with nothing."""

    def __init__(self, answers, region=WHERE.region):
        super().__init__(None, region, aws=object())
        self.answers = answers
        self.asked = []
        self.at_home = Answers({}, "us-east-1") if region == WHERE.region else self

    def home(self):
        return self.at_home

    async def account(self):
        return WHERE.account

    async def source(self, service):
        return "test"

    async def read(self, answer, service, operation, parameters, seconds=0):
        call = f"{service}:{operation}"
        self.asked.append((call, parameters))
        result = self.answers.get(call, {})
        result = result(parameters) if callable(result) else result
        if isinstance(result, Exception):
            raise result
        return answer.model_validate(result)

    read_all = read

    def requests(self, call):
        return [parameters for name, parameters in self.asked if name == call]


class NoChanges:
    async def with_earlier_values(self, state, window):
        return state, []


async def diagnosed(place, *services):
    """Return the state of some services, and the reasons of its gaps."""
    window = Window(start=get_utc_now() - timedelta(hours=1), end=get_utc_now())
    states = await AwsState(place, InventoryCache(place, {}), NoChanges()).resources(services, window)
    return states[0], [f"{gap.reason}; {gap.remedy}" for gap in getattr(states, "gaps", ())]


def with_function(**fields):
    function = {"FunctionName": "cart", **fields}
    return {"lambda:ListFunctions": {"Functions": [function]}, "lambda:GetFunctionConfiguration": function}


def converted(key, item):
    survey = AccountSurvey(WHERE)
    entry = ResourceEntry(RESOURCE_TYPES[key], WHERE, item, get_utc_now(), is_listed=True)
    id = survey.put(entry, entry.id or "unnamed")
    return convert_survey_resources(survey, {id: survey.links(id)}, AwsServiceNames())[0]


def iam_prefix(session, service):
    signing_name = session.get_service_model(service).signing_name
    return {"monitoring": "cloudwatch"}.get(signing_name, signing_name)


def test_every_call_exists_and_every_field_that_it_keeps_is_in_its_answer():
    session = botocore.session.get_session()
    for read in list_resource_reads():
        service, operation = read.call.split(":")
        assert re.match("Describe|List|Get", operation)
        output = session.get_service_model(service).operation_model(operation).output_shape
        assert read.actions or derive_iam_action(read.call).partition(":")[0] == iam_prefix(session, service), (
            f"The IAM prefix of {service} differs from its name. Give {read.call} its `actions=`."
        )
        assert not read.is_paged or session.get_paginator_model(service).get_paginator(operation)
        for path in (*read.expects, *([read.keep] if read.keep and isinstance(read.keep, str) else [])):
            shape = output
            for name in path.split("."):
                shape = (shape.member if shape.type_name == "list" else shape).members[name]


async def test_an_unexpected_field_is_a_gap_that_names_the_resource_the_call_and_the_field():
    place = Answers(with_function(Timeout=3) | {"lambda:ListAliases": {"Aliases": [{"FunctionVersion": 7}]}})
    state, gaps = await diagnosed(place, "cart")
    assert state.find("lambda:cart").value("Timeout") == "3"
    (gap,) = gaps
    assert "the Lambda function cart could not be read completely" in gap
    assert "in the answer to lambda:ListAliases, the field aliases.FunctionVersion is not a text" in gap


async def test_a_listed_item_without_its_name_is_a_gap_and_the_others_are_read():
    place = Answers(
        with_function() | {"lambda:ListFunctions": {"Functions": [{"Timeout": 3}, {"FunctionName": "cart"}]}}
    )
    state, (gap,) = await diagnosed(place, "cart")
    assert state.find("lambda:cart").is_current
    assert "in the answer to lambda:ListFunctions, the field FunctionName is missing" in gap


async def test_an_answer_without_its_content_is_a_gap_and_does_not_mean_that_the_resource_is_missing():
    place = Answers({"dynamodb:ListTables": {"TableNames": ["carts"]}, "dynamodb:DescribeTable": {"Other": 1}})
    state, gaps = await diagnosed(place, "carts")
    table = state.find("dynamodb:carts")
    assert (table.is_missing, table.is_current) == (False, False)
    assert "in the answer to dynamodb:DescribeTable, the field Table is missing" in gaps[0]


def test_rules_that_cannot_be_understood_are_not_taken_for_absent_ones():
    survey = AccountSurvey(WHERE)
    item = {"GroupId": "sg-1", "IpPermissions": [{"IpProtocol": "tcp", "FromPort": "443"}]}
    id = survey.put(ResourceEntry(RESOURCE_TYPES["security_group"], WHERE, item, get_utc_now(), is_current=True))
    assert not convert_survey_resources(survey, {id: ()}, AwsServiceNames())[0].is_current


COMMON_FIELDS = ("Endpoint", "State", "attributes", "events", "definition", "targets", "listeners", "table", "Routes")


@pytest.mark.parametrize("value", [None, True, 1.5, "text", ["text"], [[7]], {"State": [{}], "Policy": "["}])
def test_no_shape_of_a_field_raises_an_error(value):
    for key, kind in RESOURCE_TYPES.items():
        fields = (*COMMON_FIELDS, *(read.into for read in kind.reads))
        if kind.listing or kind.pattern:
            assert converted(key, dict.fromkeys(fields, value)).noun == kind.noun


def rules_of_bus(parameters):
    bus = parameters.get("EventBusName")
    name, path = ("paid", f"{bus}/paid") if bus else ("nightly", "nightly")
    return {"Rules": [{"Name": name, "Arn": arn("events", f"rule/{path}"), "State": "DISABLED"}]}


EVENT_RULES = {
    "events:ListEventBuses": {"EventBuses": [{"Name": "default"}, {"Name": "orders"}]},
    "events:ListRules": rules_of_bus,
    "events:DescribeRule": lambda parameters: rules_of_bus(parameters)["Rules"][0],
}


async def test_a_rule_on_a_custom_bus_is_read_with_its_metrics():
    place = Answers(EVENT_RULES)
    state, gaps = await diagnosed(place, "paid")
    rule = state.find("events:paid")
    assert (rule.id, rule.value("State"), rule.value("bus")) == (
        arn("events", "rule/orders/paid"),
        "DISABLED",
        "orders",
    )
    assert {"Rule": "paid", "EventBusName": "orders"} in place.requests("events:ListTargetsByRule")
    query = place.requests("cloudwatch:GetMetricData")[0]["MetricDataQueries"][0]
    assert {"Name": "EventBusName", "Value": "orders"} in query["MetricStat"]["Metric"]["Dimensions"]
    assert not gaps


async def test_a_role_that_may_not_list_buses_still_reads_the_default_bus():
    denied = Denied("events:ListEventBuses", "AccessDenied", "denied", "events:ListEventBuses")
    state, (gap,) = await diagnosed(Answers(EVENT_RULES | {"events:ListEventBuses": denied}), "nightly")
    assert state.find("events:nightly").is_current
    assert "allow events:ListEventBuses" in gap


async def test_a_parameter_is_found_behind_an_empty_page():
    def first_page_only(parameters):
        pages = [[], [{"Name": "/shop/rate", "LastModifiedDate": "2026-01-02T03:04:05Z"}]]
        return {"Parameters": pages[1] if "PaginationConfig" in parameters else pages[0]}

    variables = {"Variables": {"RATE": arn("ssm", "parameter/shop/rate")}}
    place = Answers(with_function(Environment=variables) | {"ssm:DescribeParameters": first_page_only})
    state, _ = await diagnosed(place, "cart")
    assert state.find("ssm:/shop/rate").value("LastChangedDate") == "2026-01-02T03:04:05Z"


def test_references_include_things_of_types_that_are_not_read():
    variables = {
        "BROKERS": "b-1.orders.kafka.eu-west-1.amazonaws.com:9092",
        "SEARCH_URL": "https://app:hunter2.example.com@search.example.org/private.example.net",
        "IMAGE": "ami-0a1b2c3d",
    }
    function = {
        "FunctionName": "cart",
        "FunctionArn": arn("lambda", "function:cart"),
        "Handler": "index.handler",
        "Environment": {"Variables": variables},
        "FileSystemConfigs": [{"Arn": arn("elasticfilesystem", "access-point/fsap-0123456789abcdef0")}],
        "VpcConfig": {"VpcId": "vpc-0123456789abcdef0"},
    }
    assert set(converted("lambda_function", function).references) == {
        "b-1.orders.kafka.eu-west-1.amazonaws.com",
        "search.example.org",
        "ami-0a1b2c3d",
        arn("elasticfilesystem", "access-point/fsap-0123456789abcdef0"),
        "vpc-0123456789abcdef0",
    }


@pytest.mark.parametrize("secret", ["key-0a1b2c3d", "https://open.sesame.example/x", "open.sesame.example:443"])
def test_no_reference_comes_from_a_secret_or_from_user_data(secret):
    item = {
        "FunctionName": "cart",
        "Environment": {"Variables": {"API_TOKEN": secret, "DB_PASSWORD": secret}},
        "UserData": {"Value": secret},
        "CustomHeaders": {"Items": [{"HeaderName": "X-Origin", "HeaderValue": secret}]},
        "Options": [{"Name": "auth_token", "Value": secret}],
        "MasterUserPassword": secret,
        "command": ["run", secret],
    }
    assert converted("lambda_function", item).references == ()


def test_a_role_refers_to_the_resources_in_its_policies():
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": ["arn:aws:s3:::images/*", "*"]}
    role = {"Arn": "role", "RoleName": "web", "inline": [{"PolicyDocument": {"Statement": statement}}]}
    assert converted("role", role).references == ("arn:aws:s3:::images",)


def test_the_number_of_references_is_limited():
    instances = [{"InstanceId": f"i-{number:017x}"} for number in range(500)]
    group = converted("auto_scaling_group", {"AutoScalingGroupName": "web", "Instances": instances})
    assert len(group.references) == MAX_REFERENCES


class Disk(ResourceType):
    """A type that is not listed, and that uses what the built-in types may not."""

    key = noun = "disk"
    api = "disks"
    pattern = re.compile(r"(?:arn:aws:disks:[\w-]+:\d+:disk/)?(?P<Id>disk-\d+)")
    dimension = "DiskId"
    joins_service = True
    max_per_diagnosis = 3
    reads = (
        Read("disks:GetDisk", ask=lambda disk: disk.pick("Id"), keep="Disk"),
        Read(
            "disks:GetPolicy",
            ask=lambda disk: disk.pick("Id"),
            into="policy",
            proves_existence=True,
            unset_codes=("NoSuchPolicy",),
            is_global=True,
        ),
    )

    def id(self, disk):
        return disk.required("Id")

    def settings(self, disk):
        return disk.pick("Size")

    def status(self, disk):
        return {"isPolicyKnown": disk.was_read("policy")}

    def relations(self, disk):
        yield Relation("part", disk.texts("Mirror"))

    def problems(self, disk):
        if disk.text("State") == "broken":
            yield ResourceProblem(fault="bad_config", what="is broken", reason=disk.text("Reason"), fix="Replace it.")

    def measures(self, disk):
        yield Measures("Disks", {"DiskId": self.id(disk)}, {"Errors": "Sum"}, is_global=True)


@pytest.fixture
def with_disks(monkeypatch):
    """An account with a type that is not listed. The disk 7 has an alarm."""
    monkeypatch.setitem(RESOURCE_TYPES, "disk", Disk())

    def described(parameters):
        mirror = "disk-70" if parameters["Id"] == "disk-7" else ""
        return {"Disk": {**parameters, "Size": 5, "State": "broken", "Reason": "password=hunter2", "Mirror": mirror}}

    alarm = {"Namespace": "Disks", "Dimensions": [{"Name": "DiskId", "Value": "disk-7"}]}
    return Answers({"disks:GetDisk": described, "cloudwatch:DescribeAlarms": {"MetricAlarms": [alarm]}})


async def test_a_resource_that_only_an_alarm_names_is_read_with_its_problems(with_disks):
    state, gaps = await diagnosed(with_disks, "disk-7")
    disk = state.find("disk-7")
    assert (disk.is_current, disk.earlier, gaps) == (True, (), [])
    assert [(problem.what, problem.reason) for problem in disk.problems] == [("is broken", "password=[hidden]")]
    listings = {read.call for kind in RESOURCE_TYPES.values() for read in kind.listing}
    asked_at_home = {call for call, _ in with_disks.at_home.asked} - listings
    assert asked_at_home == {"disks:GetPolicy", "cloudwatch:GetMetricData"}


@pytest.mark.parametrize(("code", "is_missing"), [("NoSuchPolicy", False), ("NoSuchDisk", True)])
async def test_a_part_that_is_not_set_differs_from_a_missing_resource(with_disks, code, is_missing):
    with_disks.at_home.answers["disks:GetPolicy"] = NotFound("disks:GetPolicy", code, "not found")
    disk = (await diagnosed(with_disks, "disk-7"))[0].find("disk-7")
    assert (disk.is_missing, disk.value("isPolicyKnown") == "true") == (is_missing, not is_missing)


async def test_of_many_tagged_resources_a_few_are_read_and_a_part_joins_its_owner(with_disks):
    tags = [{"Key": "service", "Value": "archive"}]
    tagged = [{"ResourceARN": arn("disks", f"disk/disk-{number}"), "Tags": tags} for number in range(50)]
    with_disks.answers["resourcegroupstaggingapi:GetResources"] = {"ResourceTagMappingList": tagged}
    state, _ = await diagnosed(with_disks, "archive")
    assert [disk.id for disk in state.resources] == ["disk-7", "disk-0", "disk-70"]
    assert {disk.service for disk in state.resources} == {"archive"}
    assert len(with_disks.requests("disks:GetDisk")) == Disk.max_per_diagnosis
