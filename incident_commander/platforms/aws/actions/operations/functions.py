"""Operations on Lambda: point an alias to the previous version, and change a function's reserved concurrency."""

import math
from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.journal import get_numeric_argument, refuse_forward

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    WholeService,
    multiply_by_factor,
    require_within_limits,
)


class LambdaAlias(ActionResource):
    """An alias of a Lambda function."""

    type: Literal["lambda_alias"]
    function: Name
    name: Name

    id_format = "{function}:{name}"
    read_as = "provisioned_concurrency"

    @property
    def aws_name(self) -> str:
        return self.function

    @classmethod
    def operations(cls) -> Operations:
        return {"rollback": AliasBack}


class AliasState(Value):
    """The version that an alias points to.

    Attributes:
        weights: The share of calls that goes to another version during a canary deployment.
        earlier: The highest published version below the current one. It is empty if there is none or it was not read.
        revision: The alias's revision ID, which changes with every update. AWS refuses an update with an outdated ID.
    """

    version: str
    weights: dict[str, float]
    earlier: str = ""
    revision: str = ""


class AliasTarget(Value):
    """The version that the alias should point to."""

    version: str
    weights: dict[str, float]


class AliasBack(AwsOperation[LambdaAlias, AliasState, AliasTarget]):
    """Points an alias to the previous version. If a canary deployment is running, ends that deployment instead."""

    wait_seconds = 60.0

    async def read(self, token: str, goal: AliasTarget | None) -> AliasState:
        named = {"FunctionName": self.resource.function, "Name": self.resource.name}
        alias = await self.aws.read(_Alias, "lambda", "GetAlias", named)
        state = AliasState(
            version=alias.function_version,
            weights=alias.weights,
            revision=alias.revision_id,
        )
        if goal is not None or not state.version.isdecimal():
            return state
        asked = {"FunctionName": self.resource.function}
        versions = await self._read_list(_Version, "Versions", "lambda:ListVersionsByFunction", asked, all_pages=True)
        numbers = [int(each.version) for each in versions if each.version.isdecimal()]
        earlier = max((each for each in numbers if each < int(state.version)), default=None)
        return state.model_copy(update={"earlier": "" if earlier is None else str(earlier)})

    def aim(self, start: AliasState, action: Action) -> AliasTarget:
        refuse_forward(action)
        if start.weights:
            return AliasTarget(version=start.version, weights={})
        if not start.earlier:
            raise Impossible(f"{self.resource.id} points to {start.version}, and no earlier version is published")
        return AliasTarget(version=start.earlier, weights={})

    def way_back(self, start: AliasState) -> AliasTarget:
        return AliasTarget(version=start.version, weights=start.weights)

    def call(self, now: AliasState, goal: AliasTarget, token: str) -> MutatingCall:
        return MutatingCall(
            service="lambda",
            operation="UpdateAlias",
            parameters={
                "FunctionName": self.resource.function,
                "Name": self.resource.name,
                "FunctionVersion": goal.version,
                "RoutingConfig": {"AdditionalVersionWeights": {**goal.weights}},
                **({"RevisionId": now.revision} if now.revision else {}),
            },
        )

    def judge(self, start: AliasState, goal: AliasTarget, now: AliasState) -> Progress:
        seen = f"it points to version {now.version}" + (f" with weights {now.weights}" if now.weights else "")
        return Progress.of(
            (start.version, start.weights), (goal.version, goal.weights), (now.version, now.weights), seen
        )


class LambdaFunction(WholeService):
    """A Lambda function whose reserved concurrency can be changed.

    If the function has no reserved concurrency, changes are computed from `usual_concurrency` instead.
    """

    type: Literal["lambda_function"]
    usual_concurrency: int = Field(ge=1)
    max_concurrency: int = Field(ge=1)

    @classmethod
    def operations(cls) -> Operations:
        return {"rate_limit": LimitConcurrency, "scale_out": RaiseConcurrency}


class Reserved(Value):
    """A function's reserved concurrency, or None if it has no reservation."""

    concurrency: int | None


class _Concurrency(AwsOperation[LambdaFunction, Reserved, Reserved]):
    wait_seconds = 60.0

    async def read(self, token: str, goal: Reserved | None) -> Reserved:
        asked = {"FunctionName": self.resource.name}
        answer = await self.aws.read(_ReservedAnswer, "lambda", "GetFunctionConcurrency", asked)
        return Reserved(concurrency=answer.reserved_concurrent_executions)

    def way_back(self, start: Reserved) -> Reserved:
        return start

    def call(self, now: Reserved, goal: Reserved, token: str) -> MutatingCall:
        named = {"FunctionName": self.resource.name}
        if goal.concurrency is None:
            return MutatingCall(service="lambda", operation="DeleteFunctionConcurrency", parameters={**named})
        return MutatingCall(
            service="lambda",
            operation="PutFunctionConcurrency",
            parameters={**named, "ReservedConcurrentExecutions": goal.concurrency},
        )

    def judge(self, start: Reserved, goal: Reserved, now: Reserved) -> Progress:
        seen = (
            "no concurrency is reserved"
            if now.concurrency is None
            else f"the reserved concurrency is {now.concurrency}"
        )
        return Progress.of(start, goal, now, seen)


class LimitConcurrency(_Concurrency):
    """Lowers the reserved concurrency to a fraction of its usual value."""

    def aim(self, start: Reserved, action: Action) -> Reserved:
        usual = self.resource.usual_concurrency if start.concurrency is None else start.concurrency
        wanted = max(1, math.floor(usual * get_numeric_argument(action, "admit") + 1e-9))
        return Reserved(
            concurrency=require_within_limits(f"the concurrency of {self.resource.id}", wanted, usual, 1, usual)
        )


class RaiseConcurrency(_Concurrency):
    """Multiplies the reserved concurrency."""

    def aim(self, start: Reserved, action: Action) -> Reserved:
        now = start.concurrency
        if now is None:
            raise Impossible(f"{self.resource.id} has no reserved concurrency that could be raised")
        wanted = multiply_by_factor(now, action)
        what = f"the concurrency of {self.resource.id}"
        return Reserved(concurrency=require_within_limits(what, wanted, now, 1, self.resource.max_concurrency))


class _Alias(Pascal):
    function_version: str
    weights: dict[str, float] = Field(
        default={}, validation_alias=AliasPath("RoutingConfig", "AdditionalVersionWeights")
    )
    revision_id: str = ""


class _Version(Pascal):
    version: str


class _ReservedAnswer(Pascal):
    reserved_concurrent_executions: int | None = None
