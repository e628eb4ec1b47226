"""Finds the labels that distinguish the alerts of one rule from each other."""

from collections import defaultdict
from collections.abc import Iterable

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary, build_summary_item_id
from incident_commander.core.privacy.redaction import redact_field
from incident_commander.core.telemetry import AlertSignal
from incident_commander.core.texts import wording as text

from .excerpts import shorten_long_words

_MAX_CHARACTERS = 140


def find_distinguishing_labels(summary: TelemetrySummary, alerts: Iterable[Alert]) -> dict[str, str]:
    """Return the labels in which each alert of a summary differs from others of the same name, by its item's ID."""
    by_name = defaultdict[str, dict[str, set[tuple[str, str]]]](dict)
    ids = {item.id for item in summary.items}
    for signal in map(AlertSignal.of, alerts):
        if (id := build_summary_item_id("alert", signal.key)) in ids:
            by_name[signal.name][id] = set(signal.labels)
    distinguishing: dict[str, str] = {}
    for labels_by_id in by_name.values():
        shared = set.intersection(*labels_by_id.values())
        distinguishing |= {id: _written(labels - shared) for id, labels in labels_by_id.items()}
    return distinguishing


def _written(labels: Iterable[tuple[str, str]]) -> str:
    pairs = (f"{name}={shorten_long_words(redact_field(name, value))}" for name, value in sorted(labels))
    return text.format_as_one_line(", ".join(pairs), _MAX_CHARACTERS)
