"""Determines what identifies an alert in the `generic` format, where senders often use custom payloads."""

import re
from collections.abc import Mapping
from itertools import islice

from incident_commander.core.alert import Recognition
from incident_commander.core.base import Fingerprint

from ..parsing.fields import convert_json_to_text, truncate_identifying_text
from ..parsing.labels import compute_legacy_fingerprint
from ..parsing.limits import MAX_LABEL_CHARACTERS, MAX_LABELS
from ..parsing.tags import parse_tags
from ..words.severity import is_severity_label
from ..words.status import means_recovery
from .extra_labels import find_identifying_fields, select_location_fields
from .field_names import Renamed

_EVENT_ID = re.compile(r"(?:e|ev|evt|event|msg|notification)[-_]?\d[\w-]*|evt[-_]\w+|\d{9,}|[0-9a-f-]{24,}", re.I)
"""Matches an ID that probably identifies a single message rather than the alert."""
_MEASURED = re.compile(
    r"(?P<threshold>(?:[<>]=?|above|below|over|under|than) ?\d+)"
    r"|(?<![\w.-])\d{1,15}(?:[.,]\d{1,15})? ?(?:%|(?:ms|s|[kmgt]i?b)\b)|(?:(?<== )|(?<=[=(]))\d+(?:\.\d+)?(?![\w.])"
)
_WORD = re.compile(r"[\w./<>-]+")
_STATE_WORDS = frozenset({"is", "down", "critical", "warning", "problem", "failed", "failing", "back", "again"})


def build_alert_recognition(
    sent: Renamed, family: Fingerprint, source: str, labels: Mapping[str, str], *, resolved: bool
) -> Recognition:
    """Return the data that is used to recognise other messages about the same alert.

    Args:
        family: The fingerprint computed from the alert's ID, or from its labels if it has no ID.
        labels: The alert's name, service and labels as they were sent.
    """
    id = convert_json_to_text(sent.fields.get("id")).strip()
    place = _place(sent, labels, by_id=bool(id))
    name = _steady(labels.get("alertname", ""), sent.is_sentence)
    if id:
        may_differ = bool(_EVENT_ID.fullmatch(id) or sent.other_id or (id.isdigit() and "host" in place))
    else:
        may_differ = bool(sent.other_id) or _differs_from_firing(labels, sent.is_sentence)
    alike = {"id": sent.other_id} if sent.other_id else {"alertname": name}
    alike |= {name: text for name, text in labels.items() if name != "alertname" and not _is_state(name)}
    alike |= {f"at {kind}": text for kind, text in place.items()} | {"from": source}
    likeness = compute_legacy_fingerprint({name: _short(text) for name, text in alike.items()})
    is_needed = may_differ or not (id or resolved)
    return Recognition(family=family, place=place, by_id=bool(id), likeness=likeness if is_needed else "")


def _place(sent: Renamed, labels: Mapping[str, str], *, by_id: bool) -> dict[str, str]:
    """Return the fields that describe where an alert fires and are not already part of its family's fingerprint."""
    scope = {
        _short(name): _short(convert_json_to_text(text)) for name, text in islice(parse_tags(sent.scope), MAX_LABELS)
    }
    if scope:
        return select_location_fields(scope)
    told = find_identifying_fields(sent.fields)
    if not by_id:
        return select_location_fields({name: text for name, text in told.items() if name not in labels})
    # An ID may outlast a pod: the one that reports the resolution need not be the one that failed.
    return {
        kind: text
        for kind, text in select_location_fields(told | find_identifying_fields(labels)).items()
        if "pod" not in kind
    }


def _differs_from_firing(labels: Mapping[str, str], is_sentence: bool) -> bool:
    """Return whether a resolution's name or labels may differ from those of the firing alert that it resolves.

    They may differ if they contain the current state or a measured value.
    """
    name = labels.get("alertname", "").lower()
    states = [text for label, text in labels.items() if _is_state(label)]
    has_value = is_sentence and any(not each["threshold"] for each in _MEASURED.finditer(name))
    return has_value or any(map(means_recovery, (*_WORD.findall(name), *states)))


def _steady(name: str, is_sentence: bool) -> str:
    """Return an alert's name without the words and values that change when the alert is resolved.

    Examples of such names are `web-1 is down` and `disk at 97%`.
    """
    name = _MEASURED.sub(lambda each: each["threshold"] or "", name.lower()) if is_sentence else name.lower()
    return " ".join(word for word in _WORD.findall(name) if word not in _STATE_WORDS and not means_recovery(word))


def _is_state(label: str) -> bool:
    return is_severity_label(label) or label.lower() in ("status", "state")


def _short(text: str) -> str:
    return truncate_identifying_text(text, MAX_LABEL_CHARACTERS)
