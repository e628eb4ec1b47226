"""Defines the base classes for AWS resources and for the operations on them.

An operation reads the state of its resource, computes the desired state (the goal), and makes one API call. It then
reads the resource again and compares the new state with the goal. The operation succeeds only if the resource reaches
the goal, not merely because the call succeeded. An undo works the same way, with the recorded previous state as the
goal.
"""

import math
import re
from abc import ABC, abstractmethod
from collections import ChainMap
from collections.abc import Callable, Collection, Mapping
from typing import Annotated, ClassVar, Protocol, Self, cast, get_type_hints

from pydantic import Field, PrivateAttr, StringConstraints, create_model, model_validator

from incident_commander.core.aws.arn import get_arn_name, parse_arn
from incident_commander.core.aws.sdk import Aws, NotFound
from incident_commander.core.base import JsonObject, ServiceName, Value
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.fixes.plan import Action, ActionName
from incident_commander.fixes.catalogue import Means
from incident_commander.fixes.journal import Impossible as Impossible
from incident_commander.fixes.journal import Progress as Progress
from incident_commander.fixes.journal import RunningOperation, get_numeric_argument
from incident_commander.fixes.settings import AwsSetting, SettingGroup, get_iam_permission, load_setting_groups

from .tagged.scope import CHANGE_RESOURCE as CHANGE_RESOURCE
from .tagged.scope import RESTORE_SETTING as RESTORE_SETTING
from .tagged.scope import SETTING_ACTIONS, TaggedResource

Name = Annotated[str, StringConstraints(min_length=1, max_length=300)]


class MutatingCall(Value):
    """An API call that changes a resource. `shown` has what people see in place of some of its parameters."""

    service: str
    operation: str
    parameters: JsonObject
    shown: JsonObject = {}

    @property
    def permission(self) -> str:
        return get_iam_permission(f"{self.service}:{self.operation}")


class Task(RunningOperation, Protocol):
    """The interface through which the executor uses an operation. States are passed as JSON."""

    @property
    def reversible(self) -> bool: ...

    @property
    def permissions(self) -> tuple[str, ...]: ...

    def compute_goal(self, start: JsonObject, action: Action) -> JsonObject: ...

    def compute_undo_goal(self, start: JsonObject) -> JsonObject: ...

    def build_call(self, now: JsonObject, goal: JsonObject, token: str) -> MutatingCall: ...


Operations = Mapping[ActionName, Callable[..., Task]]


class ActionResource(Value):
    """The base class for all resources.

    Attributes:
        service: The name of the service that the resource belongs to, as used in the topology and in plans.
        account: The name of the resource's account in the resources file. It is optional if the file has only one
            account.
        actions: The actions to use on this resource, or None for the default ones, which lack `change_resource`. Two
            resources of the same service must not share an action, except those that change a named setting.
        bounds: For some settings of `change_resource`, their lowest and highest number, or their allowed values. An
            empty list forbids changing the setting.
        id_format: The part of `id` that follows the type, with the names of fields as placeholders.
        read_as: The type of resource in a diagnosis that is read only if this one allows `change_resource`.
    """

    service: ServiceName
    type: str
    account: str | None = None
    actions: tuple[ActionName, ...] | None = None
    bounds: dict[str, tuple[int, int] | tuple[str, ...]] = {}

    id_format: ClassVar[str] = "{name}"
    read_as: ClassVar[str] = ""
    _tagged: TaggedResource | None = PrivateAttr(default=None)
    _has_all_settings: bool = PrivateAttr(default=False)

    @property
    def tagged(self) -> TaggedResource | None:
        """What discovery knows about the resource, or None if the resources file lists it."""
        return self._tagged

    @property
    def is_discovered(self) -> bool:
        """Whether the resource was found by its tag, and is not listed."""
        return self._tagged is not None

    def as_discovered(self, account: str, tagged: TaggedResource) -> Self:
        """Return a copy that was found by its tag in one of the file's accounts."""
        discovered = self.model_copy(update={"account": account})
        discovered._tagged = tagged
        return discovered

    @property
    def has_all_settings(self) -> bool:
        """Whether an admin has allowed all of its settings, and not only the basic ones."""
        return self._has_all_settings

    def with_all_settings(self) -> Self:
        """Return a copy on which all settings are allowed."""
        allowed = self.model_copy()
        allowed._has_all_settings = True
        return allowed

    def list_allowed_settings(self, action: ActionName, group: SettingGroup) -> Collection[str]:
        """Return the settings of a group that an action may change, according to `all_settings_for`."""
        if self._has_all_settings:
            return group.changes
        if self._tagged and not (self._tagged.has_basic_settings and group.is_basic_by_tag):
            return ()
        return group.settings if action == RESTORE_SETTING else group.basic

    def find_tagged_part(self, setting: AwsSetting, identifier: str) -> str:
        """Return the ARN of the part that needs the tag too, or an empty string if the setting has no such part."""
        part = setting.group.tag_of.format(resource=identifier, part=setting.part)
        return self._tagged.part_arns.get(part, part) if self._tagged else ""

    def read_bound(self, key: str) -> int | None:
        """Return a bound of its settings, such as `max_count`, or None if it is not set."""
        if self._tagged and self._has_all_settings and key.startswith("max_"):
            return self._tagged.ceiling or None
        return int(self.names[key]) if key in self.model_fields_set else None

    @property
    def id(self) -> str:
        """The identifier of the resource, which consists of its type and its names.

        A discovered resource also has its account and region, so that an undo cannot reach a namesake elsewhere.
        """
        own = f"{self.type} {self.id_format.format_map(vars(self))}"
        arn = self._tagged and parse_arn(self._tagged.arn)
        return f"{own} ({arn.account}, {arn.region})" if arn else own

    @property
    def exact_id(self) -> str:
        """The ID with any secret that it needs to be unique. Never show or store it."""
        return self.id

    @property
    def aws_name(self) -> str:
        """The service's name in AWS. It is empty if the resource is only part of a service, such as a volume."""
        return ""

    @classmethod
    def operations(cls) -> Operations:
        """Return the operation for each action that the type supports, except those of `settings.toml`."""
        return {}

    @property
    def names(self) -> dict[str, str]:
        """The values for the placeholders in `settings.toml`. An ARN is reduced to the name at its end."""
        given = {key: str(value) for key, value in self.model_dump().items()}
        return {key: get_arn_name(value) if value.startswith("arn:") else value for key, value in given.items()}

    def may_be(self, cure: DefectFix) -> bool:
        """Return whether this can be the resource of a cure. That is true of anything that only supports a service."""
        return not self.aws_name or get_arn_name(self.aws_name) in re.split("[:/]", cure.resource)

    @property
    def supports(self) -> tuple[ActionName, ...]:
        return (*self.operations(), *(SETTING_ACTIONS if self.list_setting_groups() else ()))

    def list_setting_groups(self) -> dict[str, SettingGroup]:
        """Return the groups of `settings.toml` that this type of resource has."""
        return {name: group for name, group in load_setting_groups().items() if self.type in group.listed}

    @property
    def does(self) -> tuple[ActionName, ...]:
        """The actions that are used on this resource."""
        if self.actions is not None:
            return self.actions
        is_restorable = any(group.settings for group in self.list_setting_groups().values())
        return (*self.operations(), RESTORE_SETTING) if is_restorable else tuple(self.operations())

    @model_validator(mode="after")
    def _able(self) -> Self:
        wrong = [name for name in self.actions or () if name not in self.supports]
        if wrong:
            raise ValueError(f"{wrong[0]!r} is not supported by this type; it supports {', '.join(self.supports)}")
        if self.actions is None and not self.does:
            raise ValueError(f'this type has no action by default; add actions = ["{CHANGE_RESOURCE}"]')
        return self

    @model_validator(mode="after")
    def _bounded(self) -> Self:
        groups = self.list_setting_groups().values() if self.bounds else ()
        rules = dict(ChainMap(*(group.changes for group in groups)))
        for name, bounds in self.bounds.items():
            if name not in rules:
                raise ValueError(f"bounds lists {name!r}, but this type's settings are {', '.join(rules) or 'none'}")
            numbers = [bound for bound in bounds if isinstance(bound, int)]
            if bounds and rules[name].range and not (numbers and numbers[0] <= numbers[1]):
                raise ValueError(f"the bounds of {name} must be its lowest and its highest value, such as [1, 10]")
            if numbers and not rules[name].range:
                raise ValueError(f"{name} is not a number, so its bounds must list the allowed values as strings")
        return self


class WholeService(ActionResource):
    """The base class for resources that represent a whole service and have a single name in AWS."""

    name: Name

    @property
    def aws_name(self) -> str:
        return self.name


class AwsOperation[R: ActionResource, S: Value, G: Value](ABC):
    """The implementation of one action for one type of resource.

    The action's `Means` entry in the catalogue defines which API calls the operation may make, and whether the previous
    state can be restored. Stored states and goals are parsed as the types in the annotations of `aim`.

    Class attributes:
        repeatable: Whether repeating the call with the same goal and token has no further effect. If this is false, the
            call is never retried, even if its response is lost.
        wait_seconds: The maximum time to wait for the operation to complete or to make headway.
        harms: What an approver needs to know about the action on this type of resource.
    """

    repeatable: ClassVar[bool] = True
    harms: ClassVar[tuple[str, ...]] = ()
    wait_seconds: ClassVar[float] = 300.0

    def __init__(self, aws: Aws, resource: R, means: Means) -> None:
        self.aws = aws
        self.resource = resource
        self.means = means

    @property
    def permissions(self) -> tuple[str, ...]:
        return self.means.permissions

    @property
    def reversible(self) -> bool:
        """Whether the recorded previous state can be restored."""
        return self.means.reversible

    @abstractmethod
    async def read(self, token: str, goal: G | None) -> S:
        """Return the current state of the resource.

        Args:
            token: The action's idempotency token, which is used to find any work that the action started in AWS.
            goal: The state to reach, or None if it has not been computed yet.

        Raises:
            AwsError: The resource cannot be read.
            Impossible: The operation does not support this kind of resource.
        """

    @abstractmethod
    def aim(self, start: S, action: Action) -> G:
        """Return the state that the resource should have after the action.

        Raises:
            Impossible: That state is outside the resource's bounds, or there is nothing to change.
        """

    def way_back(self, start: S) -> G:
        """Return the goal that restores the recorded state.

        Raises:
            Impossible: The state cannot be restored.
        """
        raise Impossible("this action cannot be undone; a person must decide what to do")

    @abstractmethod
    def call(self, now: S, goal: G, token: str) -> MutatingCall:
        """Return the API call that takes the resource from its current state to the goal."""

    @abstractmethod
    def judge(self, start: S, goal: G, now: S) -> Progress:
        """Return the resource's progress towards the goal."""

    async def send(self, now: S, goal: G, token: str) -> str:
        """Make the call, and return AWS's request ID.

        Raises:
            AwsError: The call failed. See `Aws.write`.
        """
        call = self.call(now, goal, token)
        return await self.aws.write(call.service, call.operation, call.parameters)

    async def rehearse(self, call: MutatingCall) -> None:
        """Ask AWS whether it would accept the call, if its API can answer that. Raises Impossible if it would not."""
        return

    async def list_harms(self, action: Action) -> tuple[str, ...]:
        """Return what an approver needs to know about the action. Raises AwsError or Impossible."""
        return self.harms

    def source(self) -> str:
        return self.aws.source(self.means.call.partition(":")[0])

    def longest_wait(self) -> float:
        """Return how long to wait for the operation to complete, in seconds."""
        return self.wait_seconds

    # The same methods with states as JSON, as the journal stores them.

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject:
        return (await self.read(token, None if goal is None else self._goal(goal))).model_dump(mode="json")

    def compute_goal(self, start: JsonObject, action: Action) -> JsonObject:
        return self.aim(self._state(start), action).model_dump(mode="json")

    def compute_undo_goal(self, start: JsonObject) -> JsonObject:
        return self.way_back(self._state(start)).model_dump(mode="json")

    def build_call(self, now: JsonObject, goal: JsonObject, token: str) -> MutatingCall:
        return self.call(self._state(now), self._goal(goal), token)

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress:
        return self.judge(self._state(start), self._goal(goal), self._state(now))

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str:
        return await self.send(self._state(now), self._goal(goal), token)

    async def describe_in_code(self, change: LastingChange, start: JsonObject, goal: JsonObject) -> LastingChange:
        """Return what the team's code must change to make the operation permanent. Raises AwsError.

        By default, that is the changed settings. Override this if tools compute them, as they do a release's number.
        """
        return change

    async def _read_list[T](
        self, item: type[T], key: str, call: str, parameters: Mapping[str, object], *, all_pages: bool = False
    ) -> tuple[T, ...]:
        """Make a call, written as `service:Operation`, and return the list under a key of its answer, if it has one."""
        answer = create_model("Answer", items=(tuple[item, ...], Field(default=(), alias=key)))  # type: ignore[valid-type]
        read = self.aws.read_all if all_pages else self.aws.read
        service, _, operation = call.partition(":")
        return tuple(dict(await read(answer, service, operation, parameters))["items"])

    async def _read_first[T](self, item: type[T], key: str, call: str, parameters: Mapping[str, object]) -> T:
        """Return the resource in the answer to a call. Raises NotFound if the answer has none."""
        if not (items := await self._read_list(item, key, call, parameters)):
            raise build_not_found_error(call, self.resource)
        return items[0]

    def _state(self, document: JsonObject) -> S:
        return cast(S, get_type_hints(self.aim)["start"].model_validate(document))

    def _goal(self, document: JsonObject) -> G:
        return cast(G, get_type_hints(self.aim)["return"].model_validate(document))


def multiply_by_factor(value: int, action: Action) -> int:
    """Return a value times the action's `factor`, rounded up."""
    return math.ceil(value * get_numeric_argument(action, "factor") - 1e-9)


def require_within_limits(what: str, wanted: int, now: int, lowest: int, highest: int) -> int:
    """Validate the new value `wanted` for a setting whose current value is `now`, and return the new value.

    Raises:
        Impossible: `wanted` is out of bounds or equals `now`.
    """
    if not lowest <= wanted <= highest:
        raise Impossible(
            f"{what} would go from {now} to {wanted}, but its bounds in the resources file are {lowest} to {highest}"
        )
    if wanted == now:
        raise Impossible(f"{what} is already {now}; there is nothing to change")
    return wanted


def build_not_found_error(call: str, resource: ActionResource) -> NotFound:
    """Return the error to raise when AWS cannot find a resource."""
    return NotFound(call, "", f"{call} does not find {resource.id}; check its name, account and region")
