"""Parses the list of alerts that the default `__text_alert_list` template of Alertmanager or Grafana produces.

Alertmanager 0.29 and later send the same data as JSON.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import pairwise

from pydantic import JsonValue

from .bad_alert import BadAlert
from .fields import read_labels
from .limits import MAX_LABELS

_ENTRY = re.compile(r" - (?P<name>\S+) = (?P<text>.*)", re.DOTALL)
_LABELS, _ANNOTATIONS, _SOURCE = "Labels:", "Annotations:", "Source: "
_VALUE = "Value: "
"""The prefix of the first line of each Grafana alert.

It is needed to separate the alerts, because Grafana omits the closing `Source:` line if an alert has no source.
"""


@dataclass(frozen=True, slots=True)
class AlertGroup:
    """The labels of each alert in a group.

    Attributes:
        common: The labels that have the same value in every alert.
    """

    alerts: tuple[dict[str, str], ...]
    common: dict[str, str] = field(init=False)

    def __post_init__(self) -> None:
        shared = set.intersection(*(set(labels.items()) for labels in self.alerts))
        object.__setattr__(self, "common", dict(sorted(shared)))


def read_alert_group(value: JsonValue, count: JsonValue, path: str) -> AlertGroup | None:
    """Parse the alert group in a details field that Alertmanager sent.

    Return None if the field contains no group, for example because the sender uses a custom template.

    Args:
        count: The number of alerts that Alertmanager reported, as a number or a string. None if it reported no number.

    Raises:
        BadAlert: The field lists a group, but the labels of one of its alerts are invalid.
    """
    listed = list(_from_json(value)) if isinstance(value, list) else list(_from_text(value))
    if not listed or (count is not None and str(count) != str(len(listed))):
        return None
    try:
        labels = tuple(read_labels(each, f"{path}[{at}].labels", MAX_LABELS) for at, each in enumerate(listed))
    except BadAlert:
        if isinstance(value, list):
            raise
        return None
    return AlertGroup(labels)


def _from_json(alerts: Iterable[JsonValue]) -> Iterator[JsonValue]:
    for alert in alerts:
        yield alert.get("labels") if isinstance(alert, dict) else None


def _from_text(value: JsonValue) -> Iterator[dict[str, JsonValue]]:
    """Yield the labels of each alert in the text. A multi-line value continues until the next entry or heading."""
    if not isinstance(value, str) or not value.lstrip().startswith((_LABELS, _VALUE)):
        return
    labels: dict[str, JsonValue] = {}
    name, heading = "", ""
    for before, line in pairwise(["", *value.split("\n")]):
        if line == _LABELS and (heading in ("", _SOURCE) or (heading == _ANNOTATIONS and before.startswith(_VALUE))):
            heading, labels, name = _LABELS, {}, ""
        elif line == _ANNOTATIONS and heading == _LABELS:
            heading = _ANNOTATIONS
            yield labels
        elif line.startswith(_SOURCE) and heading == _ANNOTATIONS:
            heading = _SOURCE
        elif heading == _LABELS and (entry := _ENTRY.fullmatch(line)):
            name = entry["name"]
            labels[name] = entry["text"]
        elif heading == _LABELS and name:
            labels[name] = f"{labels[name]}\n{line}"
