"""Reads recorded `/metrics` output."""

import json
import re
from dataclasses import dataclass

from incident_commander.diagnosis.meaning import Measure, infer_metric_measure

_SAMPLE = re.compile(r"([a-zA-Z_:][\w:]*)(?:\{(.*)\})?(?: .*)?")
_LABEL = re.compile(r'(\w+)=("(?:[^"\\]|\\.)*")')


@dataclass(frozen=True)
class Exposition:
    """The output of one program."""

    types: dict[str, str]
    helps: dict[str, str]
    samples: list[str]

    @classmethod
    def of(cls, text):
        def comments(kind):
            return dict(re.findall(rf"^# {kind} (\S+) ?(.*)$", text, re.MULTILINE))

        return cls(comments("TYPE"), comments("HELP"), [line for line in text.splitlines() if _SAMPLE.fullmatch(line)])

    def measure(self, series: str) -> Measure:
        """What the grammar makes of a series, given as its name with its labels."""
        name, labels = _SAMPLE.fullmatch(series).groups()
        family = name if name in self.types or name in self.helps else name.rpartition("_")[0]
        read = {label: json.loads(value, strict=False) for label, value in _LABEL.findall(labels or "")}
        return infer_metric_measure(name, read, self.types.get(family, ""), self.helps.get(family, ""))

    def measures(self) -> dict[str, Measure]:
        """What it makes of the first series of each name."""
        return {_SAMPLE.fullmatch(line)[1]: self.measure(line) for line in reversed(self.samples)}
