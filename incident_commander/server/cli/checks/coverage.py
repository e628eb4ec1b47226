"""`incident-commander doctor --services`: prints the services, their calls and the last hour's telemetry."""

import asyncio

import typer

from ...actions.policy import DenyAll
from ...connections import sources_of
from ...domain.settings import Settings
from ...domain.telemetry import Gap
from ...onboarding.coverage import Coverage, read_coverage
from ...onboarding.saved import Saved
from ...operating.saved_settings import saved_settings
from ...telemetry.prometheus import PrometheusSource
from ...telemetry.unconfigured import NoTelemetry
from ...views.coverage import coverage_text


def print_coverage(settings: Settings, *, as_json: bool) -> bool:
    """Print which telemetry is available for each service. Return whether any service was found."""
    coverage, advice = asyncio.run(_last_hour(settings, saved_settings(settings)))
    if as_json:
        typer.echo(coverage.updated({"gaps": (*coverage.gaps, *advice)}).model_dump_json())
    else:
        typer.echo(coverage_text(coverage, advice))
    return bool(coverage.services)


async def _last_hour(settings: Settings, saved: Saved) -> tuple[Coverage, list[Gap]]:
    """Return the coverage, and advice about the configuration of Prometheus."""
    sources = sources_of(settings, NoTelemetry(), None, saved)
    try:
        coverage = await read_coverage(sources.live(DenyAll()))
        advice = [gap for each in sources.every if isinstance(each, PrometheusSource) for gap in await each.advice()]
    finally:
        await sources.close()
    return coverage, advice
