"""Reads the current state of some services' resources and of their neighbours, nearest first, within a budget."""

import asyncio
from collections.abc import Container, Iterable, Sequence
from datetime import timedelta

from incident_commander.core.aws.account import AccountSnapshot, Link, LinkKind, Resource
from incident_commander.core.aws.sdk import AwsError
from incident_commander.core.base import ServiceName, get_utc_now
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, Window
from incident_commander.core.texts.wording import format_count
from incident_commander.telemetry.ttl_cache import TtlCache

from ..changes import AwsChanges
from ..earlier.from_survey import collect_listed_identifiers, list_diagnosis_readings
from ..inventory import InventoryCache
from ..place import AccountRegion
from .calls import CallRound
from .conversion import add_resource_problems, convert_survey_resources
from .measures import add_resource_measures, count_unread_measures
from .selection import ResourceSelection
from .survey import AccountSurvey

MAX_CALLS_PER_DIAGNOSIS = 70
"""The maximum number of calls that describe resources for one diagnosis."""
MAX_CALLS_PER_ACCOUNT = 3000
"""The same maximum for a check of the whole account."""
_MAX_ACCOUNT_METRIC_REQUESTS = 20
"""The maximum number of requests for the metrics of a whole account's resources."""
_MAX_RESOURCES, _MAX_CALLERS, _AT_ONCE = 150, 12, 16
_FRESH_SECONDS = 20.0
"""How long a state is reused. The stages of one investigation ask for it within seconds of each other."""
_MEASURED, _SETTLED = timedelta(hours=4), timedelta(seconds=60)


class AwsState:
    """Reads the state of the resources in one account and region. Implements `AccountPort`."""

    def __init__(self, place: AccountRegion, inventory: InventoryCache, changes: AwsChanges) -> None:
        self._place, self._inventory, self._changes = place, inventory, changes
        self._cache = place.attach_cache(
            TtlCache[tuple[tuple[ServiceName, ...] | None, float], tuple[AccountSnapshot, ...]](_FRESH_SECONDS)
        )

    async def resources(self, services: Sequence[ServiceName] | None, window: Window) -> tuple[AccountSnapshot, ...]:
        """Return the state of the resources of some services, or of all if `services` is None.

        Raises:
            SourceUnavailable: The account cannot be read at all.
        """
        key = None if services is None else tuple(services), window.start.timestamp() // 60
        return await self._cache.get(key, lambda: self._read(services, window))

    async def scan_services(
        self, services: Sequence[ServiceName], window: Window, max_calls: int
    ) -> tuple[AccountSnapshot, int, list[Gap]]:
        """Return the state of some services with only their own metrics, the number of requests, and any gaps."""
        inventory = await self._inventory.inventory()
        if inventory.survey is None:
            raise SourceUnavailable(*inventory.gaps)
        survey = inventory.survey.copy()
        calls = CallRound(self._place, survey.where, max_calls)
        start = [each.id for each in inventory.state.resources if each.service in services]
        links = await _walk(start, survey, calls, inventory.state, len(survey.entries) * 2, ResourceSelection(survey))
        resources = await asyncio.to_thread(convert_survey_resources, survey, links, inventory.names)
        calls.note_errors(survey.entries[id] for id in links)
        own, gaps = [each for each in resources if each.service in services], calls.gaps("account")
        if not gaps and (unread := [each for each in own if not each.is_current]):
            reason = f"{self._place.name}: the scan's budget of queries was spent before {unread[0].label} was read"
            gaps.append(Gap(signal="account", reason=reason, remedy="run `incident-commander diagnose --aws`"))
        try:
            own = await add_resource_measures(own, survey, self._place, window.start, window.end - _SETTLED)
        except AwsError as error:
            gaps.append(self._place.gap("account", error, "the metrics of the resources"))
        every = (*own, *(each for each in resources if each.service not in services))
        state = AccountSnapshot(survey.where.account, survey.where.region, window.end, every)
        return state, max_calls - calls.left + 1, gaps

    async def _read(self, services: Sequence[ServiceName] | None, window: Window) -> tuple[AccountSnapshot, ...]:
        try:
            source = (await self._place.source("ec2")).replace(" ec2 ", " resources ")
        except AwsError as error:
            raise SourceUnavailable(self._place.gap("account", error)) from error
        inventory, now = await self._inventory.inventory(), get_utc_now()
        if inventory.survey is None:
            return ()
        start = _starting_points(inventory.state, inventory.survey.watched, services)
        # A service without a readable resource gets an empty state, so that changes can still be attached to it.
        named_here = {*inventory.survey.watched_names, *inventory.names.tagged.values()}
        if services is not None and not start and named_here.isdisjoint(services):
            return ()
        survey = inventory.survey.copy()
        calls = CallRound(
            self._place, survey.where, MAX_CALLS_PER_ACCOUNT if services is None else MAX_CALLS_PER_DIAGNOSIS
        )
        most = len(survey.entries) * 2 if services is None else _MAX_RESOURCES
        selection = ResourceSelection(survey, is_whole_account=services is None)
        start = await selection.suspects_first(start, calls)
        links = await _walk(start, survey, calls, inventory.state, most, selection)
        resources: Sequence[Resource] = await asyncio.to_thread(
            convert_survey_resources, survey, links, inventory.names
        )
        calls.note_errors(survey.entries[id] for id in links)
        gaps = [*inventory.state_gaps, *calls.gaps("account")]
        if services is None:
            gaps += self._spent_budgets(calls, resources, survey, selection)
        elif unread := [each for each in resources if each.id in start[:3] and not each.is_current and not gaps]:
            reason = f"{self._place.name}: the limit of calls was reached before {unread[0].label} was read"
            gaps.append(Gap(signal="account", reason=reason, remedy="run `incident-commander diagnose --aws`"))
        end = (now - _SETTLED).replace(second=0, microsecond=0)
        begins = max(window.start, end - _MEASURED).replace(second=0, microsecond=0)
        try:
            requests = _MAX_ACCOUNT_METRIC_REQUESTS if services is None else 1
            resources = await add_resource_measures(resources, survey, self._place, begins, end, requests)
        except AwsError as error:
            gaps.append(self._place.gap("account", error, "the metrics of the resources"))
        resources = add_resource_problems(resources, survey, end)
        listed = collect_listed_identifiers(inventory.state, inventory.survey)
        resources = self._inventory.earlier.add_earlier_readings(list_diagnosis_readings(resources, survey), listed)
        managed = tuple(each.model_copy(update={"managed_by": inventory.managers.get(each.id)}) for each in resources)
        state = AccountSnapshot(survey.where.account, survey.where.region, now, managed, source)
        state, missing = await self._changes.with_earlier_values(state, window)
        gaps += missing
        return Incomplete((state,), dict.fromkeys(gaps)) if gaps else (state,)

    def _spent_budgets(
        self, calls: CallRound, resources: Sequence[Resource], survey: AccountSurvey, selection: ResourceSelection
    ) -> list[Gap]:
        """Return a gap for each limit that kept a check of the whole account from reading everything."""
        reasons = []
        if calls.skipped:
            skipped = format_count(calls.skipped, "read")
            reasons.append(f"the limit of {MAX_CALLS_PER_ACCOUNT:,} calls was reached, which left out {skipped}")
        if unread := count_unread_measures(resources, survey, _MAX_ACCOUNT_METRIC_REQUESTS):
            reasons.append(f"the limit of metrics was reached, which left out {format_count(unread, 'metric')}")
        for noun, count in selection.left_out.items():
            reasons.append(
                f"the limit of resources of one type was reached, which left out {format_count(count, noun)}"
            )
        remedy = "spread the resources over accounts and regions"
        return [Gap(signal="account", reason=f"{self._place.name}: {reason}", remedy=remedy) for reason in reasons]


def _starting_points(
    known: AccountSnapshot, watched: Container[str], services: Sequence[ServiceName] | None
) -> list[str]:
    """Return the IDs of the resources of some services, or of all, in the order in which they are read."""
    if services is None:
        return [resource.id for resource in known.resources if resource.service or resource.id in watched]
    position = {name: number for number, name in reversed(list(enumerate(services)))}
    priorities = {}
    for resource in known.resources:
        has_alarm = resource.id in watched
        # The alarm of a resource that belongs to no service is named after the resource.
        service = resource.service or ServiceName(resource.name if has_alarm else "")
        if service in position:
            priorities[resource.id] = position[service], not has_alarm
    return sorted(priorities, key=priorities.__getitem__)


async def _walk(
    start: Sequence[str],
    survey: AccountSurvey,
    calls: CallRound,
    known: AccountSnapshot,
    most: int,
    selection: ResourceSelection,
) -> dict[str, tuple[Link, ...]]:
    """Read the given resources and all that they need, and return the links of each.

    What a service consists of is read before the services that it calls. Its callers come last.
    """
    found: dict[str, tuple[Link, ...]] = {}

    def referring(ids: Iterable[str], *kinds: LinkKind) -> list[Resource]:
        return [other for each in filter(None, map(known.find, ids)) for other in known.list_referrers(each, *kinds)]

    async def read(ids: Iterable[str]) -> list[str]:
        unread = [id for id in dict.fromkeys(ids) if id not in found]
        new = selection.choose_resources(unread)[: most - len(found)]
        entries = await asyncio.gather(*(calls.describe_entry(survey.entries[id], is_regular=False) for id in new))
        for id, entry in zip(new, entries, strict=True):
            survey.put(entry, id)
        found.update({id: survey.links(id) for id in new})
        return new

    ahead = list(start)
    while ahead and len(found) < most:
        # Few are read at a time, so that the budget goes to the nearest ones.
        size = _AT_ONCE if calls.left > MAX_CALLS_PER_DIAGNOSIS else 2
        level, ahead = await read(ahead[:size]), ahead[size:]
        while level:
            near = [link.to for id in level for link in found[id] if link.kind in ("part", "uses")]
            near += [each.id for each in referring(level, "part") if each.service]
            ahead += [link.to for id in level for link in found[id] if link.kind not in ("part", "uses")]
            ahead += [each.id for each in referring(level, "consumes", "delivers", "dead_letters")]
            level = await read(near)
    callers = [each.id for id in found for each in referring([id], "calls")[:_MAX_CALLERS] if each.id not in found]
    # The way from a caller depends on its security groups and subnets.
    await read(callers[:_MAX_CALLERS])
    await read([link.to for id in callers if id in found for link in found[id] if link.to.startswith("sg-")])
    return found
