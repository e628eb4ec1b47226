"""An RDS instance whose sessions have waited for one transaction for ten minutes, while its storage fills."""

from datetime import datetime, timedelta

from ..aws.cloud import Cloud, arn, metric, moment
from ..aws.front import Front

GIB = 2.0**30
BLOCKER = "UPDATE invoices SET payer = 'grace@example.com' WHERE id = 90210"
LOADS = {
    "db.wait_event": [({"name": "CPU", "type": "CPU"}, 1, 1), ({"name": "Lock:transactionid", "type": "Lock"}, 0, 40)],
    "db.sql_tokenized": [({"statement": "SELECT ?"}, 1, 1), ({"statement": "UPDATE invoices SET paid = $1"}, 0, 40)],
    "db.blocking_session": [({"id": "4711"}, 0, 40)],
    "db.blocking_sql": [({"id": "A1", "sql": BLOCKER}, 0, 40)],
}
"""Of each group: dimensions, active sessions before, and active sessions since."""


def locked_database(front: Front, now: datetime, locked_minutes: int = 10) -> Cloud:
    cloud, began = Cloud(front), now - timedelta(minutes=locked_minutes)
    cloud.databases = [
        {
            "DBInstanceIdentifier": "billing",
            "DBInstanceArn": arn("rds", "db:billing"),
            "DbiResourceId": "db-QWERTZUIOP",
            "Engine": "postgres",
            "AllocatedStorage": 100,
            "PerformanceInsightsEnabled": True,
            "DatabaseInsightsMode": "advanced",
        }
    ]
    cloud.database_events = [
        {"SourceIdentifier": "billing", "SourceType": kind, "Message": "Backing up DB instance", "Date": began}
        for kind in ("db-instance", "db-snapshot")
    ]
    cloud.metrics = [metric("AWS/RDS", "CPUUtilization", DBInstanceIdentifier="billing")]
    cloud.samples = lambda of, stat, at: (
        (24 + (now - at) / timedelta(hours=4)) * GIB if of["MetricName"] == "FreeStorageSpace" else 20.0
    )

    def resource_metrics(asked):
        assert asked["Identifier"] == "db-QWERTZUIOP"
        start, period = moment(asked["StartTime"]), timedelta(seconds=asked["PeriodInSeconds"])
        times = [start + n * period for n in range((moment(asked["EndTime"]) - start) // period)]
        found = []
        for group in (query["GroupBy"]["Group"] for query in asked["MetricQueries"]):
            for dimensions, before, since in [({}, 1, 41), *LOADS[group]]:
                named = {f"{group}.{name}": value for name, value in dimensions.items()}
                points = [{"Timestamp": at, "Value": float(before if at < began else since)} for at in times]
                found.append({"Key": {"Metric": "db.load.avg", "Dimensions": named}, "DataPoints": points})
        return cloud._page(asked, "MetricList", found)

    front.serve("pi", {"GetResourceMetrics": resource_metrics})
    return cloud
