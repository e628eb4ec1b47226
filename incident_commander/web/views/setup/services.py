"""The Services step of the Setup page: the graph, where each item comes from, and the saved corrections."""

from incident_commander.core.base import Value
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.telemetry.connected import get_file_topology
from incident_commander.telemetry.topology_file import Statements
from incident_commander.web.setup.corrections import (
    hash_unconfirmed_claims,
    list_saved_claims,
    list_topology_claims,
    list_unconfirmed_claims,
)
from incident_commander.web.setup.coverage import MAX_SHOWN_ITEMS, MAX_SHOWN_SERVICES, ServiceCoverage
from incident_commander.web.setup.saved import SAVED_CORRECTIONS
from incident_commander.web.setup.service import Setup

from ..pages.topology import TopologyView, lay_out_services
from .coverage import (
    describe_inferred_item,
    describe_non_services,
    describe_service_kind,
    explain_ignored_names,
    list_service_facts,
)


class SetupServiceRow(Value):
    """A service. `reasons` says where each of its items comes from."""

    name: str
    kind: str
    facts: tuple[str, ...]
    reasons: tuple[str, ...]


class SetupServicesView(Value):
    """The services. `shown` is a digest of the items that can be confirmed, of which `assumed` are assumed calls."""

    services: tuple[SetupServiceRow, ...] = ()
    graph: TopologyView = TopologyView()
    others: tuple[str, ...] = ()
    ignored: tuple[str, ...] = ()
    shown: str = ""
    assumed: int = 0
    saved: tuple[str, ...] = ()


def build_services_step_view(setup: Setup) -> SetupServicesView:
    """Describe the services that were last read. This reads no telemetry."""
    coverage, saved, file = (
        setup.latest.coverage,
        setup.find_saved(SAVED_CORRECTIONS) or Statements(),
        get_file_topology(setup.connections.sources),
    )
    origins = dict.fromkeys(list_saved_claims(saved), "An admin confirmed or entered this.")
    origins |= dict.fromkeys(
        list_topology_claims(file), "This is set by the topology file, and cannot be changed here."
    )

    def stated(*names: str) -> list[str]:
        return [format_as_one_line(f"{of}. {origin}", 500) for of, origin in origins.items() if of.service in names][
            :MAX_SHOWN_ITEMS
        ]

    def row(of: ServiceCoverage) -> SetupServiceRow:
        reasons = (*stated(of.service), *map(describe_inferred_item, of.inferred[:MAX_SHOWN_ITEMS]))
        return SetupServiceRow(
            name=of.service,
            kind=describe_service_kind(of),
            facts=tuple(list_service_facts(of, coverage)),
            reasons=reasons,
        )

    calls, graph = coverage.topology.calls, TopologyView()
    if 0 < len(names := list(dict.fromkeys(name for call in calls for name in call))) <= MAX_SHOWN_ITEMS:
        assumed = {(each.service, each.value) for each in coverage.topology.inferred if each.is_assumed}
        graph = lay_out_services({name: ("near", coverage.topology.kind_of(name)) for name in names}, calls, assumed)
    return SetupServicesView(
        services=tuple(map(row, coverage.services[:MAX_SHOWN_SERVICES])),
        graph=graph,
        others=tuple(describe_non_services(coverage)),
        ignored=(*explain_ignored_names(coverage), *stated(*list(coverage.ignored)[:MAX_SHOWN_ITEMS])),
        shown=hash_unconfirmed_claims(coverage),
        assumed=len(list_unconfirmed_claims(coverage, assumed=True)) - len(list_unconfirmed_claims(coverage)),
        saved=tuple(map(str, list_saved_claims(saved))),
    )
