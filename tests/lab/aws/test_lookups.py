"""A model's lookups against moto: the well-known leaks, the session policy, denials and the measurement."""

import json
import os
import subprocess
import sys
from base64 import b64encode
from contextlib import closing
from datetime import timedelta
from urllib.parse import parse_qs

import pytest

from incident_commander.core.aws.lookups.ports import MAX_AWS_CALLS, LookupLog
from incident_commander.core.aws.sdk import Aws, AwsAccount
from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Window
from incident_commander.llm.chat import ToolUse
from incident_commander.platforms.aws.telemetry.lookups.account import AccountLookups
from incident_commander.platforms.aws.telemetry.lookups.permissions import list_lookup_iam_actions
from incident_commander.platforms.aws.telemetry.place import AccountRegion
from incident_commander.platforms.aws.tools.lookups import LiveLookups
from incident_commander.platforms.aws.tools.tools import create_aws_tools
from tests.llm.model_server import model_server
from tests.llm.scripted import answer, choosing

from .clock import settable_clock
from .conftest import FOLDER
from .reading import connected, use_credentials_of

PLANTED = "zebrafish"
ENCODED = b64encode(PLANTED.encode()).decode()


@pytest.fixture(scope="module")
def shop(lab):
    return lab.built("nat-gateway-deleted")


@pytest.fixture
def place(shop, monkeypatch):
    use_credentials_of(shop, monkeypatch)
    with closing(AccountRegion(None, shop.region)) as opened:
        yield opened


async def looked_up(place, tool="call_aws", log=None, **arguments):
    now = get_utc_now()
    lookups = LiveLookups([AccountLookups(place)], (), ("", ""), log or LookupLog())
    tools = create_aws_tools(lookups, Window(start=now - timedelta(hours=1), end=now), now - timedelta(minutes=10))
    section = await next(each for each in tools if each.name == tool).run(arguments)
    return "\n".join(section.lines)


def leaks_in(shop):
    """Plant the secret. Yield each call that AWS answers with it, its parameters, and a text that must be shown."""
    ec2, tags = shop.client("ec2"), [{"Key": "Name", "Value": "portal"}, {"Key": "db", "Value": PLANTED}]
    specification = [{"ResourceType": "instance", "Tags": tags}]
    ec2.run_instances(
        ImageId="ami-1", MinCount=1, MaxCount=1, SubnetId=shop.private[0], TagSpecifications=specification
    )
    yield "ec2:DescribeInstances", {"Filters": {"Name": "tag:Name", "Values": ["portal"]}}, "Tags.Name=portal"
    ec2.create_launch_template(LaunchTemplateName="web", LaunchTemplateData={"ImageId": "ami-1", "UserData": ENCODED})
    yield "ec2:DescribeLaunchTemplateVersions", {"LaunchTemplateName": "web"}, "ImageId=ami-1"

    function = {"FunctionName": shop.name("fulfilment")}
    shop.client("lambda").update_function_configuration(**function, Environment={"Variables": {"DB": PLANTED}})
    yield "lambda:GetFunctionConfiguration", function, "Timeout="
    container = {"name": "a", "image": "a:1", "memory": 9, "environment": [{"name": "DB", "value": PLANTED}]}
    shop.client("ecs").register_task_definition(family="leaky", containerDefinitions=[container])
    yield "ecs:DescribeTaskDefinition", {"taskDefinition": "leaky"}, "image=a:1"

    headers = {"Quantity": 1, "Items": [{"HeaderName": "X-Verify", "HeaderValue": PLANTED}]}
    origin = {
        "Id": "main",
        "DomainName": "a.s3.amazonaws.com",
        "CustomHeaders": headers,
        "S3OriginConfig": {"OriginAccessIdentity": ""},
    }
    configuration = {
        "CallerReference": "a",
        "Comment": PLANTED,
        "Enabled": True,
        "Origins": {"Quantity": 1, "Items": [origin]},
        "DefaultCacheBehavior": {"TargetOriginId": "main", "ViewerProtocolPolicy": "allow-all"},
    }
    distribution = shop.client("cloudfront").create_distribution(DistributionConfig=configuration)["Distribution"]
    yield "cloudfront:GetDistribution", {"Id": distribution["Id"]}, "DomainName=a.s3.amazonaws.com"

    dns = shop.client("route53")
    zone = dns.create_hosted_zone(Name="a.example", CallerReference="a")["HostedZone"]["Id"]
    record = {"Name": "a.example.", "Type": "TXT", "TTL": 60, "ResourceRecords": [{"Value": f'"{PLANTED}"'}]}
    changes = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
    dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch=changes)
    yield "route53:ListResourceRecordSets", {"HostedZoneId": zone}, "Type=TXT"

    sns = shop.client("sns")
    topic = sns.create_topic(Name="leaky")["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="https", Endpoint=f"https://hooks.example/{PLANTED}")
    yield "sns:ListSubscriptionsByTopic", {"TopicArn": topic}, "https://hooks.example/[hidden]"

    condition = {"StringEquals": {"sts:ExternalId": PLANTED}}
    trust = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole", "Condition": condition}
    shop.client("iam").create_role(RoleName="leaky", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))
    yield "iam:GetRole", {"RoleName": "leaky"}, "sts:ExternalId=[hidden]"

    events = shop.client("events")
    events.put_rule(Name="leaky", ScheduleExpression="rate(1 day)")
    events.put_targets(Rule="leaky", Targets=[{"Id": "a", "Arn": topic, "Input": json.dumps({"key": PLANTED})}])
    yield "events:ListTargetsByRule", {"Rule": "leaky"}, topic


async def test_the_well_known_leaks_stay_hidden(shop, place):
    for call, parameters, expected in leaks_in(shop):
        text = await looked_up(place, call=call, parameters=parameters)
        assert expected in text, call
        assert PLANTED not in text, call
        assert ENCODED not in text, call


async def test_the_changes_and_the_metrics_of_a_resource_are_read(shop, place):
    attribute = {"AttributeKey": "ResourceName", "AttributeValue": shop.nat}
    changes = await looked_up(place, call="cloudtrail:LookupEvents", parameters={"LookupAttributes": [attribute]})
    assert "EventName=DeleteNatGateway" in changes
    assert f"NatGatewayId={shop.nat}" in changes
    metrics = await looked_up(place, "read_cloudwatch", dimensions={"DBInstanceIdentifier": shop.name(shop.database)})
    assert "AWS/RDS CPUUtilization" in metrics
    two_days = await looked_up(place, "read_cloudwatch", namespace="AWS/RDS", metric="CPUUtilization", minutes=2880)
    assert "since" in two_days
    assert "no value since" not in two_days


async def test_a_missing_permission_is_a_gap_that_says_how_to_grant_it(shop, place, monkeypatch):
    monkeypatch.setattr(shop, "denied", {"ec2:DescribeVolumes"})
    text = await looked_up(place, call="ec2:DescribeVolumes")
    assert "AWS denied ec2:DescribeVolumes to Incident Commander itself" in text
    assert "doctor --iam --model-lookups" in text


async def test_a_role_is_limited_to_the_called_service_and_a_bucket_to_the_account(lab, shop, monkeypatch):
    use_credentials_of(shop, monkeypatch)
    policies, bucket_owners, answer_of = [], [], lab.emulator.answer

    def watched(account, call, environ):
        policies.extend(parse_qs(call.body.decode(errors="replace")).get("Policy", ()))
        bucket_owners.extend(call.request.headers.getlist("x-amz-expected-bucket-owner"))
        return answer_of(account, call, environ)

    class AnyKey(dict):
        def __missing__(self, key):
            return shop

    monkeypatch.setattr(lab.emulator, "answer", watched)
    monkeypatch.setattr(lab.emulator, "accounts", AnyKey())
    account = AwsAccount(id=shop.account, region=shop.region, role=f"arn:aws:iam::{shop.account}:role/reader")
    with closing(AccountRegion(account, shop.region, Aws(shop.region, account=account))) as place:
        text = await looked_up(place, log=(log := LookupLog()), call="s3:GetBucketPolicy", parameters={"Bucket": "a-b"})
    assert "NoSuchBucket" in text
    assert [json.loads(policy)["Statement"][0]["Action"] for policy in policies] == [
        list(list_lookup_iam_actions("s3"))
    ]
    assert (bucket_owners, log.budget.left) == ([shop.account], MAX_AWS_CALLS - 2)


async def test_the_product_reads_up_to_the_time_of_a_clock_that_was_moved_ahead(shop, monkeypatch):
    ahead = timedelta(minutes=15)
    with settable_clock() as clock:
        clock.set((get_utc_now() + ahead).timestamp())
        async with connected(shop, monkeypatch) as sources:
            now = get_utc_now()
            metrics = await sources.aws[0].metrics(Window(start=now - timedelta(hours=1), end=now))
    assert max(series.timestamps[-1] for series in metrics) > (now - ahead / 2).timestamp()


@pytest.mark.full
@pytest.mark.timeout(900)
def test_the_measurement_judges_a_model_without_revealing_the_fault(lab, tmp_path):
    def script(sent):
        if lines := [line for line in sent.lines("lookup of route tables") if "blackhole" in line]:
            said = "The route to the NAT gateway is a blackhole, because the gateway was deleted."
            return answer("cause", lines[0], component="web", kind="network_fault", explanation=said)
        return ToolUse(name="call_aws", input={"call": "ec2:DescribeRouteTables"})

    def measured(*arguments, **variables):
        command = [sys.executable, FOLDER / "with_model.py", *arguments]
        return subprocess.check_output(command, env=os.environ | variables, text=True)

    position, stored = list(lab.faults).index("nat-gateway-deleted") + 1, tmp_path / "answer.json"
    with model_server(choosing(script, "nothing")) as server:
        printed = measured(str(position), "--json", stored, **server.variables)
    assert printed.startswith(f"Fault {position}: network_fault in ")
    for secret in ("nat-gateway-deleted", lab.faults["nat-gateway-deleted"].truth):
        assert secret not in printed + "".join(sent.text for sent in server.sent)
    assert "with the model: resource 1, reason 1, cured 0, wrong and sure 0" in measured("--totals", stored)
