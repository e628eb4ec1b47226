"""An incident whose cause no rule knows: the gateway alerts, and the database logs one unfamiliar error."""

from datetime import timedelta

from incident_commander.core.llm.requests import Asked
from incident_commander.core.telemetry import LogRecord
from incident_commander.llm.investigation.briefing.overview import Overview, build_incident_overview
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools

from ..fixes.agents.shop import BROKE, CHECKOUT, DATABASE, GATEWAY, Shop, errors
from .scripted import ScriptedChat

WEDGED = "spindle wedged, holding all turns for anna@example.com"
ROUTINE = LogRecord(BROKE - timedelta(minutes=40), DATABASE, "INFO", "spindle speed is set to 7200")
SEEN = (
    Shop(
        broken={(GATEWAY, "error_ratio"): 0.2, (CHECKOUT, "error_ratio"): 0.4},
        logs=(ROUTINE, *errors(GATEWAY, "upstream answered 500", 20), *errors(DATABASE, WEDGED, 1)),
    )
    .case()
    .observations
)
ALERTING = {GATEWAY: BROKE}
OVERVIEW = build_incident_overview(SEEN, ALERTING)
TELEMETRY_TOOLS = build_telemetry_tools(SEEN, OVERVIEW.onset)


def overview_with(component: str, *sections: Section) -> Overview:
    """The overview of a system with one component."""
    return Overview((Section("components", [component], is_evidence=False), *sections), BROKE, {component: component})


async def investigated(script, overview=OVERVIEW, tools=TELEMETRY_TOOLS, context=32_000, **limits):
    chat = ScriptedChat(script, context)
    return await Investigator(chat, **limits).investigate(Asked("diagnosis"), overview, tools), chat
