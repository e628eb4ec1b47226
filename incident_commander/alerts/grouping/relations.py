"""Computes an alert's grouping keys, such as its service, machine or namespace.

The keys are used to find the incidents that the alert may belong to.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Literal, get_args

from incident_commander.core.alert import INTEGRATION_ANNOTATION, INTEGRATION_GROUP, Alert
from incident_commander.core.aws.alarm_rule import find_child_alarms
from incident_commander.core.store import Relation

from ..heartbeats import is_trial
from ..naming.identity import AlertIdentity, extract_name_words, has_real_value, is_read, normalise_label_name
from ..parsing.labels import compute_legacy_fingerprint
from ..words.severity import load_severity_words

Kind = Literal[
    "rule", "service", "machine", "runs on", "alarm", "part", "group", "member", "namespace", "word", "label", "name",
    "suspect",
]  # fmt: skip

RELATIONS: tuple[Relation, ...] = get_args(Relation)

_SEPARATOR = "\x1f"
_DECISIVE = tuple(kind + _SEPARATOR for kind in ("rule", "alarm", "part"))
_ANYWHERE = "*"
"""The wildcard that matches a service in any namespace."""
_MAX_WORDS = 4
_MAX_GROUPING_LABELS = 6
_LASTS = re.compile(r"(?:\d+(?:ms|[smhdw]))+")
"""Matches a duration in Prometheus syntax, such as `5m` or `1h30m`."""
_RANDOM = re.compile(r"[0-9a-f]{8,}(?:-[0-9a-f]{4,})*|\d+(?:\.\d+)?", re.IGNORECASE)
"""Matches IDs and numbers, which two alerts would share only by chance."""
_SUBDOMAIN = re.compile(r"(?!www\.)(.+?)\.(?!com?\.)[^.]+\.(?:com?\.[a-z]{2}|com|org|net|dev|app|cloud|[a-z]{2})")


@dataclass(frozen=True)
class Keys:
    """The grouping keys of an alert.

    Attributes:
        own: The keys that are stored with the alert's incident.
        asked: Additional keys that are looked up in other incidents but are not stored.
    """

    own: tuple[str, ...]
    asked: tuple[str, ...]

    @cached_property
    def decisive(self) -> tuple[str, ...]:
        """The keys that identify the alert's rule and CloudWatch alarm.

        If an open incident has one of these keys, no other key needs to be looked up.
        """
        return tuple([each for each in (*self.own, *self.asked) if each.startswith(_DECISIVE)])


@dataclass(frozen=True, slots=True)
class GroupingSubject:
    """An alert together with the resource that it is about and its grouping keys."""

    alert: Alert
    about: AlertIdentity
    keys: Keys


def build_grouping_key(kind: Kind, *parts: str) -> str:
    """Build a grouping key from parts such as `service`, `payments` and `payments-api`.

    The separator is a control character that does not occur in senders' text.
    """
    return _SEPARATOR.join((kind, *parts))


def get_grouping_key_kind(tie: str) -> Kind:
    kind: Kind = tie.split(_SEPARATOR, 1)[0]  # type: ignore[assignment]
    return kind


def get_grouping_key_name(tie: str) -> str:
    """Return the label's name for a `label` key, and the kind for any other key."""
    kind, *parts = tie.split(_SEPARATOR)
    return parts[0] if kind == "label" else kind


def get_grouping_key_value(tie: str) -> str:
    """Return the value of a grouping key, such as the name of a service."""
    return tie.rsplit(_SEPARATOR, 1)[-1]


def is_elsewhere(tie: str, about: AlertIdentity) -> bool:
    """Return whether a key matches a service by name alone, even though the alert specifies a namespace."""
    return about.namespace is not None and tie.startswith(build_grouping_key("service", _ANYWHERE, ""))


def infer_relation(tie: str, names: Collection[str]) -> Relation:
    """Return the relation that a shared key implies. `names` holds the names of the alert's service."""
    kind = get_grouping_key_kind(tie)
    if kind in ("alarm", "part", "group", "member"):
        return "alarm"
    if kind == "rule" or (kind == "service" and get_grouping_key_value(tie) in names):
        return "service"
    if kind in ("machine", "runs on"):
        return "machine"
    if kind in ("service", "suspect"):
        return "calls"
    return "time" if kind == "name" else "surroundings"


def compute_grouping_keys(alert: Alert, about: AlertIdentity, neighbours: Iterable[str] = ()) -> Keys:
    """Compute the grouping keys of an alert.

    Args:
        neighbours: The services that are within a few hops of the alert's service in the call graph.
    """
    if is_trial(alert):
        return Keys(
            (build_grouping_key("rule", alert.fingerprint, alert.name),), ()
        )  # a test is related to no other alert
    if INTEGRATION_ANNOTATION in alert.annotations and INTEGRATION_GROUP in alert.annotations:
        # Each of Grafana OnCall's alert groups pages by itself, so each is an incident of its own.
        group = alert.as_sent.annotations[INTEGRATION_GROUP]
        return Keys((build_grouping_key("rule", group, alert.annotations[INTEGRATION_ANNOTATION]),), ())
    if alert.name == "DatasourceError" and "datasource_uid" in alert.labels:
        # Grafana sends one for each rule that queries an unavailable data source.
        rule = build_grouping_key("rule", alert.name, "", alert.labels["datasource_uid"])
    elif subject := get_subject_name(about):
        rule = build_grouping_key("rule", alert.name, about.namespace or "", subject)
    else:
        # Rules that differ only in their time window are one, such as the two windows of a burn-rate alert.
        others = {
            name: text
            for name, text in alert.as_sent.labels.items()
            if not _LASTS.fullmatch(text) and name not in load_severity_words().labels
        }
        rule = build_grouping_key("rule", compute_legacy_fingerprint(others), alert.name)
    # One event may stand for a whole Alertmanager group, whose alerts may also arrive separately.
    is_group = alert.source in ("pagerduty", "opsgenie") and "alertname" in alert.labels
    place = about.names, about.namespace or "", about.node, tuple(neighbours)
    return _keys(alert.name, rule, *place, _telling(alert.labels), tuple(_alarms(alert)), is_group=is_group)


@lru_cache(maxsize=512)
def _keys(
    alert_name: str,
    rule: str,
    names: tuple[str, ...],
    namespace: str,
    node: str | None,
    neighbours: tuple[str, ...],
    labels: tuple[tuple[str, str], ...],
    alarms: tuple[Keys, ...],
    *,
    is_group: bool,
) -> Keys:
    # The alerts of a storm mostly differ in labels that give no key, such as `instance`.
    own, asked = [build_grouping_key("name", alert_name)], []
    for name in names:
        # A service without a known namespace may be in any.
        own += [build_grouping_key("service", namespace, name), build_grouping_key("service", _ANYWHERE, name)]
        asked.append(
            build_grouping_key("service", "", name) if namespace else build_grouping_key("service", _ANYWHERE, name)
        )
    asked += [build_grouping_key("service", _ANYWHERE, name) for name in neighbours if name not in names]
    asked += [build_grouping_key("suspect", name) for name in names[:1]]
    own.append(rule)
    if node:
        own.append(build_grouping_key("runs on" if names else "machine", node))
        asked.append(build_grouping_key("machine" if names else "runs on", node))
    if namespace:
        own.append(build_grouping_key("namespace", namespace))
    words = sorted(
        {word for name in names for word in extract_name_words(_site(name))}, key=lambda word: (-len(word), word)
    )
    own += [build_grouping_key("word", word) for word in words[:_MAX_WORDS]]
    own += [build_grouping_key("label", name, text) for name, text in labels]
    for alarm in alarms:
        own += alarm.own
        asked += alarm.asked
    own.append(build_grouping_key("group" if is_group else "member", alert_name))
    asked.append(build_grouping_key("member" if is_group else "group", alert_name))
    return Keys(tuple(dict.fromkeys(own)), tuple(dict.fromkeys(each for each in asked if each not in own)))


def get_subject_name(about: AlertIdentity) -> str:
    """Return the name of the affected service, machine or namespace, or an empty string if the alert identifies
    none.
    """
    return about.names[0] if about.names else about.node or about.namespace or ""


def _site(name: str) -> str:
    """Remove the domain that all sites of an organisation share, so that `shop.example.com` becomes `shop`."""
    host = _SUBDOMAIN.fullmatch(name.lower())
    return host[1].replace(".", "-") if host else name


def _telling(labels: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Return the labels that may be more specific than the service, such as a database, a queue or a rack."""
    others = [
        (usual, text) for name, text in sorted(labels.items()) if not is_read(usual := normalise_label_name(name))
    ]
    telling = [(name, text) for name, text in others if has_real_value(text) and not _RANDOM.fullmatch(text)]
    return tuple(telling[:_MAX_GROUPING_LABELS])


def _alarms(alert: Alert) -> Iterator[Keys]:
    """Yield the grouping keys of a CloudWatch alarm, and of the alarms that a composite alarm depends on."""
    if "account" not in alert.labels or "region" not in alert.labels:
        return
    place = (alert.labels["account"], alert.labels["region"])
    yield Keys((build_grouping_key("alarm", *place, alert.name),), (build_grouping_key("part", *place, alert.name),))
    for name in find_child_alarms(alert.annotations.get("alarm_rule", "")):
        yield Keys((build_grouping_key("part", *place, name),), (build_grouping_key("alarm", *place, name),))
