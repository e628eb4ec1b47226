"""Reads what a sender states outside the usual fields: nested labels, Kubernetes objects and lines of a description.

The results never change an alert's fingerprint, so an alert that was firing during an upgrade is still resolved.
"""

import re
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import chain, islice

from pydantic import JsonValue

from incident_commander.core.alert import FORMER_PLACES, FORMER_SERVICE, Alert

from ..naming.identity import has_real_value, identify_from_labels, load_identity_rules, normalise_label_name
from ..naming.stages import list_environment_names
from ..words.word_table import normalise_word
from .fields import convert_json_to_text, truncate_alert_text, truncate_identifying_text
from .limits import MAX_LABEL_CHARACTERS, MAX_LABELS, MAX_NAME_CHARACTERS
from .tags import parse_tags

_MAX_DEPTH = 2
"""How many levels of nested objects are searched for labels."""
_NAME = r"[a-z](?:[a-z0-9.-]{0,251}[a-z0-9])?"
_LINE = re.compile(
    r"^[ *-]{0,4}(service|app|namespace|severity)\**[:=]\** {0,4}([\w./-]+)\r?$", re.IGNORECASE | re.MULTILINE
)
_TEXTS = ("description", "details")


def extract_stated_labels(fields: Mapping[str, JsonValue]) -> dict[str, str]:
    """Return the labels in objects such as `commonLabels`, in Kubernetes object references, and in description lines.

    A description counts only for lines such as `Service: cart`, and has the lowest precedence.
    """
    texts = (each[:MAX_LABEL_CHARACTERS] for each in map(fields.get, _TEXTS) if isinstance(each, str))
    lines: list[tuple[str, JsonValue]] = [
        (name.lower(), value) for text in texts for name, value in _LINE.findall(text)
    ]
    found: dict[str, str] = {}
    for name, value in chain(islice(_find_nested_labels(fields, _MAX_DEPTH), MAX_LABELS // 2), lines):
        if name and isinstance(value, str | int) and has_real_value(text := convert_json_to_text(value).strip()):
            found.setdefault(
                truncate_identifying_text(name, MAX_NAME_CHARACTERS),
                truncate_identifying_text(text, MAX_LABEL_CHARACTERS),
            )
    return found


def add_stated_labels(alert: Alert, stated: Mapping[str, str]) -> Alert:
    """Return the alert with the stated labels, and with the service that a Kubernetes object reference names.

    If this changes the service, the label `former_service` keeps the name that earlier versions gave it. Likewise,
    `former_places` keeps the names of its environment, so that a new name does not match an existing mute.
    """
    if not alert.labels and alert.status != "firing":
        return alert  # it only identifies the alert that it resolves
    taken = {normalise_label_name(name) for name, text in alert.labels.items() if has_real_value(text)}
    if not taken.isdisjoint(load_identity_rules().service):
        taken.update(load_identity_rules().service)
    labels = alert.labels | {name: text for name, text in stated.items() if normalise_label_name(name) not in taken}
    service = identify_from_labels(labels).service if len(labels) > len(alert.labels) else None
    service = service or alert.service
    if found := _object_named(service or "", labels, whole=True):
        labels = {name: text for name, text in labels.items() if text != service}
    elif service is None:
        whole = (_object_named(text, labels, whole=True) for text in labels.values())
        found = next((each for each in whole if each), {}) or _object_named(alert.name, labels, whole=False)
    if found:
        labels = found | labels
        service = identify_from_labels(labels).service
    if len(labels) > len(alert.labels) or found:
        labels = labels | ({FORMER_PLACES: before} if (before := _places(alert.labels)) != _places(labels) else {})
    if service == alert.service:
        return alert.updated({"labels": labels})
    labels = labels | {FORMER_SERVICE: alert.service or ""}
    return alert.updated({"service": service, "labels": labels, "earlier_labels": alert.labels})


def derive_alert_name(labels: Mapping[str, str], *texts: JsonValue) -> str:
    """Return a name for an alert that has none: the name of its rule, or else the first line of one of the texts."""
    lines = (text.strip().partition("\n")[0] for text in (labels.get("alertname"), *texts) if isinstance(text, str))
    return truncate_alert_text(next(filter(None, lines), "").strip(), MAX_NAME_CHARACTERS)


def _places(labels: Mapping[str, str]) -> str:
    about = identify_from_labels(labels)
    environment = about.environment or ""
    return ",".join(
        dict.fromkeys((environment, *list_environment_names(environment, about.namespace or "", about.scope)))
    )


def _find_nested_labels(fields: Mapping[str, JsonValue], depth: int) -> Iterator[tuple[str, JsonValue]]:
    for name, value in islice(fields.items(), MAX_LABELS):
        if normalise_word(name[:100]).endswith("labels"):
            yield from parse_tags(value)
        elif isinstance(value, dict) and (
            label := load_identity_rules().kinds.get(convert_json_to_text(value.get("kind")).lower())
        ):
            yield from ((label, value.get("name")), ("namespace", value.get("namespace")))
        elif isinstance(value, dict) and depth:
            yield from _find_nested_labels(value, depth - 1)


def _object_named(text: str, labels: Mapping[str, str], *, whole: bool) -> dict[str, str]:
    """Return the labels for a Kubernetes object that a text names, such as `shop/Deployment/cart`.

    Args:
        whole: Whether the reference must be the whole text.
    """
    text = text[:MAX_NAME_CHARACTERS]
    if "/" not in text and "namespace" not in text and ".svc" not in text:
        return {}
    known = identify_from_labels(labels).namespace
    if whole and text.partition("/")[0] == known and re.fullmatch(_NAME, name := text.partition("/")[2]):
        return {"workload": name}
    for pattern in _references():
        if match := pattern.fullmatch(text) if whole else pattern.search(text):
            parts = match.groupdict()
            label = load_identity_rules().kinds[parts.get("kind", "service").lower()]
            name, namespace = parts["name"], parts.get("namespace")
            if namespace is None and label == "workload":  # Flux writes `helmrelease/cart.shop`
                name, _, namespace = name.partition(".")
            return {label: name, **({"namespace": namespace} if namespace and not known else {})}
    return {}


@cache
def _references() -> tuple[re.Pattern[str], ...]:
    kinds = load_identity_rules().kinds.keys()
    kind = rf"(?P<kind>(?i:{'|'.join(kinds)}))s?(?:\.[a-z0-9.]{{1,60}})?"
    noun = rf"(?P<kind>(?i:{'|'.join(each for each in kinds if each not in load_identity_rules().everyday_kinds)}))"
    name, namespace = f"(?P<name>{_NAME})", r"(?P<namespace>[a-z0-9][a-z0-9-]{0,62})"
    forms = (
        rf"(?:[\w.-]{{1,100}}/)??{namespace}/{kind}/{name}",
        rf"{kind}[/:]{namespace}/{name}",
        rf"{noun} {namespace}/{name}",
        rf"{kind}[/ ]{name} in (?:the )?namespace {namespace}",
        rf"(?!application/){kind}/{name}",
        rf"{name}\.{namespace}\.svc(?:\.cluster\.local)?(?::\d+)?",
    )
    return tuple(re.compile(rf"(?<![\w./-]){form}(?![\w/-])") for form in forms)
