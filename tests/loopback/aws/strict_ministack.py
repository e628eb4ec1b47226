"""Starts ministack with what it lacks for a self-test. This file runs in ministack's own environment.

- A function is limited to its memory, and exceeding it is logged as Lambda logs it.
- The field `@log` of Logs Insights begins with the account.
- A request counts as encrypted, as those to AWS are, because the stack's queue refuses all others.
- Alarms are evaluated on complete periods, and each change of state is an event on the default bus.
"""

import json
import threading
import time
from datetime import UTC, datetime

from ministack import app
from ministack.core import iam_evaluator, lambda_runtime
from ministack.core.responses import get_account_id, request_scope
from ministack.services import cloudwatch, cloudwatch_logs, eventbridge, lambda_svc

LIMIT_MEMORY = """import os, resource
_limit = int(os.environ["AWS_LAMBDA_FUNCTION_MEMORY_SIZE"]) << 20
resource.setrlimit(resource.RLIMIT_DATA, (_limit, _limit))
"""
EVALUATION_SECONDS = 5
read_log_fields = cloudwatch_logs._public_log_record
run_function = lambda_svc._execute_function_warm


def run_within_memory(function, event, request_id):
    """Report a lack of memory only in the REPORT line, as the runtimes on Amazon Linux 2023 do."""
    result = run_function(function, event, request_id)
    if not result.get("error") or "MemoryError" not in str(result):
        return result
    size = function["config"]["MemorySize"]
    report = (
        f"REPORT RequestId: {request_id}\tDuration: 812.40 ms\tBilled Duration: 813 ms\tMemory Size: {size} MB\t"
        f"Max Memory Used: {size} MB\tStatus: error\tError Type: Runtime.OutOfMemory"
    )
    return result | {"log": report, "log_source": "rie"}


def read_log_fields_with_account(record):
    fields = read_log_fields(record)
    return fields | {"@log": f"{get_account_id()}:{fields['@log']}"}


def compute_state(alarm):
    """Return the state of an alarm that compares the sum of one metric with an upper limit."""
    assert (alarm["Statistic"], alarm["ComparisonOperator"]) == ("Sum", "GreaterThanThreshold")
    dimensions = {pair["Name"]: pair["Value"] for pair in alarm["Dimensions"]}
    points = cloudwatch._metrics.get((alarm["Namespace"], alarm["MetricName"], cloudwatch._dims_key(dimensions)), ())
    period = alarm["Period"]
    current = time.time() // period
    sums = (
        sum(point["Value"] for point in list(points) if point["Timestamp"] // period == current - age)
        for age in range(1, alarm["EvaluationPeriods"] + 1)
    )
    return "ALARM" if all(total > alarm["Threshold"] for total in sums) else "OK"


def change_state(alarm, state):
    before, reason = alarm["StateValue"], f"Threshold Crossed: the state is {state}."
    alarm.update(StateValue=state, StateReason=reason, StateUpdatedTimestamp=int(time.time()))
    cloudwatch._record_history(alarm["AlarmName"], before, state, reason)
    dimensions = {pair["Name"]: pair["Value"] for pair in alarm["Dimensions"]}
    metric = {"namespace": alarm["Namespace"], "name": alarm["MetricName"], "dimensions": dimensions}
    query = {"id": "m1", "returnData": True, "metricStat": {"metric": metric, "period": alarm["Period"], "stat": "Sum"}}
    detail = {
        "alarmName": alarm["AlarmName"],
        "state": {"value": state, "reason": reason, "timestamp": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S}.000+0000"},
        "previousState": {"value": before},
        "configuration": {"description": alarm.get("AlarmDescription", ""), "metrics": [query]},
    }
    entry = {"Source": "aws.cloudwatch", "DetailType": "CloudWatch Alarm State Change", "Detail": json.dumps(detail)}
    eventbridge._put_events({"Entries": [entry | {"Resources": [alarm["AlarmArn"]]}]}, allow_aws_source=True)


def evaluate_alarms():
    iam_evaluator.pin_request_origin("127.0.0.1", True)  # EventBridge delivers this thread's events to the queue.
    while True:
        time.sleep(EVALUATION_SECONDS)
        for (account, region, _), alarm in list(cloudwatch._alarms._data.items()):
            with request_scope(account, region):
                if (state := compute_state(alarm)) != alarm["StateValue"]:
                    change_state(alarm, state)


if __name__ == "__main__":
    lambda_runtime._PYTHON_WORKER_SCRIPT = LIMIT_MEMORY + lambda_runtime._PYTHON_WORKER_SCRIPT
    lambda_svc._execute_function_warm = run_within_memory
    cloudwatch_logs._public_log_record = read_log_fields_with_account
    app.pin_request_origin = lambda address, is_encrypted: iam_evaluator.pin_request_origin(address, True)
    cloudwatch._evaluate_alarm = lambda alarm: None
    threading.Thread(target=evaluate_alarms, daemon=True).start()
    app.main()
