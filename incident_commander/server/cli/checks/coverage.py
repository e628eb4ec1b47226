"""`incident-commander doctor --services`: prints the services, their calls and the last hour's telemetry."""

import asyncio

import typer

from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Gap
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.server.connections import create_telemetry_sources
from incident_commander.server.operating.saved_settings import read_saved_settings
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.unconfigured import NoTelemetry
from incident_commander.web.setup.coverage import Coverage, read_coverage
from incident_commander.web.views.setup.coverage import format_coverage


def print_coverage(settings: Settings, *, as_json: bool) -> bool:
    """Print which telemetry is available for each service. Return whether any service was found."""
    coverage, advice = asyncio.run(_last_hour(read_saved_settings(settings)))
    if as_json:
        typer.echo(coverage.updated({"gaps": (*coverage.gaps, *advice)}).model_dump_json())
    else:
        typer.echo(format_coverage(coverage, advice))
    return bool(coverage.services)


async def _last_hour(settings: Settings) -> tuple[Coverage, list[Gap]]:
    """Return the coverage, and advice about the configuration of Prometheus."""
    sources = create_telemetry_sources(settings, NoTelemetry())
    try:
        coverage = await read_coverage(sources.live(DenyAll()))
        advice = [gap for each in sources.every if isinstance(each, PrometheusSource) for gap in await each.advice()]
    finally:
        await sources.close()
    return coverage, advice
