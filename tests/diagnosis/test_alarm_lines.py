"""The history of CloudWatch's alarms is read as log lines, but CloudWatch is not a service."""

from dataclasses import replace

from incident_commander.core.telemetry import LogRecord
from incident_commander.web.setup.coverage import coverage_of
from tests.diagnosis.observations.test_walk import ALERTED, FAILING, found

LINE = LogRecord(ALERTED, "cloudwatch", "WARN", "alarm proxy-errors of proxy: Alarm updated from OK to ALARM")
WITH_ALARMS = replace(FAILING, logs=(*FAILING.logs, *[LINE] * 9))


def test_the_history_of_alarms_is_no_suspect_and_no_evidence():
    assert "cloudwatch" not in found(WITH_ALARMS).model_dump_json()


def test_the_history_of_alarms_is_not_listed_as_a_service():
    assert "cloudwatch" not in repr(coverage_of(WITH_ALARMS))
