"""Converts the routing rules of Opsgenie's teams. The labels are those of `oncall/sent_fields.py`."""

import re
from collections.abc import Sequence

from incident_commander.core.alert import Severity
from incident_commander.oncall.importing.model import ImportedCondition, ImportedRule, ImportFinding

from ..conditions import UNREADABLE, build_one_of_condition, build_pattern_condition, escape_re2_literal
from . import shapes
from .fetching import OpsgenieAccount
from .restrictions import convert_time_restriction

SEVERITIES: dict[str, Severity] = {"P1": "critical", "P2": "high", "P3": "medium", "P4": "low", "P5": "low"}
_TEXT_FIELDS = ("message", "alias", "description", "source", "entity")
_LIST_FIELDS = ("tags", "actions")
_PATTERNS = {"contains": ".*{}.*", "starts-with": "{}.*", "ends-with": ".*{}"}


def convert_opsgenie_rules(account: OpsgenieAccount, findings: list[ImportFinding]) -> tuple[ImportedRule, ...]:
    """Return the rules of all teams, and add findings about what senders have to send."""
    rules = tuple(
        rule
        for team in account.teams.values()
        for stored in account.routing_rules[team.id]
        for rule in _alternatives(team, stored)
    )
    if rules:
        findings.extend(_DIFFERENCES)
    return rules


def _alternatives(team: shapes.OpsgenieTeam, stored: shapes.RoutingRule) -> list[ImportedRule]:
    if stored.unread:
        return [_rule(team, stored, ()).updated({"unknown_conditions": UNREADABLE.unknown, "windows": ()})]
    conditions = stored.criteria.in_effect
    if stored.criteria.type == "match-any-condition" and conditions:
        return [_rule(team, stored, [each]) for each in conditions]
    return [_rule(team, stored, conditions)]


def _rule(
    team: shapes.OpsgenieTeam, stored: shapes.RoutingRule, conditions: Sequence[shapes.OpsgenieCondition]
) -> ImportedRule:
    priorities = set(SEVERITIES)
    understood: list[ImportedCondition] = []
    unknown: list[str] = []
    for each in conditions:
        if (allowed := _priorities(each)) is not None and allowed & priorities:
            priorities &= allowed
        elif condition := _condition(each):
            understood.append(condition)
        else:
            unknown.append(_as_shown(each))
    if len(priorities & {"P4", "P5"}) == 1:  # a severity cannot tell these two apart
        understood.append(build_one_of_condition("opsgenie:priority", sorted(priorities)))
    return ImportedRule(
        name=team.name if stored.is_default or not stored.name else f"{team.name}: {stored.name}",
        scope=(build_one_of_condition("opsgenie:team", (team.name, team.id)),),
        conditions=tuple(understood),
        unknown_conditions=tuple(unknown),
        severities=_severities(sorted(priorities)),
        windows=convert_time_restriction(stored.time_restriction, stored.timezone),
        escalation=None if stored.notify.type == "none" else stored.notify.id,
    )


def _severities(priorities: Sequence[str]) -> tuple[Severity, ...] | None:
    return None if len(priorities) == len(SEVERITIES) else tuple(dict.fromkeys(SEVERITIES[each] for each in priorities))


def _priorities(stored: shapes.OpsgenieCondition) -> set[str] | None:
    """Return the priorities that a condition allows, or None if it is not a known condition on the priority.

    Opsgenie does not document whether P1 is greater or less than P2, so only `equals` is known.
    """
    expected = stored.expected_value.upper()
    if stored.field != "priority" or stored.operation != "equals" or expected not in SEVERITIES:
        return None
    return set(SEVERITIES) - {expected} if stored.negated else {expected}


def _condition(stored: shapes.OpsgenieCondition) -> ImportedCondition | None:
    expected, negated = stored.expected_value, stored.negated
    if stored.field in ("extra-properties", "details") and stored.operation in ("contains-key", "contains-value"):
        return build_one_of_condition(
            f"opsgenie:detail-{stored.operation.removeprefix('contains-')}s", [expected], negated=negated
        )
    if stored.field == "extra-properties" and stored.key:
        label = f"opsgenie:details.{stored.key}"
    elif stored.field in (*_TEXT_FIELDS, *_LIST_FIELDS):
        label = f"opsgenie:{stored.field}"
    else:
        return None
    if stored.operation == "equals" or (stored.operation == "contains" and stored.field in _LIST_FIELDS):
        return build_one_of_condition(label, [expected], negated=negated)
    if stored.operation == "is-empty":
        return build_one_of_condition(label, [""], negated=negated)
    pattern = _pattern(stored.operation, expected)
    return None if pattern is None else build_pattern_condition(label, pattern, negated=negated)


def _pattern(operation: str, expected: str) -> str | None:
    if operation == "matches":
        return expected
    if operation == "equals-ignore-whitespace":
        return r"\s*".join(["", *map(escape_re2_literal, re.sub(r"\s", "", expected)), ""])
    return _PATTERNS[operation].format(escape_re2_literal(expected)) if operation in _PATTERNS else None


def _as_shown(stored: shapes.OpsgenieCondition) -> str:
    words = (stored.field, stored.key, "not" if stored.negated else "", stored.operation, stored.expected_value)
    return " ".join(filter(None, words))


_DIFFERENCES = (
    ImportFinding(
        kind="account",
        subject="Teams of alerts",
        problem="A team's routes apply only to alerts that identify the team. Other alerts take the last route. "
        "Responders that are not teams are not paged.",
        advice="Make sure that each sender lists the team in responders, sends a team label, or uses a key whose name "
        "in IC_ALERT_SECRETS is TEAM/SENDER.",
    ),
    ImportFinding(
        kind="account",
        subject="Priorities",
        problem="Opsgenie escalates alerts of every priority. Here, a P3 alert notifies only the first step of its "
        "route, and P4 and P5 alerts notify nobody.",
        advice="Send P1 or P2 for every alert that must wake somebody up.",
    ),
)
