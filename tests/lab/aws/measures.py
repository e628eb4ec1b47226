"""CloudWatch metrics that follow from an account's state in each minute, and alarms on them."""

from dataclasses import dataclass

GIB = 2**30


@dataclass(eq=False)
class Metric:
    """`kind` is `count`, `event` (a count that AWS leaves out when it is 0), `level`, or `time` (median, 99th
    percentile, samples).
    """

    namespace: str
    dimensions: dict
    name: str
    kind: str
    of: object

    def value(self, minute, stat):
        found = self.of(minute)
        if found is None:
            return None
        if self.kind == "level":
            return 1.0 if stat == "SampleCount" else float(found)
        if self.kind != "time":
            return float(round(found)) if round(found) or self.kind == "count" else None
        median, slowest, count = found
        mean = 0.9 * median + 0.1 * slowest
        if round(count) < 1:
            return None
        if stat.startswith("p"):
            return median + (slowest - median) * min(1.0, max(0.0, (float(stat[1:]) - 50) / 49)) ** 3
        return {
            "Average": mean,
            "Sum": mean * count,
            "SampleCount": float(round(count)),
            "Minimum": median / 3,
            "Maximum": slowest,
        }[stat]


@dataclass
class Alarm:
    """It fires when `points` periods in a row breach. A period without data does not breach."""

    name: str
    service: str
    severity: str
    metric: Metric
    stat: str
    threshold: float
    points: int = 5
    period: int = 60
    below: bool = False
    edited: float | None = None
    earlier_threshold: float | None = None

    @property
    def definition(self):
        return {
            "AlarmName": self.name,
            "Namespace": self.metric.namespace,
            "MetricName": self.metric.name,
            "Period": self.period,
            "EvaluationPeriods": self.points,
            "Dimensions": [{"Name": name, "Value": value} for name, value in self.metric.dimensions.items()],
            "Threshold": float(self.threshold),
            "TreatMissingData": "notBreaching",
            "ComparisonOperator": "LessThanThreshold" if self.below else "GreaterThanThreshold",
            "ExtendedStatistic" if self.stat.startswith("p") else "Statistic": self.stat,
        }
