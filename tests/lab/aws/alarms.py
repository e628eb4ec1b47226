"""Evaluates an account's alarms, and writes their changes of state as EventBridge sends them."""

import time
import uuid

from fronts import METRIC_LAG
from wire import moment, stamp


def transitions(account, alarm):
    """Each change of an alarm's state until now, as CloudWatch evaluates it once a minute."""
    found, firing = [], False
    for minute in range(account.first_minute - 60, int((time.time() - METRIC_LAG) // 60) + 1):
        at = minute * 60 + METRIC_LAG
        threshold = alarm.earlier_threshold if alarm.edited and at < alarm.edited else alarm.threshold
        points = account.samples(
            alarm.metric, alarm.stat, alarm.period, minute * 60 - alarm.points * alarm.period, minute * 60
        )
        breaching = sum(value < threshold if alarm.below else value > threshold for _, value in points) == alarm.points
        if breaching != firing:
            firing, listed = (
                breaching,
                ", ".join(
                    f"{round(value, 3)} ({moment(start):%d/%m/%y %H:%M:%S})" for start, value in reversed(points)
                ),
            )
            reason = (
                f"Threshold Crossed: {len(points)} datapoints [{listed}] were "
                f"{'' if firing else 'not '}{'less' if alarm.below else 'greater'} than the threshold "
                f"({float(threshold)})."
            )
            found.append((at, "ALARM" if firing else "OK", reason))
    return found


def alarm_events(account):
    events = []
    for alarm in account.alarms.values():
        for at, state, reason in account.transitions(alarm):
            watched = {
                "namespace": alarm.metric.namespace,
                "name": alarm.metric.name,
                "dimensions": alarm.metric.dimensions,
            }
            detail = {
                "alarmName": alarm.name,
                "state": {"value": state, "reason": reason, "timestamp": stamp(at, "+0000")},
                "previousState": {
                    "value": "OK" if state == "ALARM" else "ALARM",
                    "timestamp": stamp(account.long_ago, "+0000"),
                },
                "configuration": {
                    "metrics": [
                        {
                            "id": "m1",
                            "returnData": True,
                            "metricStat": {"metric": watched, "period": alarm.period, "stat": alarm.stat},
                        }
                    ]
                },
            }
            if account.tagging in ("own", "owner"):
                detail["alarmTags"] = {
                    "service": account.tags(alarm.service)["Service"],
                    "severity": alarm.severity,
                    "environment": account.environment,
                }
            events.append(
                {
                    "version": "0",
                    "id": str(uuid.uuid5(uuid.NAMESPACE_OID, f"{alarm.name}{at}")),
                    "detail-type": "CloudWatch Alarm State Change",
                    "source": "aws.cloudwatch",
                    "account": account.account,
                    "time": stamp(at)[:19] + "Z",
                    "region": account.region,
                    "resources": [account.arn("cloudwatch", f"alarm:{alarm.name}")],
                    "detail": detail,
                }
            )
    return events
