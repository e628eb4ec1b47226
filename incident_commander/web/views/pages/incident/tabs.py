"""Builds the selected tab of an incident, with its pins and with the item or the citation that the address links to.

Pins are not part of `IncidentData`, because that is also used to answer questions.
"""

from collections.abc import Sequence
from dataclasses import replace

from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.pins import Pin
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.fixes.ballot import QuorumRule
from incident_commander.web.views.incident.pins import add_pin_to_summary, add_pins_to_timeline
from incident_commander.web.views.investigate.citations import find_opened_citation
from incident_commander.web.views.investigate.source_query import build_source_query_view
from incident_commander.web.views.investigate.tab import build_investigate_view
from incident_commander.web.views.model.work import summarise_model_work
from incident_commander.web.views.ops import OpsView

from ..address import PageAddress
from .data import IncidentData
from .page import build_incident_tab
from .summaries import redact_telemetry_summary

_PINNED_COPY = "The linked item is shown as it was when it was pinned. The latest data no longer contains it."


def build_selected_tab(data: IncidentData, address: PageAddress, rule: QuorumRule, pins: Sequence[Pin]) -> OpsView:
    """Return the tab that the address names. `pins` are those that its viewer may see."""
    view = build_incident_tab(data, address.tab, rule) | OpsView(pinned=tuple(each.item.id for each in pins))
    if address.tab == "timeline":
        return view | OpsView(timeline=add_pins_to_timeline(view.timeline, pins))
    if address.tab == "investigate" and data.summary is not None:
        return view | _investigate(data, data.summary, address, pins)
    return view


def _investigate(data: IncidentData, stored: TelemetrySummary, address: PageAddress, pins: Sequence[Pin]) -> OpsView:
    """Return the Investigate tab. A citation selects its item, or else its service if that has any telemetry."""
    citation, parameters = find_opened_citation(data.record, stored, address.get("cite")), dict(address.parameters)
    if citation.item:
        parameters["item"] = citation.item
    elif any(each.service == citation.service for each in stored.items):
        parameters.setdefault("service", citation.service)
    summary = add_pin_to_summary(stored, pins, address.get("item"))
    if summary is not stored:  # the copy may name services that only the person who pinned it could read
        summary = redact_telemetry_summary(summary, data.record.incident, address.within)
    tab = build_investigate_view(replace(data, summary=summary), replace(address, parameters=tuple(parameters.items())))
    if summary is not stored and tab.focused:
        tab = tab.updated({"notices": (*tab.notices, _PINNED_COPY)})
    work = summarise_model_work(data.record, get_utc_now())
    return OpsView(
        investigate=tab, citation=citation, model_work=work, source_query=build_source_query_view(data, address)
    )
