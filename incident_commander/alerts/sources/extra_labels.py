"""Finds an alert's service, host and environment in its tags, details and other fields."""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from itertools import chain, islice

from pydantic import JsonValue

from ..naming.identity import has_real_value, is_identity_label, load_identity_rules, normalise_label_name
from ..parsing.fields import convert_json_to_text, truncate_identifying_text
from ..parsing.limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS
from ..parsing.tags import parse_tags
from ..words.word_table import normalise_word

_ENVELOPES = ("alert", "alarm", "check", "monitor", "rule", "trigger", "event", "incident", "payload", "data")
"""The names of nested objects that describe the alert itself."""
_DETAILS = (
    "details", "customdetails", "customproperties", "result", "context", "metadata", "meta", "attributes",
    "properties", "dimensions", "fields", "extra", "resource", "entity", "labels",
)  # fmt: skip
_MACHINES = ("instance", "server", "servername", "computer", "computername", "fqdn", "hostdisplayname")
_DEVICES = ("device", "devicename", "deviceid", "resource", "resourcename", "resourceid", "entity", "sensor", "ip")
"""The fields that name a device or resource.

If the alert names no machine, they identify the affected resource. Otherwise they identify a part of that machine.
"""
_PARTS = (
    "mount", "mountpoint", "filesystem", "volume", "partition", "interface", "queue", "topic", "database", "db", "site",
    "target", "region", "datacenter", "job", "disk", "dedupkey", "alertkey", "checkid", "monitorid",
    "incidentkey", "deduplicationkey", "dedupekey", "alertcyclekey",
)  # fmt: skip
_MAY_BE_MEASURED = frozenset({"disk", "volume", "queue", "database", "db", "target", "job", "sensor", "filesystem"})
_MEASUREMENT = re.compile(r"\d+(?:[.,]\d+)? ?(?:%|[a-zA-Z]{1,3})?|up|down|ok|failed", re.IGNORECASE)
"""Matches a value that is a measurement or state, as in `"disk": "97%"`, rather than the name of a part."""
_TELLS_APART = frozenset((*_MACHINES, *_DEVICES, *_PARTS))
_MAX_EXTRA_LABELS = 50
_CRON_POD = re.compile(r"-\d{7,}-[a-z0-9]{5}$")
"""Matches the generated suffix in the name of a Kubernetes CronJob's pod.

The suffix changes with each run, so it differs between a failed run and the successful run that resolves the alert.
"""


def find_identifying_fields(fields: Mapping[str, JsonValue], scope: str = "") -> dict[str, str]:
    """Return the fields of a body that identify the affected resource or its location.

    If a name occurs more than once, the order of precedence is: the tags in `scope`, the body's own fields, the body's
    details, and the body's tags.
    """
    found: dict[str, str] = {}
    for name, value in chain(parse_tags(scope), list_alert_fields(fields), list_detail_fields(fields)):
        if len(found) == _MAX_EXTRA_LABELS:
            break
        if type(value) not in (str, int) or not (is_identity_label(name) or normalise_word(name) in _TELLS_APART):
            continue
        if normalise_word(name) in _MAY_BE_MEASURED and _MEASUREMENT.fullmatch(convert_json_to_text(value)):
            continue
        is_second = _kind(name) == "environment" and "environment" in map(_kind, found)
        if has_real_value(text := convert_json_to_text(value).strip()) and not is_second:
            found.setdefault(
                truncate_identifying_text(name, MAX_NAME_CHARACTERS),
                truncate_identifying_text(text, MAX_LABEL_CHARACTERS),
            )
    return found


def select_grouping_labels(told: Mapping[str, str]) -> dict[str, str]:
    """Return the fields that are used for grouping, as labels.

    If there is no `host`, a machine or device becomes the `instance` label.
    """
    labels = {name: text for name, text in told.items() if is_identity_label(name)}
    by_kind = {_kind(name): text for name, text in told.items()}
    machine = next((by_kind[kind] for kind in (*_MACHINES, *_DEVICES) if kind in by_kind), None)
    return labels if machine is None or "host" in by_kind else {**labels, "instance": machine}


def select_location_fields(told: Mapping[str, str]) -> dict[str, str]:
    """Return the normalised fields that distinguish two alerts of the same check, such as `host`, `environment` and
    `device`.
    """
    place: dict[str, str] = {}
    for name, text in told.items():
        if has_real_value(text):
            place.setdefault(_kind(name), _CRON_POD.sub("", text.strip().lower()))
    machine = next((kind for kind in ("host", *_MACHINES, *_DEVICES) if kind in place), None)
    if machine is not None:
        place["host"] = place.pop(machine)
    return place


def list_alert_fields(fields: Mapping[str, JsonValue]) -> Iterator[tuple[str, JsonValue]]:
    """Yield the top-level fields of a body, followed by the fields of nested objects that describe the alert, such as
    `alert` and `data`.
    """
    for each in (fields, *_objects(fields, _ENVELOPES)):
        yield from _flat(each)


def list_detail_fields(fields: Mapping[str, JsonValue]) -> Iterator[tuple[str, JsonValue]]:
    """Yield the details of a body, followed by its tags and key/value lists.

    The body's own `labels` are parsed elsewhere.
    """
    holders = [{**fields, "labels": None}, *_objects(fields, _ENVELOPES)]
    for details in (each for holder in holders for each in _objects(holder, _DETAILS)):
        yield from _flat(details)
    for name, tags in (each for holder in holders for each in _flat(holder)):
        if name.lower() == "tags":
            yield from islice(parse_tags(tags), MAX_LABELS)
        elif isinstance(tags, list) and normalise_word(name) in _DETAILS:
            yield from parse_tags([pair for pair in tags[:MAX_LABELS] if isinstance(pair, dict)])


def has_nested_fields(name: str, value: JsonValue) -> bool:
    """Return whether a field is an object or a list that is searched for nested fields."""
    return (
        isinstance(value, dict | list)
        and normalise_word(name) in (_ENVELOPES if isinstance(value, dict) else ()) + _DETAILS
    )


def _objects(fields: Mapping[str, JsonValue], names: tuple[str, ...]) -> list[dict[str, JsonValue]]:
    return [
        each
        for name, each in islice(fields.items(), MAX_LABELS)
        if isinstance(each, dict) and normalise_word(name) in names
    ]


def _flat(fields: Mapping[str, JsonValue]) -> Iterator[tuple[str, JsonValue]]:
    """Yield the fields, replacing an object such as `{"name": "a"}` with its name."""
    for name, value in islice(fields.items(), MAX_LABELS):
        if isinstance(value, dict) and name.lower() != "tags":
            value = value.get("name", value.get("hostname"))
        yield name, value


@lru_cache(maxsize=4096)
def _kind(label: str) -> str:
    reading, name = load_identity_rules(), normalise_label_name(label)
    if name in reading.node:
        return "host"
    return "environment" if name in reading.environment.labels else normalise_word(name)
