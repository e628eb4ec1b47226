"""Rebuilds what Prometheus said about its targets, rules and alerts at a moment of a recording."""

from collections import Counter
from datetime import UTC, datetime
from typing import Any

import numpy as np

from ..recording import Recording
from .storage import Storage
from .vectors import NAME, Labels, identity, without

Json = dict[str, Any]
_STATES = ("inactive", "pending", "firing")


def targets(recording: Recording, storage: Storage) -> list[Json]:
    """Return the targets that are being scraped, with their current health and error."""
    up, seconds = _current(storage, "up"), _current(storage, "scrape_duration_seconds")
    errors = {each["scrapeUrl"]: each["error"] for each in recording.target_errors if each["at"] <= storage.now}
    return [
        target
        | {
            "health": "up" if up[key] else "down",
            "lastError": "" if up[key] else errors.get(target["scrapeUrl"], ""),
            "lastScrape": _time_text(storage.now // recording.step * recording.step),
            "lastScrapeDuration": seconds.get(key, 0.0),
        }
        for target in recording.targets
        if (key := identity(target["labels"])) in up
    ]


def alerts(storage: Storage) -> list[Json]:
    """Return the pending and firing alerts. Their annotations and values were not recorded."""
    since = _current(storage, "ALERTS_FOR_STATE")
    found = []
    for key in _current(storage, "ALERTS"):
        labels = without(dict(sorted(key)), "alertstate")
        active = _time_text(since.get(identity(labels), storage.now))
        found.append({"labels": labels, "annotations": {}, "state": dict(key)["alertstate"], "activeAt": active})
    return found


def rule_groups(recording: Recording, storage: Storage, kind: str = "") -> list[Json]:
    """Return the rules with their current alerts. `kind` is `alert`, `record`, or empty for both."""
    active, evaluated = alerts(storage), {"lastEvaluation": _time_text(storage.now)}

    def current(rule: Json) -> Json:
        if rule["type"] != "alerting":
            return rule | evaluated
        fixed = {name: value for name, value in rule["labels"].items() if "{{" not in value}
        own = [each for each in active if (fixed | {"alertname": rule["name"]}).items() <= each["labels"].items()]
        state = max((each["state"] for each in own), key=_STATES.index, default="inactive")
        return rule | evaluated | {"alerts": own, "state": state}

    return [
        group | evaluated | {"rules": [current(rule) for rule in group["rules"] if rule["type"].startswith(kind)]}
        for group in recording.rules
    ]


def cardinality(series: list[Labels], storage: Storage, most: int) -> Json:
    """Return the statistics of `status/tsdb` for these series."""
    pairs = Counter(pair for labels in series for pair in labels.items())
    sizes: Counter[str] = Counter()
    for name, value in pairs:
        sizes[name] += len(value)

    def top(counts: Counter[str]) -> list[Json]:
        return [{"name": name, "value": count} for name, count in counts.most_common(most)]

    span = {"minTime": int(storage.times[0]), "maxTime": round(storage.now * 1000)}
    return {
        "headStats": {"numSeries": len(series), "numLabelPairs": len(pairs), "chunkCount": len(series), **span},
        "seriesCountByMetricName": top(Counter(labels[NAME] for labels in series)),
        "labelValueCountByLabelName": top(Counter(name for name, _ in pairs)),
        "memoryInBytesByLabelName": top(sizes),
        "seriesCountByLabelValuePair": top(Counter({f"{name}={value}": n for (name, value), n in pairs.items()})),
    }


def _current(storage: Storage, metric: str) -> dict[frozenset[tuple[str, str]], float]:
    found = storage.latest([(NAME, "=", metric)], np.array([round(storage.now * 1000)]))
    return {identity(without(labels, NAME)): float(found.values[row, 0]) for row, labels in enumerate(found.labels)}


def _time_text(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat().replace("+00:00", "Z")
