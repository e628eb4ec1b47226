"""Connects the changes to resources that were not read, whatever their type, with the services of an incident.

A change belongs to a service if it names what the service's alarm watches, one of the service's resources, something
that those refer to, or an identifier in the service's new errors. The changed resource is then added to the account's
state, so that the checks judge it like any other.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from incident_commander.core.aws.account import AccountSnapshot, ApiCall, Link, Resource
from incident_commander.core.aws.api_calls import HEALTH, describe_call_object
from incident_commander.core.aws.identifiers import extract_distinctive_names, find_resource_names, list_mentioned_names
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import AlertSignal, Change, LogRecord

from .logged_errors import find_frequent_errors

UNREAD_KIND = "unread"
"""The type of a resource that is known only from a change."""
_SERVICE_KIND = "service"
"""The type of the resource that represents a service which uses an unread resource."""
_MAX_ADDED_RESOURCES = 50
"""The maximum number of such resources. The latest changes come first."""
_LABELS_OF_ALARM = ("alertname", "account", "region", "metric", "metric_namespace")
"""The labels of a CloudWatch alarm that are not dimensions of its metric."""

_ServicesByName = defaultdict[str, set[ServiceName]]


def add_named_resources(
    state: AccountSnapshot,
    changes: Sequence[Change],
    alerts: Sequence[AlertSignal],
    logs: Sequence[LogRecord],
    services: Collection[ServiceName],
    onset: float,
) -> AccountSnapshot:
    """Return a state with the resources that were changed and that the incident's services are connected with.

    Args:
        services: The alerting services and their dependencies.
        onset: When the problem began, in seconds since the epoch.
    """
    calls = _calls_on_unread_resources(changes, state)
    if not calls:
        return state
    names = _NamesInIncident(state, alerts, logs, onset)
    added: dict[str, Resource] = {}
    used_by: defaultdict[ServiceName, list[str]] = defaultdict(list)
    for call, named_service in calls:
        if call.mentions[0] in added or len(added) >= _MAX_ADDED_RESOURCES:
            continue
        own_service = named_service if named_service in services else names.watching(call)
        users = names.users(call)
        if own_service or users:
            added[call.mentions[0]] = _changed_resource(call, own_service)
        for service in sorted(users):
            used_by[service].append(call.mentions[0])
    stand_ins = [build_stand_in_resource(service, resource_ids) for service, resource_ids in used_by.items()]
    return replace(state, resources=(*state.resources, *added.values(), *stand_ins)) if added else state


class _NamesInIncident:
    """The services that each name is connected with."""

    def __init__(
        self, state: AccountSnapshot, alerts: Sequence[AlertSignal], logs: Sequence[LogRecord], onset: float
    ) -> None:
        self._read_services = {resource.service for resource in state.resources}
        self._watched = _by_name((alert.service, _dimension_values(alert, state)) for alert in alerts)
        self._own = _by_name(
            (each.service, extract_distinctive_names((each.id, *each.aliases))) for each in state.resources
        )
        self._referred_to = _by_name(
            (service, extract_distinctive_names(resource.references))
            for resource in state.resources
            if resource.references and not resource.is_missing
            for service in state.users(resource)
        )
        errors = find_frequent_errors(logs, onset, has_alert=True)
        self._in_errors = _by_name((error.service, find_resource_names(error.text)) for error in errors)

    def watching(self, call: ApiCall) -> ServiceName | None:
        """Return the service whose alarm watches the resource that a call changed."""
        for position, name in enumerate(list_mentioned_names(call)):
            for service in sorted(self._watched[name]):
                # A later name may be that of a cluster, which a service that was read shares with others.
                if position == 0 or service not in self._read_services:
                    return service
        return None

    def users(self, call: ApiCall) -> set[ServiceName]:
        """Return the services that need the resource that a call changed."""
        names = list_mentioned_names(call)
        # Only the changed resource itself counts here. Unrelated ones share its subnets, roles and keys.
        services = set(self._referred_to[names[0]]) if names else set()
        for name in names:
            services |= self._own[name] | self._in_errors[name]
        return services


def _calls_on_unread_resources(
    changes: Sequence[Change], state: AccountSnapshot
) -> list[tuple[ApiCall, ServiceName | None]]:
    """Return the successful calls that changed none of an account's known resources, the latest first.

    Each comes with the service that its request names, if any. Releases are left out, because other rules judge them.
    """
    calls = []
    for change in sorted(changes, key=lambda change: change.at, reverse=True):
        call = change.call
        if call is None or call.error or not call.mentions or change.author == HEALTH or change.kind == "deploy":
            continue
        is_in_account = change.account == state.account if change.account else state.name in change.source
        if is_in_account and "Alarm" not in call.name and state.changed_by(call) is None:
            calls.append((call, change.service))
    return calls


def _dimension_values(alert: AlertSignal, state: AccountSnapshot) -> set[str]:
    labels = dict(alert.labels)
    if (labels.get("account"), labels.get("region")) != (state.account, state.region):
        return set()
    return extract_distinctive_names(value for label, value in labels.items() if label not in _LABELS_OF_ALARM)


def _by_name(names_of_services: Iterable[tuple[ServiceName | None, set[str]]]) -> _ServicesByName:
    services_by_name: _ServicesByName = defaultdict(set)
    for service, names in names_of_services:
        if service:
            for name in names:
                services_by_name[name].add(service)
    return services_by_name


def _changed_resource(call: ApiCall, service: ServiceName | None) -> Resource:
    identifier = call.mentions[0]
    name = identifier.rpartition(":")[2]
    return Resource(kind=UNREAD_KIND, noun=describe_call_object(call), id=identifier, name=name, service=service)


def build_stand_in_resource(service: ServiceName, used_ids: Sequence[str] = ()) -> Resource:
    """Return a resource that represents a service and links it to the resources in `used_ids`."""
    links = tuple(Link(kind="uses", to=resource_id) for resource_id in used_ids)
    return Resource(
        kind=_SERVICE_KIND, noun="service", id=f"service:{service}", name=service, service=service, links=links
    )
