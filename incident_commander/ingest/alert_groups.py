"""Reads the text that the default template `__text_alert_list` of Alertmanager or Grafana writes about a group.

From version 0.29, Alertmanager sends the same data as JSON.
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
"""Grafana begins each alert with this line, and leaves out the source if there is none."""


@dataclass(frozen=True, slots=True)
class AlertGroup:
    """The labels of each alert in a group.

    Attributes:
        common: The labels that all of them share, with the same value.
    """

    alerts: tuple[dict[str, str], ...]
    common: dict[str, str] = field(init=False)

    def __post_init__(self) -> None:
        shared = set.intersection(*(set(labels.items()) for labels in self.alerts))
        object.__setattr__(self, "common", dict(sorted(shared)))


def read_alert_group(value: JsonValue, count: JsonValue, path: str) -> AlertGroup | None:
    """The group in a detail that Alertmanager sent; None if the detail does not list one, as with a custom template.

    Args:
        count: The number of alerts that Alertmanager states, as a number or text; None: it states none.

    Raises:
        BadAlert: it lists a group, and the labels of an alert in it are invalid.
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
    """The labels of each alert in a text. A multi-line value continues until the next entry or heading."""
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
