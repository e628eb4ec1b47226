"""`incident-commander risks`: scans the configured sources once and prints the risks. It needs no server."""

import asyncio
import json
from datetime import UTC, datetime

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.diagnosis.risk import HISTORY, Capacity, CapacityPort, Risk
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Window
from incident_commander.core.terminal.layout import format_gap_lines, make_line_printable, wrap_paragraph
from incident_commander.diagnosis.risks import build_defect_risk
from incident_commander.incidents.risks.assessing import ScanResult, assess_capacities, mark_duplicate_risks
from incident_commander.incidents.risks.coverage import find_covered_risks
from incident_commander.incidents.risks.scan_progress import MAX_QUERIES_PER_SCAN, SWITCHES, is_scanned
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.server.operating.saved_settings import open_existing_database, read_saved_settings
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..options import AsJson


def risks(as_json: AsJson = False) -> None:
    """Scan the connected sources for resources that will run out, and for defects. Nothing is stored.

    A source that charges for queries is skipped until an admin has switched it on. Exits with 2 if a source cannot be
    read.
    """
    settings = read_installed_settings()
    found, is_complete, scanned = asyncio.run(_scan(read_saved_settings(settings)))
    if as_json:
        typer.echo(json.dumps({"risks": [each.model_dump(mode="json") for each in found]}, indent=2))
    elif found or is_complete:
        lines = (line for each in found for line in wrap_paragraph(f"{each.what} {each.evidence} {each.advice}", "- "))
        typer.echo("\n".join(lines) or ("No risks were found." if scanned else "Nothing was scanned."))
    raise typer.Exit(0 if is_complete else 2)


async def _scan(settings: Settings) -> tuple[list[Risk], bool, int]:
    """Return the risks, the soonest first, whether every source could be read, and how many were scanned."""
    sources, found, is_complete = (
        create_telemetry_sources(settings, NoTelemetry()),
        dict[str, Risk](),
        True,
    )
    ports, scanned = sources.capacities(), 0
    if not ports:
        _warn("No source is connected that can be scanned. Connect one on the Setup page, or set IC_PROMETHEUS_URL.")
    async with open_existing_database(settings) as database:
        switches, hidden = None, set[str]()
        if database is not None:
            async with database.read() as unit:
                switches = await unit.values.get(SWITCHES)
        try:
            for port in ports:
                try:
                    if is_scanned(switches or {}, port.scan_name, await port.scan_cost(MAX_QUERIES_PER_SCAN)):
                        await _read_all(port, found)
                        scanned += 1
                    else:
                        _warn(f"{port.scan_name} was skipped. An admin can see its cost and switch it on under Risks.")
                except SourceUnavailable as error:
                    _warn(f"{port.scan_name} cannot be read: {format_gap_lines(error.gaps)[0]}")
                    is_complete = False
        finally:
            await sources.close()
        if database is not None:
            async with database.read() as unit:
                hidden = await find_covered_risks(unit, list(found.values()))
    shown = sorted((found[key] for key in found.keys() - hidden), key=lambda risk: not risk.is_duplicate)
    one_per_resource = {risk.resource: risk for risk in shown}.values()
    return sorted(one_per_resource, key=lambda risk: risk.expected_at), is_complete, scanned


async def _read_all(port: CapacityPort, found: dict[str, Risk]) -> None:
    now, cursor, cursors, gaps = datetime.now(UTC), "", set[str](), dict[str, None]()
    at_risk: list[tuple[Capacity, ScanResult]] = []
    while cursor not in cursors:
        cursors.add(cursor)
        read = await port.capacities(Window(start=now - HISTORY, end=now), MAX_QUERIES_PER_SCAN, cursor)
        readings = assess_capacities(read.found, {}, now, ())
        at_risk += ((each, readings[each.id]) for each in read.found if each.id in readings)
        found |= {risk.id: risk for risk in (build_defect_risk(each, port.scan_name, now) for each in read.defects)}
        cursor, gaps = read.cursor, gaps | dict.fromkeys(format_gap_lines(read.gaps))
    results = {capacity.id: result for capacity, result in at_risk} | mark_duplicate_risks(at_risk)
    found |= {key: each.risk for key, each in results.items() if each.risk}
    for line in gaps:
        _warn(f"{port.scan_name} was read only in part: {line}")


def _warn(message: str) -> None:
    typer.echo(make_line_printable(message), err=True)
