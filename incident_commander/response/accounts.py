"""Chooses the AWS accounts that an incident reads: those of its alerts, and those that they depend on."""

from collections.abc import Sequence

from ..domain.alert import Alert
from ..domain.ports import Environment, KnownTopologyPort, SourceUnavailable
from ..domain.telemetry import Topology
from ..ingest.aws_resources import under_resource_names
from ..ingest.identity import identify


async def for_alerts(environment: Environment, alerts: Sequence[Alert]) -> Environment:
    """Return the environment with only the accounts that matter to the alerts, or with all if that is unknown."""
    own = {identify(alert.labels).scope.get("account", "") for alert in alerts}
    if environment.with_accounts is None or not own or "" in own:
        return environment
    port = environment.topology
    try:
        topology = await port.known_topology() if isinstance(port, KnownTopologyPort) else Topology()
    except SourceUnavailable:  # no source has answered yet
        topology = Topology()
    try:
        accounts = accounts_of(alerts, topology) or accounts_of(alerts, await port.topology())
    except SourceUnavailable:  # the caller reads the topology too, and reports the gap
        return environment
    return environment.with_accounts(environment, accounts) if accounts else environment


def accounts_of(alerts: Sequence[Alert], topology: Topology) -> frozenset[str]:
    """Return the accounts of the alerts and of the services that they depend on. Empty if an alert's is unknown."""
    hosted: dict[str, set[str]] = {}
    for each in topology.accounts:
        hosted.setdefault(each.account, set()).update(each.services)
    own, waiting, known = set[str](), list[str](), {each.name for each in topology.services}
    for alert in under_resource_names(alerts, topology):
        if (account := identify(alert.labels).scope.get("account", "")) not in hosted:
            return frozenset()
        own.add(account)
        waiting += [alert.service] if alert.service and alert.service in known else hosted[account]
        if alert.service and topology.kind_of(alert.service) == "queue":  # it fills up if its consumer fails
            waiting += topology.callers(alert.service)
    callees: dict[str, list[str]] = {}
    for caller, callee in topology.calls:
        callees.setdefault(caller, []).append(callee)
    reached: set[str] = set()
    while waiting:
        reached.add(name := waiting.pop())
        waiting += callees.pop(name, ())
    return frozenset(own | {account for account, services in hosted.items() if not reached.isdisjoint(services)})
