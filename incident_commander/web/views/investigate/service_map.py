"""Builds the map of services, on which the viewer selects one."""

from collections.abc import Mapping, Sequence

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.telemetry_summary import ServiceSummary, TelemetrySummary

from ..pages.topology import MAX_NODES, TopologyNode, TopologyView, lay_out_services
from .selection import InvestigateSelection
from .service_states import ShownState

_MAX_LISTED, _MAX_EXPANDED = 18, 200
"""The number of services that are shown at first, and after the viewer has asked for more."""
_STATES = {
    "alerting": "alerting",
    "abnormal": "abnormal",
    "suspected": "suspected cause",
    "unread": "no telemetry",
    "partly_read": "not everything could be read",
    "normal": "normal",
}
"""The words for each state, beginning with the state that matters most."""
_TROUBLED = ("alerting", "abnormal", "suspected")


class ServiceMapRow(Value):
    """A service that can be selected. If it is on the drawing, `x` and `y` locate its centre, in percent."""

    name: str
    state: str
    note: str
    href: str
    is_selected: bool
    x: float = 0
    y: float = 0


class ServiceMap(Value):
    """The services with known calls between them as a drawing, and the others as lists.

    Attributes:
        graph: The edges and the size of the drawing. Its nodes are in `drawn`.
        troubled, others, hosts: The alerting and abnormal services, the other services, and the hosts that are not
            on the drawing.
        more, more_href: The label and the address of the link that lists more services, or fewer.
    """

    graph: TopologyView = TopologyView()
    drawn: tuple[ServiceMapRow, ...] = ()
    troubled: tuple[ServiceMapRow, ...] = ()
    others: tuple[ServiceMapRow, ...] = ()
    hosts: tuple[ServiceMapRow, ...] = ()
    more: str = ""
    more_href: str = ""


def build_service_map(
    summary: TelemetrySummary, selection: InvestigateSelection, states: Mapping[str, ShownState]
) -> ServiceMap:
    """Return the map. A service keeps its place when it is selected."""
    services = sorted(summary.services, key=lambda service: list(_STATES).index(states[service.name]))
    graph = _drawing(summary, services, states)
    nodes = {node.name: node for node in graph.nodes}
    others = [service for service in services if service.name not in nodes]
    room = _MAX_LISTED - len(nodes)
    is_expanded = "services" in selection.expanded
    listed = others[: _MAX_EXPANDED if is_expanded else room]
    rows = [_row(service, states[service.name], selection) for service in listed if not service.is_machine]
    more = "Show fewer" if is_expanded else f"Show {min(len(others), _MAX_EXPANDED) - room} more"
    return ServiceMap(
        graph=graph.updated({"nodes": (), "path": ()}),
        drawn=tuple(
            _row(service, states[service.name], selection, nodes[service.name])
            for service in services
            if service.name in nodes
        ),
        troubled=tuple(row for row in rows if row.state in _TROUBLED),
        others=tuple(row for row in rows if row.state not in _TROUBLED),
        hosts=tuple(_row(service, states[service.name], selection) for service in listed if service.is_machine),
        more=more if len(others) > room else "",
        more_href=selection.build_toggle_href("more", "services"),
    )


def _drawing(
    summary: TelemetrySummary, services: Sequence[ServiceSummary], states: Mapping[str, ShownState]
) -> TopologyView:
    """Lay out the services that have known calls. If not all fit, prefer abnormal ones and their neighbours."""
    connected = {name for call in summary.calls for name in call}
    troubled = {service.name for service in services if states[service.name] in _TROUBLED}
    near = troubled | {name for call in summary.calls if not troubled.isdisjoint(call) for name in call}
    in_calls = (service.name for service in services if service.name in connected)
    candidates = sorted(in_calls, key=lambda name: name not in near)[:MAX_NODES]
    calls = [call for call in summary.calls if {*call} <= {*candidates} and call[0] != call[1]]
    if not calls:
        return TopologyView()
    names = [name for name in candidates if any(name in call for call in calls)]
    return lay_out_services(dict.fromkeys(names, ("near", "")), calls, summary.assumed_calls)


def _row(
    service: ServiceSummary, state: ShownState, selection: InvestigateSelection, node: TopologyNode | None = None
) -> ServiceMapRow:
    is_selected = selection.is_service(service.name)
    row = ServiceMapRow(
        name=service.name,
        state=state,
        note=_STATES[state],
        href=selection.href(service="" if is_selected else service.name),
        is_selected=is_selected,
    )
    return row.updated({"x": node.x, "y": node.y}) if node else row
