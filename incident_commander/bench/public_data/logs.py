"""`bench logs`: measures how well log lines are grouped by template, compared with published parsers.

One configuration is used for all systems. Grouping accuracy is defined as in Zhu et al., "Tools and Benchmarks for
Automated Log Parsing" (ICSE-SEIP 2019), section III: a message is grouped correctly if the set of messages that share
its mined template equals the set that share its label.
"""

import time
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean, median

from pydantic import JsonValue

from incident_commander.diagnosis.logs.templates import mine_templates

from ..figures import format_or_dash, format_text_table
from .log_data import LabelledLog, read_labelled_logs

_RUNS = 5
_DRAIN: Mapping[str, float] = {
    "HDFS": 0.998, "Hadoop": 0.948, "Spark": 0.920, "Zookeeper": 0.967, "BGL": 0.963, "HPC": 0.887,
    "Thunderbird": 0.955, "Windows": 0.997, "Linux": 0.690, "Android": 0.911, "HealthApp": 0.780, "Apache": 1.0,
    "Proxifier": 0.527, "OpenSSH": 0.788, "OpenStack": 0.733, "Mac": 0.787,
}  # fmt: skip
"""The published accuracy of Drain when it is tuned for each system (Zhu et al. 2019, table II).

These figures are shown for comparison, and do not affect any score.
"""
_PUBLISHED = "Published means of 16 systems: Drain configured for each .865, Brain (Yu et al. 2023) .983."


@dataclass(frozen=True, slots=True)
class SystemResult:
    """The result for one system's log. `events` counts the labelled templates, and `templates` the mined ones."""

    system: str
    lines: int
    events: int
    templates: int
    accuracy: float


@dataclass(frozen=True, slots=True)
class LogsResult:
    """The result of one run.

    `lines_per_second` covers only template mining, and is the median of five runs over all systems.
    """

    systems: tuple[SystemResult, ...]
    lines_per_second: float

    @property
    def mean(self) -> float:
        """The mean accuracy, with equal weight for each system."""
        return fmean(each.accuracy for each in self.systems)

    def as_json(self) -> dict[str, JsonValue]:
        return {
            "systems": {each.system: each.accuracy for each in self.systems},
            "mean": self.mean,
            "lines_per_second": self.lines_per_second,
        }


def run_logs(folder: Path) -> LogsResult:
    """Mine the log templates of every system in a folder, and score them.

    Raises:
        BadData: the folder cannot be read.
    """
    logs = read_labelled_logs(folder)
    lines = sum(len(log.messages) for log in logs)
    return LogsResult(tuple(_score(log) for log in logs), lines / median(_mining_seconds(logs) for _ in range(_RUNS)))


def grouping_accuracy(groups: Sequence[Hashable], labels: Sequence[Hashable]) -> float:
    """Return the share of items whose group contains exactly the items of one label.

    Args:
        groups: The group of each item.
        labels: The label of each item, in the same order.
    """
    of_group: dict[Hashable, list[int]] = {}
    of_label: dict[Hashable, list[int]] = {}
    for i, (group, label) in enumerate(zip(groups, labels, strict=True)):
        of_group.setdefault(group, []).append(i)
        of_label.setdefault(label, []).append(i)
    right = {tuple(members) for members in of_label.values()}
    return sum(len(members) for members in of_group.values() if tuple(members) in right) / len(groups)


def format_logs_result(result: LogsResult) -> str:
    """Format the result as text, with the published results."""
    rows = [
        (
            each.system,
            str(each.lines),
            str(each.events),
            str(each.templates),
            f"{each.accuracy:.3f}",
            format_or_dash(_DRAIN.get(each.system), ".3f"),
        )
        for each in result.systems
    ]  # fmt: skip
    published = [_DRAIN[each.system] for each in result.systems if each.system in _DRAIN]
    whole = len(published) == len(result.systems)
    rows.append(("mean", "", "", "", f"{result.mean:.3f}", f"{fmean(published):.3f}" if whole else "-"))
    head = ("system", "lines", "events", "templates", "grouping accuracy", "Drain, per system")
    speed = f"{result.lines_per_second:,.0f} lines/s, median of {_RUNS} runs"
    return "\n".join((format_text_table(head, rows), "", speed, _PUBLISHED))


def _score(log: LabelledLog) -> SystemResult:
    forms = [template.form for template in mine_templates(log.messages)]
    accuracy = grouping_accuracy(forms, log.events)
    return SystemResult(log.system, len(forms), len(set(log.events)), len(set(forms)), accuracy)


def _mining_seconds(logs: Sequence[LabelledLog]) -> float:
    begun = time.perf_counter()
    for log in logs:
        mine_templates(log.messages)
    return time.perf_counter() - begun
