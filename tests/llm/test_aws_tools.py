"""A model looks into the accounts of an incident, cites what it finds, and gets the same results from the case."""

from dataclasses import dataclass, field, replace
from datetime import timedelta

from incident_commander.core.aws.lookups.ports import MAX_AWS_CALLS, LookupFailed, LookupLog, MetricsFound
from incident_commander.core.aws.lookups.results import (
    AwsLookup,
    CloudWatchMetric,
    LookupFindings,
    select_nearest_lookups,
)
from incident_commander.core.aws.lookups.results import LookupRequest as Request
from incident_commander.core.telemetry import AlertSignal
from incident_commander.core.traits import PRACTICE
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.incidents.model.aws_lookups import load_lookups, store_aws_lookup
from incident_commander.incidents.model.tools import build_incident_tools, build_recorded_case_tools
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.endpoints.check import MIN_TOKENS_FOR_AWS_TOOLS
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.llm.investigation.sizing import Sizing
from incident_commander.llm.prompts import load_system_prompt
from incident_commander.platforms.aws.tools.lookups import LiveLookups
from incident_commander.platforms.aws.tools.tools import create_aws_tools
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder, read_case, write_case
from incident_commander.telemetry.sources import Sources
from incident_commander.web.views.model.progress import describe_recent_steps

from ..fixes.agents.shop import BROKE, GATEWAY, Shop
from .incident import ALERTING, SEEN, investigated
from .scripted import answer, undecided

OWN, OTHER = "111122223333", "444455556666"
STOPPED = "InstanceId=i-0a1b2c3d, State.Name=stopped, StateReason.Message=Server.ScheduledStop"
INSTANCES = {"call": "ec2:DescribeInstances", "parameters": {"InstanceIds": ["i-0a1b2c3d"]}}
AWS_TOOLS = {"call_aws", "read_cloudwatch"}
CASE = Shop().case()


@dataclass
class Port:
    id: str = OWN
    region: str = "eu-west-1"
    findings: LookupFindings | None = field(
        default_factory=lambda: LookupFindings(records=(STOPPED, "InstanceId=i-9, running"))
    )

    @property
    def lookups(self):
        return self

    async def account(self):
        return self.id

    def home(self):
        return replace(self, region="us-east-1")

    async def call(self, name, parameters, budget):
        budget.spend()
        if self.findings is None:
            raise LookupFailed("AWS denied ec2:DescribeInstances to Incident Commander itself.")
        return self.findings

    async def metrics(self, query, budget):
        def metric(name, after):
            points = tuple((BROKE.timestamp() + 60 * minute, 50 if minute < 0 else after) for minute in range(-9, 5))
            return CloudWatchMetric(namespace="AWS/ES", name=name, statistic="Average", points=points)

        return MetricsFound((metric("CPUUtilization", 50), metric("FreeStorageSpace", 0)), 60, True, False)


def live(*ports, log=None, accounts=(OWN,)):
    lookups = LiveLookups(ports or [Port()], accounts, (OWN, "eu-west-1"), log or LookupLog())
    return create_aws_tools(lookups, SEEN.window, BROKE)


async def text_of(tools, name="call_aws", **arguments):
    section = await next(tool for tool in tools if tool.name == name).run(arguments)
    return "\n".join((*section.notes, *section.lines))


async def blaming(port, component, quote):
    turns = iter([ToolUse(name="call_aws", input=INSTANCES), answer("cause", quote, component=component), undecided()])
    return await investigated(lambda sent: next(turns), tools=live(port))


def test_the_tools_are_offered_only_for_a_live_account_and_to_people_who_may_read_all_services():
    def offered(environment, **options):
        return AWS_TOOLS & {tool.name for tool in build_incident_tools(CASE, environment, BROKE, **options)}

    without_aws = Sources().live(DenyAll())
    with_aws = replace(without_aws, accounts=(Port(),))
    assert offered(with_aws) == AWS_TOOLS
    assert not offered(without_aws)
    assert not offered(with_aws, within=[GATEWAY])
    assert not offered(replace(with_aws, traits=PRACTICE))
    assert not AWS_TOOLS & {tool.name for tool in build_recorded_case_tools(CASE, BROKE)}


async def test_a_resource_that_only_a_lookup_saw_can_be_the_cause_and_the_step_is_in_plain_words():
    done, chat = await blaming(Port(), "i-0a1b2c3d", STOPPED)
    assert [(cause.service, cause.is_monitored) for cause in done.suggestions] == [("i-0a1b2c3d", False)]
    assert STOPPED in chat.sent[1].lines("lookup of EC2 instances")
    assert "cloudtrail:LookupEvents" in chat.sent[0].text.rpartition("</data>")[2]
    assert describe_recent_steps(done, 5)[1] == "Looked up EC2 instances in AWS"


async def test_a_gap_is_no_evidence_and_a_name_that_an_error_repeats_is_no_component():
    done, chat = await blaming(Port(findings=None), GATEWAY, "AWS denied ec2:DescribeInstances")
    assert not done.suggestions
    assert "could not be read, so it is unknown" in chat.sent[1].text
    missing = LookupFindings(missing="The instance ID i-0a1b2c3d does not exist")
    done, _ = await blaming(Port(findings=missing), "i-0a1b2c3d", missing.missing)
    assert not done.suggestions
    done, _ = await blaming(Port(findings=missing), GATEWAY, missing.missing)
    assert done.suggestions


async def test_a_refusal_says_what_is_allowed_and_costs_no_call():
    tools = live(log=(log := LookupLog()))
    assert "sesv2: SES" in await text_of(tools, call="secretsmanager:GetSecretValue")
    assert "ec2:DescribeVolumes(VolumeIds[], Filters[]): EBS volumes" in await text_of(
        tools, call="ec2:GetPasswordData"
    )
    assert "s3:GetBucketPolicy(Bucket*)" in await text_of(tools, call="s3:GetBucketPolicy", parameters={"Key": "a"})
    assert (log.budget.left, log.made) == (MAX_AWS_CALLS, [])


async def test_only_the_incidents_accounts_are_read_and_global_services_in_their_own_region():
    tools = live(Port(OTHER), Port(region="eu-north-1"), Port())
    assert f"Read in {OWN}, eu-west-1" in await text_of(tools, **INSTANCES)
    assert f"Read in {OWN}, eu-north-1" in await text_of(tools, **INSTANCES, region="eu-north-1")
    assert f"Read in {OWN}, us-east-1" in await text_of(tools, call="route53:ListHostedZones")
    for elsewhere in ({"account": OTHER}, {"region": "ap-south-1"}):
        refusal = await text_of(tools, **INSTANCES, **elsewhere)
        assert refusal.startswith("This call was refused. Only these accounts and regions")
        assert OTHER not in refusal


async def test_the_calls_are_limited_but_a_result_can_still_be_searched():
    tools = live()
    await text_of(tools, **INSTANCES)
    for number in range(MAX_AWS_CALLS):
        last = await text_of(tools, call="kms:DescribeKey", parameters={"KeyId": str(number)})
    assert "The limit of 30 calls" in last
    assert (await text_of(tools, **INSTANCES, containing="scheduledstop")).endswith(f": 2.\n{STOPPED}")


async def test_the_metric_that_changed_most_comes_first():
    lines = (await text_of(live(), "read_cloudwatch", namespace="AWS/ES")).splitlines()
    assert lines[2].startswith("AWS/ES FreeStorageSpace {} Average: 50 before, 0 since")


async def test_an_exported_case_answers_the_same_calls_and_no_others(database, tmp_path):
    tools = live(log=LookupLog(lambda lookup: store_aws_lookup(database, "inc-1", lookup)))
    calls = (("call_aws", INSTANCES), ("read_cloudwatch", {"dimensions": {"DomainName": "search"}, "minutes": 90}))
    results = [await text_of(tools, name, **arguments) for name, arguments in calls]
    async with database.read() as unit:
        seen = replace(CASE.observations, aws_lookups=await load_lookups(unit, "inc-1"))
    alert = CaseAlert(service=GATEWAY, metric="", threshold=None, fired_at=BROKE, severity="", summary="down")
    write_case(tmp_path / "case", hide_case_secrets(CaseFolder(alert, seen)))

    recorded = build_recorded_case_tools(replace(CASE, observations=read_case(tmp_path / "case").observations), BROKE)
    assert [await text_of(recorded, name, **arguments) for name, arguments in calls] == results
    unknown = await text_of(recorded, call="ec2:DescribeVolumes")
    assert "was not recorded" in unknown
    assert 'ec2:DescribeInstances {"InstanceIds": ["i-0a1b2c3d"]}' in unknown


def test_an_export_has_the_result_from_its_own_time():
    def lookup(minutes):
        request, at = Request(call="ec2:DescribeInstances"), BROKE + timedelta(minutes=minutes)
        return AwsLookup(request=request, account=OWN, region="eu-west-1", at=at, findings=LookupFindings())

    assert select_nearest_lookups(BROKE, [lookup(2), lookup(50)]) == (lookup(2),)
    assert select_nearest_lookups(BROKE + timedelta(hours=1), [lookup(2), lookup(50)]) == (lookup(50),)


def test_the_overview_says_which_resource_an_alarm_watches():
    labels = (("DomainName", "search"), ("metric", "ClusterIndexWritesBlocked"), ("metric_namespace", "AWS/ES"))
    overview = build_incident_overview(
        replace(SEEN, alerts=(AlertSignal("blocked", GATEWAY, BROKE, labels=labels),)), ALERTING
    )
    (alerts,) = (section for section in overview.sections if section.name == "alerts")
    assert (
        "  It watches the CloudWatch metric AWS/ES ClusterIndexWritesBlocked, with DomainName=search." in alerts.lines
    )


async def test_a_refused_call_says_so_and_a_request_for_the_list_does_not():
    for call in ("ec2:TerminateInstances", "nothing:GetThing", "dynamodb:DescribeTable"):
        assert (await text_of(live(), call=call)).startswith("This call was refused.")
    for call in ("", "ec2"):
        assert "refused" not in await text_of(live(), call=call)


def test_the_context_that_doctor_asks_for_has_room_for_the_tools():
    answer_tool = {"description": "x" * 2_500}  # a little more than the form of a conclusion
    sizing = Sizing(MIN_TOKENS_FOR_AWS_TOOLS, load_system_prompt("investigate"), answer_tool)
    tools = build_incident_tools(CASE, replace(Sources().live(DenyAll()), accounts=(Port(),)), BROKE)
    assert {tool.name for tool in tools if sizing.add_tool(tool.specification)} >= AWS_TOOLS
