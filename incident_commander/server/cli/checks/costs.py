"""Checks the cost file for `doctor`."""

import asyncio

from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.impact.assessor import ROW, collect_known_services
from incident_commander.incidents.impact.cost_file import CostFileError, load_costs
from incident_commander.incidents.impact.impact import INDUSTRY_DEFAULT
from incident_commander.server.connections import create_telemetry_sources, load_service_names
from incident_commander.telemetry.sources import open_live_environment
from incident_commander.telemetry.unconfigured import NoTelemetry


def check_cost_file(settings: Settings) -> HealthRow:
    """Check that the cost file can be read, and that all of its services appear in the telemetry."""
    if (file := settings.find_file("costs")) is None:
        detail = f"a minute of outage is assumed to cost {INDUSTRY_DEFAULT.amount.text()}; set IC_COST_FILE"
        return HealthRow(name=ROW, state="off", detail=detail)
    try:
        known = asyncio.run(_known(settings))
    except ValueError:  # the rows of the telemetry and of the actions say what is wrong
        known = frozenset()
    try:
        prices = load_costs(file, known).prices
    except CostFileError as error:
        return HealthRow(name=ROW, state="down", detail=str(error))
    unchecked = "" if known else "; without metrics the names of services are not checked"
    return HealthRow.valid(ROW, f"{file}: {format_count(len(prices), 'price')}{unchecked}")


async def _known(settings: Settings) -> frozenset[str]:
    async with open_live_environment(lambda: create_telemetry_sources(settings, NoTelemetry()), DenyAll()) as live:
        return await collect_known_services(live, load_service_names(settings).values())
