"""Operations on Lambda: point an alias to an earlier version, and change a function's reserved concurrency."""

import math
import shlex
from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.account import Resource
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.lasting import ChangedValue, LastingChange
from incident_commander.core.fixes.plan import Action, EarlierRelease
from incident_commander.core.telemetry import Change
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
from .releases import DEPLOY_AGAIN, FoundRelease, ReleaseRecords, ReleaseRollback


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
        earlier: The version to roll back to. It is empty if there is none or it was not read.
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


class AliasBack(ReleaseRollback[LambdaAlias, AliasState, AliasTarget]):
    """Points an alias to the version that it had before a release, and ends any canary deployment."""

    wait_seconds = 900.0  # Provisioned concurrency can take several minutes to move to another version.

    async def find_release(self, records: ReleaseRecords) -> FoundRelease:
        alias, is_guess = await self._read_alias(), records.resources is None
        version = await self._guess_version(alias) if is_guess else self._find_recorded_version(alias, records)
        if not version:
            function, name = shlex.quote(self.resource.function), shlex.quote(self.resource.name)
            raise Impossible(
                f"no record shows that {self.resource.id} had a version other than {alias.version} before this "
                f"release. Run `aws lambda update-alias --function-name {function} --name {name} "
                "--function-version N`, where N is the last good version"
            )
        if version == alias.version and not alias.weights:
            raise Impossible(f"{self.resource.id} already points to version {version} again")
        await self._require_published(version)
        release = EarlierRelease(id=version, name=f"version {version}", replaces=(alias.version, *alias.weights))
        warnings = [f"The alias {self.resource.name} moves from version {alias.version} to version {version}."]
        if version == alias.version:
            warnings = [f"The alias {self.resource.name} stops sending calls to version {', '.join(alias.weights)}."]
        elif is_guess:
            warnings.append("Without read access to this account, the alias's earlier versions cannot be checked.")
        return FoundRelease(release, tuple(warnings))

    async def read(self, token: str, goal: AliasTarget | None) -> AliasState:
        alias = await self._read_alias()
        if goal is not None:
            return alias
        if self.release is None:
            return alias.updated({"earlier": await self._guess_version(alias)})
        self._require_unchanged(self.release, alias.version)
        await self._require_published(self.release.id)
        return alias.updated({"earlier": self.release.id})

    def aim(self, start: AliasState, action: Action) -> AliasTarget:
        refuse_forward(action)
        if not (start.earlier or start.weights):
            raise Impossible(f"{self.resource.id} points to {start.version}, and no earlier version is published")
        return AliasTarget(version=start.earlier or start.version, weights={})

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
        # Lambda adds this weight itself, until the provisioned concurrency of the other version is ready.
        if now.version == goal.version and now.weights == {start.version: 1.0} and now.weights != goal.weights:
            return Progress(state="working", detail=f"version {start.version} still gets all calls")
        seen = f"it points to version {now.version}" + (f" with weights {now.weights}" if now.weights else "")
        return Progress.of(
            (start.version, start.weights), (goal.version, goal.weights), (now.version, now.weights), seen
        )

    async def describe_in_code(self, change: LastingChange, start: JsonObject, goal: JsonObject) -> LastingChange:
        alias, good = AliasState.model_validate(start), goal["version"]
        faulty = " or ".join(version for version in (alias.version, *alias.weights) if version != good)
        value = ChangedValue(
            setting="code and settings", before=f"as in version {faulty}", after=f"as in version {good}"
        )
        advice = (
            f"Revert the function's source code and settings to those of version {good}. Do not pin the alias "
            f"{self.resource.name} to that version, or later releases never go live. If your code already states "
            f"the alias's version or weights as numbers, send all calls to version {good} there instead."
        )
        return change.updated({"values": (value,), "release_advice": (advice,)})

    async def _read_alias(self) -> AliasState:
        named = {"FunctionName": self.resource.function, "Name": self.resource.name}
        alias = await self.aws.read(_Alias, "lambda", "GetAlias", named)
        return AliasState(version=alias.function_version, weights=alias.weights, revision=alias.revision_id)

    async def _list_versions(self) -> list[str]:
        asked = {"FunctionName": self.resource.function}
        versions = await self._read_list(_Version, "Versions", "lambda:ListVersionsByFunction", asked, all_pages=True)
        return [published.version for published in versions if published.version.isdecimal()]

    async def _require_published(self, version: str) -> None:
        if version not in await self._list_versions():
            raise Impossible(
                f"{self.resource.id} pointed to version {version} before, but that is no longer a published version. "
                f"{DEPLOY_AGAIN}. To keep old versions in the CDK, give currentVersionOptions the removal policy RETAIN"
            )

    async def _guess_version(self, alias: AliasState) -> str:
        """Return the version that ends a canary deployment, or else the highest below the alias's, if there is one."""
        if alias.weights:
            return alias.version
        published = await self._list_versions() if alias.version.isdecimal() else []
        return max((version for version in published if int(version) < int(alias.version)), key=int, default="")

    def _find_recorded_version(self, alias: AliasState, records: ReleaseRecords) -> str:
        """Return the version that the alias pointed to before the release, or an empty string if nothing shows it."""
        setting, name = f"{self.resource.name}.FunctionVersion", self.resource.names["function"]
        functions = (own for own in records.resources or () if (own.kind, own.name) == ("lambda_function", name))
        if (function := next(functions, None)) is None:
            return ""
        if records.change is not None:
            return _find_version_before(records.change, function, setting) or (alias.version if alias.weights else "")
        if alias.weights:
            return alias.version
        last_read = function.settings.get(setting, "")
        return last_read if last_read != alias.version else function.previous(setting) or ""


def _find_version_before(change: Change, function: Resource, setting: str) -> str:
    """Return the version that an alias left first, with a change or after it."""
    seen_later = [(edit.seen_at, edit) for edit in function.earlier if edit.seen_at and edit.seen_at > change.at]
    later = (edit for _, edit in sorted(seen_later, key=lambda timed: timed[0]))
    edits = (*(change.call.edits if change.call else ()), *later)
    return next(
        (edit.before for edit in edits if edit.setting == setting and edit.before and edit.before != edit.after), ""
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

    async def list_harms(self, action: Action) -> tuple[str, ...]:
        start = await self.read("", None)
        change = f"from {start.concurrency} to {self.aim(start, action).concurrency}"
        return (f"This changes the reserved concurrency {change}. The account's other functions share the rest.",)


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
