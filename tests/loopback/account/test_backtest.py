"""A backtest of an account, by the command: it finds the cause in CloudWatch's history, and only reads."""

import json
import os
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.platforms.aws.telemetry import AwsAt, create_aws_sources
from incident_commander.platforms.aws.telemetry.permissions import READING
from incident_commander.platforms.aws.telemetry.place import derive_iam_action
from tests.forked import run_command

from ..aws.client import REGION
from ..aws.cloud import Cloud, metric, moment
from ..aws.front import Front
from ..aws.reading.test_incident import Company, cloud, company  # noqa: F401
from ..receiver import receiving

pytestmark = pytest.mark.loopback

POLICY = 'name = "bold"\n[[rules]]\nid = "all"\nactions = ["rollback", "restart", "raise_pool"]\ndecision = "allow"\n'
RESOURCES = """live = ["rollback", "restart"]
[[resources]]
service = "accounts"
type = "webhook"
url = "{url}/do"
secret = "ops"
actions = ["rollback", "restart"]
"""


def test_it_rebuilds_an_alarm_and_makes_read_only_calls_alone(
    cloud: Cloud,  # noqa: F811
    company: Company,  # noqa: F811
    tmp_path: Path,
) -> None:
    fired = datetime.fromtimestamp(int(company.alerted + company.moved) + 200, UTC)
    cloud.alarms.append({"AlarmName": "checkout fails", **metric("Shop", "ErrorRatio", service="checkout")})
    cloud.samples = lambda of, stat, at: None if of["MetricName"] == "ErrorRatio" else company.sample(of, stat, at)
    changes = ((fired, "OK to ALARM"), (fired + timedelta(seconds=50), "ALARM to OK"))
    items = [
        {"AlarmName": "checkout fails", "Timestamp": at, "HistorySummary": f"Alarm updated from {turn}"}
        for at, turn in changes
    ]

    def history(asked: dict[str, object]) -> dict[str, object]:
        found = [each for each in items if moment(asked["StartDate"]) <= each["Timestamp"] < moment(asked["EndDate"])]
        if "NextToken" in asked or len(found) < 2:
            return {"AlarmHistoryItems": found[:1]}
        return {"AlarmHistoryItems": found[1:], "NextToken": "more"}

    cloud.front.serve("cloudwatch", cloud._operations()["cloudwatch"] | {"DescribeAlarmHistory": history})
    with receiving() as outside:
        (tmp_path / "policy.toml").write_text(POLICY)
        (tmp_path / "resources.toml").write_text(RESOURCES.format(url=outside.url))
        settings = {name: value for name, value in os.environ.items() if not name.startswith("IC_")} | {
            "IC_AWS_REGIONS": json.dumps([REGION]),
            "IC_POLICY_FILE": "policy.toml",
            "IC_RESOURCES_FILE": "resources.toml",
            "IC_RUNBOOK_SECRETS": json.dumps({"ops": "a secret that both sides share"}),
            "IC_NOTIFY_URLS": json.dumps([outside.url.replace("http", "json") + "/chat"]),
        }
        ran = run_command(["backtest", "--days", "2", "--json"], settings, tmp_path)
        assert (outside.posted("/do"), outside.posted("/chat")) == ([], [])
    assert ran.returncode == 0, ran.stderr
    (episode,) = (row["episode"] for row in json.loads(ran.stdout)["rows"])
    assert (episode["services"], episode["cause"]["service"]) == (["checkout"], "accounts")
    assert episode["action"]["target"] == "accounts"
    assert datetime.fromisoformat(episode["ended_at"]) == changes[1][0]
    called = set(map(derive_iam_action, cloud.front.calls))
    assert "cloudwatch:GetMetricData" in called
    assert called <= {*READING.actions, "apigateway:GET", "sts:GetCallerIdentity"}
    live = json.loads(run_command(["shadow", "--json"], settings, tmp_path).stdout)
    assert live["incidents"] == 0


@pytest.mark.parametrize(("days", "period"), [(14, 60), (16, 300), (64, 3600)])
async def test_old_metrics_are_asked_for_in_the_period_that_cloudwatch_still_has(front: Front, days, period) -> None:
    account, end = Cloud(front), datetime.now(UTC) - timedelta(days=days)
    account.metrics = [metric("AWS/RDS", "CPUUtilization", DBInstanceIdentifier="orders")]
    (source,) = create_aws_sources(AwsAt(regions=(REGION,)))
    (series,) = await source.metrics(Window(start=end - timedelta(hours=3), end=end))
    await source.close()
    assert series.timestamps[1] - series.timestamps[0] == period
