"""Scanning an account for risks. The emulator has two hours of history, so functions of time supply the two weeks."""

import math
import random
import time
from datetime import timedelta
from decimal import Decimal

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.risk import CapacityPort
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.diagnosis.risks import assess_capacity_risk
from incident_commander.platforms.aws.telemetry.permissions import READING, READING_APIS
from incident_commander.platforms.aws.telemetry.place import derive_iam_action

from .reading import connected

pytestmark = pytest.mark.loopback
HOUR, GIB = 3600, 2**30
COURSES = {
    # The healthy value, the limit, the noise, the daily swing, and the hours from the start of the growth to the limit.
    "FreeStorageSpace": (38 * GIB, 0, 0.1 * GIB, 0.5 * GIB, 72),
    "BurstBalance": (99, 0, 0.3, 0, 6),
    "ResourceCount": (96, 256, 2, 8, 144),
}


@pytest.fixture(autouse=True)
def without_pauses(monkeypatch):
    monkeypatch.setattr("incident_commander.platforms.aws.telemetry.source.Pacer", lambda: lambda **_: None)


def two_weeks():
    return Window(start=get_utc_now() - timedelta(days=14), end=get_utc_now())


def running_out(shop, used=0.5):
    """Give three metrics two weeks of history, in which the share `used` of the time to their limit has passed."""
    now, usual = time.time(), shop.samples
    dimensions = {"Service": "Fargate", "Type": "Resource", "Resource": "vCPU", "Class": "Standard/OnDemand"}
    shop.metrics.append(type(shop.metrics[0])("AWS/Usage", dimensions, "ResourceCount", "level", None))
    shop.quotas["ResourceCount"] = 256

    def value(name, at):
        healthy, limit, noise, swing, hours = COURSES[name]
        share = max(0.0, used + (at - now) / (hours * HOUR))
        daily = swing * math.sin(2 * math.pi * (at - now) / (24 * HOUR))
        return healthy + (limit - healthy) * share + daily + random.Random(int((at - now) // 300)).gauss(0, noise)

    def samples(metric, stat, period, start, end):
        if metric.name not in COURSES or period < 300:
            return usual(metric, stat, period, start, end) if metric.of else []
        worst, starts = min if stat == "Minimum" else max, range(int(start), int(end) - period + 1, period)
        return [(at, worst(value(metric.name, t + 300) for t in range(at, at + period, 300))) for at in starts]

    shop.samples = samples


def with_certificate(shop, days):
    arn = shop.client("acm").request_certificate(DomainName="www.shop.example")["CertificateArn"]
    shop.fields["CertificateArn", arn] = {
        "Status": "ISSUED",
        "NotAfter": convert_epoch_to_utc(time.time() + days * 24 * HOUR),
    }
    shop.client("elbv2").create_listener(
        LoadBalancerArn=shop.balancer, Protocol="HTTPS", Port=443, Certificates=[{"CertificateArn": arn}],
        DefaultActions=[{"Type": "forward", "TargetGroupArn": shop.target_group}],
    )  # fmt: skip


def count_requested_metrics(lab, monkeypatch):
    fronts, counts = lab.run.Emulator.answer.__globals__["FRONT"], []
    answer = fronts["cloudwatch", "GetMetricData"]

    def counting(account, asked, call):
        counts.append(sum("MetricStat" in each for each in asked["MetricDataQueries"]))
        return answer(account, asked, call)

    monkeypatch.setitem(fronts, ("cloudwatch", "GetMetricData"), counting)
    return counts


async def test_storage_credits_a_quota_and_a_certificate_are_reported_with_half_of_their_time_left(lab, monkeypatch):
    shop = lab.built(lambda shop: (running_out(shop), with_certificate(shop, days=10)))
    counts = count_requested_metrics(lab, monkeypatch)
    async with connected(shop, monkeypatch) as sources:
        (source,) = sources.aws
        name, cost = source.scan_name, await source.scan_cost(200)
        assert [call for call in shop.calls if call.startswith("cloudwatch:")] == ["cloudwatch:DescribeAlarms"]
        read = await source.capacities(two_weeks(), 200)
        assert cost == Decimal("0.01") * sum(counts) / 1000
        now = get_utc_now()
        risks = {risk.metric: risk for each in read.found if (risk := assess_capacity_risk(each, now))}
        again = await source.capacities_of((risks["vcpus"].locator, "AWS/RDS deleted FreeStorageSpace"), two_weeks())
    assert isinstance(source, CapacityPort)
    assert (source.scan_name, read.defects, read.gaps, read.cursor, shop.unanswered) == (name, (), (), "", set())
    hours = {(each.service, each.metric): (each.expected_at - now).total_seconds() / HOUR for each in risks.values()}
    assert hours == pytest.approx(
        {
            ("orders-db", "free_storage"): 36,
            ("orders-db", "burst_balance"): 3,
            ("aws-fargate", "vcpus"): 72,
            ("alb", "certificate_expiry"): 240,
        },
        rel=0.4,
    )
    (cure,) = risks["free_storage"].cures
    assert (cure.action, cure.resource) == ("grow_storage", shop.arn("rds", "db:shop-prod-orders-db"))
    assert risks["certificate_expiry"].subject == "www.shop.example"
    assert [(each.id, each.limit) for each in again] == [(risks["vcpus"].id, 256)]
    assert {derive_iam_action(call) for call in shop.calls} - {*READING.actions, *READING_APIS.actions} == {
        "sts:GetCallerIdentity"
    }


@pytest.mark.full
@pytest.mark.parametrize(("most_gib", "is_elastic"), [(105, False), (110, True)])
async def test_storage_is_no_risk_while_autoscaling_has_room(lab, monkeypatch, most_gib, is_elastic):
    shop = lab.built(running_out)
    shop.fields["DBInstanceIdentifier", "shop-prod-orders-db"] = {"MaxAllocatedStorage": most_gib}
    async with connected(shop, monkeypatch) as sources:
        (storage,) = await sources.aws[0].capacities_of(("AWS/RDS shop-prod-orders-db FreeStorageSpace",), two_weeks())
    assert (storage.is_elastic, assess_capacity_risk(storage, get_utc_now()) is None) == (is_elastic, is_elastic)


@pytest.mark.full
async def test_a_healthy_account_with_old_and_harmless_defects_has_no_risk(lab, monkeypatch):
    shop = lab.built(lambda shop: (lab.faults["old-misconfigurations"].apply(shop), running_out(shop, used=-1)))
    async with connected(shop, monkeypatch) as sources:
        read = await sources.aws[0].capacities(two_weeks(), 200)
    assert {each.series.metric for each in read.found} >= {"free_storage", "burst_balance", "connections", "vcpus"}
    assert ([each for each in read.found if assess_capacity_risk(each, get_utc_now())], read.defects, read.gaps) == (
        [],
        (),
        (),
    )


@pytest.mark.full
async def test_a_small_budget_spreads_the_account_over_scans_that_remember_its_defects(lab, monkeypatch):
    shop, cursor, scans = lab.built("storage-full"), "", []
    counts = count_requested_metrics(lab, monkeypatch)
    async with connected(shop, monkeypatch) as sources:
        cost = await sources.aws[0].scan_cost(60)
        while cursor or not scans:
            shop.calls.clear()
            scans.append(await sources.aws[0].capacities(two_weeks(), 60, cursor))
            assert shop.calls.total() == scans[-1].queries <= 60
            cursor = scans[-1].cursor
        assert float(cost) * len(scans) == pytest.approx(sum(counts) / 100_000)
        first_again = await sources.aws[0].capacities(two_weeks(), 60)
    assert not scans[0].defects
    assert [gap for each in scans for gap in each.gaps] == []
    assert [(each.service, each.fault) for each in first_again.defects] == [("orders-db", "disk_full")]


@pytest.mark.full
async def test_a_missing_permission_is_a_gap_and_does_not_look_like_a_deleted_resource(lab, monkeypatch):
    shop = lab.built(lambda shop: with_certificate(shop, days=10))
    shop.denied = {"cloudwatch:GetMetricData"}
    async with connected(shop, monkeypatch) as sources:
        read = await sources.aws[0].capacities(two_weeks(), 200)
        with pytest.raises(SourceUnavailable):
            await sources.aws[0].capacities_of(("AWS/RDS shop-prod-orders-db FreeStorageSpace",), two_weeks())
    assert [each.kind for each in read.found] == ["expiry"]
    assert {gap.remedy.split()[1] for gap in read.gaps} == {"cloudwatch:GetMetricData"}
