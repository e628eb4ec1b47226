"""Reads the changes in an account and region from CloudTrail and from the deployment services.

The deployment services are read too because they report a change sooner than CloudTrail does.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import partial

from incident_commander.core.aws.account import AccountSnapshot, Resource
from incident_commander.core.aws.sdk import AwsError, Denied
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Change, Gap, Incomplete, Signal, Window

from .deployments import list_lambda_changes, read_codedeploy_changes, read_ecs_changes
from .estate import AwsInventory
from .health import read_aws_health_issues
from .history import add_change_history, list_unknown_settings
from .inventory import InventoryCache
from .minutes import WindowReader
from .place import AccountRegion
from .trail import Trail

_SAME_SECONDS = 120.0
"""A Lambda function's modification and a CloudTrail event count as one change if they are at most this far apart."""
_MAX_LOOKED_UP_CHANGES = 2
"""The number of changes whose earlier values are looked up in CloudTrail. Each takes up to two calls."""


class AwsChanges(WindowReader[tuple[Change, ...]]):
    """Reads the changes in one account and region. Implements `ChangesPort`."""

    def __init__(
        self, place: AccountRegion, inventory_cache: InventoryCache, now: Callable[[], float] = time.time
    ) -> None:
        super().__init__(place, inventory_cache, now)
        self._trail = Trail(place)

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the changes in a window. If some cannot be read, the result is incomplete and lists the gaps.

        Raises:
            SourceUnavailable: Nothing could be read.
        """
        return await self._read_window(window)

    async def with_earlier_values(self, state: AccountSnapshot, window: Window) -> tuple[AccountSnapshot, list[Gap]]:
        """Return the state with the earlier values that CloudTrail has for the latest changes, and any gaps."""
        try:
            changes = await self.changes(window)
        except SourceUnavailable:
            return state, []  # whoever reads the changes reports this
        found, left = {each.id: each for each in state.resources}, _MAX_LOOKED_UP_CHANGES
        newest_first = sorted(changes, key=lambda each: each.at, reverse=True)
        for index, change in enumerate(newest_first):
            if not (changed := state.changed_by(change.call)):
                continue
            resource = add_change_history(found[changed.id], change, newest_first[index + 1 :], state)
            if left and list_unknown_settings(change, resource):
                left -= 1
                try:
                    resource = await self._with_older_calls(resource, change, state)
                except AwsError as error:
                    return state, [self._place.gap("changes", error, "the earlier values of settings")]
            found[resource.id] = resource
        return replace(state, resources=tuple(found.values())), []

    async def _with_older_calls(self, resource: Resource, change: Change, state: AccountSnapshot) -> Resource:
        """Return a resource with what CloudTrail's calls from before the window say about a change's settings."""
        for name in ("", resource.name):
            if list_unknown_settings(change, resource):
                resource = add_change_history(resource, change, await self._trail.before(change, name), state)
        return resource

    async def _read(self, start: int, end: int) -> tuple[Change, ...]:
        inventory = await self._inventory.inventory()
        gaps: list[Gap] = []
        denied: set[Gap] = set()
        answered = 0

        def failed(signal: Signal, error: AwsError, what: str = "") -> None:
            gaps.append(self._place.gap(signal, error, what))
            if isinstance(error, Denied):
                denied.add(gaps[-1])

        async def part(read: Callable[[], Awaitable[list[Change]]]) -> list[Change]:
            nonlocal answered
            try:
                found = await read()
            except AwsError as error:
                failed("changes", error)
                return []
            answered += 1
            return found

        async def trail(*, is_global: bool) -> list[Change]:
            found, missing = await self._trail.changes(start, end, is_global=is_global)
            gaps.extend(missing)
            return [_add_service_name(each, inventory) for each in found]

        async def health() -> list[Change]:
            try:
                return await read_aws_health_issues(self._place, start, end)
            except AwsError as error:  # only the checks of resources use these
                failed("account", error, "the AWS Health events")
                return []

        async def functions() -> list[Change]:
            return list_lambda_changes(inventory, await self._place.source("lambda"), start, end)

        by_call, everywhere, issues, ecs, codedeploy, of_functions = await asyncio.gather(
            part(partial(trail, is_global=False)),
            part(partial(trail, is_global=True)),
            health(),
            part(partial(read_ecs_changes, self._place, inventory, start, end)),
            part(partial(read_codedeploy_changes, self._place, inventory.names, start, end)),
            part(functions),
        )
        if not answered:
            raise SourceUnavailable(*dict.fromkeys(gaps))
        found = _once((*ecs, *codedeploy, *by_call, *everywhere, *issues), of_functions)
        # A permission that is missing in two regions is reported once.
        once = {gap.remedy if gap in denied else gap.reason: gap for gap in gaps}
        return Incomplete(found, once.values()) if gaps else tuple(found)


def _add_service_name(change: Change, inventory: AwsInventory) -> Change:
    """Return a change with the service of the resource that it changed."""
    if resource := inventory.state.changed_by(change.call):
        return change.updated({"service": resource.service})
    return change.updated({"service": inventory.names.of(change.service)}) if change.service else change


def _once(first: Iterable[Change], functions: Iterable[Change]) -> list[Change]:
    """Return the changes without duplicates, oldest first.

    A Lambda function's modification is left out if another change to the same service happened at about the same time.
    """
    found: dict[tuple[str | None, str], Change] = {}
    for change in first:
        told = found.setdefault((change.service, change.reference), change)
        if told is not change and change.call and change.call.name:  # CloudTrail adds who started a deployment
            found[change.service, change.reference] = told.updated({"author": change.author, "call": change.call})
    known = list(found.values())
    for change in functions:
        same = (other for other in known if other.service == change.service)
        if not any(abs((other.at - change.at).total_seconds()) <= _SAME_SECONDS for other in same):
            found[change.service, change.reference] = change
    return sorted(found.values(), key=lambda change: change.at)
