"""Operations on WAF rules: lower a rate limit, and switch a rule from count to block."""

import math
from typing import Literal

from pydantic import AliasPath, BaseModel, ConfigDict, Field, TypeAdapter

from incident_commander.core.aws.sdk import Pascal, Rejected
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.journal import get_numeric_argument, require_action_mode

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    require_within_limits,
)

KEPT = (
    "DefaultAction", "VisibilityConfig", "Description", "CustomResponseBodies", "CaptchaConfig", "ChallengeConfig",
    "TokenDomains", "AssociationConfig", "DataProtectionConfig", "OnSourceDDoSProtectionConfig", "ApplicationConfig",
    "MonetizationConfig", "AnalyticsConfig",
)  # fmt: skip
"""The fields of a web ACL that an update must include, because WAF otherwise removes them."""


class WafRule(ActionResource):
    """A rule of a web ACL.

    The `rate_limit` action requires a rate-based rule. The `block_sources` action requires a rule that has its own WAF
    action, rather than a reference to a rule group.
    """

    type: Literal["waf_rule"]
    web_acl: Name
    web_acl_id: Name
    scope: Literal["REGIONAL", "CLOUDFRONT"] = "REGIONAL"
    rule: Name
    lowest_limit: int = Field(default=10, ge=10)

    id_format = "{web_acl}/{rule}"

    @classmethod
    def operations(cls) -> Operations:
        return {"rate_limit": LowerLimit, "block_sources": BlockWafRule}


class WafRuleState(Value):
    """The state of a rule in a web ACL.

    Attributes:
        limit: The number of requests allowed per source and time window, or None if the rule is not rate-based.
        action: The rule's action in WAF's format, such as `{"Block": {}}`, or None if it references a rule group.
    """

    limit: int | None
    action: JsonObject | None


class DesiredRateLimit(Value):
    """The desired rate limit of the rule."""

    limit: int


class RuleAction(Value):
    """The desired action of the rule."""

    action: JsonObject


_OBJECT: TypeAdapter[dict[str, object]] = TypeAdapter(dict[str, object])


class _OfRule[G: (DesiredRateLimit, RuleAction)](AwsOperation[WafRule, WafRuleState, G]):
    """The base class for operations on a WAF rule.

    Each operation reads the web ACL and writes all of it back, together with the lock token that the read returned. If
    somebody else changed the web ACL in between, WAF refuses the update, and nothing is changed.
    """

    wait_seconds = 120.0

    async def read(self, token: str, goal: G | None) -> WafRuleState:
        return self._state_in(await self._web_acl())

    async def send(self, now: WafRuleState, goal: G, token: str) -> str:
        found = await self._web_acl()
        if self._state_in(found) != now:
            call = "wafv2:UpdateWebACL"
            raise Rejected(
                call, "", f"{call} was not called: {self.resource.id} was changed meanwhile; check it and try again"
            )
        acl = found.web_acl
        rules = [self._with(goal, rule) if rule.get("Name") == self.resource.rule else rule for rule in acl.rules]
        # WAF returns empty fields, such as a missing description, but rejects them in an update.
        kept = {name: value for name, value in (acl.model_extra or {}).items() if name in KEPT and value}
        parameters = {**self._identify(), **kept, "Rules": rules, "LockToken": found.lock_token}
        return await self.aws.write("wafv2", "UpdateWebACL", parameters)

    def _with(self, goal: G, rule: dict[str, object]) -> dict[str, object]:
        """Return the rule with the goal applied to it."""
        raise NotImplementedError

    def _shown(self, changed: JsonObject) -> MutatingCall:
        """Return a short form of the call for display. The real call sends the whole web ACL with this rule changed."""
        parameters: JsonObject = {**self._identify(), "Rules": [{"Name": self.resource.rule, **changed}]}
        return MutatingCall(service="wafv2", operation="UpdateWebACL", parameters=parameters)

    def _identify(self) -> dict[str, str]:
        return {"Name": self.resource.web_acl, "Id": self.resource.web_acl_id, "Scope": self.resource.scope}

    async def _web_acl(self) -> _Found:
        return await self.aws.read(_Found, "wafv2", "GetWebACL", self._identify())

    def _state_in(self, found: _Found) -> WafRuleState:
        rules = [_Rule.model_validate(each) for each in found.web_acl.rules]
        rule = next((each for each in rules if each.name == self.resource.rule), None)
        if rule is None:
            names = ", ".join(each.name for each in rules) or "none"
            raise Impossible(f"the web ACL {self.resource.web_acl!r} has no rule {self.resource.rule!r}, only {names}")
        return WafRuleState(limit=rule.limit, action=rule.action)


class LowerLimit(_OfRule[DesiredRateLimit]):
    """Lowers the limit of a rate-based rule to a fraction of its current value."""

    def aim(self, start: WafRuleState, action: Action) -> DesiredRateLimit:
        if start.limit is None:
            raise Impossible(f"{self.resource.id} is not a rate-based rule, so it has no limit")
        wanted = math.floor(start.limit * get_numeric_argument(action, "admit") + 1e-9)
        lowest = self.resource.lowest_limit
        return DesiredRateLimit(
            limit=require_within_limits(f"the limit of {self.resource.id}", wanted, start.limit, lowest, start.limit)
        )

    def way_back(self, start: WafRuleState) -> DesiredRateLimit:
        if start.limit is None:
            raise Impossible(f"{self.resource.id} had no limit")
        return DesiredRateLimit(limit=start.limit)

    def call(self, now: WafRuleState, goal: DesiredRateLimit, token: str) -> MutatingCall:
        return self._shown({"Statement": {"RateBasedStatement": {"Limit": goal.limit}}})

    def judge(self, start: WafRuleState, goal: DesiredRateLimit, now: WafRuleState) -> Progress:
        return Progress.of(start.limit, goal.limit, now.limit, f"its limit is {now.limit}")

    def _with(self, goal: DesiredRateLimit, rule: dict[str, object]) -> dict[str, object]:
        statement = _OBJECT.validate_python(rule["Statement"])
        rate = _OBJECT.validate_python(statement["RateBasedStatement"])
        return {**rule, "Statement": {**statement, "RateBasedStatement": {**rate, "Limit": goal.limit}}}


class BlockWafRule(_OfRule[RuleAction]):
    """Switches a rule from count to block."""

    def aim(self, start: WafRuleState, action: Action) -> RuleAction:
        require_action_mode(action, "block")
        if start.action is None or "Count" not in start.action:
            does = "follows a rule group" if start.action is None else f"does {', '.join(start.action)}"
            raise Impossible(f"{self.resource.id} {does}; only a rule that counts can be switched to block")
        return RuleAction(action={"Block": {}})

    def way_back(self, start: WafRuleState) -> RuleAction:
        if start.action is None:
            raise Impossible(f"{self.resource.id} had no action of its own")
        return RuleAction(action=start.action)

    def call(self, now: WafRuleState, goal: RuleAction, token: str) -> MutatingCall:
        return self._shown({"Action": goal.action})

    def judge(self, start: WafRuleState, goal: RuleAction, now: WafRuleState) -> Progress:
        seen = f"its action is {', '.join(now.action or {}) or 'none'}"
        return Progress.of(start.action, goal.action, now.action, seen)

    def _with(self, goal: RuleAction, rule: dict[str, object]) -> dict[str, object]:
        return {**rule, "Action": goal.action}


class _Rule(Pascal):
    name: str
    limit: int | None = Field(default=None, validation_alias=AliasPath("Statement", "RateBasedStatement", "Limit"))
    action: JsonObject | None = None


class _WebAcl(BaseModel):
    """A web ACL. All fields are kept, because an update must send the whole web ACL."""

    model_config = ConfigDict(extra="allow")

    rules: list[dict[str, object]] = Field(default=[], alias="Rules")


class _Found(Pascal):
    web_acl: _WebAcl = Field(alias="WebACL")
    lock_token: str
