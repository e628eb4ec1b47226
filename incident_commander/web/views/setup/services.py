"""The Services step of the Setup page: the graph, where each item comes from, and the saved corrections."""

from incident_commander.core.base import Value
from incident_commander.core.texts.wording import one_line
from incident_commander.web.setup.corrections import claims_of, digest_of, file_of, saved_claims, unconfirmed
from incident_commander.web.setup.coverage import MOST_ITEMS, MOST_SERVICES, ServiceCoverage
from incident_commander.web.setup.service import Setup

from ..pages.topology import TopologyView, laid_out
from .coverage import facts_of, ignored_reasons, kind_text, others_of, reason_text


class ServiceRow(Value):
    """A service. `reasons` says where each of its items comes from."""

    name: str
    kind: str
    facts: tuple[str, ...]
    reasons: tuple[str, ...]


class ServicesView(Value):
    """The services. `shown` is a digest of the items that can be confirmed, of which `assumed` are assumed calls."""

    services: tuple[ServiceRow, ...] = ()
    graph: TopologyView = TopologyView()
    others: tuple[str, ...] = ()
    ignored: tuple[str, ...] = ()
    shown: str = ""
    assumed: int = 0
    saved: tuple[str, ...] = ()


def services_view(setup: Setup) -> ServicesView:
    """Describe the services that were last read. This reads no telemetry."""
    coverage, saved, file = setup.latest.coverage, setup.connections.saved.services, file_of(setup.connections.sources)
    origins = dict.fromkeys(saved_claims(saved), "An admin confirmed or entered this.")
    origins |= dict.fromkeys(claims_of(file), "This is set by the topology file, and cannot be changed here.")

    def stated(*names: str) -> list[str]:
        return [one_line(f"{of}. {origin}", 500) for of, origin in origins.items() if of.service in names][:MOST_ITEMS]

    def row(of: ServiceCoverage) -> ServiceRow:
        reasons = (*stated(of.service), *map(reason_text, of.inferred[:MOST_ITEMS]))
        return ServiceRow(name=of.service, kind=kind_text(of), facts=tuple(facts_of(of, coverage)), reasons=reasons)

    calls, graph = coverage.topology.calls, TopologyView()
    if 0 < len(names := list(dict.fromkeys(name for call in calls for name in call))) <= MOST_ITEMS:
        assumed = {(each.service, each.value) for each in coverage.topology.inferred if each.is_assumed}
        graph = laid_out({name: ("near", coverage.topology.kind_of(name)) for name in names}, calls, assumed)
    return ServicesView(
        services=tuple(map(row, coverage.services[:MOST_SERVICES])),
        graph=graph,
        others=tuple(others_of(coverage)),
        ignored=(*ignored_reasons(coverage), *stated(*list(coverage.ignored)[:MOST_ITEMS])),
        shown=digest_of(coverage),
        assumed=len(unconfirmed(coverage, assumed=True)) - len(unconfirmed(coverage)),
        saved=tuple(map(str, saved_claims(saved))),
    )
