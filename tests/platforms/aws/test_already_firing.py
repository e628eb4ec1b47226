"""Who is paged for the alarms that are already firing when a queue is first read."""

import json
from datetime import timedelta

import pytest
from botocore.session import get_session
from botocore.validate import validate_parameters
from moto.events.models import EventPattern

from incident_commander.alerts import parse_eventbridge
from incident_commander.alerts.alarms.already_firing import FiringAlarmFinder, check_first_readings
from incident_commander.alerts.queue_messages import STACK_QUEUE_NAME, SqsQueue
from incident_commander.core.aws.sdk import Denied
from incident_commander.core.times import TO_DETECT, compute_incident_times
from incident_commander.incidents.impact.facts import ImpactHistory
from incident_commander.incidents.stage_context import load_record
from incident_commander.platforms.aws.already_firing.forwarded_alarms import read_forwarded_alarms
from incident_commander.platforms.aws.permissions import allow_reading_queues
from tests.alerts.alarms import ACCOUNT, REGION, arn
from tests.oncall.team import team
from tests.oncall.test_cloudwatch_alarms import GROUPED, HOUR, PAGED, PAGED_BEN, ROUTES, AwsTeam, select_pages

STACK_QUEUE, OWN_QUEUE = (SqsQueue.in_account(ACCOUNT, REGION, name) for name in (STACK_QUEUE_NAME, "incidents"))
TOPIC = f"arn:aws:sns:{REGION}:{ACCOUNT}:alarms"
MONTHS = 90 * 24 * HOUR
SESSION = get_session()


class Account:
    """Stands in for the AWS client. It checks each request against AWS's model and against the generated policy."""

    def __init__(self):
        self.queue, self.alarms, self.tags, self.contributors, self.muted = STACK_QUEUE, [], {}, [], set()
        self.target, self.rule = None, {"State": "ENABLED", "EventPattern": '{"source": ["aws.cloudwatch"]}'}
        self.subscription, self.denied, self.calls = None, set(), []

    async def read(self, answer, service, operation, parameters):
        asked, call = {k: v for k, v in parameters.items() if k != "PaginationConfig"}, f"{service}:{operation}"
        validate_parameters(asked, SESSION.get_service_model(service).operation_model(operation).input_shape)
        allowed = {action for statement in allow_reading_queues([self.queue.arn]) for action in statement.actions}
        assert call in allowed or operation == "DescribeAlarmContributors"  # IAM lists no such action.
        self.calls.append(operation)
        if operation in self.denied:
            raise Denied(call, "AccessDenied", f"{call} was denied", call)
        return answer.model_validate(self._answer(operation, asked))

    read_all = read

    def _answer(self, operation, asked):
        match operation:
            case "DescribeAlarms":
                return {"MetricAlarms": self.alarms}
            case "ListRuleNamesByTarget":
                return {"RuleNames": ["alarms"] if asked["TargetArn"] == (self.target or self.queue.arn) else []}
            case "DescribeRule":
                return self.rule
            case "TestEventPattern":
                return {"Result": EventPattern.load(asked["EventPattern"]).matches_event(json.loads(asked["Event"]))}
            case "ListTagsForResource":
                return {"Tags": [{"Key": key, "Value": value} for key, value in self.tags.items()]}
            case "DescribeAlarmContributors":
                return {"AlarmContributors": self.contributors}
            case "ListAlarmMuteRules":
                names = self.muted & {asked["AlarmName"]} if "AlarmName" in asked else self.muted
                return {"AlarmMuteRuleSummaries": [{"Status": "ACTIVE"} for _ in names]}
            case "ListSubscriptions":
                entry = {"SubscriptionArn": f"{TOPIC}:1", "TopicArn": TOPIC, "Endpoint": self.queue.arn}
                return {"Subscriptions": [] if self.subscription is None else [entry]}
            case "GetSubscriptionAttributes":
                return {"Attributes": self.subscription}


class ConnectingTeam(AwsTeam):
    def start(self, topics=()):
        super().start()
        self.account = getattr(self, "account", None) or Account()
        self.readings = FiringAlarmFinder(self.database, self.intake, read_forwarded_alarms, topics)

    def add_alarm(self, name="billing", *, ago=MONTHS, **fields):
        self.account.alarms.append(
            {
                "AlarmName": name,
                "AlarmArn": arn(name),
                "AlarmDescription": "the pool is nearly used up",
                "StateReason": "Threshold Crossed: 1 datapoint [98.0] was greater than the threshold (90.0).",
                "StateUpdatedTimestamp": self.now - timedelta(seconds=ago),
                "Namespace": "AWS/RDS",
                "MetricName": "DatabaseConnections",
                "Dimensions": [{"Name": "DBInstanceIdentifier", "Value": "orders-db"}],
            }
            | fields
        )

    async def look(self):
        """Read what is due, and return the pages of the next minute."""
        await self.readings.look({self.account.queue: self.account})
        return select_pages([*await self.settle(), *await self.wait(11), *await self.wait(50)])

    async def problems(self):
        async with self.database.read() as unit:
            return " ".join(row.detail for row in await check_first_readings(unit))

    async def stored_alerts(self):
        async with self.database.read() as unit:
            return [
                alert for one in await unit.incidents.recent(500) for alert in await unit.alerts.of_incident(one.id)
            ]


@pytest.fixture
async def shop(tmp_path, monkeypatch):
    async with team(tmp_path, ROUTES, kind=ConnectingTeam) as made:
        clock = type("Clock", (), {"now": staticmethod(lambda _: made.now)})
        monkeypatch.setattr("incident_commander.platforms.aws.already_firing.forwarded_alarms.datetime", clock)
        yield made


@pytest.mark.parametrize("ago", [30, MONTHS])
async def test_it_pages_once_as_its_event_would_and_its_ok_ends_it(shop, ago):
    shop.add_alarm(ago=ago)
    own_event = shop.build(ago=ago)
    (expected,) = parse_eventbridge(own_event, shop.now).alerts
    assert await shop.look() == PAGED
    (alert,) = await shop.stored_alerts()
    same = {"fingerprint", "name", "service", "severity", "labels", "generator_url", "said_at"}
    assert alert.model_dump(include=same) == expected.model_dump(include=same)
    assert [*await shop.deliver(own_event), *await shop.wait(11)] == []
    await shop.alarm("OK")
    assert await shop.statuses() == ["resolved"]


@pytest.mark.parametrize(("ago", "lasted"), [(600, 600), (MONTHS, 0)])
async def test_it_has_no_time_to_detect_and_is_no_outage_of_months(shop, ago, lasted):
    shop.add_alarm(ago=ago)
    await shop.look()
    (incident,), history = await shop.incidents(), ImpactHistory()
    async with shop.database.read() as unit:
        for milestone in await unit.milestones.between(0, 1000):
            history.add(milestone)
    assert (incident.opened_at - incident.began_at).total_seconds() == lasted
    assert history.incidents[incident.id].detection_seconds is None
    assert compute_incident_times(await load_record(shop.database, incident.id)).seconds(TO_DETECT) is None


async def test_old_alarms_of_one_service_share_an_incident_whenever_they_began(shop):
    for day in range(1, 151):
        shop.add_alarm(f"alarm-{day}", ago=day * 24 * HOUR)
    assert await shop.look() == PAGED
    assert (len(await shop.incidents()), len(await shop.stored_alerts())) == (1, 150)


async def test_a_queue_is_read_once_unless_it_is_connected_again(shop):
    await shop.look()
    shop.add_alarm()
    shop.start()
    assert (await shop.look(), shop.account.calls) == ([], ["DescribeAlarms"])
    await shop.readings.look({})
    assert await shop.look() == PAGED


@pytest.mark.parametrize("ends_alerts", [False, True])
async def test_after_an_upgrade_an_alarm_that_a_person_has_closed_does_not_page_again(shop, ends_alerts):
    shop.add_alarm(ago=0)
    assert await shop.alarm() == PAGED
    (incident,) = await shop.incidents()
    await shop.manual.close(incident.id, "ana", "It is known.", alerts_ended=ends_alerts)
    await shop.wait(600)
    assert await shop.look() == []
    assert [incident.status for incident in await shop.incidents()] == ["closed"]


async def test_an_ok_that_overtakes_the_reading_wins(shop):
    shop.add_alarm()
    await shop.alarm("OK")
    assert (await shop.look(), await shop.incidents()) == ([], ())


@pytest.mark.parametrize(
    ("propagation", "expected"),
    [
        ({}, ("orders-db", "high")),
        ({"Enabled": True}, ("mailer", "critical")),
        ({"Enabled": True, "IncludedTagKeys": ["service"]}, ("mailer", "high")),
        ({"Enabled": True, "ExcludedTagKeys": ["service"]}, ("orders-db", "critical")),
    ],
)
async def test_it_has_the_tags_that_its_event_has(shop, propagation, expected):
    shop.account.tags = {"service": "mailer", "severity": "critical"}
    shop.add_alarm(ActionConfiguration={"AlarmTagsPropagation": propagation})
    await shop.look()
    assert [(alert.service, alert.severity) for alert in await shop.stored_alerts()] == [expected]


@pytest.mark.parametrize(("state", "names"), [("ENABLED", ["billing"]), ("DISABLED", [])])
async def test_only_what_an_enabled_rule_forwards_becomes_an_alert(shop, state, names):
    shop.account.rule = {"State": state, "EventPattern": '{"detail": {"alarmName": [{"prefix": "bill"}]}}'}
    shop.add_alarm()
    shop.add_alarm("sandbox")
    await shop.look()
    assert [alert.name for alert in await shop.stored_alerts()] == names


@pytest.mark.parametrize(
    ("subscription", "accepted", "target", "names"),
    [
        ({}, (), "another queue", ["billing"]),
        ({}, (), TOPIC, ["billing", "disabled", "sandbox"]),
        ({}, ("999988887777",), TOPIC, []),
        ({"FilterPolicy": '{"AlarmName": ["other"]}'}, (), TOPIC, []),
        (None, (), TOPIC, []),
    ],
)
async def test_only_what_a_subscribed_topic_forwards_becomes_an_alert(shop, subscription, accepted, target, names):
    shop.account.queue, shop.account.subscription, shop.account.target = OWN_QUEUE, subscription, target
    shop.add_alarm(AlarmActions=[TOPIC])
    shop.add_alarm("disabled", AlarmActions=[TOPIC], ActionsEnabled=False)
    shop.add_alarm("sandbox")
    shop.start(accepted)
    await shop.look()
    assert sorted(alert.name for alert in await shop.stored_alerts()) == names


async def test_an_alarm_that_has_been_suppressed_for_months_is_held(shop):
    shop.add_alarm(ActionsSuppressedBy="Alarm", ActionsSuppressor="maintenance")
    assert await shop.look() == []
    assert "suppressed while the alarm maintenance is firing" in (await shop.silences())[0].reason
    assert await shop.wait(HOUR) == PAGED


async def test_a_muted_alarm_pages_when_its_mute_ends_even_after_a_restart(shop):
    shop.add_alarm()
    shop.account.muted = {"billing"}
    assert (await shop.look(), await shop.look(), await shop.problems()) == ([], [], "")
    shop.start()
    shop.account.muted = {"another alarm"}
    assert await shop.look() == PAGED


@pytest.mark.parametrize(("denied", "pages"), [("", PAGED_BEN), ("DescribeAlarmContributors", PAGED)])
async def test_its_contributors_page_or_else_the_alarm_itself(shop, denied, pages):
    shop.add_alarm(MetricName="", Metrics=[{"Id": "q", "Expression": GROUPED["metrics"][0]["expression"]}])
    shop.account.contributors = [{"ContributorId": "mailer", "ContributorAttributes": {"FunctionName": "mailer"}}]
    shop.account.denied = {denied}
    assert await shop.look() == pages
    await shop.alarm("OK", configuration=GROUPED)
    assert await shop.statuses() == ["resolved"]


@pytest.mark.parametrize("operation", ["DescribeAlarms", "ListRuleNamesByTarget", "TestEventPattern"])
@pytest.mark.parametrize(("queue", "step"), [(STACK_QUEUE, "deploy the new template"), (OWN_QUEUE, "doctor --iam")])
async def test_a_missing_permission_is_reported_until_it_is_given(shop, operation, queue, step):
    shop.account.queue, shop.account.denied = queue, {operation}
    shop.add_alarm()
    assert await shop.look() == []
    assert operation in await shop.problems()
    assert step in await shop.problems()
    shop.account.denied = set()
    assert (await shop.look(), await shop.problems()) == (PAGED, "")
