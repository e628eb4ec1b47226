"""Combines a series with what its name says about it, and words an observation about it."""

import re
from dataclasses import dataclass
from functools import lru_cache

from incident_commander.core.aws.cloudwatch_names import parse_cloudwatch_name
from incident_commander.core.base import ServiceName
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.core.texts.wording import format_service_metric
from incident_commander.diagnosis.meaning import Measure, infer_metric_measure
from incident_commander.diagnosis.meaning.conditions import infer_measure_from_name, infer_metric_condition
from incident_commander.diagnosis.meaning.lexicon import Condition, split_metric_name
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.words import format_rounded_amount

from ..observation import Observation
from .baseline import LevelShift, SplitSeries

MAX_QUOTED_NAME_CHARACTERS = 160
"""A name with its labels is cut at this length, so that the sentence that quotes it stays readable."""

_LABEL = re.compile(r'(?<![\w.])([\w.]+)"?="((?:[^"\\]|\\.)*)"')
_HOUSEKEEPING = re.compile(
    r"^(?:go|python|probe(?!_success_ratio)|scrape)_|^nginx_connections_waiting"
    r"|_(?:gc|scrape|exporter|max|bgwriter|checkpoints?|virtual)_(?!conn|fds)"
)


@dataclass(frozen=True, slots=True)
class Metric:
    """A series with its name and labels taken apart, and with what it measures.

    Attributes:
        name: The name without the labels.
        is_standard: Whether it is one of the series that are read for every service, such as `error_rate`. Their names
            and units follow no exporter.
        cloudwatch_name: Its name in CloudWatch, if it was discovered there.
        condition: The condition that such a metric reports, if any.
    """

    series: MetricSeries
    name: str
    labels: dict[str, str]
    measure: Measure
    samples: SplitSeries
    is_standard: bool
    cloudwatch_name: str = ""
    condition: Condition | None = None

    @classmethod
    def of(cls, series: MetricSeries, samples: SplitSeries, *, is_standard: bool) -> Metric:
        """Work out what a series measures."""
        name, labels = split_name_and_labels(series.metric)
        if own_name := parse_cloudwatch_name(series.help):
            measure = infer_measure_from_name(own_name, labels, "counter" if series.unit == "per_second" else "gauge")
            return cls(series, name, labels, measure, samples, is_standard, own_name, infer_metric_condition(measure))
        measure = _measure(series, name, labels)
        return cls(series=series, name=name, labels=labels, measure=measure, samples=samples, is_standard=is_standard)

    @property
    def words(self) -> str:
        """The words of the name and the labels, in lower case and separated by spaces."""
        return _words(self.series.metric)

    @property
    def unit(self) -> str:
        """The unit of the series, such as `ms` or `count`."""
        return self.series.unit

    @property
    def is_rate(self) -> bool:
        """Whether it counts events per second."""
        return self.series.unit == "per_second"

    @property
    def standard_kind(self) -> str:
        """What a standard series measures, such as `errors` or `latency`. It is empty for any other series."""
        return infer_metric_meaning(self.name, self.unit).kind if self.is_standard else ""

    @property
    def is_housekeeping(self) -> bool:
        """Whether it is about a runtime's internals, the monitoring, a past maximum or idle connections."""
        if self.cloudwatch_name and self.measure.kind == "backlog":  # such as MaxOffsetLag
            return False
        return _HOUSEKEEPING.search(self.name) is not None

    def observation(self, kind: str, shift: LevelShift, *, about: ServiceName, is_placed: bool = True) -> Observation:
        """Return the observation that this series has shifted."""
        return Observation(
            kind=kind,
            about=about,
            source=self.series.service,
            signal="metrics",
            what=self._describe(kind, shift),
            since=shift.since,
            size=shift.size,
            is_placed=is_placed,
            series=self.series,
            is_ongoing=shift.is_ongoing,
            until=shift.until,
        )

    def _describe(self, kind: str, shift: LevelShift) -> str:
        time = f"{convert_epoch_to_utc(shift.since):%H:%M} UTC"
        if kind == "changed":
            return f"{self.series.service} restarted at {time}"
        verb = "rose" if shift.after > shift.before else "fell"
        before = format_rounded_amount(shift.before, self.unit)
        after = format_rounded_amount(shift.after, self.unit)
        change = f"{verb} from {before} to {after}"
        if self.name == "up" and shift.after < shift.before:
            instance = f" on {self.series.instance}" if self.series.instance else ""
            return f"{self.series.service} stopped answering scrapes{instance} at {time} (the metric up {change})"
        if self.name == "instances" and kind == "down":
            return f"the instances of {self.series.service} stopped at {time} (their number {change})"
        return f"{self._subject()} {change} at {time}"

    def _subject(self) -> str:
        series = self.series
        if self.is_standard:
            title = format_service_metric(series.metric, series.service)
            is_ordinary_word = title[1:2].islower()  # unlike "CPU", which keeps its capitals
            return f"the {title[0].lower()}{title[1:]}" if is_ordinary_word else f"the {title}"
        # An exporter's own name is kept, so that it can be looked up.
        name = series.metric.replace(self.name, self.cloudwatch_name or self.name, 1)[:MAX_QUOTED_NAME_CHARACTERS]
        is_one_of_several = self.name == "up" or (self.cloudwatch_name and series.instance != series.service)
        if is_one_of_several and series.instance:
            name += f" on {series.instance}"
        return f"{redact_text(name)} of {series.service}"


def split_name_and_labels(metric: str) -> tuple[str, dict[str, str]]:
    """Take apart a series' name such as `queue_depth{queue="mail"}`."""
    name, _, label_text = metric.partition("{")
    return name, {label.replace(".", "_"): value for label, value in _LABEL.findall(label_text)}


def _measure(series: MetricSeries, name: str, labels: dict[str, str]) -> Measure:
    """Classify the exporter's metric from which a series was computed, since counters arrive here as rates."""
    if name.endswith("_mean"):
        return infer_metric_measure(name.removesuffix("_mean") + "_sum", labels, "histogram", series.help)
    is_share_of_time = series.unit == "ratio" and series.reach > 0 and bool(series.help)
    is_counter = series.unit.endswith("per_second") or is_share_of_time
    if is_counter and name.endswith("_count"):
        return infer_metric_measure("requests_total", labels, "counter")
    return infer_metric_measure(name, labels, "counter" if is_counter else "gauge", series.help)


@lru_cache(maxsize=16384)
def _words(metric: str) -> str:
    return " ".join(split_metric_name(metric))
