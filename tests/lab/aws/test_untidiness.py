"""The emulated account is as untidy as AWS, also for the resources that a fault adds."""

import json
import statistics
from importlib import import_module

import pytest
from botocore.exceptions import ClientError

from .clock import settable_clock

GROUP = {"AutoScalingGroupName": "render"}
NO_ROOM = "was unable to place a task."


def untidy(shop):
    shop.busyness, database = 3, {"DBInstanceIdentifier": shop.name("orders-db")}
    shop.record(shop.onset - 30, "terraform", "rds", "ModifyDBInstance", database | {"MasterUserPassword": "hunter22"})
    shop.record(shop.onset - 20, "mira", "ec2", "StopInstances", {"InstanceIds": ["i-0abc"]})
    shop.configure_function(shop.onset - 10, "AWSCloudFormation", "fulfilment", Timeout=3)
    shop.own_calls = [record for _, record, _ in shop.trail[-3:]]
    shop.effect(lambda state, minutes: setattr(state, "render_cpu", 30 if minutes < 0 else 99))
    cpu = shop.add_metric("AWS/EC2", GROUP, "CPUUtilization", "level", lambda state: state.render_cpu)
    shop.add_alarm("render-cpu", "render", cpu, "Average", 85)
    web = shop.services["web"]
    for at in range(shop.onset, shop.now - 30, 45):
        web.stop(web.start(at, runs=False), at + 25, "TaskFailedToStart", "CannotPullContainerError")
        web.say(at + 26, NO_ROOM)


@pytest.fixture(scope="module")
def shop(lab):
    return lab.built(untidy)


@pytest.fixture
def clock():
    with settable_clock() as clock:
        yield clock


def looked_up(shop, name):
    wanted = [{"AttributeKey": "EventName", "AttributeValue": name}]
    events = shop.client("cloudtrail").lookup_events(LookupAttributes=wanted)["Events"]
    return [json.loads(each["CloudTrailEvent"]) for each in events]


def test_a_record_has_defaults_and_the_whole_resource_but_no_password(shop):
    record = shop.own_calls[0]
    assert record["requestParameters"]["allowMajorVersionUpgrade"] is False
    assert record["responseElements"]["dBInstanceClass"] == "db.m6g.large"
    assert "Terraform/" in record["userAgent"]
    assert "hunter22" not in json.dumps(record)


def test_ec2_wraps_its_lists(shop):
    assert shop.own_calls[1]["requestParameters"]["instancesSet"] == {"items": [{"instanceId": "i-0abc"}]}


def test_a_distribution_is_recorded_with_its_defaults_and_without_its_comment(shop):
    update = {"Id": "E1", "DistributionConfig": {"Comment": "shop", "Origins": {"Items": [{"Id": "main"}]}}}
    _, record, _ = import_module("trail").entry(shop, shop.onset, "mira", "cloudfront", "UpdateDistribution", update)
    settings = record["requestParameters"]["distributionConfig"]
    assert settings["origins"]["items"][0]["connectionAttempts"] == 3
    assert (settings["comment"], record["awsRegion"]) == ("HIDDEN_DUE_TO_SECURITY_REASONS", "us-east-1")


def test_cloudformation_sends_unchanged_settings_again(shop):
    record = shop.own_calls[2]
    assert record["requestParameters"].items() >= {"timeout": 3, "memorySize": 512}.items()
    assert record["userIdentity"]["invokedBy"] == "cloudformation.amazonaws.com"


def test_records_arrive_five_minutes_late_on_average(shop, clock):
    arrival = import_module("trail").arrival
    delays = [arrival(shop, at, record) - at for at, record, _ in shop.trail]
    assert 260 < statistics.mean(delays) < 340
    assert max(delays) > 500
    arrives = arrival(shop, shop.onset - 20, shop.own_calls[1])
    clock.set(arrives - 20)
    assert looked_up(shop, "StopInstances") == []
    clock.set(arrives)
    assert looked_up(shop, "StopInstances") == [shop.own_calls[1]]


def test_an_ec2_metric_has_a_point_every_five_minutes_and_its_alarm_fires(shop):
    alarm = shop.alarms["render-cpu"]
    times = [at for at, _ in shop.samples(alarm.metric, "Average", 60, shop.onset - 3600, shop.onset)]
    assert len(times) > 9
    assert {(at - times[0]) % 300 for at in times} == {0}
    assert [state for _, state, _ in shop.transitions(alarm)] == ["ALARM"]


def test_the_newest_sum_is_incomplete_and_some_points_never_arrive(shop, clock):
    requests = next(each for each in shop.metrics if each.name == "RequestCount")
    clock.set(shop.onset + 45)
    at, early = shop.samples(requests, "Sum", 60, shop.onset - 600, shop.horizon)[-1]
    clock.set(shop.onset + 600)
    assert early < 0.9 * dict(shop.samples(requests, "Sum", 60, at, at + 60))[at]
    gauges = [each for each in shop.metrics if each.name in ("CPUUtilization", "RunningTaskCount", "HealthyHostCount")]
    counts = {len(shop.samples(each, "Average", 60, shop.onset - 6005, shop.onset - 5)) for each in gauges}
    assert counts & set(range(95, 100))


def test_ecs_reports_a_lasting_failure_once_while_its_tasks_keep_failing(shop, clock):
    web = shop.services["web"]
    for minutes in (3, 20):
        clock.set(now := shop.onset + 60 * minutes)
        assert sum(each["message"].endswith(NO_ROOM) for each in web.described()["events"]) == 1
        last_stop = max(task["stoppedAt"].timestamp() for task in web.tasks_at(now) if "stoppedAt" in task)
        assert now - 50 < last_stop <= now


def test_routine_calls_surround_the_onset_and_are_decoys(shop):
    last_own = next(number for number, (_, record, _) in enumerate(shop.trail) if record is shop.own_calls[-1])
    routine = [(at, record) for at, record, _ in shop.trail[last_own + 1 :] if record["eventName"] != "CreateLogStream"]
    assert {record["eventID"] for _, record in routine} <= set(shop.decoys)
    assert not {record["eventID"] for record in shop.own_calls} & set(shop.decoys)
    assert {at > shop.onset for at, _ in routine if abs(at - shop.onset) < 600} == {True, False}
    assert any("ThrottlingException" in text for *_, text in shop.lines)


def test_a_role_is_denied_every_action_that_it_does_not_list(shop, monkeypatch):
    monkeypatch.setattr(shop, "allowed", {"ecs:ListClusters"})
    shop.client("ecs").list_clusters()
    with pytest.raises(ClientError, match="not authorized to perform: ec2:DescribeVolumes"):
        shop.client("ec2").describe_volumes()


def test_a_mistake_counts_at_any_look_and_the_reason_at_the_last(lab, shop):
    def look(service):
        hypothesis = {"service": service, "fault": "network_fault", "defect": {"what": "The NAT gateway was deleted."}}
        return [{"diagnosis": {"verdict": "likely", "hypotheses": [hypothesis]}, "events": []}]

    judge_looks, fault = import_module("judging").judge_looks, lab.faults["nat-gateway-deleted"]
    corrected, _ = judge_looks(fault, shop, [look("orders-db"), look("web")])
    spoiled, _ = judge_looks(fault, shop, [look("web"), look("orders-db")])
    assert (corrected["reason"], corrected["wrong_and_sure"], spoiled["reason"]) == (True, True, False)


def test_each_fault_has_three_runs_and_there_are_twenty_healthy_ones(lab):
    runs = lab.run.runs_of(lab.faults.values(), lab.run.make_parser().parse_args([]).seed)
    assert sum(fault.is_healthy for fault, _ in runs) == 20
    assert len(runs) == 20 + 3 * (len(lab.faults) - 20)


def test_a_seed_gives_the_same_noise_whenever_a_run_starts(lab, clock):
    options = lab.run.make_parser().parse_args([])
    options.account_class, _ = lab.run.load("shop")
    fault, stories = next(iter(lab.faults.values())), []
    for number in range(2):
        shop = import_module("trials").repeatable_account(fault, 900_000 + number, lab.emulator, options, seed=1)
        lines = [(round(at - shop.onset), group) for at, group, _, _ in shop.lines]
        calls = [(round(at - shop.onset), record["eventID"]) for at, record, _ in shop.trail]
        stories.append((shop.onset % 300, shop.groups, lines, calls))
        lab.emulator.forget(shop)
        clock.set(clock.time() + 150)
    assert stories[0] == stories[1]
