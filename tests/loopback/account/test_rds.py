"""What RDS knows about a database becomes evidence, and what it refuses a gap."""

import re
from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.telemetry import Observations, Topology
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.platforms.aws.telemetry.estate import AwsInventory, DbInstance
from incident_commander.platforms.aws.telemetry.place import AccountRegion
from incident_commander.platforms.aws.telemetry.rds import RdsFindings
from incident_commander.platforms.aws.telemetry.rds.load import without_literals

from ..aws.client import REGION
from ..aws.cloud import HOUR, NOON, WHERE
from ..aws.protocol import Refusal, service_model
from .locked_database import GIB, LOADS, locked_database

pytestmark = pytest.mark.loopback
BEGAN = NOON - timedelta(minutes=10)


async def observed(cloud):
    class Listed:
        async def inventory(self):
            return AwsInventory(databases=tuple(map(DbInstance.model_validate, cloud.databases)))

    place = AccountRegion(None, REGION, Aws(REGION))
    try:
        logs = await RdsFindings(place, Listed()).logs(HOUR)
    finally:
        place.close()
    return Observations(HOUR, BEGAN, logs=tuple(logs), gaps=getattr(logs, "gaps", ()))


def suspect(seen, alerting="billing"):
    lead = diagnose_from_telemetry(seen, {alerting: BEGAN}).diagnosis.hypotheses[0]
    return lead, "\n".join(each.what for each in lead.evidence)


async def test_an_alert_on_a_caller_leads_to_the_locked_database_with_all_its_findings(front):
    cloud = locked_database(front, NOON)
    cloud.pages = 2
    seen = replace(await observed(cloud), topology=Topology(calls=(("checkout", "billing"),)))
    lead, said = suspect(seen, "checkout")
    assert (lead.service, lead.fault, lead.onset, seen.gaps) == ("billing", "lock_contention", BEGAN, ())
    for finding in (
        "billing has 41.0 active sessions (1.0 before): Lock:transactionid (40.0), CPU (1.0)",
        "top SQL of billing by active sessions: UPDATE invoices SET paid = $1 (40.0)",
        "blocking sessions 4711 (40.0); blocking SQL UPDATE invoices SET payer = ? WHERE id = ? (40.0)",
        "RDS event of billing: Backing up DB instance",
        "uses 0.25 GiB per hour, so it will be full in about 4 d",
    ):
        assert said.count(finding) == 1, said
    assert f"loopback pi {WHERE}" in {each.provenance.source for each in lead.evidence}


async def test_words_in_sql_are_not_taken_for_an_error_message(front, monkeypatch):
    sql = "SELECT quota, timeout FROM x509 certificate WHERE certificate.expired AND oomkilled"
    monkeypatch.setitem(LOADS, "db.sql_tokenized", [({"statement": sql}, 0, 40)])
    found = diagnose_from_telemetry(await observed(locked_database(front, NOON)), {"billing": BEGAN}).diagnosis
    assert [each.fault for each in found.hypotheses] == ["lock_contention", "unknown"]


async def test_usual_lock_waits_do_not_make_a_database_a_suspect(front):
    seen = await observed(locked_database(front, NOON, locked_minutes=600))
    assert {record.level for record in seen.logs} == {"INFO"}
    assert "billing" not in diagnose_from_telemetry(seen, {"checkout": BEGAN}).diagnosis.model_dump_json()


async def test_a_failover_event_is_the_cause_and_missing_insights_are_stated(front):
    cloud = locked_database(front, NOON)
    cloud.databases[0]["PerformanceInsightsEnabled"] = False
    cloud.database_events[0] |= {"Message": "Multi-AZ instance failover started.", "EventCategories": ["failover"]}
    lead, said = suspect(await observed(cloud))
    assert lead.fault == "node_failure"
    assert "Performance Insights is off for billing" in said
    assert cloud.requests("pi") == 0


async def test_the_standard_mode_shows_lock_waits_and_a_forecast_starts_after_a_resize(front):
    cloud = locked_database(front, NOON)
    cloud.databases[0] |= {"DatabaseInsightsMode": "standard", "MaxAllocatedStorage": 500}
    resized = NOON - timedelta(minutes=20)
    cloud.samples = lambda of, stat, at: GIB * (1 if at < resized else 30 + (NOON - at) / timedelta(minutes=6))
    _, said = suspect(await observed(cloud))
    assert "40.0 sessions that wait for locks (0.0 before): AWS names blocking sessions only" in said
    assert re.search("uses 10 GiB per hour, so it will be full in about 3 h.*can grow it to 500 GiB", said), said


async def test_each_denied_call_is_a_gap_with_its_permission_and_the_rest_is_read(front):
    def refuse(asked):
        raise Refusal("NotAuthorizedException", "not allowed")

    cloud = locked_database(front, NOON)
    front.serve("pi", {"GetResourceMetrics": refuse})
    front.trouble("rds:DescribeEvents", "deny")
    seen = await observed(cloud)
    assert {gap.remedy.split()[1] for gap in seen.gaps} == {"pi:GetResourceMetrics", "rds:DescribeEvents"}
    assert "GiB free" in suspect(seen)[1]


async def test_minutes_without_a_value_are_not_an_idle_database_and_steady_storage_has_no_forecast(front):
    cloud = locked_database(front, NOON)
    cloud.database_events, cloud.samples = [], lambda of, stat, at: GIB
    front.send("pi:GetResourceMetrics", b'{"MetricList": [{"DataPoints": [{"Timestamp": %d}]}]}' % NOON.timestamp())
    (only,) = (await observed(cloud)).logs
    assert "has no recent data" in only.message


def test_the_dimensions_are_those_that_botocore_documents():
    documented = service_model("pi").shape_for("DimensionGroup").members["Dimensions"].documentation
    for group, loads in LOADS.items():
        assert all(f"<code>{group}.{name}</code>" in documented for name in loads[0][0])


@pytest.mark.parametrize("value", ["'O''Brien'", r"'a\'b'", "'cut off", "$x$a'b$x$", "4.5e3", "/* ada */", "-- ada"])
def test_values_are_removed_from_sql(value):
    assert without_literals(f"SELECT $1\nFROM t2 WHERE a = {value}") == "SELECT $1 FROM t2 WHERE a = ?"
