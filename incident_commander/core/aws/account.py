"""Defines the state of the resources in an AWS account. It contains no secrets, and its texts are untrusted input."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cached_property
from itertools import chain
from typing import Literal

from pydantic import Field

from ..base import ServiceName, UtcDatetime, Value
from ..diagnosis.fault_kinds import FaultKind
from ..privacy.secret_patterns import HIDDEN
from ..utilities.grouping import group_pairs

_SKEW = timedelta(seconds=30)
"""How far the clocks of AWS and of this server may differ."""

LinkKind = Literal["calls", "consumes", "delivers", "dead_letters", "part", "uses"]
"""How a resource is related to another one.

- `calls`: It sends requests to the other resource.
- `consumes`: It receives messages from the other resource.
- `delivers`: The other resource receives its messages.
- `dead_letters`: It moves the messages that cannot be processed to the other resource.
- `part`: The other resource is a part of it, as a target group is a part of an ECS service.
- `uses`: It needs the other resource, which is not a service. Examples are roles, security groups and keys.
"""


class Link(Value):
    """A reference from one resource to another.

    Attributes:
        to: The ID of the other resource.
        through: The setting that holds the reference, such as the name of an environment variable.
    """

    kind: LinkKind
    to: str
    through: str = ""
    port: int | None = None


class ResourceReport(Value):
    """A statement by AWS about a resource, such as an event or the reason why a task stopped.

    Attributes:
        at: When it was made, or None if it describes the present.
    """

    text: str
    at: UtcDatetime | None = None


class ResourceProblem(Value):
    """Something that is wrong with a resource according to its own state, whether or not it has an impact.

    Attributes:
        what: A clause that follows the resource's label, such as `is stopped` or `has no registered targets`.
        reason: AWS's own words for the reason, if it gives any.
        fix: A sentence that tells a person what to do.
        at: When it began, if AWS says so.
        may_be_intended: Whether healthy accounts have such resources too, as they have stopped instances.
    """

    fault: FaultKind
    what: str
    reason: str = ""
    fix: str
    at: UtcDatetime | None = None
    may_be_intended: bool = False


class ResourceMetric(Value):
    """A CloudWatch metric of a resource, as (seconds since the epoch, value) pairs with at most one for each minute.

    Attributes:
        name: The name of the metric. For a part of the resource, such as an index, it is written as `part.Name`.
    """

    name: str
    points: tuple[tuple[float, float], ...]


class NetworkRule(Value):
    """A rule of a security group or a network ACL, or a route.

    Attributes:
        peer: An address range, a security group or a prefix list.
        ports: The first and the last TCP port. Rules for other protocols are left out.
        number: The position of a rule in a network ACL.
        target: The gateway that a route leads to. `allows` is false if that gateway no longer exists.
    """

    direction: Literal["in", "out"]
    peer: str
    ports: tuple[int, int] = (0, 65535)
    allows: bool = True
    number: int = 0
    target: str = ""


class Grant(Value):
    """A statement of an IAM policy. `actions` and `resources` may contain wildcards."""

    policy: str
    allows: bool
    actions: tuple[str, ...]
    resources: tuple[str, ...] = ()
    principals: tuple[str, ...] = ()
    is_conditional: bool = False


class Edit(Value):
    """A setting that was changed. `before` and `after` are None if they are unknown, and empty if it was not set.

    Attributes:
        at: When it was changed. It is None if the edit is part of an `ApiCall`.
        is_exact: Whether `at` is exact. If not, it is the last time at which the earlier value was read.
        seen_at: When the new value was first seen, if it comes from a reading or from an earlier call in CloudTrail.
    """

    setting: str
    before: str | None = None
    after: str | None = None
    at: UtcDatetime | None = None
    is_exact: bool = True
    seen_at: UtcDatetime | None = Field(default=None, exclude_if=lambda at: at is None)

    @property
    def text(self) -> str:
        """The edit as a phrase, such as `Timeout from 10 to 3`."""
        before, after = self.before or "", self.after or ""
        if before.rpartition("/")[0] == after.rpartition("/")[0] and "." in after.partition("/")[0]:
            before, after = before.rpartition("/")[2], after.rpartition("/")[2]  # images in the same registry
        if before and after and before != after:
            return f"{self.setting} from {before} to {after}"
        if self.after == "":
            return f"{self.setting} (removed)"
        return f"{self.setting} to {after}" if after and after != HIDDEN else self.setting


class ManagedBy(Value):
    """The tool that writes a resource from code, and therefore may undo a change that is not made in that code.

    Attributes:
        through: The object in which the tool keeps the resource, such as `stack shop`. Empty if it is unknown.
    """

    tool: str
    through: str = ""


class ApiCall(Value):
    """The content of a change in an AWS account.

    Attributes:
        name: The name of the operation. It is empty if the change was found by comparing states.
        mentions: The identifiers of the resources that it refers to, the changed resource first.
        resource: The ID of the changed resource, if its state was read.
        error: The error code and message, if the call failed and therefore changed nothing.
        tool: `Terraform` or `CloudFormation`, if one of them made the call.
    """

    name: str = ""
    mentions: tuple[str, ...] = ()
    resource: str = ""
    edits: tuple[Edit, ...] = ()
    error: str = ""
    tool: str = Field(default="", exclude_if=lambda tool: not tool)


class AllowedValues(Value):
    """The values that `change_resource` may give a setting: the whole numbers in a `range`, or some `choices`."""

    range: tuple[int, int] | None = None
    choices: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        """The values in words, such as `2 to 40`."""
        if self.range:
            return f"{self.range[0]} to {self.range[1]}"
        return ", ".join(self.choices) or "none"

    def suggest_value(self, current: str) -> str:
        """Return the first choice, or the allowed number nearest to twice the present one. Empty if there is none."""
        if self.range is None:
            return next(iter(self.choices), "")
        lowest, highest = self.range
        doubled = min(max(2 * int(float(current)), lowest), highest) if current else highest
        return next((value for value in map(str, (doubled, lowest, highest)) if value != current), "")

    def narrow(self, lowest: str, highest: str) -> AllowedValues:
        """Return the range within further bounds. A bound that is not a whole number is ignored."""
        if self.range is None:
            return self
        low, high = (re.fullmatch(r"(\d+)(?:\.0)?", bound, re.ASCII) for bound in (lowest, highest))
        start = max(self.range[0], int(low[1])) if low else self.range[0]
        end = min(self.range[1], int(high[1])) if high else self.range[1]
        return AllowedValues(range=(start, end) if start <= end else None)

    def allows(self, value: str) -> bool:
        if self.range is None:
            return value in self.choices
        is_number = re.fullmatch(r"0|[1-9]\d{0,9}", value, re.ASCII) is not None
        return is_number and self.range[0] <= int(value) <= self.range[1]


class Resource(Value):
    """A resource in an AWS account.

    Attributes:
        kind: The type of resource, such as `lambda_function`. The types are in `platforms/aws/resource_types/`.
        noun: The type in words, such as `Lambda function`.
        id: Its ARN or, if it has none, its ID.
        aliases: Its other identifiers, such as host names. A name has the prefix of its API, as in `lambda:cart`.
        service: The service that it is or belongs to. None for a shared resource, such as a route table.
        settings: What people configure, keyed by the names that AWS's API uses.
        status: What AWS maintains, such as a state or a count.
        references: The identifiers of all other things that its configuration names, also of types that are not read:
            ARNs, IDs such as `ami-0a1b2c3d`, and host names.
        problems: What its present state shows to be wrong with it.
        earlier: The previous values of its settings. They come from AWS's API or from an earlier reading, and the most
            reliable ones come last.
        edits_known_since: The time since which `earlier` has every difference between two readings of its settings.
        is_current: Whether it was read for this diagnosis. If not, it comes from the cached inventory.
        is_missing: Whether AWS answered that it does not exist, or no longer lists it.
        last_seen_at: When a missing resource was last seen to exist, if that is known.
        changeable: The settings for which the resources file allows `change_resource`, with their bounds.
    """

    kind: str
    noun: str = "resource"
    id: str
    name: str
    aliases: tuple[str, ...] = ()
    service: ServiceName | None = None
    settings: dict[str, str] = {}
    status: dict[str, str] = {}
    links: tuple[Link, ...] = ()
    references: tuple[str, ...] = Field(default=(), exclude_if=lambda references: not references)
    reports: tuple[ResourceReport, ...] = ()
    problems: tuple[ResourceProblem, ...] = Field(default=(), exclude_if=lambda problems: not problems)
    measures: tuple[ResourceMetric, ...] = ()
    rules: tuple[NetworkRule, ...] = ()
    grants: tuple[Grant, ...] = ()
    earlier: tuple[Edit, ...] = ()
    edits_known_since: UtcDatetime | None = Field(default=None, exclude_if=lambda at: at is None)
    is_current: bool = False
    is_missing: bool = False
    last_seen_at: UtcDatetime | None = Field(default=None, exclude_if=lambda at: at is None)
    managed_by: ManagedBy | None = Field(default=None, exclude_if=lambda manager: manager is None)
    changeable: dict[str, AllowedValues] = Field(default={}, exclude_if=lambda settings: not settings)

    @property
    def label(self) -> str:
        """The type and the name, such as `Lambda function cart`."""
        return f"{self.noun} {self.name}"

    def setting_called(self, name: str) -> str | None:
        """Return the setting that a request's parameter stands for. Requests spell names in their own way."""
        wanted = name.lower()
        same = [each for each in self.settings if each.lower() == wanted]
        fitting = same or [each for each in self.settings if each.lower().endswith(f".{wanted}")]
        return fitting[0] if len(fitting) == 1 else None

    def previous(self, setting: str) -> str | None:
        """Return the value that a setting had before its present one, or None if that is unknown."""
        now = self.settings.get(setting, "")
        return next((e.before for e in reversed(self.earlier) if (e.setting, e.after) == (setting, now)), None)

    def edit_by(self, setting: str, value: str | None, at: datetime) -> Edit | None:
        """Return the known edit that includes a call which gave a setting a value, or None if there is none.

        If several calls fell between two readings, they share one edit, whose `before` precedes all of them. If
        the call repeated the value that the setting already had, `before` equals `after`.
        """
        own = [each for each in reversed(self.earlier) if each.setting == setting]
        same_call = (each for each in own if each.at is None and (each.seen_at, each.after) == (at, value))
        around = (each for each in own if each.at and each.seen_at and each.at <= at <= each.seen_at)
        same_value = [each for each in own if each.after == value and _may_be_at(each, at, self.settings)]
        from_readings = (each for each in same_value if each.seen_at)
        known = next(chain(same_call, around, from_readings), None) or self._repetition(setting, value, at)
        return known or next(iter(same_value), None)

    def _repetition(self, setting: str, value: str | None, at: datetime) -> Edit | None:
        """Return an edit that changes nothing, if the readings show that a setting already had a value at some time."""
        since = self.edits_known_since
        if since is None or at < since or value is None or HIDDEN in value:
            return None
        value_then = self.settings.get(setting, "")
        for edit in reversed(self.earlier):
            if edit.setting != setting or edit.at is None or edit.seen_at is None:
                continue
            if edit.seen_at > at:
                value_then = edit.before or ""
            else:
                since = max(since, edit.seen_at)
        return Edit(setting=setting, before=value, after=value, at=since, seen_at=at) if value_then == value else None

    def value(self, name: str) -> str:
        """Return a setting or a status, or an empty string if the resource has neither."""
        return self.settings.get(name) or self.status.get(name, "")


@dataclass(frozen=True)
class AccountSnapshot:
    """The resources of one account and region that matter to a diagnosis, as they were at the time `at`."""

    account: str
    region: str
    at: UtcDatetime
    resources: tuple[Resource, ...] = ()
    source: str = ""

    @property
    def name(self) -> str:
        """The account and the region, for display."""
        return f"{self.account}, {self.region}"

    def find(self, identifier: str) -> Resource | None:
        """Return the resource with an ID or an alias."""
        return self._index.get(identifier)

    def changed_by(self, call: ApiCall | None) -> Resource | None:
        """Return the resource that a call changed, which is the first one that it mentions."""
        return next(filter(None, map(self.find, call.mentions if call else ())), None)

    def of(self, *kinds: str) -> Iterator[Resource]:
        """Yield the resources of some types."""
        return (each for each in self.resources if each.kind in kinds)

    def list_linked(self, resource: Resource, *kinds: str) -> list[Resource]:
        """Return the resources of some types that a resource refers to."""
        found = {other.id: other for link in resource.links if (other := self.find(link.to))}
        return [each for each in found.values() if each.kind in kinds]

    def list_referrers(self, resource: Resource, *kinds: LinkKind) -> list[Resource]:
        """Return the resources that have one of some kinds of link to a resource."""
        return list({each.id: each for each, kind in self._inbound.get(resource.id, ()) if kind in kinds}.values())

    def list_dependents(self, resource: Resource) -> list[Resource]:
        """Return a resource if it belongs to a service. Otherwise, return the resources of services that need it."""
        found, ahead = {resource.id: resource}, [resource]
        while ahead:
            if not (each := ahead.pop()).service:
                new = [other for other in self.list_referrers(each, "uses", "part", "calls") if other.id not in found]
                found |= {other.id: other for other in new}
                ahead += new
        return [each for each in found.values() if each.service]

    def users(self, resource: Resource) -> list[ServiceName]:
        """Return the service of a resource, or the services that share it."""
        return sorted({each.service for each in self.list_dependents(resource) if each.service})

    @cached_property
    def _inbound(self) -> dict[str, list[tuple[Resource, LinkKind]]]:
        return group_pairs((link.to, (resource, link.kind)) for resource in self.resources for link in resource.links)

    @cached_property
    def _index(self) -> dict[str, Resource]:
        aliases = {name: each for each in reversed(self.resources) for name in each.aliases}
        return aliases | {each.id: each for each in self.resources}


def _may_be_at(edit: Edit, at: datetime, settings: dict[str, str]) -> bool:
    """Return whether a call at some time may have made an edit, although the times do not match exactly."""
    if edit.seen_at is None:
        return edit.after == settings.get(edit.setting)
    return edit.at is not None and at <= edit.seen_at + _SKEW
