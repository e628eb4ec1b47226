"""Guesses a matcher for a condition that could not be converted. No guess contradicts the old tool's recent alerts."""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from incident_commander.core.alert import INTEGRATION_LABEL
from incident_commander.core.oncall.matchers import LabelMatcher

from ..matching import RouteCriteria, parse_alert_matchers
from ..payload_fields import PayloadField
from .model import ImportedCondition, ImportedRule, Organisation
from .sources.conditions import build_one_of_condition

_OWNER_LABELS = ("team", "owner", "service", "namespace", "severity", "alertname")
"""The labels that routes most often depend on. A suggestion prefers the earlier ones."""


def suggest_matcher(organisation: Organisation, rule: ImportedRule, unknown: str) -> str:
    """Return a matcher that fits the rule's recent alerts and none that passed the rule, or an empty string."""
    taken, passed = _split_recent_alerts(organisation, rule)
    guesses = (
        rule.suggested_matchers.get(unknown, ""),
        *_guess_limits(unknown, taken, passed),
        *_guess_labels(rule, unknown, taken),
    )
    for guess in filter(None, guesses):
        with suppress(ValueError):  # a guess that is not a valid matcher is of no use
            if len(_select_alerts([guess], taken)) == len(taken) and not _select_alerts([guess], passed):
                return guess
    return ""


def _split_recent_alerts(
    organisation: Organisation, rule: ImportedRule
) -> tuple[list[RouteCriteria], list[RouteCriteria]]:
    """Return the alerts that took a rule, and those that took a later one. All meet the rule's known conditions."""
    if not rule.id:
        return [], []
    ids = [other.id for other in organisation.rules]
    earlier = set(ids[: ids.index(rule.id)])
    history = [recent for recent in organisation.history.alerts if recent.alerts and recent.rule_id not in earlier]
    senders = {recent.sender for recent in history if recent.rule_id == rule.id}
    taken: list[RouteCriteria] = []
    passed: list[RouteCriteria] = []
    for recent in history:
        if recent.rule_id == rule.id:
            taken.append(RouteCriteria.of(recent.alerts[0]))
        elif recent.sender in senders or not senders:
            passed.append(RouteCriteria.of(recent.alerts[0]))
    known = list(map(_format_condition, rule.conditions))
    return _select_alerts(known, taken), _select_alerts(known, passed)


def _select_alerts(written: Iterable[str], alerts: Sequence[RouteCriteria]) -> list[RouteCriteria]:
    matchers = parse_alert_matchers(written, mutes=False)
    return [alert for alert in alerts if all(matcher.matches(alert) for matcher in matchers)]


def _guess_limits(unknown: str, taken: Sequence[RouteCriteria], passed: Sequence[RouteCriteria]) -> Iterator[str]:
    """Yield a limit halfway between both kinds of alerts, for each number in the payload that the condition reads."""
    for path in re.findall(r"\bpayload\.([\w.]+)", unknown):
        field = PayloadField(tuple(path.split(".")))
        inside, outside = _read_numbers(field, taken), _read_numbers(field, passed)
        if inside and outside:
            limits = {"above": min(inside) + max(outside), "below": max(inside) + min(outside)}
            for side, total in limits.items():
                yield str(LabelMatcher(str(field.then(side, f"{total / 2:g}")), "=", "true"))


def _read_numbers(field: PayloadField, alerts: Sequence[RouteCriteria]) -> list[float]:
    numbers = []
    for alert in alerts:
        with suppress(ValueError):  # the field is missing, or is not a number
            numbers.append(float("".join(alert.values(str(field)))))
    return numbers


def _guess_labels(rule: ImportedRule, unknown: str, taken: Sequence[RouteCriteria]) -> Iterator[str]:
    """Yield a matcher for each label that the alerts share. One that the condition mentions is the best guess."""
    if not taken:
        return
    shared = set.intersection(*(set(alert.labels.items()) for alert in taken))
    known_labels = {INTEGRATION_LABEL, *(condition.label for condition in rule.conditions)}
    mentioned = re.findall(r"\w+", unknown)
    places = {label: place for place, label in enumerate(_OWNER_LABELS)}
    in_order = sorted(shared, key=lambda pair: (pair[0] not in mentioned, places.get(pair[0], len(places)), pair))
    for label, value in in_order:
        if label not in known_labels:
            yield _format_condition(build_one_of_condition(label, [value]))


def _format_condition(condition: ImportedCondition) -> str:
    return str(LabelMatcher(condition.label, condition.operator, condition.value))
