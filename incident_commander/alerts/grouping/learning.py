"""Remembers which alerts people have grouped together or kept apart, for future grouping."""

from collections.abc import Iterable, Sequence
from itertools import product

from incident_commander.core.store import GroupingDecision, Relation, StoredAlert, Unit

from .correlation import CallPaths
from .events import GroupingContext
from .matching import identify_alert_subject
from .relations import RELATIONS, GroupingSubject, get_grouping_key_kind, infer_relation

_MAX_RULE_PAIRS = 100
"""The maximum number of alert rule pairs that are stored for one manual grouping decision.

This allows ten rules in each of the two groups of alerts. More rules than that indicate an alert storm.
"""


async def learn_grouping(
    unit: Unit,
    context: GroupingContext,
    moved: Sequence[StoredAlert],
    others: Sequence[StoredAlert],
    *,
    by: str,
    reason: str,
    together: bool,
) -> None:
    """Store a manual grouping decision for every combination of a rule in `moved` and a rule in `others`.

    Each stored decision includes how the two alerts were related, and whether they belong together.
    """
    pairs = list(product(_one_of_each_rule(moved, context.paths), _one_of_each_rule(others, context.paths)))
    for one, other in pairs[:_MAX_RULE_PAIRS]:
        rules, relation = (one.alert.name, other.alert.name), _relation(one, other)
        decision = GroupingDecision(rules, relation, together=together, by=by, reason=reason, at=context.now)
        await unit.grouping_decisions.save(decision)


def _one_of_each_rule(alerts: Iterable[StoredAlert], paths: CallPaths) -> list[GroupingSubject]:
    # Nothing is learnt from a limited role's declaration, whose title may be the name of another team's rule.
    learnable = (stored.alert for stored in alerts if not stored.alert.is_limited_declaration)
    return list({alert.name: identify_alert_subject(alert, paths) for alert in learnable}.values())


def _relation(one: GroupingSubject, other: GroupingSubject) -> Relation:
    """Return the closest relation between two alerts."""
    # All alerts of one rule have the same `member` key. It relates them to the rule's group, but not to each other.
    common = {key for key in one.keys.own if key in other.keys.own and get_grouping_key_kind(key) != "member"}
    shared = common | ({*one.keys.own} & {*other.keys.asked}) | ({*one.keys.asked} & {*other.keys.own})
    found = {infer_relation(key, {*one.about.names} & {*other.about.names}) for key in shared}
    return min(found, key=RELATIONS.index, default="time")
