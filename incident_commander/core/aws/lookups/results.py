"""Defines the stored result of a lookup. It contains no secrets, and its texts are untrusted input."""

from collections.abc import Iterable
from datetime import datetime

from incident_commander.core.base import JsonObject, UtcDatetime, Value

READ_METRICS = "cloudwatch:GetMetricData"
"""The `call` of a request for metrics."""


class LookupRequest(Value):
    """What a model asked for. `account` and `region` are empty if it left the choice to us."""

    call: str
    parameters: JsonObject = {}
    account: str = ""
    region: str = ""


class CloudWatchMetric(Value):
    """A metric in CloudWatch, with the values of one statistic if they were read.

    Attributes:
        points: (seconds since the epoch, value) pairs, oldest first.
    """

    namespace: str
    name: str
    dimensions: dict[str, str] = {}
    statistic: str = ""
    points: tuple[tuple[float, float], ...] = ()


class LookupFindings(Value):
    """What AWS answered.

    Attributes:
        records: One text for each resource, event or metric.
        notes: What is missing from the records, or how to read them.
        metrics: The values of the metrics that changed most.
        missing: AWS's statement that the resource does not exist. It can repeat the request.
        gap: Why nothing could be read. It can repeat the request.
    """

    records: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    metrics: tuple[CloudWatchMetric, ...] = ()
    missing: str = ""
    gap: str = ""


class AwsLookup(Value):
    """A request, and what was found in the account and the region that it was sent to."""

    request: LookupRequest
    account: str
    region: str
    at: UtcDatetime
    findings: LookupFindings

    def answers(self, request: LookupRequest) -> bool:
        """Return whether another request asks for the same."""
        own = self.request
        is_same_call = (request.call, request.parameters) == (own.call, own.parameters)
        is_same_account = request.account in (own.account, self.account)
        return is_same_call and is_same_account and request.region in (own.region, self.region)


def select_nearest_lookups(moment: datetime, lookups: Iterable[AwsLookup]) -> tuple[AwsLookup, ...]:
    """Return one result for each request: the one nearest to a moment, and a failed one only if there is no other."""
    kept: list[AwsLookup] = []
    for lookup in sorted(lookups, key=lambda lookup: (bool(lookup.findings.gap), abs(lookup.at - moment))):
        if not any(nearer.answers(lookup.request) for nearer in kept):
            kept.append(lookup)
    return tuple(sorted(kept, key=lambda lookup: lookup.at))
