"""Keeps the requests to each AWS API below its documented rate, including retries and further pages."""

import threading
import time
from collections.abc import Callable, Mapping

RATES: Mapping[str, tuple[float, int]] = {
    "cloudtrail": (1.8, 2),
    "api-gateway.GetResources": (2.0, 4),
    "api-gateway": (5.0, 20),
    "apigatewayv2": (2.0, 10),
    "cloudwatch.DescribeAlarms": (8.0, 8),
    "cloudwatch.DescribeAlarmHistory": (3.0, 3),
    "cloudwatch": (20.0, 20),
    "cloudwatch-logs.DescribeLogGroups": (5.0, 5),
    "cloudwatch-logs.StartQuery": (5.0, 5),
    "cloudwatch-logs.GetQueryResults": (5.0, 5),
    "cloudwatch-logs.FilterLogEvents": (5.0, 5),
    "ec2": (10.0, 50),
    "ecs": (15.0, 50),
    "elastic-load-balancing-v2": (8.0, 30),
    "kinesis": (5.0, 5),
    "lambda": (12.0, 12),
    "ssm": (2.0, 3),
    "wafv2": (1.0, 2),
    "xray.GetTraceSummaries": (5.0, 5),
    "xray.BatchGetTraces": (5.0, 5),
}
"""The requests per second and the burst, keyed by botocore's ID for a service or an operation.

They are at or below the quotas in each service's documentation, which other clients in the account share.
"""
_OTHERWISE = 10.0, 10


class Pacer:
    """A handler for botocore's `before-send` event, which delays a request until its API has capacity for it."""

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, sleep: Callable[[float], None] = time.sleep
    ) -> None:
        self._clock, self._sleep = clock, sleep
        self._lock = threading.Lock()
        self._due: dict[str, float] = {}

    def __call__(self, event_name: str, **_: object) -> None:
        operation = event_name.partition(".")[2]
        key = operation if operation in RATES else operation.partition(".")[0]
        per_second, burst = RATES.get(key, _OTHERWISE)
        with self._lock:  # the generic cell rate algorithm
            now = self._clock()
            due = self._due[key] = max(self._due.get(key, now), now) + 1 / per_second
        if (wait := due - burst / per_second - now) > 0:
            self._sleep(wait)
