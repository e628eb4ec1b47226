"""Stores people's decisions about grouping alerts, keyed by the two alert rules and the relation between the alerts."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from pydantic import TypeAdapter
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession

from ..tables import GroupingDecisionRow

Relation = Literal["alarm", "service", "calls", "machine", "surroundings", "time"]
"""The relations between two alerts, closest first. `time` means that they only occurred at about the same time."""


_RELATION = TypeAdapter[Relation](Relation)
_ALL = select(GroupingDecisionRow)


@dataclass(frozen=True, slots=True)
class GroupingDecision:
    """A person's last decision about two alert rules. The order of the rules does not matter.

    Attributes:
        relation: What the alerts have in common.
        together: Whether they belong to one incident.
        by, reason: Who decided, and why.
    """

    rules: tuple[str, str]
    relation: Relation
    together: bool
    by: str
    reason: str
    at: datetime

    def other_than(self, rule: str) -> str:
        """Return the rule of this decision's pair that is not `rule`."""
        one, other = self.rules
        return other if one == rule else one


class GroupingDecisions:
    """Provides access to the grouping decisions within one transaction."""

    def __init__(self, session: AsyncSession) -> None:
        self._session = session
        self._by_rule: dict[str, list[GroupingDecision]] | None = None

    async def save(self, decision: GroupingDecision) -> None:
        """Store a decision, replacing any earlier decision with the same key."""
        rule, other = sorted(decision.rules)
        row = GroupingDecisionRow(
            rule=rule,
            other=other,
            relation=decision.relation,
            together=decision.together,
            by=decision.by,
            reason=decision.reason,
            at=decision.at,
        )
        await self._session.merge(row)
        await self._session.flush()
        self._by_rule = None

    async def about(self, rule: str) -> Sequence[GroupingDecision]:
        """Return the decisions about a rule. There are few decisions, so each transaction reads all of them once."""
        if self._by_rule is None:
            self._by_rule = {}
            for row in await self._session.scalars(_ALL):
                rules = (row.rule, row.other)
                decision = GroupingDecision(
                    rules, _RELATION.validate_python(row.relation), row.together, row.by, row.reason, row.at
                )
                for name in dict.fromkeys(rules):
                    self._by_rule.setdefault(name, []).append(decision)
        return self._by_rule.get(rule, ())
