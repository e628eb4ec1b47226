"""Adds an incident's pins to its tabs. They are not part of `IncidentData`, which is also used to answer questions."""

from collections.abc import Sequence

from ...domain.ballot import QuorumRule
from ...domain.pins import Pin
from ..ops import OpsView
from ..pins import timeline_with_pins
from .address import Address
from .incident import tab_view
from .incident_data import IncidentData


def tab_with_pins(data: IncidentData, address: Address, rule: QuorumRule, pins: Sequence[Pin]) -> OpsView:
    """Return the tab that the address names, with the pins that its viewer may see."""
    view = tab_view(data, address.tab, rule) | OpsView(pinned=tuple(each.item.id for each in pins))
    return view | OpsView(timeline=timeline_with_pins(view.timeline, pins)) if address.tab == "timeline" else view
