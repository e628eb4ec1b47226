"""Maps the field names that other tools and custom scripts use to those of the `generic` format."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import NamedTuple

from pydantic import JsonValue

from ..naming.identity import has_real_value
from ..parsing.fields import convert_json_to_text
from ..words.severity import find_first_severity, load_severity_words, parse_severity_word
from ..words.status import means_recovery, parse_status_word
from ..words.word_table import normalise_word
from .extra_labels import list_alert_fields, list_detail_fields

_NAMES = ("title", "alert_name", "alertname", "rule_name", "check_name", "search_name", "check", "message", "subject")
_OTHER_NAMES = ("name", "alert_title", "event_title", *_NAMES, "alert", "alarm", "rule", "monitor", "trigger")
"""The fields that can provide the alert's name if none of `_NAMES` is present.

Matching ignores case and punctuation, and includes the fields of nested objects.
"""
_SENTENCES = ("title", "message", "subject", "alerttitle", "eventtitle")
_STATUSES = ("state", "alert_status", "status", "alert_transition", "alert_state", "notification_type")
_STATES = ("transition", "current_state", "new_state", "service_state", "host_state", "event_status")
"""Status fields that may describe the affected resource rather than the alert.

Ambiguous values in these fields, such as `inactive` or `pending`, are ignored.
"""
_WRAPPERS = ("data", "payload")
_OF_THE_ALERT = ("severity", "level", "alert_action", "event_action")
_PERHAPS_STATUSES = (*_OF_THE_ALERT, "action", "event_type", "event", "type")
"""Fields that may hold a status but also have other uses.

Only a value that clearly means recovery, such as `recovered`, is taken as a status.
"""
_GOOD_IF_TRUE = ("resolved", "is_resolved", "recovered", "cleared", "ok", "up", "healthy")
_OVER_UNKNOWN = frozenset(map(normalise_word, (*_STATUSES, *_STATES, *_OF_THE_ALERT)))
"""The fields that are checked for a resolution when the value of an alert's `status` field is not recognised."""
_IDS = ("alert_uid", "alert_uuid", "alert_guid", "alarm_uid", "alarm_uuid", "incident_uid", "incident_uuid")
_OTHER_IDS = (
    *_IDS, "incident_key", "deduplication_key", "dedupe_key",
    "dedup_key", "alert_key", "alert_cycle_key", "alias", "fingerprint", "alert_id", "incident_id", "problem_id",
    "check_id", "monitor_id", "trigger_id", "rule_id",
)  # fmt: skip
_UNFILLED = re.compile(r"\$[A-Z_]+\$?|\$[a-z_.]+\$|\{[A-Z]+(?:\.[A-Z]+)+\}")
"""Matches a template macro that Datadog, Nagios, Icinga or Zabbix failed to replace."""
_DATADOG_EVENT_ID = re.compile(r"\d{17,20}")
_PREFIX = re.compile(
    r"(?:\[(?P<priority>P[1-5])\]\s*)?"
    r"(?:\[(?P<bracketed>[\w -]{1,40}?)(?: on \{(?P<scope>[^}]*)\}| on [^]]*|:\d+)?\]"
    r"|(?P<word>problem|resolved|recovered|recovery)(?: in [\dhms ]+)?:)\s*(?=\S)",
    re.IGNORECASE,
)
"""Matches the prefixes of alert titles, such as `[P1] [Triggered on {host:a}] ` and `Resolved in 8m 4s: `."""


class Title(NamedTuple):
    """The parts of an alert's title. `name` is the same whether the alert is firing or resolved.

    Attributes:
        scope: The tags of the group that a Datadog monitor reports on.
    """

    name: str
    status: str = ""
    priority: str = ""
    scope: str = ""


@dataclass(frozen=True, slots=True)
class Renamed:
    """An alert's fields under the generic names.

    Attributes:
        scope: The tags of the group that a Datadog monitor reports on.
        is_sentence: Whether the alert's name is free text, which may contain the metric's current value.
        other_id: An ID found in a field other than `id`, together with the name of that field.
        is_id_renamed: Whether the `id` comes from a field such as `alert_uid`.
    """

    fields: dict[str, JsonValue]
    scope: str
    is_sentence: bool
    other_id: str
    is_id_renamed: bool


def apply_generic_field_names(
    fields: dict[str, JsonValue], path: str, notes: list[str], *, named: bool = False
) -> Renamed:
    """Fill in missing fields of the generic format from the equivalent fields of other tools.

    Args:
        named: Whether the event that carries the alert already provides its name.
    """
    renamed = dict(fields)
    found = _by_plain_name(list_alert_fields(fields))

    def fill(ours: str, candidates: Iterator[tuple[str, str]], *, replace: bool = False) -> str:
        if (convert_json_to_text(fields.get(ours)).strip() and not replace) or (
            chosen := next(candidates, None)
        ) is None:
            return ""
        theirs, renamed[ours] = chosen
        if theirs not in (ours, "severity", "name") and isinstance(fields.get(theirs), str | int):
            renamed.pop(theirs, None)
        notes.append(f"{path}{theirs} was read as {ours}")
        return theirs

    named_by = "" if named else fill("name", _names(fields, found))
    title = read_title(written) if isinstance(written := renamed.get("name"), str) else Title("")
    if title.status:
        renamed["name"] = title.name
    statuses = _statuses(fields, title, is_wrapped=bool(named_by) and named_by not in fields)
    status = convert_json_to_text(fields.get("status")).strip()
    if status and parse_status_word(status, convert_json_to_text(fields.get("source"))) is None:
        statuses = (
            each for each in islice(statuses, 1) if normalise_word(each[0]) in _OVER_UNKNOWN and means_recovery(each[1])
        )
        fill("status", statuses, replace=True)
    else:
        fill("status", statuses)
    fill("severity", _severities(_by_plain_name(list_detail_fields(fields)) | found, title))
    id = convert_json_to_text(fields.get("id")).strip()
    # In Datadog's default payload, each notification has another ID.
    if _UNFILLED.fullmatch(id) or (title.status and "org" in fields and _DATADOG_EVENT_ID.fullmatch(id)):
        del renamed["id"]
        notes.append(f"{path}id does not identify the alert, so its name and host are used instead")
    id_from = fill("id", (each for each in _among(found, _IDS) if has_real_value(each[1])))
    scope = title.scope or next((text for _, text in _among(found, ("alert_scope", "scope")) if ":" in text), "")
    other_ids = (f"{normalise_word(name)}={text}" for name, text in _among(found, _OTHER_IDS) if has_real_value(text))
    is_sentence = normalise_word(named_by) in _SENTENCES or bool(title.scope)
    return Renamed(renamed, scope, is_sentence, next(other_ids, ""), bool(id_from))


def _by_plain_name(fields: Iterator[tuple[str, JsonValue]]) -> dict[str, tuple[str, str]]:
    """Return the original name and the text of each field, keyed by the normalised name."""
    found: dict[str, tuple[str, str]] = {}
    for name, value in fields:
        if isinstance(value, str | int) and (text := convert_json_to_text(value).strip()):
            found.setdefault(normalise_word(name), (name, text))
    return found


def _among(found: Mapping[str, tuple[str, str]], names: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    return (found[name] for name in map(normalise_word, names) if name in found)


def _names(fields: Mapping[str, JsonValue], found: Mapping[str, tuple[str, str]]) -> Iterator[tuple[str, str]]:
    for name in _NAMES:
        value = fields.get(name)
        if text := convert_json_to_text(value.get("name", value) if isinstance(value, dict) else value).strip():
            yield name, text
    yield from ((name, text) for name, text in _among(found, _OTHER_NAMES) if text not in ("true", "false"))


def _statuses(fields: Mapping[str, JsonValue], title: Title, *, is_wrapped: bool) -> Iterator[tuple[str, str]]:
    """Yield the fields that may contain the alert's status, most reliable first.

    A status in the details or tags is ignored, because it may belong to something else, such as an order that is
    `pending`.

    Args:
        is_wrapped: Whether the alert itself is nested in an object such as `data`. If not, such an object is treated as
            details.
    """
    own = fields if is_wrapped else {name: each for name, each in fields.items() if name.lower() not in _WRAPPERS}
    found, source = _by_plain_name(list_alert_fields(own)), convert_json_to_text(fields.get("source"))
    yield from ((name, text) for name, text in _among(found, _STATUSES) if parse_status_word(text, source))
    for name, text in _among(found, _STATES):
        if parse_status_word(text, source) == "firing" or means_recovery(text) or text.lower() == "closed":
            yield name, text
    if means_recovery(title.status) or parse_status_word(title.status) == "firing":
        yield "name", title.status
    yield from ((name, text) for name, text in _among(found, _PERHAPS_STATUSES) if means_recovery(text))
    yield from ((name, "resolved") for name, text in _among(found, _GOOD_IF_TRUE) if text.lower() == "true")


def _severities(found: Mapping[str, tuple[str, str]], title: Title) -> Iterator[tuple[str, str]]:
    # Datadog's `priority` is that of the event, `normal` or `low`, and `alert_priority` that of the monitor.
    yield from (
        (name, text) for name, text in _among(found, ("severity", "alert_priority")) if parse_severity_word(text)
    )
    if title.priority:
        yield "name", title.priority
    stated = list(_among(found, ("priority", "urgency", "level", *load_severity_words().labels)))
    yield from ((name, text) for name, text in stated if parse_severity_word(text))
    yield from ((name, text) for name, text in stated if find_first_severity([text]))


def read_title(title: str) -> Title:
    """Split a title into its name and prefix. A title that does not begin with a status is left intact."""
    prefix = _PREFIX.match(title)
    if prefix is None or not parse_status_word(status := prefix["bracketed"] or prefix["word"]):
        return Title(title)
    return Title(title[prefix.end() :], status, prefix["priority"] or "", prefix["scope"] or "")
